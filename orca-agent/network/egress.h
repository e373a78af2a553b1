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
/* Call it before a container of the service is created. -1: it must not be, since nothing would limit it. */
int egress_prepare(struct egress *egress, const Model__ServiceSpec *spec, struct err *err);
/* Call it when containers or assignments may have changed. */
void egress_follow(struct egress *egress);

#endif
