/* Asks an agent for the newest version of orca in a channel of its package repository. Threads: the loop's. */
#ifndef ORCA_APISERVER_VERSION_SEARCH_H
#define ORCA_APISERVER_VERSION_SEARCH_H

#include "common/bus/bus.h"
#include "proto/node.pb-c.h"

/* version: NULL when err says why nothing was found. Borrowed. */
typedef void version_found_fn(void *arg, const Node__Version *version, const struct err *err);
/* Calls found once, in any case. agent: that of `node`; NULL: it is not connected. */
void version_search(struct bus_conn *agent, const char *node, const char *channel, version_found_fn *found, void *arg);

#endif
