/* The phases that copy one PostgreSQL server into an empty one, for db-upgrade and db-import. Clients of the source are rejected from the phase
 * `lock` until it has stopped, so the copy has every acknowledged write. Threads: pure but for the round's tasks and writer. */
#ifndef ORCA_APISERVER_CONTROLLERS_OPERATIONS_DATABASE_COPY_H
#define ORCA_APISERVER_CONTROLLERS_OPERATIONS_DATABASE_COPY_H

#include "orca-apiserver/controllers/operations/database_phases.h"

/* These return the output of describe_server in postgres_copy.sh once that database is suitable, and NULL until then. The caller decrefs it. */
json_t *copy_describe_source(const struct operation_round *round);
json_t *copy_describe_target(const struct operation_round *round);
json_t *copy_reserve_target(const struct operation_round *round); /* first blocks the clients of the recorded instance, if that exists */

/* Returns NULL while the service has no primary. Fails the operation if the service was stopped or removed. */
const Model__Instance *copy_await_primary(const struct operation_round *round, const char *id);
const Model__Instance *copy_target_instance(const struct operation_round *round);              /* NULL: none is recorded, or it is gone */
bool copy_instance_runs(const struct operation_round *round, const Model__Instance *instance); /* false for NULL */

/* Returns the source, or fails the operation and returns NULL if somebody has changed, stopped or started it. */
const Model__Service *copy_source(const struct operation_round *round);
/* Advances the phases `lock`, `copy` and `verify`. The last one stops the source. */
void copy_advance(const struct operation_round *round);
/* For the phase `stop`. Returns whether the source has no instance left. */
bool copy_source_has_stopped(const struct operation_round *round);
/* Runs a command that unlocks a server, until it succeeds. Returns whether it has, or the server is not running and has forgotten its lock. */
bool copy_unlock(const struct operation_round *round, const struct instance_command *command);
/* For the cleanup: lets the source accept clients again. Returns whether that is done; otherwise it may have added to the transaction. */
bool copy_release_source(const struct operation_round *round);

#endif
