/* The nodes that a service ran on before a rollout, a restart or a pause. Its new instances prefer them: the image is there, and clients of a host
 * port know the address. A node whose instance is gone before the replacement is placed is kept in Rollout.vacated_nodes. Threads: none. */
#ifndef ORCA_SCHEDULER_PREVIOUS_NODES_H
#define ORCA_SCHEDULER_PREVIOUS_NODES_H

#include "orca-scheduler/sched_state.h"

#define PREVIOUS_NODES_VACATED_MAX 16u

/* Whether the instance runs `revision`, and has not been outdated by a restart. */
bool previous_nodes_is_current(const struct sched_instance *instance, const struct sched_revision *revision);

/* Returns the nodes that new instances of the revision prefer, the most preferred one last. The caller frees the array. */
const struct place_node **previous_nodes_list(const struct sched_state *state, const struct sched_service *service,
                                              const struct sched_revision *revision, size_t *ret_count);

/* These two return whether they changed the service's rollout record, which the caller then stores. */
bool previous_nodes_vacate(const struct sched_instance *instance);                                  /* call it before the instance is deleted */
bool previous_nodes_reoccupy(const struct sched_state *state, const struct sched_service *service); /* call it after instances were placed */

#endif
