/* Computes the digest of a layer's uncompressed content while its gzip stream arrives. Threads: none; one owner. */
#ifndef ORCA_AGENT_PUSHES_LAYER_DIGEST_H
#define ORCA_AGENT_PUSHES_LAYER_DIGEST_H

#include <stdbool.h>
#include <zlib.h>

#include "common/buf.h"
#include "common/crypto/crypto.h"
#include "common/err.h"

#define LAYER_CONTENT_MAX ((uint64_t)64 << 30)

struct layer_digest { /* must not move */
  z_stream stream;
  struct crypto_sha256 hash;
  uint64_t size; /* of the content so far */
  bool at_end;   /* of a gzip member; another may follow */
};
void layer_digest_init(struct layer_digest *digest);
void layer_digest_fini(struct layer_digest *digest);
/* Consumes the input until it is empty, or has given about `budget` bytes of content: a few bytes can stand for very many. */
int layer_digest_add(struct layer_digest *digest, struct buf *input, size_t budget, struct err *err);
/* -1: the stream is incomplete, or its content is not that of `wanted`, "sha256:…". */
int layer_digest_check(struct layer_digest *digest, const char *wanted, struct err *err);

#endif
