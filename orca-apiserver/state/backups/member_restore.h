/* A member that is restored beside running members gets their newer data back by replication. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_BACKUPS_MEMBER_RESTORE_H
#define ORCA_APISERVER_STATE_BACKUPS_MEMBER_RESTORE_H

#include "orca-apiserver/state/records.h"

/* Checks the restore that a user requests in backup->restore. It is refused for a running PostgreSQL cluster, and gets a note for other members,
 * which may not replicate. */
int member_restore_check(const struct api_cache *cache, Model__Backup *backup, struct err *err);
/* Refuses to revert the reachable volume of a member while its PostgreSQL cluster runs or is being restored. If *copy is 0, sets it to the
 * copy that undoes or redoes the latest restore, so that all members return to the same data. volume may be NULL. */
int member_revert_select(const struct api_cache *cache, const Model__VolumeRecord *volume, uint32_t *copy, struct err *err);

/* Refuses to start a service while an operation restores its members. */
int member_start_check(const struct api_cache *cache, const Model__Service *stopped, struct err *err);
/* Returns a warning if only some members of a PostgreSQL cluster were restored or reverted, or NULL. The caller frees it. */
char *member_start_warning(const struct api_cache *cache, const Model__Service *stopped);
/* For requests other than `start`, such as a deploy: the warning is an error too. changed: the service after the change; may be NULL. */
int member_implicit_start_check(const struct api_cache *cache, const Model__Service *changed, struct err *err);

#endif
