/* What the records of volumes mean for instances: where they may start, when they wait, and when they have to end.
 *
 * An instance starts only where the copy that counts is, and only while the volume is ready. A volume without a record is new: its first instance
 * chooses the node, beside the volumes that other services link it with, and the apiserver then records it there. Threads: none. */
#ifndef ORCA_SCHEDULER_VOLUME_PLACEMENT_H
#define ORCA_SCHEDULER_VOLUME_PLACEMENT_H

#include "orca-scheduler/sched_state.h"

/* The next volume that has a say in where the spec runs; *at is 0 at first. With placement.node, people have said where its host paths are. NULL at
 * the end. */
const struct sched_volume *volumes_next(const struct sched_state *state, const struct sched_service *service, const Model__ServiceSpec *spec,
                                        size_t *at, struct volume_use *use);
/* The nodes that may run the revision, by index; the caller frees it. NULL: any. why: for the verdicts of the others. */
bool *volumes_allow_nodes(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                          char why[PLACE_TEXT]);
/* Whether no instance of the revision may start on any node now. */
bool volumes_block(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                   char why[VOLUME_TEXT]);
/* Whether a restore waits for an instance of the service on its new copies. The next one that is placed is that instance. */
bool volumes_await_loader(const struct sched_service *service);
uint32_t volumes_loading_member(const struct sched_service *service); /* whose instance that is; 0: no member's */
/* Returns the node on which the member's next instance starts as a loader, or NULL if it is a normal instance. member is 0 for a service without
 * members. A service has one loader at a time. */
const char *volumes_loader_node(const struct sched_service *service, uint32_t member);
/* Whether an operation is replacing one of the service's volumes. */
bool volumes_are_replaced(const struct sched_service *service);

/* Why a placed instance has to end; NULL: it does not. A literal. */
const char *volumes_evict(const struct sched_state *state, const struct sched_instance *instance);
/* Whether a volume of a placed instance is on another node, or is getting its new content there. */
bool volumes_left_node(const struct sched_state *state, const struct sched_instance *instance);

#endif
