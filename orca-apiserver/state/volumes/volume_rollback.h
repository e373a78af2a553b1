/* Returns all volumes of a snapshot (volume_snapshot.h) to its content, on any number of nodes. The snapshot is not modified.
 *
 * The owner decides when the users stop and when the copies are switched, so it can change services in the same transactions.
 *
 * Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_VOLUME_ROLLBACK_H
#define ORCA_APISERVER_STATE_VOLUMES_VOLUME_ROLLBACK_H

#include "orca-apiserver/state/volumes/volume_snapshot.h"

/* Whether volume_rollback_begin() would succeed. Fails with ERR_BUSY while another operation holds a volume. */
int volume_rollback_check(const struct api_cache *cache, const char *project, const char *snapshot, struct err *err);
/* Holds the volumes and fills new copies, while their users run. id: never used before. Changes nothing if it fails. */
int volume_rollback_begin(struct volume_edit *edit, const char *project, const char *snapshot, const char *id, struct err *err);

enum volume_rollback_state {
  VOLUME_ROLLBACK_FAILED, /* or unknown. The volumes are unchanged */
  VOLUME_ROLLBACK_FILLING,
  VOLUME_ROLLBACK_FILLED, /* waits for volume_rollback_stop() */
  VOLUME_ROLLBACK_STOPPING,
  VOLUME_ROLLBACK_STOPPED,      /* waits for volume_rollback_commit() */
  VOLUME_ROLLBACK_WRITING_BACK, /* committed. Host paths and drivers are being overwritten, and their users wait */
  VOLUME_ROLLBACK_DONE,
};

struct volume_rollback_status {
  enum volume_rollback_state state;
  const char *error; /* FAILED: borrowed */
};

/* FILLED and STOPPED revert to the state before them while a restarted agent checks its copies. */
struct volume_rollback_status volume_rollback_status(const struct api_cache *cache, const char *project, const char *id);

/* Call it when the databases are told to stop. Without it, the undo snapshot needs the copies of all members. */
void volume_rollback_note_primaries(struct volume_edit *edit, const char *project, const char *id);
/* Stops the instances that mount the volumes. */
void volume_rollback_stop(struct volume_edit *edit, const char *project, const char *id);
/* Only in the state STOPPED. Switches all volumes. The replaced data becomes the complete snapshot `undo`, whose `sources` are ignored. */
void volume_rollback_commit(struct volume_edit *edit, const char *project, const char *id, const struct volume_snapshot_request *undo);
/* Before the commit: discards the new copies, and releases the volumes unchanged. */
void volume_rollback_abort(struct volume_edit *edit, const char *project, const char *id, const char *error);

#endif
