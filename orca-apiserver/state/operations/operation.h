/* Stored operations: long-running work that a controller advances and clients only follow.
 *
 *   from               to                 by
 *   (new)              RUNNING            a handler: operation_new()
 *   RUNNING            SUCCEEDED, FAILED  the kind's `advance` (controllers/operations/operation_kind.h)
 *   RUNNING            CANCELLED          the kind's `cancel`, after a handler has set cancel_requested
 *   RUNNING            FAILED             the kind's `cancel`, after operation_fail()
 *   FAILED             CANCELLED          a handler: operation_cancel()
 *   FAILED, CANCELLED  RUNNING            a handler: operation_retry(), only for restore-cluster
 *
 * Threads: pure functions. They change a record that the caller owns. */
#ifndef ORCA_APISERVER_STATE_OPERATIONS_OPERATION_H
#define ORCA_APISERVER_STATE_OPERATIONS_OPERATION_H

#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/records.h"

#define OPERATION(state) MODEL__OPERATION_STATE__OPERATION_##state
#define OPERATION_RESTORE_CLUSTER "restore-cluster"
#define OPERATION_RESTORE_BACKUPS "restore-backups"
#define OPERATION_REHEARSAL "rehearsal"
#define OPERATION_DATA_ROLLBACK "data-rollback"
#define OPERATION_DB_UPGRADE "db-upgrade"
#define OPERATION_DB_IMPORT "db-import"
#define OPERATION_DB_RESTORE "db-restore"
#define OPERATION_DRILL_NODE "drill-node"
#define OPERATION_DRILL_ADDRESS "drill-address"
#define OPERATION_DRILL_BACKUP "drill-backup"
#define OPERATION_PREVIEW_DATA "preview-data"
/* These have records of their own, and are only presented as operations: see views/operation_adapters.h. */
#define OPERATION_BUILD "build"
#define OPERATION_BACKUP "backup"
#define OPERATION_RESTORE "restore"
#define OPERATION_VERIFY "verify"
#define OPERATION_MOVE "move"
#define OPERATION_DEPLOY "deploy"
#define OPERATION_CANCELLED_BY BUILD_CANCELLED_BY /* starts the error of such a record */

#define OPERATION_PHASE_CLEANUP "cleanup"
#define OPERATION_ERROR_MAX 900
#define OPERATION_KEPT_MS (INT64_C(7) * 86400000)
#define OPERATIONS_RUNNING_MAX 8u /* of each project, and of the cluster */
#define OPERATIONS_KEPT 50u       /* ended records of each project, and of the cluster */

Model__Operation *operation_new(const struct api_cache *cache, const char *kind, const char *by, int64_t now_ms);
/* The transaction conflicts if the stored record differs from the cached one. */
void operation_put(const struct api_cache *cache, const Model__Operation *operation, struct storec_txn *txn);
const Model__Operation *operation_newest(const struct api_cache *cache, const char *kind); /* borrowed; NULL: none */
bool operation_is(const Model__Operation *operation, const char *kind);
const Model__Operation *operation_running(const struct api_cache *cache, const char *kind, const char *subject); /* borrowed; NULL: none */
/* Returns whether the record is to be deleted: it ended too long ago, or too many newer ones have ended. */
bool operation_has_expired(const struct api_cache *cache, const Model__Operation *operation, int64_t now_ms);
/* Fails if too many operations of its project are running. */
int operation_check_capacity(const struct api_cache *cache, const Model__Operation *operation, struct err *err);
void operation_add_project(Model__Operation *operation, const char *project);
const char *operation_project(const Model__Operation *operation); /* "" unless it has exactly one */
bool operation_error_is_cancellation(const char *error);          /* of a record that is presented as an operation; may be NULL */
const char *operation_state_name(Model__OperationState state);

void operation_set_phase(Model__Operation *operation, const char *phase, int64_t now_ms);
void operation_end(Model__Operation *operation, Model__OperationState state, const char *error, int64_t now_ms); /* error may be NULL */
/* Records the error and lets the kind's `cancel` clean up. The first error is kept. */
void operation_fail(Model__Operation *operation, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Ends an operation that has cleaned up, as failed or cancelled. */
void operation_end_cleanup(Model__Operation *operation, int64_t now_ms);
/* Starts another attempt without a phase. Steps that have succeeded are kept. */
void operation_retry(Model__Operation *operation, int64_t now_ms);
/* Returns whether it is running or has failed. A failed operation stays open until it is retried or cancelled. */
bool operation_is_open(const Model__Operation *operation);
/* Requests the cancellation of a running operation, or closes a failed one, which has already cleaned up. */
void operation_cancel(Model__Operation *operation);

/* Starts the detail of a step that cannot continue until the user acts, usually by adding or removing a server. */
#define STEP_BLOCKED "waiting"
bool operation_step_is_blocked(const Model__OperationStep *step);

Model__OperationStep *operation_find_step(const Model__Operation *operation, const char *kind, const char *subject); /* NULL: none */
Model__OperationStep *operation_add_step(Model__Operation *operation, const char *kind, const char *subject);        /* or returns the existing one */
size_t operation_count_steps(const Model__Operation *operation, Model__OperationState state);
void operation_set_step(Model__OperationStep *step, Model__OperationState state, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

#endif
