/* The addresses that stand for 0.0.0.0 where a container publishes port 53: on the others, the proxy answers the containers' own queries.
 * Threads: any. */
#ifndef ORCA_AGENT_CONTAINERS_OWN_ADDRESSES_H
#define ORCA_AGENT_CONTAINERS_OWN_ADDRESSES_H

#include <jansson.h>

#include "orca-agent/core/core.h"

/* The machine's IPv4 addresses as an array of texts, without those of containers' networks and shared ones, which come and go. The caller decrefs.
 * NULL: err. */
json_t *own_addresses_read(const struct agent_core *core, struct err *err);

#endif
