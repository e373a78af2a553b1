/* Finds checkpoints, and decides which are kept. Results are borrowed from the cache.
 *
 *   kind    taken                                                       kept, for at most CHECKPOINT_KEPT_DAYS
 *   deploy  before a deploy                                             the newest CHECKPOINTS_KEPT of each owner
 *   retry   likewise, but a failed deploy may have damaged its data     the newest of each owner
 *   undo    by a rollback with data: the only copy of the later writes  all
 *
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_CHECKPOINTS_CHECKPOINT_RECORDS_H
#define ORCA_APISERVER_STATE_CHECKPOINTS_CHECKPOINT_RECORDS_H

#include "orca-apiserver/state/record_writer.h"

#define CHECKPOINT_KEPT_DAYS 7
#define CHECKPOINTS_KEPT 3u
#define CHECKPOINT_UNDOS_MAX 8u /* of a service; further rollbacks are refused */

enum checkpoint_kind { CHECKPOINT_DEPLOY, CHECKPOINT_RETRY, CHECKPOINT_UNDO };

/* An incomplete record without members. The caller frees it. */
Model__Checkpoint *checkpoint_new(struct record_writer *writer, const char *project);
/* The transaction conflicts if the stored record differs from the cached one. */
void checkpoint_put(const struct api_cache *cache, const Model__Checkpoint *checkpoint, struct storec_txn *txn);
void checkpoint_delete(const struct api_cache *cache, const Model__Checkpoint *checkpoint, struct storec_txn *txn);

const Model__Checkpoint *checkpoint_get(const struct api_cache *cache, const char *project, const char *id); /* id may be NULL */
enum checkpoint_kind checkpoint_kind(const Model__Checkpoint *checkpoint);
int64_t checkpoint_expires_ms(const Model__Checkpoint *checkpoint);

/* Returns the member with this name, unless it has been deleted since. A recreated service is not a member. */
const Model__CheckpointMember *checkpoint_member(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const char *name);
/* Returns whether the service mounts one of the volumes under a name that the checkpoint does not know, as after a rename. */
bool checkpoint_passes_to(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const Model__Service *service);
/* Returns the complete checkpoint of the service's last deploy, or else the last one with its data, but no undo checkpoint. NULL: none. */
const Model__Checkpoint *checkpoint_latest(const struct api_cache *cache, const char *project, const char *name);
/* Returns the running rollback to the checkpoint, or NULL. */
const Model__Operation *checkpoint_user(const struct api_cache *cache, const Model__Checkpoint *checkpoint);
bool checkpoint_is_obsolete(const struct api_cache *cache, const Model__Checkpoint *checkpoint, int64_t now_ms);

bool checkpoints_keep_secret(const struct api_cache *cache, const char *project, const char *name, uint64_t version);
/* Returns whether the service's last rollback with data has replaced a revision with this image. */
bool checkpoints_rejected_image(const struct api_cache *cache, const Model__Service *service, const char *image);

#endif
