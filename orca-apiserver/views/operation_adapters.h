/* Presents builds, backups, restores, verifications, volume moves and deploys as operations. They keep their own records.
 *
 * The ID is the kind followed by the record's name, such as "build.shop.api.3". Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_OPERATION_ADAPTERS_H
#define ORCA_APISERVER_VIEWS_OPERATION_ADAPTERS_H

#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/record_writer.h"

struct operation_sources {
  const struct api_cache *cache;
  bool (*backup_progress)(void *arg, const Model__Backup *backup, struct backup_progress *ret); /* false: unknown on this master */
  void *arg;
};

/* Calls `visit` for those that are running, or that ended after ended_after_ms. Only running deploys are visited. The operation is valid during the
 * call. */
void adapted_operations_visit(const struct operation_sources *sources, int64_t ended_after_ms,
                              void (*visit)(void *arg, const Model__Operation *operation), void *arg);
/* Returns a stored or adapted operation, which the caller frees, or NULL. */
Model__Operation *operation_find(const struct operation_sources *sources, const char *id);
/* Adds the cancellation of a running adapted operation that is not irreversible to txn. */
void adapted_operation_cancel(struct record_writer *writer, const Model__Operation *operation, const char *by, struct storec_txn *txn);
bool operation_is_adapted(const Model__Operation *operation);

#endif
