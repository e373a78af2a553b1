/* Carries out /backup-scan: has each repository listed, one after another. This master reads every target; a node reads its own folders, for the
 * services whose volumes or repositories it has. A new leader begins again. Threads: the loop's. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_SCAN_H
#define ORCA_APISERVER_BACKUP_BACKUP_SCAN_H

#include "orca-apiserver/controllers/backups/backup_runs.h"

struct backup_scan {
  int64_t requested_ms;  /* of the request that the rest is for */
  struct api_smap names; /* PROJECT/NAME */
  size_t at;
  size_t node;             /* 0: this master; else one more than the place among all nodes */
  unsigned commits;        /* for the present result */
  struct api_smap buckets; /* that were read for the present name */
  struct api_smap silent;  /* "NODE TARGET" that does not answer, "NODE " for all of them */
  struct api_smap problems;
};

/* Takes the next step, which may add to the transaction. */
void backup_scan_advance(struct backup_scan *scan, struct backup_runs *runs, struct storec_txn *txn);
void backup_scan_fini(struct backup_scan *scan); /* it can be used again */

#endif
