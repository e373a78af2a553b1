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
  RECOVERY_ARCHIVE, /* `database` is restored from its archive */
  RECOVERY_REPLICA, /* another member of `database` has survived */
};
const char *recovery_action_name(enum recovery_action action);

struct recovery_volume { /* pointers are borrowed from the cache */
  const char *project, *name, *slot;
  const Model__VolumeRecord *record; /* NULL: it was created after the state was saved */
  enum recovery_action action;
  const char *node; /* that keeps it, or that had it; may be "" */
  const Model__Backup *backup;
  const Model__Service *database;
  bool undecided; /* RECOVERY_KEEP, but lost until the user chooses its data: see struct volume_outcome */
  const Model__Backup *newer_backup;
  const char *also_used_on, *later_active_on;
};
struct recovery_plan {
  struct api_smap volumes; /* PROJECT/NAME[@SLOT] → struct recovery_volume */
};
void recovery_plan(const struct api_cache *cache, struct recovery_plan *ret);
void recovery_plan_fini(struct recovery_plan *plan);
/* Returns the directory of a host path that a service backs up, or of a volume with bind options, else NULL. Accepts NULL. */
const char *recovery_host_path(const struct api_cache *cache, const Model__VolumeRecord *record);
/* Likewise for a writable host path that is mounted but not backed up. */
const char *recovery_unsaved_host_path(const struct api_cache *cache, const Model__VolumeRecord *record);
/* Returns whether the plan keeps a driver's storage. Nodes cannot report its contents, so it may be empty. */
bool recovery_is_unverified(const struct recovery_volume *volume);
/* Adds the ids of the backups that the plan restores, as keys. */
void recovery_backups(const struct recovery_plan *plan, struct api_smap *ids);
/* Adds newer data that the plan leaves out, as PROJECT/NAME[@SLOT] → the newest such Model__Backup: incomplete backups of a volume that gets an older
 * one, and volumes that were deployed after the state was saved. */
void recovery_unused_backups(const struct api_cache *cache, const struct recovery_plan *plan, int64_t saved_ms, struct api_smap *unused);

/* Whether a plan's restore of this backup has failed, and a volume that it was for is still not there. */
bool recovery_has_failed(const struct api_cache *cache, const Model__Backup *backup);

/* Ends the hold, drops the work that the restored state has as open, requests the plan's restores, and starts the operation that sees them through.
 */
void recovery_release(struct volume_edit *edit, const struct recovery_plan *plan);

/* Kinds of the operation's steps. */
#define RECOVERY_STEP_VOLUMES "volumes"       /* subject: a backup's ID; items: its volumes to restore */
#define RECOVERY_STEP_DATABASE "database"     /* subject: PROJECT/NAME */
#define RECOVERY_STEP_SERVICE "service"       /* likewise */
#define RECOVERY_STEP_ROLLBACK "rollback"     /* likewise; reports a service or job that a data rollback leaves stopped */
#define RECOVERY_STEP_UNVERIFIED "unverified" /* subject: a volume whose driver's storage was kept without a check */
#define RECOVERY_STEP_MISMATCH "mismatch"     /* subject: the ID of a restored backup that may not match the deployed revisions */

/* Returns whether the cluster is on hold, or a recovery is running or has failed to restore data. Automatic deploys wait, so that no migration meets
 * partly restored data. */
bool recovery_delays_deploys(const struct api_cache *cache);
#define RECOVERY_DELAY_MESSAGE "waiting for the cluster's restore to finish: see `orcactl status`"

/* Returns the newest recovery if it is running or has failed, else NULL. */
const Model__Operation *recovery_unfinished(const struct api_cache *cache);
/* Returns whether the volume was restored or reset since the recovery began. The recovery must not replace it, even if its node is down. */
bool recovery_volume_is_new(const Model__Operation *recovery, const Model__VolumeRecord *volume);
/* Returns whether the unfinished recovery has yet to restore this database. */
bool recovery_restores_database(const struct api_cache *cache, const Model__Service *service);
/* Returns whether the unfinished recovery has yet to replace this volume, so that its lost node can be removed. */
bool recovery_restores_volume(const struct api_cache *cache, const Model__VolumeRecord *volume);
/* Returns whether the part's scheduled backup must wait, because the unfinished recovery has not restored its data. */
bool recovery_delays_backup(const struct api_cache *cache, const struct backup_subject *subject, const struct backup_part *part);
/* Returns whether `backup` can restore these volumes instead of `planned`. */
bool recovery_can_replace(const struct api_cache *cache, const Model__Backup *backup, const Model__Backup *planned, char **volumes, size_t count);

#endif
