/* The connections to the masters' node gateways (node.proto): receives the desired state, sends reports, fetches files and secrets at one master, and
 * answers the calls of all. Threads: the loop's. */
#ifndef ORCA_AGENT_GATEWAY_GATEWAY_RPC_H
#define ORCA_AGENT_GATEWAY_GATEWAY_RPC_H

#include "orca-agent/agent.h"

struct gateway *gateway_open(struct agent *a, struct err *err);
void gateway_close(struct gateway *g);
/* Sends a report if there is something to report, the connection is up and no report is in flight. */
void gateway_flush(struct gateway *g);

struct bus_conn *gateway_for_call(const struct gateway *g); /* for bus_call() to a master */

/* content is NULL on failure. The callback is never called before gateway_get_file() returns. */
typedef void gateway_file_fn(void *arg, const uint8_t *content, size_t len, const struct err *err);
int gateway_get_file(struct gateway *g, const char *sha256, gateway_file_fn *done, void *arg, struct err *err);

/* The callback owns values and frees them with secret_values_free(); NULL on failure. It is never called before gateway_get_secrets() returns. */
typedef void gateway_secrets_fn(void *arg, Node__Secrets *values, const struct err *err);
int gateway_get_secrets(struct gateway *g, const char *instance, uint64_t revision, gateway_secrets_fn *done, void *arg, struct err *err);

/* The cluster's login for an image that is about to be pulled. NULL: it has none, or no master answers. Never called before gateway_get_login()
 * returns; the texts are wiped after it. */
typedef void gateway_login_fn(void *arg, const char *user, const char *password);
int gateway_get_login(struct gateway *g, const char *image, gateway_login_fn *done, void *arg, struct err *err);

/* Tells all masters that a node does not answer; a gossip_failed_fn. */
void gateway_report_failed_node(void *agent, const char *node);

#endif
