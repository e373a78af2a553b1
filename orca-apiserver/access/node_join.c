#include "orca-apiserver/access/node_join.h"

#include <arpa/inet.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/overlay/overlay.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/state/records.h"

const char *const api_node_key_roles[3] = {"agent", "proxy", "keeper"};

bool api_node_has_overlay(const char *address) {
  struct in_addr v4;
  return inet_pton(AF_INET, address, &v4) == 1 && ntohl(v4.s_addr) >> 24 != 127;
}

const Model__NodeDecl *api_node_declaration(const Model__ClusterSpec *cluster, const char *name, const char *address) {
  for (size_t i = 0; cluster && i < cluster->n_nodes; i++) {
    const Model__NodeDecl *d = cluster->nodes[i];
    if (d->name ? strcmp(d->name, name) == 0 : d->address && strcmp(d->address, address) == 0)
      return d;
  }
  return NULL;
}

uint32_t api_node_free_index(const struct api_cache *cache) {
  bool taken[OVERLAY_NODES] = {true};
  struct api_records all = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&all));) {
    uint32_t index = PB_GET(node, index, 0);
    if (index < OVERLAY_NODES)
      taken[index] = true;
  }
  for (uint32_t i = 1; i < OVERLAY_NODES; i++)
    if (!taken[i])
      return i;
  return 0;
}

static bool has_key(const Model__Node *node, const char *key) {
  for (size_t i = 0; i < node->n_keys; i++)
    if (strcmp(PB_STR(node->keys[i]->key), key) == 0)
      return true;
  return false;
}

static bool has_all_keys(const Model__Node *node, const struct node_join *ask) {
  for (size_t i = 0; i < 3; i++)
    if (!has_key(node, ask->keys[i]))
      return false;
  return true;
}

/* A copied machine has the keys of the first one. */
static const Model__Node *other_node_with_key(const struct api_cache *cache, const struct node_join *ask) {
  struct api_records all = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&all));)
    for (size_t k = 0; k < 3; k++)
      if (strcmp(PB_STR(node->name), ask->name) != 0 && has_key(node, ask->keys[k]))
        return node;
  return NULL;
}

static const Model__Node *node_at(const struct api_cache *cache, const struct node_join *ask) {
  struct api_records all = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&all));)
    if (strcmp(PB_STR(node->address), ask->address) == 0 && strcmp(PB_STR(node->name), ask->name) != 0)
      return node;
  return NULL;
}

int api_node_join_check_token(const Model__Token *by, bool master, struct err *err) {
  if (!by)
    return err_set(err, ERR_UNAUTHENTICATED, "the token used for this request was deleted");
  if (api_role_from_text(PB_STR(by->role)) != API_ROLE_NODE)
    return 0;
  if (master && !PB_GET(by, masters, false))
    return err_set(err, ERR_DENIED, "this join token is only valid for workers: create one for masters with `orcactl token create --join --master`");
  if (!PB_GET(by, uses, 1))
    return err_set(err, ERR_DENIED, "join token %s has already been used: create another with `orcactl token create --join`", PB_STR(by->name));
  return 0;
}

int api_node_join_check(const struct api_cache *cache, const Model__Token *by, const struct node_join *ask, bool *ret_known, struct err *err) {
  const Model__Node *same = api_cache_node(cache, ask->name, NULL), *other;
  *ret_known = same && has_all_keys(same, ask) && strcmp(PB_STR(same->address), ask->address) == 0;
  if (!by)
    return api_node_join_check_token(by, false, err);
  if (*ret_known)
    return 0;
  if (same && has_all_keys(same, ask))
    return err_set(err, ERR_CONFLICT,
                   "this server is already node %s, with the address %s. To change the address and keep its volumes and labels, run `sudo orcactl "
                   "node address %s` on it. If this server is a clone of that node, delete /etc/orca first",
                   ask->name, PB_STR(same->address), ask->address);
  if (same)
    return err_set(
        err, ERR_CONFLICT,
        "node %s already exists with the address %s: choose another name with --name, or remove the existing node with `orcactl node rm %s`",
        ask->name, PB_STR(same->address), ask->name);
  if ((other = other_node_with_key(cache, ask)))
    return err_set(err, ERR_CONFLICT,
                   "this server has the same keys as node %s (%s). If it is a clone, delete its key directory and join again to generate new keys",
                   PB_STR(other->name), PB_STR(other->address));
  if ((other = node_at(cache, ask)))
    return err_set(err, ERR_CONFLICT, "node %s already has the address %s: if that server no longer exists, run `orcactl node rm %s`",
                   PB_STR(other->name), ask->address, PB_STR(other->name));
  if (api_node_join_check_token(by, *ask->store != 0, err) < 0)
    return -1;
  if (api_node_has_overlay(ask->address) && !api_node_free_index(cache))
    return err_set(err, ERR_CONFLICT, "the cluster has reached the limit of %u nodes", OVERLAY_NODES - 1);
  return 0;
}
