/* What people ask of volumes: each function checks the request against the records and begins the operation (volume_operation.h), or makes the
 * change. See volume_checks.h for the errors. Threads: pure functions. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_REQUESTS_H
#define ORCA_APISERVER_VOLUMES_VOLUME_REQUESTS_H

#include "orca-apiserver/state/volumes/volume_operation.h"

/* Moves the volume, with all that its users have beside it. */
int volume_begin_move(struct volume_edit *edit, const Model__VolumeRecord *record, const char *id, const char *node, struct err *err);
/* Gives the volume an empty copy. node "": as for a restore. */
int volume_begin_reset(struct volume_edit *edit, const Model__VolumeRecord *record, const char *id, const char *node, struct err *err);
struct member_reset {
  const Model__VolumeRecord *records[VOLUME_GROUP_MAX]; /* that the operation holds, as they were; none: there is no operation */
  size_t count;
  char node[64];
};
/* The same for all volumes of a member. node "": its present one, unless that is gone or drained. */
int volume_begin_member_reset(struct volume_edit *edit, const Model__ServiceSpec *spec, uint32_t member, const char *id, const char *node,
                              struct member_reset *ret, struct err *err);
/* Makes an old copy the current one, together with the copies that the same operation has replaced. number 0: the newest old copy. */
int volume_begin_revert(struct volume_edit *edit, const Model__VolumeRecord *record, const char *id, uint32_t number, struct err *err);
/* Makes the standby copy the current one, for a volume that can't be reached, and those of its users' other volumes likewise. allow_empty: those
 * without one get an empty copy. */
int volume_begin_failover(struct volume_edit *edit, const Model__VolumeRecord *record, const char *id, bool allow_empty, struct err *err);
/* What the failover of `record` does to a volume that is linked with it. */
bool volume_fails_over_with(const Model__VolumeRecord *linked, const Model__VolumeRecord *record);
bool volume_begins_empty_with(const struct api_cache *cache, const Model__VolumeRecord *linked, const Model__VolumeRecord *record);

/* Deletes a volume that no spec names, with all its copies. number: only this old copy or snapshot. */
int volume_remove(struct volume_edit *edit, const Model__VolumeRecord *record, uint32_t number, struct err *err);
/* No data is copied. replace: a volume that has the new name already becomes an old copy. new_slot: a member's number, or "" for none; NULL: it keeps
 * its slot. */
int volume_rename(struct volume_edit *edit, const Model__VolumeRecord *record, const char *project, const char *name, const char *new_slot,
                  bool replace, struct err *err);

#endif
