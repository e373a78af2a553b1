/* Compressed archives of a build's context, in pieces of any size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <bzlib.h>
#include <cmocka.h>
#include <lzma.h>
#include <zlib.h>
#include <zstd.h>

#include "common/buf.h"
#include "common/tar.h"
#include "orca-agent/builds/context_decoder.h"
#include "orca-agent/builds/context_spool.h"
#include "tests/lib/folder.h"

#define MIB ((size_t)1 << 20)
#define PIECE ((size_t)64 << 10)

enum format { GZIP, BZIP2, XZ, ZSTD, FORMATS };
static const char *const names[] = {"gzip", "bzip2", "xz", "zstd"};

static uint8_t zeros[MIB], scratch[MIB];
static struct buf tar, packed, unpacked;
static struct err err;

static size_t pack_gzip(uint8_t *data, size_t len) {
  z_stream z = {.next_in = data, .avail_in = (uInt)len, .next_out = scratch, .avail_out = sizeof scratch};
  assert_int_equal(deflateInit2(&z, 6, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY), Z_OK);
  assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
  deflateEnd(&z);
  return z.total_out;
}

static size_t pack_bzip2(uint8_t *data, size_t len) {
  unsigned size = sizeof scratch;
  assert_int_equal(BZ2_bzBuffToBuffCompress((char *)scratch, &size, (char *)data, (unsigned)len, 9, 0, 0), BZ_OK);
  return size;
}

static size_t pack_xz(uint8_t *data, size_t len) {
  size_t size = 0;
  assert_int_equal(lzma_easy_buffer_encode(0, LZMA_CHECK_CRC64, NULL, data, len, scratch, &size, sizeof scratch), LZMA_OK);
  return size;
}

static size_t pack_zstd(uint8_t *data, size_t len) {
  ZSTD_CCtx *context = ZSTD_createCCtx();
  ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1);
  size_t size = ZSTD_compress2(context, scratch, sizeof scratch, data, len);
  assert_false(ZSTD_isError(size));
  ZSTD_freeCCtx(context);
  return size;
}

static void add_stream(enum format format, uint8_t *data, size_t len) {
  static size_t (*const pack[])(uint8_t *, size_t) = {pack_gzip, pack_bzip2, pack_xz, pack_zstd};
  assert_int_equal(buf_add(&packed, scratch, pack[format](data, len)), 0);
}

/* One file, whose start does not compress. */
static void make_tar(const char *name) {
  char header[TAR_BLOCK];
  unsigned seed = 1;
  tar_write_header(name, 0644, 4 * PIECE, header);

  buf_reset(&tar);
  buf_add(&tar, header, sizeof header);
  for (size_t i = 0; i < 4 * PIECE; i++)
    buf_add_byte(&tar, i < 3000 ? (uint8_t)rand_r(&seed) : 'x');
  buf_add(&tar, zeros, 2 * TAR_BLOCK);
}

static int drain(struct context_decoder *decoder) {
  static struct context_output out;
  int rc;
  do {
    rc = context_decoder_step(decoder, &out, &err);
    buf_add(&unpacked, out.data, out.len);
  } while (rc > 0);
  return rc;
}

/* The seed selects the sizes of the pieces, some of which are empty. */
static int decode(const uint8_t *data, size_t size, unsigned seed) {
  static const size_t limits[] = {PIECE, 2, 7, 700};
  struct context_decoder *decoder = context_decoder_new();
  size_t limit = limits[seed % 4];
  bool separate_end = seed & 4;
  int rc = 0;
  buf_reset(&unpacked);

  for (size_t at = 0, len; rc == 0 && at < size; at += len) {
    len = (size_t)rand_r(&seed) % limit;
    len = len < size - at ? len : size - at;
    context_decoder_feed(decoder, data + at, len, !separate_end && at + len == size);
    rc = drain(decoder);
  }
  if (rc == 0 && separate_end) {
    context_decoder_feed(decoder, NULL, 0, true);
    rc = drain(decoder);
  }

  context_decoder_free(decoder);
  return rc;
}

static void expect_tar(const struct buf *archive) {
  for (unsigned seed = 0; seed < 16; seed++) {
    if (decode(archive->data, archive->len, seed) < 0)
      fail_msg("seed %u: %s", seed, err.msg);
    assert_int_equal(unpacked.len, tar.len);
    assert_memory_equal(unpacked.data, tar.data, tar.len);
  }
}

static void expect_error(size_t size, const char *text, enum format format) {
  for (unsigned seed = 0; seed < 8; seed++) {
    assert_int_equal(decode(packed.data, size, seed), -1);
    if (!strstr(err.msg, text) || !strstr(err.msg, names[format]))
      fail_msg("%s, seed %u: %s", names[format], seed, err.msg);
  }
}

static void every_format_is_unpacked_in_any_pieces(void **state) {
  (void)state;
  make_tar("Dockerfile");

  for (enum format format = 0; format < FORMATS; format++) {
    buf_reset(&packed);
    add_stream(format, tar.data, tar.len);
    expect_tar(&packed);
  }
}

