/* The entries of a directory tree, sorted by path, so that a directory precedes its contents. Threads: one owner. */
#ifndef ORCA_COMMON_SPEC_SEED_SEED_MANIFEST_H
#define ORCA_COMMON_SPEC_SEED_SEED_MANIFEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The values of both enums are stored. */
enum seed_type { SEED_ABSENT, SEED_FILE, SEED_DIRECTORY, SEED_LINK, SEED_SPECIAL, SEED_UNREADABLE };
enum seed_flag {
  SEED_ORPHAN = 1,          /* deployed earlier, and no longer in the user's directory */
  SEED_PREDATES_VOLUME = 2, /* unchanged since before an earlier release filled the volume */
  SEED_ONLY_ATTRIBUTES = 4, /* of a write: only the owner and mode change */
  SEED_ADOPTED = 8,         /* the volume had the path before a deploy did, so no rollback deletes it */
};

struct seed_entry {
  const char *path;    /* relative; "" for the top directory */
  const char *content; /* the SHA-256 of a file in hexadecimal, the target of a link, or "" */
  enum seed_type type;
  uint32_t flags, mode, uid, gid;
  uint64_t size, inode;
  int64_t ctime_ns;
};

/* Entries borrow their strings. */
struct seed_manifest {
  struct seed_entry *entries;
  size_t count, capacity;
  char **owned;
  size_t owned_count, owned_capacity;
};

void seed_manifest_free(struct seed_manifest *manifest);
/* The result is valid until the next addition. */
struct seed_entry *seed_manifest_add(struct seed_manifest *manifest, const struct seed_entry *entry);
/* Like seed_manifest_add(), but the manifest owns copies of the strings. */
struct seed_entry *seed_manifest_add_copy(struct seed_manifest *manifest, const struct seed_entry *entry);
/* Also drops all but one of the entries with the same path. */
void seed_manifest_sort(struct seed_manifest *manifest);
const struct seed_entry *seed_manifest_find(const struct seed_manifest *manifest, const char *path);

/* Compares type and content. NULL equals an entry of type SEED_ABSENT. */
bool seed_same_content(const struct seed_entry *a, const struct seed_entry *b);
/* Returns false for a malformed entry, and for a path that leaves the tree or is reserved. */
bool seed_entry_is_valid(const struct seed_entry *entry);
bool seed_is_hash(const char *text);
bool seed_path_is_reserved(const char *path);
bool seed_path_is_within(const char *path, const char *directory); /* true for the directory itself */

/* A stored seed's version is the digest of its files. To roll the same files out again, a deploy randomizes the digits after this prefix. */
#define SEED_DIGEST_PREFIX 32
bool seed_versions_share_files(const char *a, const char *b);

#endif
