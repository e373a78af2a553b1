#include "orca-apiserver/gateway/node_address.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/overlay/overlay.h"
#include "common/socket_address.h"
#include "orca-apiserver/access/api_addresses.h"
#include "orca-apiserver/access/node_join.h"
#include "orca-apiserver/rest/api.h"
#include "proto/node.pb-c.h"

/* ---- the rules ---- */

/* The name of another node, master or witness with this address; NULL: there is none. */
static const char *other_machine_at(const struct api_cache *cache, const char *name, const char *address) {
  struct api_records nodes = api_records(cache, API_NODES), masters = api_records(cache, API_MASTERS), witnesses = api_records(cache, API_WITNESSES);
  for (const Model__Node *one; (one = api_next(&nodes));)
    if (strcmp(PB_STR(one->address), address) == 0 && strcmp(PB_STR(one->name), name) != 0)
      return PB_STR(one->name);
  for (const Model__Master *one; (one = api_next(&masters));)
    if (strcmp(PB_STR(one->public_address), address) == 0 && strcmp(PB_STR(one->name), name) != 0)
      return PB_STR(one->name);
  for (const Model__Witness *one; (one = api_next(&witnesses));)
    if (strcmp(PB_STR(one->address), address) == 0)
      return PB_STR(one->name);
  return NULL;
}

static bool is_in_private_network(const struct api_cache *cache, const char *address) {
  struct overlay_range subnet;
  struct in_addr v4;
  uint32_t node, network;
  return inet_pton(AF_INET, address, &v4) == 1 && overlay_parse(api_settings(cache)->overlay_subnet, &subnet, NULL) == 0 &&
         overlay_find(subnet, ntohl(v4.s_addr), &node, &network);
}

/* A [[node]] may choose its node by address: a node must not pick its projects or labels by picking its address. */
static bool changes_declaration(const struct api_cache *cache, const Model__Node *node, const char *address) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  return api_node_declaration(cluster, PB_STR(node->name), PB_STR(node->address)) != api_node_declaration(cluster, PB_STR(node->name), address);
}

/* The address must be no other machine's, and cluster.toml must grant the node the same with it. */
static int check_address(const struct api_cache *cache, const Model__Node *node, const char *address, struct err *err) {
  const char *name = PB_STR(node->name), *other = other_machine_at(cache, name, address);
  if (!socket_address_is_for_others(address))
    return err_set(err, ERR_INVALID, "%.80s is not an IP address that other servers can reach", address);
  if (api_node_has_overlay(address) != api_node_has_overlay(PB_STR(node->address)))
    return err_set(err, ERR_CONFLICT, "the private network requires an IPv4 address: %s cannot join or leave it by changing from %s to %s", name,
                   PB_STR(node->address), address);
  if (is_in_private_network(cache, address))
    return err_set(err, ERR_CONFLICT, "%s is within [overlay] subnet, the container address range: change the subnet in cluster.toml first", address);
  if (other)
    return err_set(err, ERR_CONFLICT, "%s already has the address %s: change that node's address first, or remove the node if it no longer exists",
                   other, address);
  if (changes_declaration(cache, node, address))
    return err_set(err, ERR_DENIED,
                   "a [[node]] in cluster.toml matches by address, so %s would get different labels, GPUs or projects at %s. Replace `address` with "
                   "`name` in that entry and deploy first",
                   name, address);
  return 0;
}

/* ---- the transaction ---- */

struct change {
  struct api *api;
  struct bus_call *call; /* NULL: cancelled */
  char *node, *address;
};

static void finish(struct change *c, const struct err *err) {
  Node__Done done = NODE__DONE__INIT;
  Node__Reply reply = NODE__REPLY__INIT;
  reply.body_case = NODE__REPLY__BODY_DONE;
  reply.done = &done;
  if (c->call && err)
    bus_fail(c->call, err);
  else if (c->call)
    bus_reply(c->call, &reply.base);
  free(c->node);
  free(c->address);
  free(c);
}

/* By its record the other masters find its store again, which can't tell them itself before they have. */
static void put_master(const struct change *c, struct storec_txn *txn) {
  uint64_t mod;
  const Model__Master *old = api_record(&c->api->cache, API_MASTERS, c->node, &mod);
  if (!old)
    return;
  Model__Master *master = (Model__Master *)(void *)pb_clone(&old->base);
  api_addresses_move(master, c->address);
  api_put(txn, API_MASTERS, c->node, mod, &master->base);
  pb_free(master);
}

static void on_committed(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct err busy;
  (void)revision;
  err_set(&busy, ERR_BUSY, "too many concurrent changes; try again");
  finish(arg, err ? err : succeeded ? NULL : &busy);
}

static void on_current(void *arg, const struct err *not_current) {
  struct change *c = arg;
  struct err err;
  uint64_t mod;
  const Model__Node *old = api_cache_node(&c->api->cache, c->node, &mod);
  if (not_current || (old && strcmp(PB_STR(old->address), c->address) == 0)) {
    finish(c, not_current);
    return;
  }
  if (!old)
    err_set(&err, ERR_NOT_FOUND, "node %s was removed", c->node);
  if (!old || check_address(&c->api->cache, old, c->address, &err) < 0) {
    finish(c, &err);
    return;
  }
  struct storec_txn *txn = storec_txn_new();
  Model__Node node = *old; /* shares its parts */
  node.address = c->address;
  api_put(txn, API_NODES, c->node, mod, &node.base);
  put_master(c, txn);
  api_serialize_spec_change(c->api, txn); /* with joins, and with deploys of cluster.toml */
  api_service_event(c->api, txn, NULL, "node.address_changed", "", "", "node %s changed its address to %s (was %s)", c->node, c->address,
                    PB_STR(old->address));
  api_commit(c->api, txn, on_committed, c);
}

static void on_cancelled(void *arg) {
  ((struct change *)arg)->call = NULL;
}

void node_address_store(struct api *api, const char *node, const char *address, struct bus_call *call) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled};
  struct change *c = xmalloc(sizeof *c);
  *c = (struct change){.api = api, .call = call, .node = xstrdup(node), .address = xstrndup(address, INET6_ADDRSTRLEN)};
  bus_answer_on(call, &ops, c);
  api_barrier_wait(api, on_current, c);
}
