/* What people ask of volumes: each function checks the request against the records and begins the operation (volume_operation.h), or makes the
 * change. -1 with ERR_BUSY: a backup holds a volume, and will end; with ERR_CONFLICT: another operation does, or its state forbids it.
 * Threads: pure functions. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_REQUESTS_H
#define ORCA_APISERVER_VOLUMES_VOLUME_REQUESTS_H

#include "orca-apiserver/state/volumes/volume_operation.h"

/* Fails if the volume is a host path that must not be overwritten. */
int volume_check_host_path(const struct api_cache *cache, const Model__VolumeRecord *record, struct err *err);
/* Adds an opened record to an operation, with a new copy on that operation's node. */
void volume_join_filled(const struct volume_edit *edit, Model__VolumeRecord *record, const Model__VolumeOperation *shared, Model__VolumeFill fill,
                        const char *origin);

struct volume_restore {
  const char *id; /* of the operation; never used before */
  const char *backup;
  int64_t backup_ms; /* see VolumeOperation */
  const char *project, *slot;
  const char *const *names; /* the volumes that get the backup's content; those that don't exist are created */
  size_t count;
  const char *node;                       /* "": where the volumes are, or, if that node is gone, one that their users may run on */
  const char *loader;                     /* the service whose restore_hook runs; "": none */
  const char *emptied;                    /* a volume of the loader whose new copy starts empty; may be NULL */
  const char *skipped;                    /* a volume in the backup that gets its data from the dump instead; may be NULL */
  bool stop;                              /* false: it is refused while an instance uses one of the volumes */
  bool by_recovery;                       /* see VolumeOperation */
  const char *unloaded[VOLUME_GROUP_MAX]; /* targets of a load that a recovery skips: they become placeholders that await a choice */
  size_t unloaded_count;
  /* Selects the linked lost volumes that become placeholders: see missing_data.h. May be NULL. */
  bool (*awaits_restore)(const struct api_cache *cache, const Model__VolumeRecord *record);
};
/* In the phase FILL, each named volume has operation.fill = FILL_BACKUP, and operation.copy is the copy to fill, on operation.node.
 * Further volumes join the operation: those of the same users that are not reachable start empty on that node, and the loader's others are cloned. */
int volume_begin_restore(struct volume_edit *edit, const struct volume_restore *request, struct err *err);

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
