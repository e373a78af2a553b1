/* The sync records inside a volume, which backups and moves carry along with the files that they describe.
 *
 *   .orca-seed                   the current version: the base of the next merge
 *   .orca-seed.d/next.VERSION    a staged version with the user's choices; once they are used, its header has that revision's time
 *   .orca-seed.d/past.VERSION    a replaced version, for rollbacks; the digest in its header is its successor's
 *   .orca-seed.d/new.ID          uploaded content
 *   .orca-seed.d/old.ID          content that a deploy has overwritten or deleted
 *
 * All are encrypted (seed_cipher.h), and an ID is a keyed hash of the content's SHA-256.
 * Containers can modify all of these, so documents are validated, contents are verified, and no link is followed. Threads: any; blocks. */
#ifndef ORCA_AGENT_VOLUMES_SEED_VOLUME_H
#define ORCA_AGENT_VOLUMES_SEED_VOLUME_H

#include <limits.h>

#include "common/spec/seed/seed_document.h"
#include "orca-agent/volumes/seed_cipher.h"

#define SEED_NAME_MAX 80
#define SEED_NAME(prefix, id) seed_volume_name(prefix, id, (char[SEED_NAME_MAX]){0}) /* valid to the end of the block */
#define SEED_CONTENT_NAME(volume, prefix, hash) seed_volume_content_name(volume, prefix, hash, (char[SEED_NAME_MAX]){0})
#define SEED_VERSIONS_KEPT 10

struct seed_volume {
  int top;
  int history;                /* -1 until the directory exists */
  struct seed_entry owner;    /* of the top directory, and of the records */
  struct seed_document state; /* header->digest is NULL if the version is unknown */
  struct seed_key key;
  bool is_empty;
  bool is_committed; /* seed_commit() has written its journal, so files may have changed */
};

#define SEED_VOLUME_INIT ((struct seed_volume){.top = -1, .history = -1})

/* Locks the volume until it is closed. `top` is borrowed. Close the volume also after an error. */
int seed_volume_open(struct seed_volume *volume, int top, struct err *err);
void seed_volume_close(struct seed_volume *volume);
int seed_volume_read_state(struct seed_volume *volume, struct err *err);
/* Encrypts the state file that a first upload has brought, if there is one. */
int seed_volume_encrypt_state(int top, struct err *err);
int seed_volume_create_history(struct seed_volume *volume, struct err *err);
/* Deletes all but the newest versions, the contents that only the deleted versions need, and expired staged files. */
int seed_volume_prune(const struct seed_volume *volume, struct err *err);

const char *seed_volume_name(const char *prefix, const char *id, char out[SEED_NAME_MAX]);
const char *seed_volume_content_name(const struct seed_volume *volume, const char *prefix, const char *hash, char out[SEED_NAME_MAX]);
/* Returns 1, or 0 if the document is missing or malformed, or -1. `directory` may be -1. */
int seed_volume_load(const struct seed_volume *volume, int directory, const char *name, struct seed_document *ret, struct err *err);
/* Replaces a document atomically and durably. */
int seed_volume_save(struct seed_volume *volume, int directory, const char *name, const struct seed_document *document, struct err *err);
/* Atomically creates a file with the entry's owner and mode from up to entry->size bytes. ERR_CORRUPT: they do not have the entry's hash. */
int seed_volume_copy(struct seed_volume *volume, enum seed_cipher_mode mode, int from, int directory, const char *name,
                     const struct seed_entry *entry, bool durable, struct err *err);
/* A missing file or directory is no error. */
int seed_volume_unlink(int directory, const char *name, struct err *err);

/* A path below a file or link is absent. The result borrows `path` and `content`. */
int seed_volume_describe(int top, const char *path, struct seed_entry *ret, char content[PATH_MAX], struct err *err);
bool seed_volume_has(int top, const char *path); /* also true if that cannot be determined */

#endif
