/* Checks that volume requests share. ERR_BUSY: a backup is using the volume, so the caller can wait. ERR_CONFLICT: another operation is using it,
 * or its state forbids the request. Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_VOLUME_CHECKS_H
#define ORCA_APISERVER_STATE_VOLUMES_VOLUME_CHECKS_H

#include "orca-apiserver/state/volumes/volume_operation.h"

/* Fails during a recovery's hold, and until volume discovery has finished. */
int volume_check_cluster(const struct api_cache *cache, struct err *err);
/* Fails if an operation is using the volume. Ignores a backup on a lost node, which would block the recovery. Accepts NULL. */
int volume_check_free(const struct api_cache *cache, const Model__VolumeRecord *record, struct err *err);
/* Fails if an instance is using the volume. With jobs_only, it checks only job runs, because the operation stops the other instances. */
int volume_check_unused(const struct api_cache *cache, const Model__VolumeRecord *record, bool jobs_only, struct err *err);
/* Fails if the volume's host path contains a backup target, which a restore or revert would delete. */
int volume_check_no_backup_target(const struct api_cache *cache, const char *project, const char *name, struct err *err);
/* Fails if the volume is a host path that must not be overwritten. */
int volume_check_host_path(const struct api_cache *cache, const Model__VolumeRecord *record, struct err *err);

#endif
