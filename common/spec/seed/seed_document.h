/* The encoding of a seed's state, versions and sync requests. Protobuf cannot hold the manifests: file names need not be UTF-8.
 *
 *   document  SEED_MAGIC, size of the rest (8 bytes), size of the header (8), a SeedState, two manifests
 *   manifest  count (8), then for each entry: type (1), flags (1), mode (2), uid (4), gid (4), size (8), inode (8), ctime (8), path, NUL, content,
 * NUL
 *
 * Numbers are little-endian. In a sync request, the second manifest lists the files whose contents follow the document. Threads: one owner. */
#ifndef ORCA_COMMON_SPEC_SEED_SEED_DOCUMENT_H
#define ORCA_COMMON_SPEC_SEED_SEED_DOCUMENT_H

#include "common/buf.h"
#include "common/err.h"
#include "common/spec/seed/seed_manifest.h"
#include "proto/model.pb-c.h"

#define SEED_MAGIC "\0orcasd1" /* no protobuf message starts with NUL */
#define SEED_DOCUMENT_MAX ((size_t)1 << 30)

struct seed_document {
  Model__SeedState *header;
  struct seed_manifest files, extra;
  char *storage; /* holds the entries' strings */
};

void seed_document_free(struct seed_document *document);
/* Reads from the descriptor's position in a regular file. ERR_CORRUPT: the content is malformed. */
int seed_document_read(int fd, struct seed_document *ret, struct err *err);
/* Decodes a document in memory. The result borrows its strings from `bytes`. */
int seed_document_decode(const char *bytes, size_t size, struct seed_document *ret, struct err *err);
int seed_document_encode(const struct seed_document *document, struct buf *to, struct err *err);

/* The result borrows the strings. Its size is unknown: UINT64_MAX. */
struct seed_entry seed_entry_from_proto(const Model__MountFile *file);

#endif
