#include "orca-agent/builds/context_decoder.h"

#include <bzlib.h>
#include <lzma.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "common/alloc.h"
#include "common/tar.h"
#include "orca-agent/builds/context_index.h"

#define GZIP_ONLY (16 + MAX_WBITS)
#define MEMORY_LOG 27 /* 128 MiB; `xz -9` needs 65 MiB, and `zstd --ultra -22` all of it */
#define MEMORY_MAX ((uint64_t)1 << MEMORY_LOG)

enum outcome { PROGRESS, STREAM_END, CORRUPT, OVER_MEMORY_LIMIT, OUT_OF_MEMORY };

struct format {
  const char *name;
  bool (*open)(struct context_decoder *d); /* false without memory */
  enum outcome (*decode)(struct context_decoder *d, struct context_output *out);
  void (*close)(struct context_decoder *d);
};

struct context_decoder {
  uint8_t *input;
  size_t len, used;
  bool last;
  bool detected;
  const struct format *format; /* NULL for a plain tar */
  bool in_stream;              /* the format's member of the union is open */
  bool output_pending;         /* the last step filled its output, so the library may hold more */
  union {
    z_stream gzip;
    bz_stream bzip2;
    lzma_stream xz;
    ZSTD_DCtx *zstd;
  };
};

/* The input of one step. */
static unsigned available(const struct context_decoder *d) {
  size_t left = d->len - d->used;
  return (unsigned)(left < CONTEXT_DECODER_STEP ? left : CONTEXT_DECODER_STEP);
}

static void advance(struct context_decoder *d, struct context_output *out, size_t input_left, size_t output_left) {
  d->used += available(d) - input_left;
  out->len = sizeof out->data - output_left;
}

/* ---- gzip ---- */

static bool gzip_open(struct context_decoder *d) {
  d->gzip = (z_stream){0};
  return inflateInit2(&d->gzip, GZIP_ONLY) == Z_OK;
}

static enum outcome gzip_decode(struct context_decoder *d, struct context_output *out) {
  z_stream *z = &d->gzip;
  z->next_in = d->input + d->used;
  z->avail_in = available(d);
  z->next_out = out->data;
  z->avail_out = sizeof out->data;

  int code = inflate(z, Z_NO_FLUSH);
  advance(d, out, z->avail_in, z->avail_out);

  switch (code) {
  case Z_OK:
  case Z_BUF_ERROR:
    return PROGRESS;
  case Z_STREAM_END:
    return STREAM_END;
  case Z_MEM_ERROR:
    return OUT_OF_MEMORY;
  default:
    return CORRUPT;
  }
}

static void gzip_close(struct context_decoder *d) {
  inflateEnd(&d->gzip);
}

/* ---- bzip2 ---- */

static bool bzip2_open(struct context_decoder *d) {
  d->bzip2 = (bz_stream){0};
  return BZ2_bzDecompressInit(&d->bzip2, 0, 0) == BZ_OK;
}

static enum outcome bzip2_decode(struct context_decoder *d, struct context_output *out) {
  bz_stream *z = &d->bzip2;
  z->next_in = (char *)d->input + d->used;
  z->avail_in = available(d);
  z->next_out = (char *)out->data;
  z->avail_out = sizeof out->data;

  int code = BZ2_bzDecompress(z);
  advance(d, out, z->avail_in, z->avail_out);

  switch (code) {
  case BZ_OK:
    return PROGRESS;
  case BZ_STREAM_END:
    return STREAM_END;
  case BZ_MEM_ERROR:
    return OUT_OF_MEMORY;
  default:
    return CORRUPT;
  }
}

static void bzip2_close(struct context_decoder *d) {
  BZ2_bzDecompressEnd(&d->bzip2);
}

/* ---- xz ---- */

static bool xz_open(struct context_decoder *d) {
  d->xz = (lzma_stream)LZMA_STREAM_INIT;
  return lzma_stream_decoder(&d->xz, MEMORY_MAX, 0) == LZMA_OK;
}

static enum outcome xz_decode(struct context_decoder *d, struct context_output *out) {
  lzma_stream *z = &d->xz;
  z->next_in = d->input + d->used;
  z->avail_in = available(d);
  z->next_out = out->data;
  z->avail_out = sizeof out->data;

  lzma_ret code = lzma_code(z, LZMA_RUN);
  advance(d, out, z->avail_in, z->avail_out);

  switch (code) {
  case LZMA_OK:
  case LZMA_BUF_ERROR:
    return PROGRESS;
  case LZMA_STREAM_END:
    return STREAM_END;
  case LZMA_MEMLIMIT_ERROR:
    return OVER_MEMORY_LIMIT;
  case LZMA_MEM_ERROR:
    return OUT_OF_MEMORY;
  default:
    return CORRUPT;
  }
}

static void xz_close(struct context_decoder *d) {
  lzma_end(&d->xz);
}

/* ---- zstd ---- */

static bool zstd_open(struct context_decoder *d) {
  d->zstd = ZSTD_createDCtx();
  if (!d->zstd)
    return false;

  ZSTD_DCtx_setParameter(d->zstd, ZSTD_d_windowLogMax, MEMORY_LOG);
  return true;
}

static enum outcome zstd_decode(struct context_decoder *d, struct context_output *out) {
  ZSTD_inBuffer from = {d->input + d->used, available(d), 0};
  ZSTD_outBuffer to = {out->data, sizeof out->data, 0};

