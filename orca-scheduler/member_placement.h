/* Where a member may run: on the node of its volumes, and on none that another member of the service has. Threads: none. */
#ifndef ORCA_SCHEDULER_MEMBER_PLACEMENT_H
#define ORCA_SCHEDULER_MEMBER_PLACEMENT_H

#include "orca-scheduler/placement_constraints.h"

/* Adds the member's constraints to those of its revision. false: it can't start anywhere now, and `why` is set. */
bool member_constrain(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                      const struct sched_revision *revision, uint32_t member, char why[VOLUME_TEXT]);

bool member_node_answers(const struct place_node *node); /* and its Docker */
/* Whether `orcactl member replace` has given up this instance of a member without volumes. */
bool member_is_given_up(const struct sched_instance *instance);
/* Whether an operation is replacing a volume of the instance's member. */
bool member_volumes_are_replaced(const struct sched_state *state, const struct sched_instance *instance);

#endif
