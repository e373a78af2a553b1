/* Resource usage of the node and its running containers, sampled from cgroup files, /proc and /sys every 15 s, every 2 s while a client displays the
 * figures. Threads: the loop's. */
#ifndef ORCA_AGENT_NODE_USAGE_H
#define ORCA_AGENT_NODE_USAGE_H

#include "orca-agent/context.h"

struct usage *usage_open(struct agent_context *agent);
void usage_close(struct usage *u);
/* Call it after instances have started or ended: samples soon. */
void usage_changed(struct usage *u);
/* Samples at interval_ms for the next for_ms, while a client displays the figures. */
void usage_watch(struct usage *u, uint32_t interval_ms, uint32_t for_ms);
/* Adds the latest sample to a report, unless it was added before. */
void usage_add(struct usage *u, Node__StatusReport *m);
bool usage_pending(const struct usage *u);

#endif
