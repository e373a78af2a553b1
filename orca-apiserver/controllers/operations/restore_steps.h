/* The steps of restore-cluster. Threads: pure but for the round's writer. */
#ifndef ORCA_APISERVER_CONTROLLERS_OPERATIONS_RESTORE_STEPS_H
#define ORCA_APISERVER_CONTROLLERS_OPERATIONS_RESTORE_STEPS_H

#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/views/status_view.h"

/* These advance a running step, and may add to the round's transaction, which must be empty. */
void restore_volumes_advance(const struct operation_round *round, Model__OperationStep *step);
void restore_database_advance(const struct operation_round *round, Model__OperationStep *step);

enum restored_service {
  RESTORED_READY,
  RESTORED_STARTING,
  RESTORED_UNPLACED, /* it waits for a server, or for the removal of a lost one */
  RESTORED_BROKEN,   /* it crash-loops, or lacks a volume or an image */
};
/* Writes the reason into step->detail. step->restarts: those that predate the attempt. */
enum restored_service restore_service_judge(const struct operation_round *round, const struct api_view *view, Model__OperationStep *step);
/* Completes the step of a ready service. A database must also accept connections and have loaded its data. */
enum restored_service restore_service_confirm(const struct operation_round *round, const struct api_view *view, Model__OperationStep *step);

#endif
