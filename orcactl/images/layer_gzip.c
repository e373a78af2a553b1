#include "orcactl/images/layer_gzip.h"

#include <string.h>
#include <unistd.h>
#include <zlib.h>
#include <zstd.h>

#include "common/alloc.h"

#define PIECE ((size_t)64 << 10)
#define GZIP_WINDOW (16 + MAX_WBITS)
#define LEVEL 4 /* the default, 6, takes twice as long for 2 % */

struct recoder {
  z_stream gzip;
  ZSTD_DStream *zstd; /* NULL: the layer is uncompressed */
  layer_gzip_fn *out;
  void *arg;
};

static int each_piece(const struct file_range *layer, layer_gzip_fn *take, void *arg, struct err *err) {
  uint8_t piece[PIECE];
  for (uint64_t at = 0; at < layer->size;) {
    ssize_t n = pread(layer->fd, piece, layer->size - at < PIECE ? (size_t)(layer->size - at) : PIECE, (off_t)(layer->offset + at));
    if (n <= 0)
      return err_set(err, ERR_IO, "failed to read a layer from the archive");
    if (take(arg, piece, (size_t)n, err) < 0)
      return -1;
    at += (uint64_t)n;
  }
  return 0;
}

static int add_content(struct recoder *r, const uint8_t *data, size_t len, int flush, struct err *err) {
  uint8_t packed[PIECE];
  r->gzip.next_in = (uint8_t *)(uintptr_t)data;
  r->gzip.avail_in = (uInt)len;
  do {
    r->gzip.next_out = packed;
    r->gzip.avail_out = sizeof packed;
    if (deflate(&r->gzip, flush) == Z_STREAM_ERROR)
      return err_set(err, ERR_INTERNAL, "failed to compress a layer");
    if (r->gzip.avail_out < sizeof packed && r->out(r->arg, packed, sizeof packed - r->gzip.avail_out, err) < 0)
      return -1;
  } while (!r->gzip.avail_out);
  return 0;
}

/* The receiver finds out by the digest whether the content is whole. */
static int recode(void *arg, const uint8_t *data, size_t len, struct err *err) {
  struct recoder *r = arg;
  uint8_t content[PIECE];
  if (!r->zstd)
    return add_content(r, data, len, Z_NO_FLUSH, err);
  ZSTD_inBuffer in = {data, len, 0};
  ZSTD_outBuffer out;
  do {
    out = (ZSTD_outBuffer){content, sizeof content, 0};
    if (ZSTD_isError(ZSTD_decompressStream(r->zstd, &out, &in)))
      return err_set(err, ERR_INVALID, "a zstd layer is corrupt");
    if (add_content(r, content, out.pos, Z_NO_FLUSH, err) < 0)
      return -1;
  } while (in.pos < in.size || out.pos == out.size);
  return 0;
}

static bool begins_with(const struct file_range *layer, const char *magic) {
  char first[4];
  return layer->size >= sizeof first && pread(layer->fd, first, sizeof first, (off_t)layer->offset) == sizeof first &&
         memcmp(first, magic, strlen(magic)) == 0;
}

int layer_gzip(const struct file_range *layer, layer_gzip_fn *out, void *arg, struct err *err) {
  if (begins_with(layer, "\x1f\x8b\x08"))
    return each_piece(layer, out, arg, err);
  struct recoder r = {.zstd = begins_with(layer, "\x28\xb5\x2f\xfd") ? allocated(ZSTD_createDStream()) : NULL, .out = out, .arg = arg};
  allocated(deflateInit2(&r.gzip, LEVEL, Z_DEFLATED, GZIP_WINDOW, 8, Z_DEFAULT_STRATEGY) == Z_OK ? &r : NULL);
  int rc = each_piece(layer, recode, &r, err) < 0 ? -1 : add_content(&r, NULL, 0, Z_FINISH, err);
  deflateEnd(&r.gzip);
  ZSTD_freeDStream(r.zstd);
  return rc;
}
