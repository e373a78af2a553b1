/* The digest of a pushed layer, and the files of layers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/file.h"
#include "orca-agent/docker/image_ids.h"
#include "orca-agent/pushes/layer_digest.h"
#include "orca-agent/pushes/layer_files.h"

#define HALF ((size_t)1 << 20)

static uint8_t zeros[2 * HALF];

static void add_member(struct buf *to) {
  uint8_t packed[4096];
  z_stream z = {.next_in = zeros, .avail_in = HALF, .next_out = packed, .avail_out = sizeof packed};
  assert_int_equal(deflateInit2(&z, 9, Z_DEFLATED, 31, 8, Z_DEFAULT_STRATEGY), Z_OK);
  assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
  buf_add(to, packed, z.total_out);
  deflateEnd(&z);
}

/* Returns the number of rounds, or -1. */
static int check(const struct buf *stream, size_t len, size_t piece, size_t content) {
  struct layer_digest digest;
  struct buf input = BUF_INIT(1 << 16);
  char wanted[IMAGE_ID_SIZE];
  int rounds = 0, rc = 0;
  image_id_of(zeros, content, wanted);
  layer_digest_init(&digest);
  for (size_t at = 0; rc == 0 && at < len; at += piece)
    for (buf_add(&input, stream->data + at, len - at < piece ? len - at : piece); rc == 0 && input.len; rounds++)
      rc = layer_digest_add(&digest, &input, HALF / 8, NULL);
  if (rc == 0)
    rc = layer_digest_check(&digest, wanted, NULL);
  layer_digest_fini(&digest);
  buf_free(&input);
  return rc < 0 ? -1 : rounds;
}

static void content_is_checked_in_rounds(void **state) {
  (void)state;
  struct buf stream = BUF_INIT(1 << 16);
  add_member(&stream);
  add_member(&stream);
  assert_true(check(&stream, stream.len, stream.len, 2 * HALF) >= 16);
  assert_true(check(&stream, stream.len, 1, 2 * HALF) > 0);
  assert_int_equal(check(&stream, stream.len, 100, HALF), -1);
  assert_int_equal(check(&stream, stream.len - 1, 100, 2 * HALF), -1);
  buf_add_str(&stream, "more");
  assert_int_equal(check(&stream, stream.len, 100, 2 * HALF), -1);
  buf_free(&stream);
}

static void unused_files_go(void **state) {
  (void)state;
  static const time_t ages[] = {60, 7200, 7200, 40 * 86400};
  char dir[] = "/tmp/orca-test-XXXXXX", path[4][PATH_MAX], layer[4][IMAGE_ID_SIZE], *keep[] = {layer[1], layer[3]};
  assert_non_null(mkdtemp(dir));
  snprintf(path[0], PATH_MAX, "%s/layers/shop", dir);
  assert_int_equal(file_mkdir_p(path[0], 0700, NULL), 0);
  for (size_t n = 0; n < 4; n++) {
    struct timespec then[2] = {{time(NULL) - ages[n], 0}, {time(NULL) - ages[n], 0}};
    image_id_of(zeros, n, layer[n]);
    assert_int_equal(layer_file_path(dir, "shop", layer[n], path[n], NULL), 0);
    assert_int_equal(file_write_unsynced(path[n], zeros, (size_t)1 << n, 0600, NULL), 0);
    assert_int_equal(utimensat(AT_FDCWD, path[n], then, 0), 0);
  }
  assert_int_equal(layer_files_expire(dir, true, true), 2 + 4 + 8);
  layer_files_keep(dir, "shop", keep, 2);
  assert_false(layer_file_touch(path[2]));
  assert_int_equal(layer_files_expire(dir, false, false), 8);
  assert_true(layer_file_touch(path[0]) && layer_file_touch(path[1]) && !layer_file_touch(path[3]));
  assert_int_equal(layer_file_path(dir, "../shop", layer[0], path[0], NULL), -1);
  assert_int_equal(file_remove_tree(dir), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(content_is_checked_in_rounds), cmocka_unit_test(unused_files_go)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
