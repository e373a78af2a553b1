#include "orca-apiserver/gateway/node_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/access/key_change.h"
#include "orca-apiserver/state/records.h"

static const char *const roles[] = {[GW_AGENT] = "agent", [GW_PROXY] = "proxy", [GW_KEEPER] = "keeper", [GW_SCHEDULER] = "scheduler"};

const char *node_key_role(enum gw_role role) {
  return roles[role];
}

static void add(struct api_smap *keys, const Model__Node *node, const Model__NodeKey *key) {
  const char *next = key_change_next_role(PB_STR(key->role));
  size_t role = GW_AGENT;
  while (role < sizeof roles / sizeof *roles && strcmp(next ? next : PB_STR(key->role), roles[role]) != 0)
    role++;
  if (role == sizeof roles / sizeof *roles || !*PB_STR(key->key)) /* of a daemon that does not connect here, or of a later version */
    return;
  struct node_key *to = api_smap_record(keys, key->key, sizeof *to);
  to->role = (enum gw_role)role;
  snprintf(to->node, sizeof to->node, "%s", PB_STR(node->name));
}

void node_keys_follow(struct api_smap *keys, const Model__Node *old, const Model__Node *now) {
  for (size_t i = 0; old && i < old->n_keys; i++)
    free(api_smap_take(keys, PB_STR(old->keys[i]->key)));
  for (size_t i = 0; now && i < now->n_keys; i++)
    add(keys, now, now->keys[i]);
}

const struct node_key *node_keys_find(const struct api_smap *keys, const char *public_key) {
  return api_smap_get(keys, public_key);
}

const Model__Master *node_keys_find_master(const struct api_cache *cache, const char *public_key) {
  struct api_records masters = api_records(cache, API_MASTERS);
  for (const Model__Master *master; (master = api_next(&masters));)
    if (master->gateway_key && strcmp(master->gateway_key, public_key) == 0)
      return master;
  return NULL;
}

void node_keys_fini(struct api_smap *keys) {
  api_smap_clear(keys, free);
}
