/* Says which of the faults that nodes report are their own. Both ends report a broken path, and every node reports the path to a dead one.
 * Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_NODE_FAULTS_H
#define ORCA_COMMON_SPEC_NODE_FAULTS_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

struct node_statuses {
  const Model__NodeStatus *(*find)(const void *arg, const char *name); /* NULL: no such node, or it has not reported */
  const void *arg;
};

/* The fault for which instances are better off on other nodes; NULL: none. A broken path counts only if at least two other nodes confirm it that
 * have fewer broken paths themselves: of two nodes, or where no path works, none is to blame. */
const Model__NodeFault *node_fault_to_avoid(const Model__NodeStatus *status, const struct node_statuses *all);

bool node_lacks_docker_chains(const Model__NodeStatus *status); /* status may be NULL */

/* Whether people are told of this fault of the node: not of a path to a node that is unreachable or to blame for it. */
bool node_fault_is_shown(const Model__NodeStatus *status, const Model__NodeFault *fault, const struct node_statuses *all);

bool node_status_is_ready(const Model__NodeStatus *status); /* status may be NULL */

/* Whether none of its daemons is connected to any master. status may be NULL: it has not reported yet. */
bool node_machine_is_lost(const Model__NodeStatus *status);

#endif
