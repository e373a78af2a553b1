#include "common/daemon/masters.h"
#include "orca-apiserver/store_link.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/daemon/daemon.h"
#include "common/log.h"
#include "orca-apiserver/gateway/master_keys.h"
#include "orca-apiserver/access/node_join.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/acme.h"
#include "orca-apiserver/backup/backups.h"
#include "orca-apiserver/builds/builds.h"
#include "orca-apiserver/git/infra_sync.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/previews/previews.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/listeners.h"
#include "orca-apiserver/store_members.h"

#define AGAIN (NS_PER_SEC)
#define FIRST_TOKEN_ID "first"
#define RESTORED_TOKEN_ID "restored"
#define RESTORED_TOKEN_FILE "apiserver/restored-token"

struct store_link {
  struct api *api;
  struct storec_mirror *mirror;
  struct loop_timer again;
  bool bootstrapping; /* a transaction of bootstrap() is in flight */
  struct store_members members;
};

/* ---- files of key_dir ---- */

/* Reads one line of exactly `len` characters from `letters`. -1 with ERR_NOT_FOUND: there is no such file. */
static int read_line(const char *dir, const char *name, size_t len, const char *letters, char *out, struct err *err) {
  char path[4096], text[128];
  if (snprintf(path, sizeof path, "%s/%s", dir, name) >= (int)sizeof path)
    return err_set(err, ERR_INVALID, "key_dir is too long");
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
  if (fd < 0)
    return err_errno(err, errno, "%s", path);
  ssize_t n = read(fd, text, sizeof text - 1);
  int failed = errno;
  close(fd);
  if (n < 0)
    return err_errno(err, failed, "%s", path);
  text[n] = 0;
  text[strcspn(text, "\r\n")] = 0;
  if (strlen(text) != len || (letters && strspn(text, letters) != len))
    return err_set(err, ERR_INVALID, "%s: not one line of %zu characters as expected", path, len);
  memcpy(out, text, len + 1);
  return 0;
}

static int add_key(Model__Node *node, const char *dir, const char *role, struct err *err) {
  char file[32], text[BUS_KEY_LEN + 1];
  snprintf(file, sizeof file, "%s.pub", role);
  if (read_line(dir, file, BUS_KEY_LEN, NULL, text, err) < 0)
    return -1;
  Model__NodeKey *key = malloc(sizeof *key);
  if (!key)
    return err_set(err, ERR_MEMORY, "no memory for a key");
  model__node_key__init(key);
  node->keys[node->n_keys++] = key;
  key->role = strdup(role);
  key->key = strdup(text);
  return key->role && key->key ? 0 : err_set(err, ERR_MEMORY, "no memory for a key");
}

static void drop_keys(Model__Node *node) {
  for (size_t i = 0; i < node->n_keys; i++)
    model__node_key__free_unpacked(node->keys[i], NULL);
  free(node->keys);
  node->keys = NULL;
  node->n_keys = 0;
}

static int set_text(char **field, const char *text) {
  char *copy = strdup(text);
  if (!copy)
    return -1;
  if (*field != protobuf_c_empty_string)
    free(*field);
  *field = copy;
  return 0;
}

/* This node's record from node.toml and key_dir; labels and drain are kept from the store. */
static Model__Node *own_node(struct api *api, const Model__Node *old, struct err *err) {
  const struct node_config *config = api->config;
  Model__Node *node = old ? (Model__Node *)(void *)pb_clone(&old->base) : malloc(sizeof *node);
  if (node && !old) {
    model__node__init(node);
    PB_SET(node, created_ms, api_now_ms(api));
  }
  if (!node) {
    err_set(err, ERR_MEMORY, "no memory for a node");
    return NULL;
  }
  if (api_node_has_overlay(config->address) && !PB_GET(node, index, 0))
    PB_SET(node, index, api_node_free_index(&api->cache));
  drop_keys(node);
  node->keys = calloc(4, sizeof(Model__NodeKey *));
  int rc = node->keys && set_text(&node->name, config->name) == 0 && set_text(&node->address, config->address) == 0 &&
                   set_text(&node->role, config->role == NODE_MASTER ? "master" : "worker") == 0
               ? 0
               : err_set(err, ERR_MEMORY, "no memory for a node");
  const char *const roles[] = {"agent", "proxy", "keeper", "scheduler"};
  for (size_t i = 0; i < (config->role == NODE_MASTER ? 4 : 3) && rc == 0; i++)
    rc = add_key(node, config->key_dir, roles[i], err);
  if (rc == 0) {
    Model__Node *labelled = api_node_with_declaration(node, api_cache_cluster(&api->cache, NULL));
    if (labelled) {
      model__node__free_unpacked(node, NULL);
      node = labelled;
    }
    return node;
  }
  model__node__free_unpacked(node, NULL);
  return NULL;
}

