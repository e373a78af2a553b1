/* Snapshots as files: naming, metadata with a SHA-256, syncing, reading back, picking the newest that is whole, dropping older ones.
 *
 * DIR holds pairs TERM-INDEX.snap (the state machine's bytes, opaque here) and TERM-INDEX.meta (size, SHA-256, index, term, membership, format,
 * cluster; with a checksum of its own). The .meta is renamed into place last: without it there is no snapshot.
 *
 * Threads: the functions keep no state between calls and may run on any thread (hashing a large file takes a while), but two threads must not create
 * snapshots in the same folder at once. Errors: ERR_NO_SPACE, ERR_IO, ERR_CORRUPT (names file and what does not hold), ERR_UNSUPPORTED (newer
 * format). */
#ifndef ORCA_STORE_LOG_SNAPSHOT_H
#define ORCA_STORE_LOG_SNAPSHOT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "orca-store/log/disk.h"
#include "orca-store/raft/raft.h"

#define SNAPSHOT_PATH_MAX 512
#define SNAPSHOT_CLUSTER_ID 16

struct snapshot_meta {
  uint8_t cluster_id[SNAPSHOT_CLUSTER_ID];
  struct raft_snapshot raft; /* index, term, members */
  uint64_t revision;         /* of the key-value space; informative */
  uint32_t data_format;      /* format of the state machine's bytes */
  uint64_t size;             /* bytes and SHA-256 of the .snap: filled in by snapshot_commit */
  uint8_t sha256[32];
};

/* Step 1. Sets path to a temporary file in dir (created when missing); removes an old one. The state machine's side writes the file there
 *    (mdb_env_copy2, or chunks from the leader). Step 2 is snapshot_commit(). After a crash in between, snapshot_clean() removes the temporary
 * file. */
int snapshot_begin(struct disk *disk, const char *dir, char path[SNAPSHOT_PATH_MAX], struct err *err);

/* Syncs and hashes the file at path, writes and syncs the .meta, renames both, syncs the folder, then reads everything back and compares it. The log
 * may be truncated only after this has returned 0. expect_sha256: NULL, or what the sender said. meta's size and sha256 are filled in. */
int snapshot_commit(struct disk *disk, const char *dir, const char *path, struct snapshot_meta *meta, const uint8_t *expect_sha256, struct err *err);

/* The newest (highest index) whose contents match: 1 and fills meta and the path of its .snap; 0 when there is none at all. -1: ERR_CORRUPT when
 * snapshots are there but none is whole. `skipped` (may be NULL) is called for each damaged newer one. verify false: only the metadata and the size
 * are checked. With verify the returned snapshot is also durable. */
int snapshot_newest(struct disk *disk, const char *dir, const uint8_t *cluster_id, bool verify, struct snapshot_meta *meta,
                    char path[SNAPSHOT_PATH_MAX], void (*skipped)(void *arg, const char *file, const char *text), void *arg, struct err *err);

/* Deletes one committed snapshot. */
int snapshot_remove(struct disk *disk, const char *dir, const struct snapshot_meta *meta, struct err *err);

/* Deletes all snapshots except for the `keep` newest, and temporary files. */
int snapshot_clean(struct disk *disk, const char *dir, size_t keep, struct err *err);

/* Offline check: reads and hashes every snapshot, and calls `each` for every fault. Returns the number of faults, -1 when the folder cannot be read.
 * *ret_count (may be NULL): the number of valid snapshots. */
int snapshot_verify(struct disk *disk, const char *dir, void (*each)(void *arg, const char *file, uint64_t offset, const char *text), void *arg,
                    size_t *ret_count, struct err *err);

#endif
