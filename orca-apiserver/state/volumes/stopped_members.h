/* Tracks what has happened to the volumes of a PostgreSQL cluster since it was stopped. Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_STOPPED_MEMBERS_H
#define ORCA_APISERVER_STATE_VOLUMES_STOPPED_MEMBERS_H

#include "orca-apiserver/state/records.h"

/* Returns the PostgreSQL service with several members that uses this member volume, or NULL. A running service takes precedence. */
const Model__Service *replicated_postgres_of(const struct api_cache *cache, const Model__VolumeRecord *volume);
/* Updates `replaced_before_instance` and `never_ran` before an operation replaces the volume's content. */
void stopped_member_record_switch(const struct api_cache *cache, Model__VolumeRecord *volume, bool is_restore_or_reset);
/* If some members were restored since the service stopped, returns one that was neither restored nor reset. Otherwise returns 0. */
uint32_t member_missed_by_restore(const struct api_cache *cache, const Model__Service *service);

#endif
