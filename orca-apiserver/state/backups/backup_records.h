/* New records /backups/… and /backup-scan, which are the requests for the controller. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_RECORDS_H
#define ORCA_APISERVER_BACKUP_BACKUP_RECORDS_H

#include "orca-apiserver/state/backups/backup_state.h"

struct backup_request {
  const char *by;
  int64_t now_ms;
  const char *slot; /* only this part; NULL: all */
  char *const *exclude;
  size_t exclude_count;
};
struct backup_numbers {
  uint64_t first, count;
};
/* Adds a record for each part. -1: there are no volumes or no targets, or one is under way. */
int backup_add_records(const struct api_cache *cache, const struct backup_subject *subject, const struct backup_request *request,
                       struct storec_txn *txn, struct backup_numbers *ret, struct err *err);
/* The same for the cluster's state and keys. */
int backup_add_cluster_record(const struct api_cache *cache, const char *by, int64_t now_ms, struct storec_txn *txn, uint64_t *ret_number,
                              struct err *err);
/* project NULL: of all repositories. It takes the place of one that is under way, and then is of all. */
void backup_add_scan(const struct api_cache *cache, const char *project, const char *service, int64_t now_ms, struct storec_txn *txn);

/* -1: the cluster is held, or a master of an earlier release could take a new record for its own kind. */
int backup_check_cluster(const struct api_cache *cache, struct err *err);

#endif