/* ---- records that nodes need to connect ---- */

static const struct node_master *own_master(const struct node_config *config) {
  for (size_t i = 0; i < config->master_count; i++)
    if (strcmp(config->masters[i].name, config->name) == 0)
      return &config->masters[i];
  return NULL;
}

/* This master's record, by which the nodes and the other masters find it. */
static int bootstrap_master(struct api *api, struct storec_txn *txn, struct err *err) {
  char key[KEY_MAX], gateway_key[BUS_KEY_LEN + 1];
  const struct node_master *own = own_master(api->config);
  key_named(key, KEY_MASTERS, api->config->name);
  const struct api_object *object = api_cache_object(&api->cache, API_MASTERS, key);
  if (read_line(api->config->key_dir, "apiserver.pub", BUS_KEY_LEN, NULL, gateway_key, err) < 0)
    return -1;
  Model__Master master = MODEL__MASTER__INIT;
  if (object)
    master = *(const Model__Master *)(const void *)object->msg; /* further fields are kept */
  else
    PB_SET(&master, since_ms, api_now_ms(api));
  master.name = api->config->name;
  master.address = api->config->address;
  master.gateway_key = gateway_key;
  master.store_key = own && *own->store_key ? own->store_key : master.store_key;
  if (pb_equal(&master.base, object ? object->msg : NULL))
    return 0;
  storec_if_mod_revision(txn, key, object ? object->mod : 0);
  storec_put_message(txn, key, &master.base, 0);
  return 0;
}

static int bootstrap_node(struct api *api, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const Model__Node *old = api_cache_node(&api->cache, api->config->name, &mod);
  Model__Node *node = own_node(api, old, err);
  if (!node)
    return -1;
  if (!pb_equal(&node->base, old ? &old->base : NULL)) {
    char key[KEY_MAX];
    key_named(key, KEY_NODES, node->name);
    storec_if_mod_revision(txn, key, mod);
    storec_put_message(txn, key, &node->base, 0);
  }
  model__node__free_unpacked(node, NULL);
  return 0;
}

static int hex_digit(char c) {
  return c <= '9' ? c - '0' : c - 'a' + 10;
}

static int read_token_hash(const struct api *api, const char *file, uint8_t hash[32], struct err *err) {
  char hex[65];
  if (read_line(api->config->key_dir, file, 64, "0123456789abcdef", hex, err) < 0)
    return -1;
  for (size_t i = 0; i < 32; i++)
    hash[i] = (uint8_t)(hex_digit(hex[2 * i]) << 4 | hex_digit(hex[2 * i + 1]));
  return 0;
}

static void put_token(const struct api *api, const char *name, uint8_t hash[32], const char *id, uint64_t mod, struct storec_txn *txn) {
  char role[] = "admin", key[KEY_MAX];
  Model__Token token = MODEL__TOKEN__INIT;
  token.id = (char *)(uintptr_t)id;
  token.name = (char *)(uintptr_t)name;
  token.role = role;
  token.has_hash = 1;
  token.hash = (ProtobufCBinaryData){.len = 32, .data = hash};
  PB_SET(&token, created_ms, api_now_ms(api));
  key_named(key, KEY_TOKENS, id);
  storec_if_mod_revision(txn, key, mod);
  storec_put_message(txn, key, &token.base, 0);
  log_info("token taken", "name", name, "role", role);
}

/* After `orcactl restore-cluster` the store has tokens, and this file one more: it is deleted once that is stored. */
static int add_restored_token(const struct api *api, struct storec_txn *txn, struct err *err) {
  uint8_t hash[32];
  if (read_token_hash(api, RESTORED_TOKEN_FILE, hash, err) < 0)
    return err->code == ERR_NOT_FOUND ? 0 : -1;
  const struct api_object *object = api_cache_object(&api->cache, API_TOKENS, KEY_TOKENS RESTORED_TOKEN_ID);
  const Model__Token *old = object ? (const Model__Token *)(const void *)object->msg : NULL;
  if (!old || old->hash.len != sizeof hash || memcmp(old->hash.data, hash, sizeof hash) != 0) {
    put_token(api, RESTORED_TOKEN_ID, hash, RESTORED_TOKEN_ID, object ? object->mod : 0, txn);
    return 0;
  }
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/" RESTORED_TOKEN_FILE, api->config->key_dir);
  return unlink(path) == 0 ? 0 : err_errno(err, errno, "%s", path);
}

static int bootstrap_token(struct api *api, struct storec_txn *txn, struct err *err) {
  uint8_t hash[32];
  if (api->cache.tables[API_TOKENS].count)
    return add_restored_token(api, txn, err);
  if (read_token_hash(api, "apiserver/first-token", hash, err) == 0) {
    put_token(api, "admin", hash, FIRST_TOKEN_ID, 0, txn);
    return 0;
  }
  if (err->code != ERR_NOT_FOUND)
    return -1;
  log_warn("the store has no token, and there is no apiserver/first-token in key_dir: no login is possible");
  return 0;
}

