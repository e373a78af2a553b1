/* Rules for machines that join the cluster, without I/O.
 *
 * A node is known by the CURVE public keys of its daemons, which it makes itself. A token of the role `node` admits as many nodes as its `uses` say;
 * a node that asks again with the same keys gets the same answer and uses up nothing, so that a join that was interrupted can be repeated. Threads:
 * pure functions of the cache. */
#ifndef ORCA_APISERVER_NODE_JOIN_H
#define ORCA_APISERVER_NODE_JOIN_H

#include <stdbool.h>

#include "common/spec/faults.h"
#include "orca-apiserver/state/cache.h"

#define NODE_JOIN_USES_MAX 100u

/* The keys of a worker, in the order of Model__Node.keys. */
extern const char *const api_node_key_roles[3]; /* agent, proxy, keeper */

struct node_join {
  char name[64], address[64];
  char keys[3][41];
  /* Of a master; a witness has only the store's, a worker none of them. */
  char scheduler[41], gateway[41], store[41];
};

/* Whether the node may join now, or has joined with these keys before (*ret_known). by: the token; NULL: it was deleted. */
int api_node_join_check(const struct api_cache *cache, const Model__Token *by, const struct node_join *ask, bool *ret_known, struct err *err);
/* The part of that which concerns only the token, for a machine that has not joined before. */
int api_node_join_check_token(const Model__Token *by, bool master, struct err *err);

/* The first [[node]] of cluster.toml for a node with this name and address; NULL: none, also without a cluster.toml. */
const Model__NodeDecl *api_node_declaration(const Model__ClusterSpec *cluster, const char *name, const char *address);

/* The smallest index that no node has; 0: all are taken. */
uint32_t api_node_free_index(const struct api_cache *cache);
/* Whether nodes with this address are part of the private network: loopback addresses are not. */
bool api_node_has_overlay(const char *address);

#endif
