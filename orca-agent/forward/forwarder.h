/* Sends the logs of this node's instances, and the request log that its proxy leaves in files, to the targets of [logs] forward.
 *
 * Each target has a reader for each instance, which continues from the last line that the target has taken, also after a restart. While a target does
 * not answer, its lines are kept on disk up to [logs] buffer; beyond that they stay in Docker's logs. A line can arrive twice only when the agent is
 * killed between a target's answer and the note of it. Threads: the loop's. */
#ifndef ORCA_AGENT_FORWARD_FORWARDER_H
#define ORCA_AGENT_FORWARD_FORWARDER_H

#include "orca-agent/logs/log_stream.h"

/* Asks a master for the credentials of a target. Never calls back before it returns. */
typedef int forwarder_login_fn(void *arg, const char *url, agent_login_fn *done, void *done_arg, struct err *err);

struct forwarder *forwarder_open(struct agent_context *agent, struct log_streams *logs, forwarder_login_fn *get_login, void *arg);
/* Waits for the answers of the targets, two seconds at most. Call it while the loop and Docker's connections still work. */
void forwarder_finish(struct forwarder *f);
void forwarder_close(struct forwarder *f);
/* Call it after instances or the cluster's settings have changed. */
void forwarder_changed(struct forwarder *f);

#endif