static void bootstrap(struct store_link *link);

static void retry_bootstrap(void *arg) {
  bootstrap(arg);
}

static void schedule_bootstrap(struct store_link *link, const struct err *why) {
  log_warn("could not initialize the cluster's records yet", "why", why->msg);
  loop_timer_in(link->api->loop, &link->again, AGAIN);
}

static void on_bootstrap_done(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct store_link *link = arg;
  (void)succeeded; /* if another apiserver was first, the next check finds nothing to do */
  link->bootstrapping = false;
  if (err)
    schedule_bootstrap(link, err);
  else
    api_wait_for_revision(link->api, revision, AGAIN, retry_bootstrap, link);
}

static void open_gateway(struct store_link *link) {
  struct api *api = link->api;
  struct err err;
  char endpoint[MASTERS_ENDPOINT_MAX];
  if (masters_endpoint(api->config->address, api->config->port_gateway, endpoint, &err) == 0)
    api->gateway = gateway_open(api, endpoint, &err);
  if (!api->gateway) {
    err_context(&err, "node gateway");
    schedule_bootstrap(link, &err);
    return;
  }
  log_info("node gateway is open", "endpoint", gateway_endpoint(api->gateway), "revision", log_u64(api->cache.revision));
}

static void bootstrap(struct store_link *link) {
  struct api *api = link->api;
  struct err err;
  if (link->bootstrapping || !api->store_connected)
    return; /* on_synced() calls it again */
  struct storec_txn *txn = storec_txn_new();
  if (!txn) {
    err_set(&err, ERR_MEMORY, "no memory for a transaction");
    schedule_bootstrap(link, &err);
  } else if (bootstrap_node(api, txn, &err) < 0 || bootstrap_master(api, txn, &err) < 0 || bootstrap_token(api, txn, &err) < 0) {
    storec_txn_free(txn);
    schedule_bootstrap(link, &err);
  } else if (storec_txn_ops(txn)) {
    link->bootstrapping = true;
    api->commit(api->commit_arg, txn, on_bootstrap_done, link);
  } else {
    storec_txn_free(txn);
    if (!api->gateway)
      open_gateway(link);
  }
}

/* ---- the mirror ---- */

static void on_put(void *arg, const char *key, const uint8_t *value, size_t len, uint64_t mod) {
  struct store_link *link = arg;
  struct err err;
  if (api_cache_put(&link->api->cache, key, value, len, mod, &err) < 0)
    log_error("a stored value was refused", "key", key, "error", err.msg);
}

static void on_del(void *arg, const char *key, uint64_t mod) {
  struct api_cache *cache = &((struct store_link *)arg)->api->cache;
  if (mod > cache->latest)
    cache->latest = mod;
  api_cache_del(cache, key);
}

static void on_revision(void *arg, uint64_t revision) {
  struct api *api = ((struct store_link *)arg)->api;
  if (revision > api->cache.revision)
    api->cache.revision = revision;
  api_cache_advanced(api);
}

static void on_log_level_set(void *arg, const Store__Reply *reply, const struct err *err) {
  (void)arg;
  (void)reply;
  if (err)
    log_warn("could not set the store's log level", "error", err->msg); /* set again after the next reconnection */
}

/* Sets the store's log level from [cluster] log_level: the store doesn't read that record. */
static void set_store_log_level(struct api *api) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  char level[16];
  snprintf(level, sizeof level, "%s", cluster && *PB_STR(cluster->log_level) ? cluster->log_level : "info");
  Store__LogLevel body = STORE__LOG_LEVEL__INIT;
  Store__Call call = STORE__CALL__INIT;
  body.level = level;
  call.body_case = STORE__CALL__BODY_LOG_LEVEL;
  call.log_level = &body;
  storec_call(api->store, &call, API_COMMIT_TIMEOUT, on_log_level_set, NULL);
}

/* Applies the settings of cluster.toml to this process. */
static void apply_cluster_settings(struct api *api) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  log_follow_level(cluster ? PB_STR(cluster->log_level) : "");
  set_store_log_level(api);
  if (api->listeners)
    api_listeners_update(api->listeners, cluster ? cluster->api_listen : NULL, cluster ? cluster->n_api_listen : 0);
}

static void activate_key(struct api *api, const char *current) {
  struct err err;
  if (keyring_activate_next(&api->keyring, current, &err) < 0)
    log_error("the new master.key is in use, and still named master.key.next", "error", err.msg);
}

