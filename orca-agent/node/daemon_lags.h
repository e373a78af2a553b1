/* Receives the loop lag of this node's daemons (common/daemon/loop_lag.h). Threads: the loop's. */
#ifndef ORCA_AGENT_NODE_DAEMON_LAGS_H
#define ORCA_AGENT_NODE_DAEMON_LAGS_H

#include "common/loop.h"
#include "proto/node.pb-c.h"

/* Logs a failure, after which there are no reports. */
struct daemon_lags *daemon_lags_open(struct loop *loop, const char *run_dir);
void daemon_lags_close(struct daemon_lags *lags);

/* Adds the daemons that have reported lately. */
void daemon_lags_add(const struct daemon_lags *lags, Node__NodeFigures *figures);

#endif
