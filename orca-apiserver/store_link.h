/* Feeds the cache from the store, creates the first records of a new cluster and opens the gateway.
 *
 * The first records: this node's own, from node.toml and the public keys in key_dir, and, if the store has no token, the first one, whose hash
 * `orcactl init` wrote to key_dir/apiserver/first-token. They are never written to a state that was emptied (state_existed.h).
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_STORE_LINK_H
#define ORCA_APISERVER_STORE_LINK_H

#include "common/bus/bus.h"
#include "common/err.h"

struct api;
struct store_link;

/* Starts connecting and returns at once. Needs api->state_lost. Sets api->store, api->mirror and api->commit. */
struct store_link *store_link_open(struct api *api, const struct bus_address *stores, size_t count, struct err *err);
/* Cancels pending requests and closes the gateway. */
void store_link_close(struct store_link *link);

#endif
