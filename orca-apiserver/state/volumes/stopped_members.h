/* Finds what has happened to the volumes of a PostgreSQL cluster since it was stopped. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_STOPPED_MEMBERS_H
#define ORCA_APISERVER_STATE_VOLUMES_STOPPED_MEMBERS_H

#include "orca-apiserver/state/records.h"

/* Returns the PostgreSQL service with several members that uses this member volume, or NULL. A running service takes precedence. */
const Model__Service *replicated_postgres_of(const struct api_cache *cache, const Model__VolumeRecord *volume);
/* Whether the member volume was restored from a backup, and its cluster has not run since. */
bool member_has_unused_restore(const struct api_cache *cache, const Model__VolumeRecord *volume);
/* If some members were restored since the service stopped, returns one that was neither restored nor reset. Otherwise returns 0. */
uint32_t member_missed_by_restore(const struct api_cache *cache, const Model__Service *service);

#endif