  size_t code = ZSTD_decompressStream(d->zstd, &to, &from);
  advance(d, out, from.size - from.pos, to.size - to.pos);

  switch (ZSTD_getErrorCode(code)) {
  case ZSTD_error_no_error:
    return code ? PROGRESS : STREAM_END;
  case ZSTD_error_frameParameter_windowTooLarge:
    return OVER_MEMORY_LIMIT;
  case ZSTD_error_memory_allocation:
    return OUT_OF_MEMORY;
  default:
    return CORRUPT;
  }
}

static void zstd_close(struct context_decoder *d) {
  ZSTD_freeDCtx(d->zstd);
}

/* ---- all formats ---- */

static bool starts_with(const struct context_decoder *d, const char *magic, size_t len) {
  return d->len >= len && memcmp(d->input, magic, len) == 0;
}

/* pzstd writes one before each frame. */
static bool starts_with_skippable_frame(const struct context_decoder *d) {
  return d->len >= 4 && (d->input[0] & 0xf0) == 0x50 && memcmp(d->input + 1, "\x2a\x4d\x18", 3) == 0;
}

static const struct format *detect(const struct context_decoder *d) {
  static const struct format gzip = {"gzip", gzip_open, gzip_decode, gzip_close};
  static const struct format bzip2 = {"bzip2", bzip2_open, bzip2_decode, bzip2_close};
  static const struct format xz = {"xz", xz_open, xz_decode, xz_close};
  static const struct format zstd = {"zstd", zstd_open, zstd_decode, zstd_close};

  if (d->len >= TAR_BLOCK && context_index_is_header(d->input)) /* a tar starts with a file name, which can look like a magic number */
    return NULL;
  if (starts_with(d, "\x1f\x8b", 2))
    return &gzip;
  if (starts_with(d, "BZh", 3))
    return &bzip2;
  if (starts_with(d, "\xfd\x37\x7a\x58\x5a\x00", 6))
    return &xz;
  if (starts_with(d, "\x28\xb5\x2f\xfd", 4) || starts_with_skippable_frame(d))
    return &zstd;
  return NULL;
}

static void close_stream(struct context_decoder *d) {
  if (d->in_stream)
    d->format->close(d);
  d->in_stream = false;
  d->output_pending = false;
}

static int refuse(const struct context_decoder *d, enum outcome outcome, struct err *err) {
  const char *name = d->format->name;

  if (outcome == OUT_OF_MEMORY)
    return err_set(err, ERR_MEMORY, "out of memory while unpacking the build context");
  if (outcome == OVER_MEMORY_LIMIT)
    return err_set(err, ERR_TOO_LARGE, "unpacking the build context needs more than %u MiB of memory: compress it with `%s -9` or a lower level",
                   (unsigned)(MEMORY_MAX >> 20), name);
  return err_set(err, ERR_INVALID, "the build context is a corrupt %s archive: create the archive again", name);
}

static int copy_plain(struct context_decoder *d, struct context_output *out) {
  out->len = available(d);
  memcpy(out->data, d->input + d->used, out->len);
  d->used += out->len;
  return d->used < d->len;
}

static int decompress(struct context_decoder *d, struct context_output *out, struct err *err) {
  if (!d->in_stream) {
    while (d->used < d->len && !d->input[d->used]) /* xz and bsdtar pad streams with zeros */
      d->used++;
    if (d->used == d->len)
      return 0;
    if (!d->format->open(d))
      return refuse(d, OUT_OF_MEMORY, err);
    d->in_stream = true;
  }

  /* libzstd takes repeated calls without progress for an error. */
  if (d->used < d->len || d->output_pending) {
    enum outcome outcome = d->format->decode(d, out);
    if (outcome != PROGRESS && outcome != STREAM_END)
      return refuse(d, outcome, err);

    d->output_pending = out->len == sizeof out->data;
    if (outcome == STREAM_END)
      close_stream(d);
  }

  if (d->used < d->len || d->output_pending)
    return 1;
  if (d->last && d->in_stream)
    return err_set(err, ERR_INVALID, "the build context is a truncated %s archive: upload the complete archive", d->format->name);
  return 0;
}

struct context_decoder *context_decoder_new(void) {
  return xcalloc(1, sizeof(struct context_decoder));
}

void context_decoder_feed(struct context_decoder *decoder, const void *data, size_t len, bool last) {
  size_t kept = decoder->detected ? 0 : decoder->len;

  decoder->input = allocated(realloc(decoder->input, kept + len + 1));
  if (len)
    memcpy(decoder->input + kept, data, len);
  decoder->len = kept + len;
  decoder->used = 0;
  decoder->last = last;

  if (!decoder->detected && (last || decoder->len >= TAR_BLOCK)) {
    decoder->format = detect(decoder);
    decoder->detected = true;
  }
}

int context_decoder_step(struct context_decoder *decoder, struct context_output *out, struct err *err) {
  out->len = 0;
  if (!decoder->detected)
    return 0;
  return decoder->format ? decompress(decoder, out, err) : copy_plain(decoder, out);
}

void context_decoder_free(struct context_decoder *decoder) {
  if (!decoder)
    return;

  close_stream(decoder);
  free(decoder->input);
  free(decoder);
}