/* A master that joined, or that was away while the key was rotated, finds the cluster's keys in its own record. */
static void take_keys(struct api *api) {
  char key[KEY_MAX];
  struct err err;
  key_named(key, KEY_MASTERS, api->config->name);
  const struct api_object *own = api_cache_object(&api->cache, API_MASTERS, key);
  if (own && master_keys_take(api, (const Model__Master *)(const void *)own->msg, &err) < 0)
    log_error("the cluster's keys could not be taken over", "error", err.msg);
  activate_key(api, secrets_current_key(&api->cache, NULL));
}

static void on_synced(void *arg, uint64_t revision) {
  struct store_link *link = arg;
  struct api *api = link->api;
  log_info("connected to the store", "revision", log_u64(revision));
  api->synced = api->store_connected = true;
  apply_cluster_settings(api);
  take_keys(api);
  on_revision(link, revision);
  infra_sync_settings_changed(api->infra);
  bootstrap(link);
  store_members_check(&link->members);
}

static void on_lost(void *arg, const struct err *why) {
  struct api *api = ((struct store_link *)arg)->api;
  snprintf(api->not_ready_reason, sizeof api->not_ready_reason, "the store is not reachable: %.200s", why->msg);
  if (api->store_connected)
    log_warn("lost the connection to the store", "why", why->msg);
  api->store_connected = false;
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct api *api = arg;
  if (kind == API_CLUSTER && api->store_connected) /* otherwise on_synced() does it */
    apply_cluster_settings(api);
  if (kind == API_MASTERS && api->store_connected)
    take_keys(api);
  if ((kind == API_MASTERS || kind == API_WITNESSES) && api->store_connected)
    store_members_check(api->members);
  if (kind == API_SECRETS && now && strcmp(key, KEY_SECRETS_CURRENT) == 0)
    activate_key(api, PB_STR(((const Model__Secret *)(const void *)now)->key_id));
  if (kind == API_CLUSTER || kind == API_SERVICES || kind == API_REVISIONS || kind == API_CERTIFICATES)
    acme_changed(api->acme);
  if (kind == API_CLUSTER || kind == API_BACKUPS || kind == API_NODES || kind == API_NODE_STATUS || kind == API_NODE_LINKS)
    backups_changed(api->backups);
  if (kind == API_SERVICES || kind == API_REVISIONS || kind == API_BUILDS)
    builds_changed(api->builds);
  if (kind == API_PREVIEWS)
    previews_changed(api->previews);
  if (kind == API_CLUSTER && api->store_connected)
    infra_sync_settings_changed(api->infra);
  if (api->gateway)
    gateway_changed(api->gateway, kind, key, old, now);
}

static void commit(void *arg, struct storec_txn *txn, storec_txn_fn *done, void *done_arg) {
  storec_commit(arg, txn, API_COMMIT_TIMEOUT, done, done_arg);
}

static const struct storec_mirror_ops mirror_ops = {
    .put = on_put, .del = on_del, .end_of_revision = on_revision, .synced = on_synced, .lost = on_lost};
static const struct api_cache_ops cache_ops = {.changed = on_changed};

struct store_link *store_link_open(struct api *api, const struct bus_address *stores, size_t count, struct err *err) {
  struct store_link *link = calloc(1, sizeof *link);
  if (!link) {
    err_set(err, ERR_MEMORY, "no memory for the store's client");
    return NULL;
  }
  link->api = api;
  link->again = (struct loop_timer){.cb = retry_bootstrap, .arg = link};
  store_members_init(&link->members, api);
  api->members = &link->members;
  api->cache.ops = &cache_ops;
  api->cache.arg = api;
  api->store = storec_new(api->bus, api->loop, stores, count, err);
  if (api->store) {
    const char *prefixes[API_KIND_COUNT];
    for (int i = 0; i < API_KIND_COUNT; i++)
      prefixes[i] = api_kind_prefix((enum api_kind)i);
    api->commit = commit;
    api->commit_arg = api->store;
    link->mirror = storec_mirror_new(api->store, prefixes, API_KIND_COUNT, &mirror_ops, link);
  }
  if (link->mirror)
    return link;
  store_link_close(link);
  return NULL;
}

void store_link_close(struct store_link *link) {
  if (!link)
    return;
  struct api *api = link->api;
  api->store_connected = false;
  if (link->mirror)
    storec_mirror_free(link->mirror);
  gateway_release(api->gateway);
  if (api->store)
    storec_free(api->store); /* pending requests fail now, while their callbacks' owners still exist */
  api->store = NULL;
  loop_timer_cancel(api->loop, &link->again);
  api_finish_waits(api);
  loop_timer_cancel(api->loop, &link->again);
  gateway_close(api->gateway);
  api->gateway = NULL;
  store_members_fini(&link->members);
  api->members = NULL;
  free(link);
}
