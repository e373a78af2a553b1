/* Keeps the rules of [service.egress] as the containers of this node need them.
 *
 * They are there before the first such container is created, and name each as soon as its address is known. Names in `allow` are looked up again and
 * again; an address counts for an hour after it was last found. What others change in the table is repaired. Nothing is done on nodes without such
 * services. Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_EGRESS_H
#define ORCA_AGENT_NETWORK_EGRESS_H

#include "orca-agent/context.h"

struct egress *egress_open(struct agent_context *agent);
void egress_close(struct egress *egress); /* takes NULL; the rules stay */
void egress_stop(struct egress *egress);  /* takes NULL; fails the calls of egress_prepare() that wait */
/* Returns whether the rules of the last process are still being restored. No container may start until then. */
bool egress_is_pending(const struct egress *egress);

/* Call it before a container of the service is created. Calls back once, possibly before it returns. After an error the container must not be
 * created, since nothing would limit it. */
typedef void egress_ready_fn(void *arg, enum err_code code, const char *why);
void egress_prepare(struct egress *egress, const Model__ServiceSpec *spec, egress_ready_fn *ready, void *arg);
/* Call it when containers or assignments may have changed. */
void egress_follow(struct egress *egress);

#endif
