/* Requests the restore or verification of a backup. Threads: the loop's. */
#ifndef ORCA_APISERVER_STATE_BACKUPS_BACKUP_USE_REQUEST_H
#define ORCA_APISERVER_STATE_BACKUPS_BACKUP_USE_REQUEST_H

#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/record_writer.h"

struct backup_use_request {
  bool restore;                   /* false: a verification */
  bool stop;                      /* the users of the volumes may be stopped */
  const char *volume, *to, *node; /* as in BackupUse; each may be NULL */
  const char *by;
  int64_t now_ms;
};

/* Adds the request to txn, which must be discarded after an error. A verification that is under way is shared. ERR_BUSY: a backup holds a volume. */
int backup_request_use(struct record_writer *writer, const Model__Backup *backup, const struct backup_use_request *request, struct storec_txn *txn,
                       struct err *err);

#endif
