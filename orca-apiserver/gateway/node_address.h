/* A node gets another address, and keeps its name, keys, labels and volumes. It says so itself, by `orcactl node address`. Threads: the loop's. */
#ifndef ORCA_APISERVER_NODE_ADDRESS_H
#define ORCA_APISERVER_NODE_ADDRESS_H

#include "common/bus/bus.h"

struct api;

/* Answers the call when the address is stored or refused. ERR_BUSY: another change was first. */
void node_address_store(struct api *api, const char *node, const char *address, struct bus_call *call);

#endif
