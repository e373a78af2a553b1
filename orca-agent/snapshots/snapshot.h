/* Takes a crash-consistent copy of volumes on this node.
 *
 *   copy      while the writers run. Idle volumes need no further step
 *   pause     all containers that can write to the volumes
 *   finish    copies the last changes. If something else has written, or the pause was broken, all steps are repeated twice at most
 *   abandon   after a failure: frees the disk space, and starts tracking changes for snapshot_check_unchanged()
 *
 * Threads: the loop's. */
#ifndef ORCA_AGENT_SNAPSHOTS_SNAPSHOT_H
#define ORCA_AGENT_SNAPSHOTS_SNAPSHOT_H

#include "common/spec/volume_tool_words.h"
#include "orca-agent/snapshots/snapshot_store.h"

struct snapshot_context {
  struct agent_context *agent;
  struct volume_context *volumes;
  struct exec_context *exec;
  struct snapshot_store *store;
};

struct snapshot_request {
  const char *name;  /* from snapshot_store_name(); the caller releases it there */
  const char *owner; /* PROJECT/SERVICE */
  json_t *mounts;    /* taken: items of HostConfig.Mounts with each volume at SNAPSHOT_SOURCES/NAME */
  json_t *copies;    /* taken: the names of these copies, as for volume_pause.h */
  uint64_t max_pause_ms;
  void (*disk_full)(void *arg); /* the finished snapshot must be released now */
  void *arg;
};

/* The callback's error has the cause and the remedy. Never calls back before it returns. */
struct snapshot *snapshot_take(struct snapshot_context *ctx, const struct snapshot_request *request, snapshot_fn *done, void *arg);
uint64_t snapshot_pause_ms(const struct snapshot *snapshot);

/* The remaining functions accept NULL. */

/* After a failure, the callback reports success if no file has changed since then. It is not called if this returns -1. */
int snapshot_check_unchanged(struct snapshot *snapshot, snapshot_fn *done, void *arg, struct err *err);

/* Ends the pause and the request in progress, whose callback follows later. */
void snapshot_abort(struct snapshot *snapshot);

/* Returns the Docker volume that has a directory NAME for each source, or NULL unless the snapshot has succeeded. */
const char *snapshot_volume(const struct snapshot *snapshot);
bool snapshot_is_worth_caching(const struct snapshot *snapshot);

/* Call it only between requests, or after Docker's calls and the pauses have ended. */
void snapshot_free(struct snapshot *snapshot);

#endif
