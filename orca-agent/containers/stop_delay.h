/* Lets connections that have come by a service's address end before the instance is stopped, as the proxies do with their requests. Nobody knows
 * whether such a connection has a request or is idle, so the wait is short. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_STOP_DELAY_H
#define ORCA_AGENT_CONTAINERS_STOP_DELAY_H

#include "orca-agent/containers/container_context.h"

#define STOP_DELAY_MAX (2 * NS_PER_SEC)

/* Calls `stop` when the instance has no such connections, at once if so, or after STOP_DELAY_MAX. The action is copied. */
void stop_delay(struct container_context *ctx, const struct agent_action *act,
                void (*stop)(struct container_context *ctx, const struct agent_action *act));
void stop_delays_end(struct container_context *ctx); /* without calling */

/* sockets: /proc/PID/net/tcp, and tcp6 after it. Returns whether another machine or container is connected to a port that listens. Pure. */
bool sockets_have_clients(const char *sockets);

#endif
