/* What the architectures of a revision's images mean for its instances. The apiserver looks them up (Revision.platforms); only a cluster with nodes
 * of several architectures waits for that. Threads: none. */
#ifndef ORCA_SCHEDULER_IMAGE_PLACEMENT_H
#define ORCA_SCHEDULER_IMAGE_PLACEMENT_H

#include "orca-scheduler/sched_state.h"

/* The architectures on which the revision gets no instance. A new volume goes where the other services that name it can run too. */
uint32_t images_foreign(const struct sched_service *service, const struct sched_revision *revision);
/* Whether its instances have to wait until more is known. After a failed lookup only those do that would give a new volume its node. */
bool images_block(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                  char why[ROLLOUT_TEXT]);
/* Why an instance that has failed on its node is replaced; NULL: it is not. A literal. */
const char *images_replace(const struct sched_state *state, const struct sched_instance *instance);

#endif
