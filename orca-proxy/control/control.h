/* Control: the main thread, which carries no traffic. It holds the routes, builds tables for the workers, reports applied versions, draining
 * instances and counters to the apiserver, and saves the last table on disk.
 *
 *   apiserver ──RouteTable──▶ routes ──table_build──▶ publish ──▶ workers
 *       ▲                                    │                      │ switched, idle
 *       └──RouteAck, ProxyStats───────── drain ◀────────────────────┘
 *
 * Threads: the loop's; workers post two events to it. */
#ifndef ORCA_PROXY_CONTROL_H
#define ORCA_PROXY_CONTROL_H

#include "common/daemon/daemon.h"
#include "common/err.h"
#include "orca-proxy/http/accesslog.h"

struct control;

struct control_options {
  unsigned workers;
  enum accesslog_format log;
};

/* Loads the saved routes, listens and serves. Needs no apiserver. */
struct control *control_start(struct daemon *d, const struct control_options *o, struct err *err);
/* Connects to an apiserver, and reconnects when necessary. */
int control_connect(struct control *c, struct err *err);
void control_describe(const struct control *c, char *out, size_t size); /* "serving 3 routes" */
void control_stop(struct control *c);                                   /* waits for requests in flight, then frees everything */

/* Handles SIGTERM when another process will replace this one. Stops accepting connections; the next process gets the listening sockets from systemd
 * or by handover.h, with the clients that wait in them. A child process continues the open connections for at most WORKER_DRAIN_MS. This process ends
 * at once, so that the next one can start. Returns only when there is nothing to hand over. */
void control_hand_over(struct control *c);

#endif
