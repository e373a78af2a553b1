/* What the records /backups/… say of a service or job, and what is due by the schedule. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_BACKUP_STATE_H
#define ORCA_APISERVER_BACKUP_STATE_H

#include "orca-apiserver/state/backups/backup_parts.h"

#define BACKUP_ID_MAX 160
#define BACKUP_BY_SCHEDULE "schedule"
/* Backups of the cluster's state and keys have records like those of a service of this project, which no user's can be named like. */
#define BACKUP_CLUSTER_PROJECT "_"
#define BACKUP_CLUSTER_NAME "cluster"

/* "shop.db.7": one segment of a path. */
void backup_id(const Model__Backup *backup, char out[BACKUP_ID_MAX]);
void backup_key(const Model__Backup *backup, char out[KEY_MAX]);
const Model__Backup *backup_by_id(const struct api_cache *cache, const char *id, uint64_t *mod);

bool backup_is_cluster(const Model__Backup *backup);
bool backup_use_is_open(const Model__BackupUse *use);      /* false for NULL */
bool backup_copy_is_usable(const Model__BackupCopy *copy); /* it names a snapshot that is not known to be gone */
bool backup_is_restorable(const Model__Backup *backup);    /* it has ended, and has such a copy; or its command has succeeded */
bool backup_is_whole(const Model__Backup *backup);         /* and nothing is missing in that copy, whatever has failed in other targets */
/* It has a good copy that is not in a folder of this node. Such a folder may be another machine's disk, but nothing says so. */
bool backup_outlives_node(const Model__Backup *backup, const char *node);
bool backup_is_complete(const Model__Backup *backup);                         /* and nothing has failed */
bool backup_is_newer(const Model__Backup *backup, const Model__Backup *than); /* of two that have ended; true if `than` is NULL */
const char *backup_gap_reason(const Model__Backup *backup);                   /* with the cause and remedy, if they are known */
void backup_use_add_note(Model__BackupUse *use, const char *note);            /* copies it; ignores an empty or repeated one */
const char *backup_gap_text(Model__BackupGap gap);                            /* "its pre_hook was skipped: …"; "" for none */

/* The slot whose volumes a restore in place fills. Backups of an earlier release name only their node. */
const char *backup_restore_slot(const struct api_cache *cache, const Model__Backup *backup);
bool backup_has_volume(const struct api_cache *cache, const Model__Backup *backup, const char *name, const char *slot);
bool backup_is_newest_whole(const struct api_cache *cache, const Model__Backup *backup); /* among those of its service with that slot */
/* Whether the node can work now, and may get the backup's password. */
bool backup_node_may_read(const struct api_cache *cache, const Model__Backup *backup, const char *node);

/* Why the backup has failed its last test in a sandbox. NULL: it has not. */
const char *backup_sandbox_error(const Model__Backup *backup);

struct backup_summary {          /* pointers are borrowed from the cache, and NULL when there is none */
  const Model__Backup *newest;   /* that has ended, but for those that left volumes out on request */
  const Model__Backup *complete; /* the newest complete one */
  const Model__Backup *testable; /* the newest that is complete, or has only an inherent gap; of the first part */
  const Model__Backup *proven;   /* whose proof succeeded last */
  const Model__Backup *unproven; /* whose proof failed, later than any that succeeded */
};
void backup_summary_of_part(const struct api_cache *cache, const char *project, const char *service, const char *slot, struct backup_summary *ret);
/* Of all parts, for each field that of the part which is worst off. */
void backup_summary(const struct api_cache *cache, const char *project, const char *service, struct backup_summary *ret);
/* Returns whether a verification or restore has failed to read a backup, or a scan has found a damaged one, since the last success. */
bool backup_repository_is_suspect(const struct api_cache *cache, const char *project, const char *service);

/* Of open work, which is not stored: only the leading master knows it. */
struct backup_progress {
  const char *step; /* "saving: /var/lib/orca/backups", "waiting: node n2 is not connected"; borrowed */
  unsigned percent;
  bool running; /* a node works on it */
};

const Model__Backup *backup_newest_of_cluster(const struct api_cache *cache);         /* the one that restore-cluster reads; NULL: none */
bool backup_project_is_temporary(const struct api_cache *cache, const char *project); /* a preview or a sandbox */

bool backup_has_targets(const struct api_cache *cache);
/* When the next backup of a part is due by the schedule; INT64_MAX: never. In the past: now. */
int64_t backup_due_ms(const struct api_cache *cache, const struct backup_subject *subject, const char *slot);
int64_t backup_cluster_due_ms(const struct api_cache *cache);
bool backup_cluster_is_automatic(const struct api_cache *cache);
/* When a service, a job or the cluster, whose last complete backup ended at `since`, has missed two intervals; INT64_MAX: it has no schedule. */
int64_t backup_overdue_ms(const struct api_cache *cache, const char *project, const char *service, int64_t since_ms);
/* ret: the backup that is to be proven. */
int64_t backup_proof_due_ms(const struct api_cache *cache, const char *project, const char *service, const char *slot, const Model__Backup **ret);

/* Returns whether files were read while in use: in an inconsistent backup, or by a release without snapshots for a service without a dump. */
bool backup_is_live_copy(const struct api_cache *cache, const Model__Backup *backup);
/* Returns whether a recovery restores `backup` rather than `than`, which may be NULL. */
bool backup_is_preferred(const struct api_cache *cache, const Model__Backup *backup, const Model__Backup *than);
/* Returns whether the backup is of a deleted volume that had the same name. */
bool backup_predates_volume(const struct api_cache *cache, const Model__Backup *backup, const Model__VolumeRecord *volume);

#endif
