/* What a kind of stored operation implements. To add one, define its struct and list it in operations.c. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_OPERATIONS_OPERATION_KIND_H
#define ORCA_APISERVER_CONTROLLERS_OPERATIONS_OPERATION_KIND_H

#include "orca-apiserver/exec/database_checks.h"
#include "orca-apiserver/controllers/operations/operation_tasks.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/record_writer.h"
#include "orca-apiserver/state/stats.h"

struct operation_round {
  const struct api_cache *cache;
  const struct api_stats *stats;
  const struct keyring *keyring;
  struct record_writer *writer;
  int64_t now_ms, monotonic_ms;
  Model__Operation *operation; /* a copy to change */
  struct storec_txn *txn;      /* is committed together with that copy, so a new leader never repeats or misses a step */
  struct database_checks *checks;
  struct operation_tasks *tasks;
  bool took_over; /* the previous round ran in another process or term, so its task is gone */
};

/* Both callbacks are called repeatedly until they end the operation. They keep no state outside of the records. */
struct operation_kind {
  const char *name;
  void (*advance)(const struct operation_round *round);
  void (*cancel)(const struct operation_round *round); /* also after operation_fail(). NULL: there is nothing to clean up */
};

extern const struct operation_kind restore_cluster_kind, restore_backups_kind, rehearsal_kind, data_rollback_kind, preview_data_kind;
extern const struct operation_kind db_upgrade_kind, db_import_kind, db_restore_kind;
extern const struct operation_kind drill_node_kind, drill_address_kind, drill_backup_kind;

#endif
