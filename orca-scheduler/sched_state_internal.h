/* The changes of the state that only the store's records cause: sched_state.c makes them for sched_mirror.c. Each message is taken. */
#ifndef ORCA_SCHEDULER_SCHED_STATE_INTERNAL_H
#define ORCA_SCHEDULER_SCHED_STATE_INTERNAL_H

#include "orca-scheduler/sched_state.h"

/* Returns NULL when the service is unknown and `create` is false. */
struct sched_service *sched_state_find_service(struct sched_state *state, const char *project, const char *name, bool create);
void sched_state_put_revision(struct sched_state *state, struct sched_service *service, uint64_t number, Model__Revision *record);
void sched_service_delete_revision(struct sched_service *service, uint64_t number); /* it is kept while instances run it */
void sched_state_put_status(struct sched_state *state, struct sched_service *service, uint64_t number, Model__InstanceStatus *status, int64_t now);
void sched_state_delete_status(struct sched_state *state, struct sched_service *service, uint64_t number);
void sched_state_set_node(struct sched_state *state, const char *name, Model__Node *record);
void sched_state_set_node_status(struct sched_state *state, const char *name, Model__NodeStatus *status, int64_t now);

#endif
