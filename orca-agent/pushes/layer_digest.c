#include "orca-agent/pushes/layer_digest.h"

#include <string.h>

#include "common/alloc.h"

#define GZIP_WINDOW (16 + MAX_WBITS)

void layer_digest_init(struct layer_digest *digest) {
  *digest = (struct layer_digest){0};
  allocated(inflateInit2(&digest->stream, GZIP_WINDOW) == Z_OK ? digest : NULL);
  crypto_sha256_start(&digest->hash);
}

void layer_digest_fini(struct layer_digest *digest) {
  inflateEnd(&digest->stream);
}

int layer_digest_add(struct layer_digest *digest, struct buf *input, size_t budget, struct err *err) {
  uint8_t content[32 << 10];
  z_stream *z = &digest->stream;
  z->next_in = input->data;
  z->avail_in = (uInt)input->len;
  /* Content that zlib holds back comes with later input: a member's trailer follows all of it. */
  for (uint64_t limit = digest->size + budget; z->avail_in && digest->size < limit;) {
    z->next_out = content;
    z->avail_out = sizeof content;
    int rc = digest->at_end && inflateReset(z) != Z_OK ? Z_STREAM_ERROR : inflate(z, Z_NO_FLUSH);
    if (rc != Z_OK && rc != Z_STREAM_END)
      return err_set(err, ERR_INVALID, "the layer is not in gzip format");
    digest->at_end = rc == Z_STREAM_END;
    crypto_sha256_add(&digest->hash, content, sizeof content - z->avail_out);
    digest->size += sizeof content - z->avail_out;
  }
  buf_consume(input, input->len - z->avail_in);
  return digest->size > LAYER_CONTENT_MAX ? err_set(err, ERR_TOO_LARGE, "the uncompressed layer exceeds the limit of 64 GiB") : 0;
}

int layer_digest_check(struct layer_digest *digest, const char *wanted, struct err *err) {
  uint8_t hash[32];
  char found[72] = "sha256:";
  if (!digest->at_end)
    return err_set(err, ERR_INVALID, "the layer is truncated");
  crypto_sha256_end(&digest->hash, hash);
  crypto_hex(hash, sizeof hash, found + strlen(found));
  return strcmp(found, wanted) == 0 ? 0 : err_set(err, ERR_INVALID, "the layer does not match digest %.71s", wanted);
}
