/* What the database operations share: their sequence of phases, and changes to services and volumes. Threads: pure but for the round's tasks and
 * writer. */
#ifndef ORCA_APISERVER_CONTROLLERS_OPERATIONS_DATABASE_PHASES_H
#define ORCA_APISERVER_CONTROLLERS_OPERATIONS_DATABASE_PHASES_H

#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/state/operations/database_work.h"

bool phase_is(const struct operation_round *round, const char *phase);
/* Completes the current step with this result, and begins the next phase. The operation succeeds after its last one. */
void phase_complete(const struct operation_round *round, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Reports the current step's progress. */
void phase_report(const struct operation_round *round, const char *detail);
/* Reports why the current step is delayed. If the phase has lasted five minutes, the operation fails for that reason. */
void phase_wait(const struct operation_round *round, const char *reason);
/* Returns whether the task has succeeded. Otherwise reports the delay, or fails the operation. */
bool phase_await(const struct operation_round *round, const struct task_result *task, const char *activity);
/* Returns to an earlier phase. */
void phase_repeat_from(const struct operation_round *round, const char *phase, const char *reason);
/* Enters the cleanup phase. Returns false in the round that does so. */
bool phase_begin_cleanup(const struct operation_round *round);
/* Ends the operation with this result of its cleanup. If something is left for the user to do, even a cancelled operation fails. */
void phase_end_cleanup(const struct operation_round *round, const char *result, bool is_complete);

/* Stores `changed`, a shallow copy of a cached service, with an event. */
void service_put(const struct operation_round *round, Model__Service *changed, const char *event, const char *what);
bool service_has_instances(const struct api_cache *cache, const char *id);
/* Stops the service, and deletes it once its instances are gone. Returns whether it is gone; otherwise it may have added to the transaction. */
bool service_remove(const struct operation_round *round, const char *id);
/* The same for the operation's new volume, if the operation has created it. */
bool new_volume_remove(const struct operation_round *round);

/* Sets was_ready if an instance of the service's current revision may have accepted writes. */
void service_note_writes(const struct operation_round *round, const Model__Service *service);

enum rollout_verdict { VERDICT_PENDING, VERDICT_READY, VERDICT_FAILED };
/* Follows the deploy of the service's current revision, and sets was_ready. *ret_error, which the caller frees, is set for VERDICT_FAILED. */
enum rollout_verdict service_await(const struct operation_round *round, const Model__Service *service, char **ret_error);

#endif
