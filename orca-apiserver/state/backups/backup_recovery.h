/* Decides for each volume of a restored cluster whether it is kept or restored, and from which backup, and ends the hold with that plan.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_RECOVERY_H
#define ORCA_APISERVER_BACKUP_BACKUP_RECOVERY_H

#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/volumes/volume_edit.h"

enum recovery_action {
  RECOVERY_KEEP,    /* a node that answers has it */
  RECOVERY_RESTORE, /* from `backup` */
  RECOVERY_ANEW,    /* no backup has it, and it begins empty with the restore of `backup`, whose restore_hook may fill it */
  RECOVERY_WAIT,    /* it is the own one of a node that does not answer */
  RECOVERY_LOST,    /* no backup has it: it stays lost */
};
const char *recovery_action_name(enum recovery_action action);

struct recovery_volume { /* pointers are borrowed from the cache */
  const char *project, *name, *slot;
  const Model__VolumeRecord *record; /* NULL: it was created after the state was saved */
  enum recovery_action action;
  const char *node; /* that keeps it, or that had it; may be "" */
  const Model__Backup *backup;
};
struct recovery_plan {
  struct api_smap volumes; /* PROJECT/NAME[@SLOT] → struct recovery_volume */
};
void recovery_plan(const struct api_cache *cache, struct recovery_plan *ret);
void recovery_plan_fini(struct recovery_plan *plan);
/* Adds the ids of the backups that the plan restores, as keys. */
void recovery_backups(const struct recovery_plan *plan, struct api_smap *ids);

/* Whether a plan's restore of this backup has failed, and a volume that it was for is still not there. */
bool recovery_has_failed(const struct api_cache *cache, const Model__Backup *backup);

/* Ends the hold, drops the work that the restored state has as open, and requests the plan's restores, which the controller carries out. */
void recovery_release(struct volume_edit *edit, const struct recovery_plan *plan);

#endif
