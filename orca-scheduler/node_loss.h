/* Decides which instances are replaced because of their node: it is lost, has a fault, or is being drained. Pure functions.
 *
 * A node is lost when none of its daemons is connected, or an operator has removed it. A disconnected node stays lost until its agent reports. If at
 * least two nodes and half of all are lost at once, the fault is more likely one of the network between the masters and them: nothing moves until
 * some return, or an operator removes them. An instance that is bound to its node, by a volume, a writable host path or `placement.node`, waits for
 * it until it is removed.
 *
 * A node whose Docker does not answer can neither start nor stop a container: its instances are treated as lost, apart from those that must never
 * run twice. From a node with another fault they move as in a drain, but only while a node without one has room. */
#ifndef ORCA_SCHEDULER_NODE_LOSS_H
#define ORCA_SCHEDULER_NODE_LOSS_H

#include <stdbool.h>

#include "orca-scheduler/sched_state.h"

bool node_is_lost(const struct place_node *node);
/* Whether so many nodes are lost that nothing moves. */
bool node_loss_is_suspicious(const struct place_table *nodes);
/* An instance with on_partition = "stop" is replaced only so long after its node was lost: by then its agent has ended it (AGENT_PARTITION_STOP). */
#define NODE_LOSS_STOPPED_MS 15000

#define NODE_LOSS_DOCKER_MS 15000 /* an upgrade of Docker takes less */
#define NODE_LOSS_FAULT_MS 3000   /* by then all nodes have reported their broken paths */

/* When the node's instances count as lost because its Docker does not answer; 0: it does. */
int64_t node_loss_docker_at(const struct place_node *node);
/* Whether a usable node has room for another instance of the revision. */
bool node_loss_fits_elsewhere(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision);
/* Whether the instance moves because of its node's fault. Else *look_again_ms may be set, and its service waits for room like one with a pending
 * instance. */
bool node_loss_evacuates(const struct sched_state *state, struct sched_instance *instance, const struct sched_revision *revision, int64_t now,
                         int64_t *look_again_ms);

/* Whether the node could not publish the ports of a new instance of this revision. Both may be NULL. */
bool node_loss_blocks_restart(const struct place_node *node, const struct sched_revision *revision);

/* Whether an instance of this revision may run on another node. revision NULL: it was deleted, and its instances are replaced anyway. */
bool node_loss_may_move(const struct sched_revision *revision);

#endif
