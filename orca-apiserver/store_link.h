/* Feeds the cache from the store, passes its changes on to the controllers, creates the first records of a new cluster and opens the gateway.
 *
 * The first records: this node's own, from node.toml and the public keys in key_dir, and, if the store has no token, the first one, whose hash
 * `orcactl init` wrote to key_dir/apiserver/first-token. They are never written to a state that was emptied (state_existed.h).
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_STORE_LINK_H
#define ORCA_APISERVER_STORE_LINK_H

#include "common/bus/bus.h"
#include "common/err.h"
#include "orca-apiserver/rest/barrier.h"

struct api;
struct store_link;

/* Starts connecting and returns at once. Sets api->store and api->commit. bus: borrowed until the link is closed. */
struct store_link *store_link_open(struct api *api, struct bus *bus, const struct bus_address *stores, size_t count, api_state_lost_fn *state_lost,
                                   struct err *err);
/* Cancels pending requests and closes the gateway. */
void store_link_close(struct store_link *link);

#endif
