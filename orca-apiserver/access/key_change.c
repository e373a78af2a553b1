#include "orca-apiserver/access/key_change.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/state/records.h"

const char *const key_change_daemons[KEY_OF_COUNT] = {"agent", "proxy", "keeper", "scheduler", "apiserver", "store"};

const char *key_change_next_role(const char *role) {
  return strncmp(role, KEY_CHANGE_NEXT, strlen(KEY_CHANGE_NEXT)) == 0 ? role + strlen(KEY_CHANGE_NEXT) : NULL;
}

char *key_change_next(const Model__Node *node, enum key_change_daemon daemon) {
  for (size_t i = 0; node && i < node->n_keys; i++) {
    const char *role = key_change_next_role(PB_STR(node->keys[i]->role));
    if (role && strcmp(role, key_change_daemons[daemon]) == 0)
      return node->keys[i]->key;
  }
  return NULL;
}

/* ---- whose keys they are ---- */

static bool contains(const struct key_change *change, const char *key) {
  for (size_t i = 0; *key && i < KEY_OF_COUNT; i++)
    if (strcmp(change->keys[i], key) == 0)
      return true;
  return false;
}

/* The name of a machine that has one of the keys. Those that `own` has announced don't count, and those that it uses only if `in_use`. */
static const char *holder(const struct api_cache *cache, const struct key_change *change, const char *own, bool in_use) {
  struct api_records nodes = api_records(cache, API_NODES), masters = api_records(cache, API_MASTERS), witnesses = api_records(cache, API_WITNESSES);
  for (const Model__Node *n; (n = api_next(&nodes));)
    for (size_t i = 0; i < n->n_keys; i++)
      if (contains(change, PB_STR(n->keys[i]->key)) &&
          (strcmp(PB_STR(n->name), own) != 0 || (in_use && !key_change_next_role(PB_STR(n->keys[i]->role)))))
        return PB_STR(n->name);
  for (const Model__Master *m; (m = api_next(&masters));)
    if ((contains(change, PB_STR(m->gateway_key)) || contains(change, PB_STR(m->store_key))) && (in_use || strcmp(PB_STR(m->name), own) != 0))
      return PB_STR(m->name);
  for (const Model__Witness *w; (w = api_next(&witnesses));)
    if (contains(change, PB_STR(w->store_key)))
      return PB_STR(w->name);
  return NULL;
}

int key_change_check(const struct api_cache *cache, const Model__Node *node, const struct key_change *change, bool announce, struct err *err) {
  for (size_t i = 0; i < KEY_OF_COUNT; i++)
    for (size_t k = 0; k < i; k++)
      if (*change->keys[i] && strcmp(change->keys[i], change->keys[k]) == 0)
        return err_set(err, ERR_INVALID, "%s and %s have the same key: each daemon needs its own", key_change_daemons[k], key_change_daemons[i]);
  const char *other = holder(cache, change, PB_STR(node->name), announce);
  return other ? err_set(err, ERR_CONFLICT, "%s already uses one of these keys: generate new keys", other) : 0;
}

/* ---- the node's record ---- */

static void append(Model__Node *node, const char *prefix, const struct key_change *change, size_t count) {
  for (size_t i = 0; i < count && *change->keys[i]; i++) {
    char role[32];
    Model__NodeKey *key = pb_new(&model__node_key__descriptor);
    snprintf(role, sizeof role, "%s%s", prefix, key_change_daemons[i]);
    key->role = xstrdup(role);
    key->key = xstrdup(change->keys[i]);
    node->keys = xreallocarray(node->keys, node->n_keys + 1, sizeof(Model__NodeKey *));
    node->keys[node->n_keys++] = key;
  }
}

static Model__Node *copy_without_next(const Model__Node *node, bool keep_current) {
  Model__Node *copy = api_copy_or_new(node, &model__node__descriptor);
  size_t kept = 0;
  for (size_t i = 0; i < copy->n_keys; i++)
    if (keep_current && !key_change_next_role(PB_STR(copy->keys[i]->role)))
      copy->keys[kept++] = copy->keys[i];
    else
      pb_free(copy->keys[i]);
  copy->n_keys = kept;
  return copy;
}

Model__Node *key_change_announced(const Model__Node *node, const struct key_change *change) {
  Model__Node *copy = copy_without_next(node, true);
  append(copy, KEY_CHANGE_NEXT, change, KEY_OF_COUNT);
  return copy;
}

Model__Node *key_change_replaced(const Model__Node *node, const struct key_change *change) {
  Model__Node *copy = copy_without_next(node, false);
  append(copy, "", change, KEY_OF_APISERVER);
  return copy;
}
