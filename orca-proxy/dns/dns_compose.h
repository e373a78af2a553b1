/* The names that Docker Compose gives to containers: "shop-web-1", and any name followed by its network, as in "web.shop_default".
 * The scheduler assigns the numbers. Only dns_compose_instance_at() accepts a route without `compose`. Threads: pure functions. */
#ifndef ORCA_PROXY_DNS_DNS_COMPOSE_H
#define ORCA_PROXY_DNS_DNS_COMPOSE_H

#include <stdbool.h>

#include "proto/node.pb-c.h"

/* Iterates over the running instances, ready or not. Returns NULL after the last one. */
const Model__Endpoint *dns_compose_instance_at(const Node__Route *route, size_t index);
const Model__Endpoint *dns_compose_instance(const Node__Route *route, size_t number); /* NULL: there is none */
/* Cuts "-2" off the name and returns 2. Returns 0 if the name has no such ending. */
size_t dns_compose_cut_number(char *name);
/* Returns whether the numbered names start with the route's own project, so that other projects can rely on them. */
bool dns_compose_names_own_project(const Node__Route *route);
/* Returns Compose's name of a network that the route shares with the client, or NULL. wanted: only this name; may be NULL.
 * client: NULL if it has exactly the route's networks. */
const char *dns_compose_network(const Node__Route *route, const Model__Network *client, const char *wanted);

#endif
