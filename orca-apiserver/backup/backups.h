/* Makes the cluster's backups: writes records for what is due by the schedule, and lets the agents carry out every record with open work, one at a
 * time on each node.
 *
 * The records are the queue, so nothing is forgotten when this process ends: work that was in progress is begun again. Of several masters, the one
 * whose scheduler leads does it. Threads: the loop's. */
#ifndef ORCA_APISERVER_BACKUPS_H
#define ORCA_APISERVER_BACKUPS_H

#include "orca-apiserver/rest/api.h"

void backups_open(struct api *api);
void backups_changed(struct backups *backups); /* records, settings or nodes have changed; accepts NULL */

struct backup_progress {
  const char *step; /* "saving: /var/lib/orca/backups"; borrowed */
  unsigned percent;
};
/* Of the work in progress on a backup. false: nothing is. */
bool backups_progress(const struct backups *backups, const Model__Backup *backup, struct backup_progress *ret);

/* Adds a new record of a backup of the service to the transaction. -1: it has no volumes, there are no targets, or one is under way. */
int backup_add_record(const struct api *api, const Model__Service *service, const char *by, struct storec_txn *txn, uint64_t *ret_number,
                      struct err *err);
/* The same for the cluster's state and keys. */
int backup_add_cluster_record(const struct api *api, const char *by, struct storec_txn *txn, uint64_t *ret_number, struct err *err);

#endif
