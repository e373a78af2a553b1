/* Keeps all database servers of a data directory on `shared` storage on one node, whose agent runs only one of them at a time.
 *
 *   the other server                                         the new instance
 *   is wanted on a connected node                            may use only that node
 *   is stopping, or its node is lost                         waits
 *   has completed, is fenced, or its node was removed        may use any node
 *
 * Threads: none. */
#ifndef ORCA_SCHEDULER_DATABASE_PLACEMENT_H
#define ORCA_SCHEDULER_DATABASE_PLACEMENT_H

#include "orca-scheduler/placement_constraints.h"

/* Narrows the constraints for one instance. Returns false, and sets `why`, if it must wait. */
bool database_constrain(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                        const struct sched_revision *revision, char why[ROLLOUT_TEXT]);
/* Returns true, and sets `why`, if a new instance would wait for a server on a lost node. Stopping other instances cannot end that wait. */
bool database_awaits_lost_node(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                               char why[ROLLOUT_TEXT]);

#endif
