/* How a new revision waits for its checkpoint. Threads: pure functions.
 *
 *   1. If any service of a project has `deploy.checkpoint`, the scheduler starts no new revision of that project's services and jobs.
 *   2. An API server takes the checkpoints that they need, if any (controllers/checkpoints/).
 *   3. It stores a verdict in each Service and Job, which lets the revision start or fails it.
 *
 * The code that creates a revision takes no part, so no kind of deploy can bypass the gate. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_CHECKPOINT_GATE_H
#define ORCA_COMMON_SPEC_ROLLOUT_CHECKPOINT_GATE_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

#define CHECKPOINT_WAIT_PHASE "waiting for the checkpoint"

enum checkpoint_gate { CHECKPOINT_GATE_OPEN, CHECKPOINT_GATE_WAITS, CHECKPOINT_GATE_FAILED };

/* In this header, every argument but `service` and `job` may be NULL. */

bool spec_takes_checkpoints(const Model__ServiceSpec *spec);

/* The gate of the wanted revision. CHECKPOINT_GATE_WAITS applies only in a project that takes checkpoints. */
enum checkpoint_gate checkpoint_gate_of_service(const Model__Service *service, const Model__Rollout *rollout, const Model__Revision *wanted,
                                                const Model__Revision *stable);
enum checkpoint_gate checkpoint_gate_of_job(const Model__Job *job, const Model__JobState *state, const Model__Revision *wanted);

/* These return why the checkpoint of the wanted revision has failed, or NULL. */
const char *checkpoint_service_error(const Model__Service *service);
const char *checkpoint_job_error(const Model__Job *job);

/* Returns whether the scheduler has yet to apply the service's last rollback with data to the rollout. */
bool data_restore_is_due(const Model__Service *service, const Model__Rollout *rollout);
/* Returns whether a rollback with data has removed the effects of this revision, such as its migrations. */
bool data_restore_discarded(const Model__DataRestore *restore, uint64_t revision);
/* Returns the job's last revision that has succeeded on the current data, or 0. */
uint64_t job_completed_revision(const Model__Job *job, const Model__JobState *state);

#endif
