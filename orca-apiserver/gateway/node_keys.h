/* Whose key it is: the keys of all nodes' daemons, by their public part. Threads: the loop's. */
#ifndef ORCA_APISERVER_NODE_KEYS_H
#define ORCA_APISERVER_NODE_KEYS_H

#include "orca-apiserver/gateway/gateway_peers.h"
#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/smap.h"
#include "proto/model.pb-c.h"

struct node_key {
  enum gw_role role;
  char node[64];
};

/* Follows a change of a node's record; old or now may be NULL. */
void node_keys_follow(struct api_smap *keys, const Model__Node *old, const Model__Node *now);
const struct node_key *node_keys_find(const struct api_smap *keys, const char *public_key); /* NULL: nobody's */
/* Returns the master whose API server has this key, or NULL. */
const Model__Master *node_keys_find_master(const struct api_cache *cache, const char *public_key);
void node_keys_fini(struct api_smap *keys);
const char *node_key_role(enum gw_role role); /* "agent" */

#endif