static void streams_can_be_concatenated_and_padded(void **state) {
  (void)state;
  make_tar("Dockerfile");

  for (enum format format = 0; format < FORMATS; format++) {
    buf_reset(&packed);
    if (format == ZSTD)
      buf_add(&packed, "\x50\x2a\x4d\x18\x01\0\0\0!", 9); /* a skippable frame */
    add_stream(format, tar.data, 100);
    add_stream(format, tar.data, 0);
    add_stream(format, tar.data + 100, CONTEXT_DECODER_STEP);
    buf_add(&packed, zeros, 8);
    add_stream(format, tar.data + 100 + CONTEXT_DECODER_STEP, tar.len - 100 - CONTEXT_DECODER_STEP);
    buf_add(&packed, zeros, 1001);
    expect_tar(&packed);
  }
}

static void a_file_name_is_not_a_magic_number(void **state) {
  (void)state;
  static const char *const files[] = {"Dockerfile", "BZh", "BZh91AY&SY", "\x1f\x8b", "\xfd\x37zXZ", "P*M\x18"};

  for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
    make_tar(files[i]);
    expect_tar(&tar);
  }
}

static void damaged_archives_are_refused(void **state) {
  (void)state;
  make_tar("Dockerfile");

  for (enum format format = 0; format < FORMATS; format++) {
    buf_reset(&packed);
    add_stream(format, tar.data, tar.len);
    expect_error(8, "truncated", format);
    expect_error(packed.len / 2, "truncated", format);
    expect_error(packed.len - 1, "truncated", format);

    buf_add_str(&packed, "this is not another stream");
    expect_error(packed.len, "corrupt", format);

    buf_reset(&packed);
    add_stream(format, tar.data, tar.len);
    packed.data[packed.len - 3] ^= 1;
    expect_error(packed.len, "corrupt", format);
  }
}

/* Compressing with such a dictionary would take gigabytes, so this rewrites the first block's header. */
static void declare_xz_dictionary(uint32_t size) {
  lzma_filter filters[LZMA_FILTERS_MAX + 1];
  uint8_t *header = packed.data + LZMA_STREAM_HEADER_SIZE;
  lzma_block block = {.header_size = lzma_block_header_size_decode(*header), .check = LZMA_CHECK_CRC64, .filters = filters};

  assert_int_equal(lzma_block_header_decode(&block, NULL, header), LZMA_OK);
  ((lzma_options_lzma *)filters[0].options)->dict_size = size;
  assert_int_equal(lzma_block_header_encode(&block, header), LZMA_OK);
  free(filters[0].options);
}

static void memory_is_limited(void **state) {
  (void)state;
  lzma_options_lzma level9;
  assert_false(lzma_lzma_preset(&level9, 9));
  make_tar("Dockerfile");

  buf_reset(&packed);
  add_stream(XZ, tar.data, tar.len);
  declare_xz_dictionary(level9.dict_size);
  expect_tar(&packed);

  declare_xz_dictionary(128 * MIB);
  expect_error(packed.len, "more than 128 MiB of memory", XZ);

  buf_reset(&packed);
  buf_add(&packed, "\x28\xb5\x2f\xfd\x00\x90\x01\0\0", 9); /* an empty frame with a window of 256 MiB */
  expect_error(packed.len, "more than 128 MiB of memory", ZSTD);
}

static size_t stored(const struct context_spool *spool) {
  struct stat st;
  assert_int_equal(stat(context_spool_path(spool), &st), 0);
  return (size_t)st.st_size;
}

static void a_step_stores_a_bounded_amount(void **state) {
  for (enum format format = 0; format < FORMATS; format++) {
    struct context_spool *spool = context_spool_new(*state, &err);
    buf_reset(&packed);
    add_stream(format, zeros, MIB);
    context_spool_add(spool, packed.data, packed.len, true);

    for (int more = 1; more;) {
      size_t before = stored(spool);
      more = context_spool_step(spool, &err);
      assert_true(more >= 0);
      assert_in_range(stored(spool) - before, 0, CONTEXT_DECODER_STEP);
    }

    assert_int_equal(stored(spool), MIB);
    context_spool_free(spool);
  }
}

static void the_unpacked_size_is_limited(void **state) {
  struct context_spool *spool = context_spool_new(*state, &err);
  int rc = 0;
  buf_reset(&packed);
  add_stream(ZSTD, zeros, MIB);

  for (int i = 0; i <= 1024 && rc == 0; i++) {
    context_spool_add(spool, packed.data, packed.len, false);
    do
      rc = context_spool_step(spool, &err);
    while (rc > 0);
    assert_int_equal(truncate(context_spool_path(spool), 0), 0); /* the file stays sparse */
    assert_int_equal(rc, i < 1024 ? 0 : -1);
  }

  assert_non_null(strstr(err.msg, "limit of 1024 MiB"));
  context_spool_free(spool);
}

int main(void) {
  char folder[FOLDER_MAX];
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(every_format_is_unpacked_in_any_pieces),
      cmocka_unit_test(streams_can_be_concatenated_and_padded),
      cmocka_unit_test(a_file_name_is_not_a_magic_number),
      cmocka_unit_test(damaged_archives_are_refused),
      cmocka_unit_test(memory_is_limited),
      cmocka_unit_test_prestate(a_step_stores_a_bounded_amount, folder),
      cmocka_unit_test_prestate(the_unpacked_size_is_limited, folder),
  };
  folder_make(folder);
  tar = packed = unpacked = BUF_INIT(MIB);

  int failed = cmocka_run_group_tests(tests, NULL, NULL);

  buf_free(&tar);
  buf_free(&packed);
  buf_free(&unpacked);
  folder_remove(folder);
  return failed;
}
