/* Tracks what has happened to the volumes of a PostgreSQL cluster since it was stopped. Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_STOPPED_MEMBERS_H
#define ORCA_APISERVER_STATE_VOLUMES_STOPPED_MEMBERS_H

#include "orca-apiserver/state/records.h"

/* Returns the PostgreSQL service with several members that uses this member volume, or NULL. A running service takes precedence. */
const Model__Service *replicated_postgres_of(const struct api_cache *cache, const Model__VolumeRecord *volume);
/* Records a restore, reset or revert of a member, before the operation replaces the volume's content. */
void stopped_member_record_switch(const struct api_cache *cache, Model__VolumeRecord *volume, bool is_restore, bool is_reset);
/* Records a move or failover before its switch, so that a reverted member still counts as reverted. */
void member_record_move(Model__VolumeRecord *volume, uint32_t destination);
/* If some members were restored since the service stopped, returns one that was neither restored nor reset. Otherwise returns 0. */
uint32_t member_missed_by_restore(const struct api_cache *cache, const Model__Service *service);
/* If some members were reverted since the service stopped, returns an unchanged one with different data. Otherwise returns 0. */
uint32_t member_missed_by_revert(const struct api_cache *cache, const Model__Service *service);
/* Whether the member's content comes from a reset during an undo. A revert of that reset requires a copy number. */
bool member_was_reset_during_undo(const Model__VolumeRecord *volume);
bool member_was_reverted_during_stop(const struct api_cache *cache, const Model__Service *service, const Model__VolumeRecord *volume);

/* A round consists of all restores and resets of members during one stop. */
struct restore_round {
  uint32_t number;      /* 0: there has been none */
  bool is_open;         /* the service has not started since */
  bool is_open_restore; /* the open round includes a restore */
  bool has_revert;      /* a member was reverted during the current stop */
};

struct restore_round latest_restore_round(const struct api_cache *cache, const Model__Service *service, const char *name);
/* Returns the copy that the round replaced, in any role, or NULL. */
const Model__VolumeCopy *copy_before_round(const Model__VolumeRecord *volume, uint32_t round);
/* Returns the copy that the last revert replaced, or NULL if it is gone or a newer one exists. */
const Model__VolumeCopy *copy_for_redo(const Model__VolumeRecord *volume);
/* Whether all members had their copies from before the restore or reset when the service stopped. */
bool round_was_undone_before_stop(const struct api_cache *cache, const Model__Service *service, const char *name, uint32_t round);

#endif
