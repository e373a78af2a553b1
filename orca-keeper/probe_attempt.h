/* One attempt of a probe: an HTTP GET, a TCP connection, a question of the gRPC health protocol, or a command run by the agent. Calls `done` exactly
 * once, at the latest after its timeout. A command's timeout counts from its start.
 *
 * The container is not trusted: only the status of an HTTP response counts (2xx and 3xx pass, redirects are not followed), at most 4 KiB are read,
 * and each attempt uses a new connection. Threads: the loop's. */
#ifndef ORCA_KEEPER_PROBE_ATTEMPT_H
#define ORCA_KEEPER_PROBE_ATTEMPT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/bus/bus.h"
#include "common/http/http.h"
#include "common/loop.h"
#include "orca-keeper/probe.h"
#include "proto/model.pb-c.h"

struct probe_attempt;

struct probe_attempt_context { /* borrowed; must outlive the attempt */
  struct loop *loop;
  struct http_client *http;
  struct bus_conn *agent;
};

struct probe_attempt_params { /* borrowed until probe_attempt_start() returns */
  const Model__Probe *probe;
  const char *instance, *container_id, *address;
  int64_t timeout;  /* ns */
  bool quotes_body; /* the reason of an HTTP error has the first line of the answer */
};

/* reason: "" on success; borrowed. The attempt has already been freed. */
typedef void probe_attempt_done(void *arg, enum keeper_outcome outcome, const char *reason);

/* Never calls done before it returns. */
struct probe_attempt *probe_attempt_start(const struct probe_attempt_context *context, const struct probe_attempt_params *params,
                                          probe_attempt_done *done, void *arg);
void probe_attempt_cancel(struct probe_attempt *t); /* frees the attempt without calling done; accepts NULL */

#endif
