/* Snapshots of a project's volumes, for checkpoints and sandboxes. All volumes of a snapshot are from one moment, even on several nodes. Each copy
 * stays on its volume's node and is listed in the volume's record, so any leader can continue or clean up.
 *
 * Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_VOLUME_SNAPSHOT_H
#define ORCA_APISERVER_STATE_VOLUMES_VOLUME_SNAPSHOT_H

#include "orca-apiserver/state/volumes/volume_operation.h"

struct volume_snapshot_sources { /* borrowed from the cache */
  const Model__VolumeRecord *records[VOLUME_GROUP_MAX];
  const char *databases[VOLUME_GROUP_MAX]; /* the managed PostgreSQL service of each, or NULL */
  size_t count;
  uint64_t max_pause_ms;
};

/* Adds the existing volumes of a service or job, each once. The spec need not be deployed. Of managed PostgreSQL, only the primary's are added.
 * Host paths are added if the spec backs them up. Fails with ERR_BUSY if a retry may succeed, for example while there is no primary. */
int volume_snapshot_add_sources(const struct api_cache *cache, const Model__ServiceSpec *spec, struct volume_snapshot_sources *sources,
                                struct err *err);

struct volume_snapshot_request {
  const char *id;     /* never used before; at most 63 bytes */
  const char *origin; /* for people: "checkpoint 7" */
  const struct volume_snapshot_sources *sources;
  int64_t expires_ms; /* when the copies are discarded; 0: only on request, and the snapshot fails unless a rollback could use it */
};

/* Changes nothing if it fails: with ERR_BUSY while another operation holds a volume, and with ERR_NO_SPACE if a disk is too full. */
int volume_snapshot_begin(struct volume_edit *edit, const struct volume_snapshot_request *request, struct err *err);

enum volume_snapshot_state {
  VOLUME_SNAPSHOT_MISSING, /* it is unknown, or one of its copies is gone */
  VOLUME_SNAPSHOT_COPYING,
  VOLUME_SNAPSHOT_COMPLETE, /* all copies are flushed to disk */
  VOLUME_SNAPSHOT_FAILED,
};

struct volume_snapshot_status {
  enum volume_snapshot_state state;
  const char *error; /* MISSING, FAILED: borrowed */
  int64_t moment_ms; /* these three: COMPLETE */
  uint64_t pause_ms, bytes;
};

struct volume_snapshot_status volume_snapshot_status(const struct api_cache *cache, const char *project, const char *id);

/* Cancels the snapshot or discards its copies. Changes nothing if none is left. */
void volume_snapshot_discard(struct volume_edit *edit, const char *project, const char *id);
/* Turns a complete snapshot into old copies, which `orcactl volume revert` can restore until they expire. */
void volume_snapshot_keep_as_old_copies(struct volume_edit *edit, const char *project, const char *id);

/* Turns the copies of a complete snapshot into ready volumes of another project, under their portable names. No data is copied. The volumes of a
 * managed PostgreSQL primary become those of member 1, which can start without other members and without an archive. */
int volume_snapshot_hand_over(struct volume_edit *edit, const char *project, const char *id, const char *to_project, struct err *err);

/* ---- for the volume layer ---- */

/* Marks the copy as one of `parts`. The record must be held by the operation that creates the snapshot. */
void volume_snapshot_describe(const struct volume_snapshot_request *request, const Model__VolumeRecord *record, size_t parts,
                              Model__VolumeCopy *copy);
/* Stores the result and releases the volumes. */
void volume_snapshot_complete(struct volume_edit *edit, const struct volume_group *group, const struct volume_snapshot_status *result);

#endif
