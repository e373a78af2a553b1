/* Stored operations: long-running work that a controller advances and clients only follow.
 *
 *   from               to                 by
 *   (new)              RUNNING            a handler: operation_new()
 *   RUNNING            SUCCEEDED, FAILED  the kind's `advance` (controllers/operations/operation_kind.h)
 *   RUNNING            CANCELLED          the kind's `cancel`, after a handler has set cancel_requested
 *   FAILED             RUNNING            a handler: operation_cancel(), only so that the kind's `cancel` runs
 *   FAILED, CANCELLED  RUNNING            a handler: operation_retry()
 *
 * Threads: pure functions. They change a record that the caller owns. */
#ifndef ORCA_APISERVER_STATE_OPERATIONS_OPERATION_H
#define ORCA_APISERVER_STATE_OPERATIONS_OPERATION_H

#include "orca-apiserver/state/records.h"

#define OPERATION(state) MODEL__OPERATION_STATE__OPERATION_##state
#define OPERATION_RESTORE_CLUSTER "restore-cluster"

Model__Operation *operation_new(const struct api_cache *cache, const char *kind, const char *by, int64_t now_ms);
/* The transaction conflicts if the stored record differs from the cached one. */
void operation_put(const struct api_cache *cache, const Model__Operation *operation, struct storec_txn *txn);
const Model__Operation *operation_newest(const struct api_cache *cache, const char *kind); /* borrowed; NULL: none */
const char *operation_state_name(Model__OperationState state);

void operation_set_phase(Model__Operation *operation, const char *phase, int64_t now_ms);
void operation_end(Model__Operation *operation, Model__OperationState state, const char *error, int64_t now_ms); /* error may be NULL */
/* Starts another attempt without a phase. Steps that have succeeded are kept. */
void operation_retry(Model__Operation *operation, int64_t now_ms);
/* Returns whether it is running or has failed. A failed operation stays open until it is retried or cancelled. */
bool operation_is_open(const Model__Operation *operation);
/* Requests the cancellation of an open operation. */
void operation_cancel(Model__Operation *operation);

/* Starts the detail of a step that cannot continue until the user acts, usually by adding or removing a server. */
#define STEP_BLOCKED "waiting"
bool operation_step_is_blocked(const Model__OperationStep *step);

Model__OperationStep *operation_find_step(const Model__Operation *operation, const char *kind, const char *subject); /* NULL: none */
Model__OperationStep *operation_add_step(Model__Operation *operation, const char *kind, const char *subject);        /* or returns the existing one */
size_t operation_count_steps(const Model__Operation *operation, Model__OperationState state);
void operation_set_step(Model__OperationStep *step, Model__OperationState state, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

#endif
