/* Keeps testing what the node's containers depend on: room on the disks, a Docker that answers, a keeper that probes. Threads: the loop's. */
#ifndef ORCA_AGENT_NODE_NODE_CHECKS_H
#define ORCA_AGENT_NODE_NODE_CHECKS_H

#include <sys/statvfs.h>

#include "orca-agent/context.h"

/* keeper_probes: whether a keeper is connected. */
struct node_checks *node_checks_open(struct agent_context *agent, bool (*keeper_probes)(void *arg), void *arg);
void node_checks_close(struct node_checks *c); /* before docker_free() */

/* Measures the path, or its nearest accessible parent other than "/". */
bool disk_measure(const char *path, struct statvfs *ret);
/* Whether too few bytes or inodes are left to start a container. A disk that was full needs twice as many. */
bool disk_is_full(const struct statvfs *fs, bool was_full);

#endif
