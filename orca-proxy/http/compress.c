#include "orca-proxy/http/compress.h"

#include <brotli/encode.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>
#include <zstd.h>

/* Levels that cost about as much time as sending the bytes saves. */
#define GZIP_LEVEL 4
#define BROTLI_LEVEL 3
#define ZSTD_LEVEL 2
#define WINDOW_BITS 17 /* of brotli and zstd: 128 KiB */

struct compressor {
  enum coding coding;
  z_stream gzip;
  BrotliEncoderState *brotli;
  ZSTD_CCtx *zstd;
};

static struct span field_of(const struct head *h, const char *name) {
  for (unsigned i = 0; i < h->count; i++)
    if (span_is_nocase(h->fields[i].name, name))
      return h->fields[i].value;
  return (struct span){NULL, 0};
}

/* Splits "gzip;q=0.5" and says whether the quality is not 0. */
static bool is_wanted(struct span *token) {
  const uint8_t *semicolon = memchr(token->at, ';', token->len);
  if (!semicolon)
    return true;
  struct span rest = {semicolon + 1, token->len - (size_t)(semicolon + 1 - token->at)};
  token->len = (size_t)(semicolon - token->at);
  while (token->len && token->at[token->len - 1] == ' ')
    token->len--;
  for (; rest.len && *rest.at == ' '; rest.len--)
    rest.at++;
  if (rest.len < 3 || (rest.at[0] | 0x20) != 'q' || rest.at[1] != '=')
    return true;
  for (size_t i = 2; i < rest.len; i++)
    if (rest.at[i] >= '1' && rest.at[i] <= '9')
      return true;
  return false;
}

enum coding compress_accepted(const struct head *request) {
  struct span list = field_of(request, "accept-encoding"), token;
  enum coding best = CODING_NONE;
  while (list.len && head_next_token(&list, &token)) {
    if (!is_wanted(&token))
      continue;
    enum coding one = span_is_nocase(token, "zstd")   ? CODING_ZSTD
                      : span_is_nocase(token, "br")   ? CODING_BROTLI
                      : span_is_nocase(token, "gzip") ? CODING_GZIP
                                                      : CODING_NONE;
    if (one > best)
      best = one;
  }
  return best;
}

static bool begins(struct span s, const char *text) {
  size_t len = strlen(text);
  return s.len >= len && span_is_nocase((struct span){s.at, len}, text);
}

static bool has_token(struct span list, const char *text) {
  struct span token;
  while (list.len && head_next_token(&list, &token))
    if (span_is_nocase(token, text))
      return true;
  return false;
}

bool compress_is_worth(const struct head *answer) {
  static const char *const types[] = {
      "text/",         "application/json",          "application/javascript", "application/xml",          "application/wasm",
      "image/svg+xml", "application/manifest+json", "application/ld+json",    "application/problem+json", "application/xhtml+xml"};
  struct span type = field_of(answer, "content-type");
  if (answer->status != 200 || answer->body == BODY_NONE || (answer->body == BODY_LENGTH && answer->length < COMPRESS_MIN) ||
      field_of(answer, "content-encoding").len || has_token(field_of(answer, "cache-control"), "no-transform") || begins(type, "text/event-stream"))
    return false;
  for (size_t i = 0; i < sizeof types / sizeof *types; i++)
    if (begins(type, types[i]))
      return true;
  return false;
}

const char *compress_name(enum coding coding) {
  return coding == CODING_ZSTD ? "zstd" : coding == CODING_BROTLI ? "br" : "gzip";
}

struct compressor *compressor_new(enum coding coding) {
  struct compressor *z = calloc(1, sizeof *z);
  if (!z)
    return NULL;
  z->coding = coding;
  bool ready = false;
  if (coding == CODING_GZIP) {
    ready = deflateInit2(&z->gzip, GZIP_LEVEL, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY) == Z_OK;
  } else if (coding == CODING_BROTLI) {
    z->brotli = BrotliEncoderCreateInstance(NULL, NULL, NULL);
    ready = z->brotli && BrotliEncoderSetParameter(z->brotli, BROTLI_PARAM_QUALITY, BROTLI_LEVEL) &&
            BrotliEncoderSetParameter(z->brotli, BROTLI_PARAM_LGWIN, WINDOW_BITS);
  } else {
    z->zstd = ZSTD_createCCtx();
    ready = z->zstd && !ZSTD_isError(ZSTD_CCtx_setParameter(z->zstd, ZSTD_c_compressionLevel, ZSTD_LEVEL)) &&
            !ZSTD_isError(ZSTD_CCtx_setParameter(z->zstd, ZSTD_c_windowLog, WINDOW_BITS));
  }
  if (ready)
    return z;
  compressor_free(z);
  return NULL;
}

void compressor_free(struct compressor *z) {
  if (!z)
    return;
  if (z->coding == CODING_GZIP)
    deflateEnd(&z->gzip);
  if (z->brotli)
    BrotliEncoderDestroyInstance(z->brotli);
  ZSTD_freeCCtx(z->zstd);
  free(z);
}

static ssize_t add_gzip(struct compressor *z, const uint8_t *data, size_t len, bool last, uint8_t *out, size_t room) {
  z->gzip.next_in = (uint8_t *)(uintptr_t)data;
  z->gzip.avail_in = (unsigned)len;
  z->gzip.next_out = out;
  z->gzip.avail_out = (unsigned)room;
  int rc = deflate(&z->gzip, last ? Z_FINISH : Z_SYNC_FLUSH);
  return (last ? rc == Z_STREAM_END : rc == Z_OK && z->gzip.avail_out) ? (ssize_t)(room - z->gzip.avail_out) : -1;
}

static ssize_t add_brotli(struct compressor *z, const uint8_t *data, size_t len, bool last, uint8_t *out, size_t room) {
  size_t left = room;
  BrotliEncoderOperation op = last ? BROTLI_OPERATION_FINISH : BROTLI_OPERATION_FLUSH;
  if (!BrotliEncoderCompressStream(z->brotli, op, &len, &data, &left, &out, NULL) || len || BrotliEncoderHasMoreOutput(z->brotli))
    return -1;
  return (ssize_t)(room - left);
}

static ssize_t add_zstd(struct compressor *z, const uint8_t *data, size_t len, bool last, uint8_t *out, size_t room) {
  ZSTD_inBuffer in = {data, len, 0};
  ZSTD_outBuffer to = {out, room, 0};
  size_t left = ZSTD_compressStream2(z->zstd, &to, &in, last ? ZSTD_e_end : ZSTD_e_flush);
  return ZSTD_isError(left) || left || in.pos < len ? -1 : (ssize_t)to.pos;
}

ssize_t compressor_add(struct compressor *z, const uint8_t *data, size_t len, bool last, uint8_t *out, size_t room) {
  static const uint8_t nothing[1];
  if (!len && !last)
    return 0;
  if (!data)
    data = nothing;
  return z->coding == CODING_GZIP     ? add_gzip(z, data, len, last, out, room)
         : z->coding == CODING_BROTLI ? add_brotli(z, data, len, last, out, room)
                                      : add_zstd(z, data, len, last, out, room);
}
