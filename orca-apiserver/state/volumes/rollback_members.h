/* The members of managed PostgreSQL after the switch of a data rollback. Until the replicas have copied the database, one member may have the only
 * data. Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_ROLLBACK_MEMBERS_H
#define ORCA_APISERVER_STATE_VOLUMES_ROLLBACK_MEMBERS_H

#include "orca-apiserver/state/volumes/volume_lookup.h"

/* Updates `from_rollback` before the record's operation activates the copy `number`. A rollback sets it, a move keeps it, and other operations
 * clear it. */
void rollback_members_mark_copy(Model__VolumeRecord *record, uint32_t number);
/* Returns whether a member's active copy is from a rollback. If all members are empty then, the database is lost rather than new. */
bool rollback_members_expect_data(const struct api_cache *cache, const Model__ServiceSpec *spec);

/* Returns how to recover if a member of the rollback `id` is on an unreachable node, or NULL. The caller frees it. */
char *rollback_members_advice(const struct api_cache *cache, const char *project, const char *id);
/* Fails if a running rollback needs the data of this member. */
int rollback_members_check_discard(const struct api_cache *cache, const Model__Service *service, uint32_t member, struct err *err);

#endif
