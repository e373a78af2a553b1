/* Adds a spec's options of Docker to the body of POST /containers/create.
 * Threads: pure. */
#ifndef ORCA_AGENT_CONTAINERS_CONTAINER_OPTIONS_H
#define ORCA_AGENT_CONTAINERS_CONTAINER_OPTIONS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

/* What the agent has decided about the container's network. Addresses are in host byte order. */
struct container_network {
  uint32_t resolver;    /* the proxy's address; 0: Docker answers, or the network is another container's */
  uint32_t own_address; /* for the service's names in its /etc/hosts; 0: they get no lines */
  bool no_ipv6, no_raw_sockets;
};

/* `body` has its HostConfig and Env already. spec: checked, and unescaped. Returns false when a text is not UTF-8. */
bool container_options_add(json_t *body, const Model__ServiceSpec *spec, const struct container_network *network);

#endif
