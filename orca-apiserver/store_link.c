#include "common/alloc.h"
#include "common/daemon/masters.h"
#include "common/file.h"
#include "common/text_elide.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/store_link.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/access/api_addresses.h"
#include "orca-apiserver/access/key_change.h"
#include "orca-apiserver/access/node_join.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/access/tokens.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/needed_images.h"
#include "orca-apiserver/gateway/cluster_ca.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/gateway/master_keys.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/listeners.h"
#include "orca-apiserver/state/backups/recovery_hold.h"
#include "orca-apiserver/state_existed.h"
#include "orca-apiserver/store_members.h"

#define AGAIN (NS_PER_SEC)
#define RESTORED_STATE_FILE "apiserver/restored-state"
#define RESTORED_TOKEN_FILE "apiserver/restored-token"

struct store_link {
  struct api *api;
  struct bus *bus;
  struct storec_mirror *mirror;
  api_state_lost_fn *state_lost;
  struct loop_timer again;
  bool bootstrapping; /* a transaction of bootstrap() is in flight */
  bool awaits_hold;   /* the cache has a restored state, which nothing may use before the cluster is on hold */
  bool marked;        /* state_mark_existed() was called */
  struct store_members members;
};

/* ---- files of key_dir ---- */

/* Reads one line of exactly `len` characters from `letters`. -1 with ERR_NOT_FOUND: there is no such file. */
static int read_line(const char *dir, const char *name, size_t len, const char *letters, char *out, struct err *err) {
  char path[4096], text[128];
  if (snprintf(path, sizeof path, "%s/%s", dir, name) >= (int)sizeof path)
    return err_set(err, ERR_INVALID, "key_dir is too long");
  if (file_read_start(path, text, sizeof text) < 0)
    return err_errno(err, errno, "%s", path);
  text[strcspn(text, "\r\n")] = 0;
  if (strlen(text) != len || strspn(text, letters) != len)
    return err_set(err, ERR_INVALID, "%s: expected one line of %zu characters", path, len);
  memcpy(out, text, len + 1);
  return 0;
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
  char gateway_key[BUS_KEY_LEN + 1], store_key[BUS_KEY_LEN + 1];
  uint64_t mod;
  const struct node_master *own = own_master(api->config);
  const Model__Master *old = api_record(&api->cache, API_MASTERS, api->config->name, &mod);
  if (bus_key_public(api->config->key_dir, "apiserver", gateway_key, err) < 0)
    return -1;
  Model__Master *master = api_copy_or_new(old, &model__master__descriptor); /* further fields are kept */
  if (!old)
    PB_SET(master, since_ms, api_now_ms(api));
  api_set_text(&master->name, api->config->name);
  api_addresses_move(master, api->config->address);
  free(master->public_address);
  master->public_address = *api->config->public_address ? xstrdup(api->config->public_address) : NULL;
  master_keys_set_gateway_key(api, master, gateway_key);
  if (own && *own->store_key) /* as masters_stores() chooses it */
    api_set_text(&master->store_key, bus_key_public(api->config->key_dir, "store", store_key, NULL) == 0 ? store_key : own->store_key);
  if (!pb_equal(&master->base, old ? &old->base : NULL))
    api_put(txn, API_MASTERS, master->name, mod, &master->base);
  pb_free(master);
  return 0;
}

/* While the keys are replaced, the record keeps the old one beside the announced one: the other masters would cut a proxy that has not started again
 * yet, and take a node without agent and proxy for a dead machine. */
static char *key_for_record(const Model__Node *old, enum key_change_daemon daemon, char *in_file) {
  bool announced = strcmp(PB_STR(key_change_next(old, daemon)), in_file) == 0;
  for (size_t i = 0; old && announced && i < old->n_keys; i++)
    if (strcmp(PB_STR(old->keys[i]->role), key_change_daemons[daemon]) == 0)
      return old->keys[i]->key;
  return in_file;
}

/* This node's record from node.toml and key_dir; labels, drain and announced keys are kept from the store. */
static int bootstrap_node(struct api *api, struct storec_txn *txn, struct err *err) {
  const struct node_config *config = api->config;
  uint64_t mod;
  const Model__Node *old = api_cache_node(&api->cache, config->name, &mod);
  Model__Node node = old ? *old : (Model__Node)MODEL__NODE__INIT;
  Model__NodeKey keys[4], *list[4 + KEY_OF_COUNT];
  char texts[4][BUS_KEY_LEN + 1];
  if (!old)
    PB_SET(&node, created_ms, api_now_ms(api));
  if (api_node_has_overlay(config->address) && !PB_GET(&node, index, 0))
    PB_SET(&node, index, api_node_free_index(&api->cache));
  node.name = config->name;
  node.address = config->address;
  node.role = PB_BORROW(config->role == NODE_MASTER ? "master" : "worker");
  node.keys = list;
  node.n_keys = config->role == NODE_MASTER ? 4 : 3;
  for (size_t i = 0; i < node.n_keys; i++) {
    if (bus_key_public(config->key_dir, key_change_daemons[i], texts[i], err) < 0)
      return -1;
    model__node_key__init(&keys[i]);
    keys[i].role = PB_BORROW(key_change_daemons[i]);
    keys[i].key = key_for_record(old, (enum key_change_daemon)i, texts[i]);
    list[i] = &keys[i];
  }
  for (size_t i = 0; old && i < old->n_keys && node.n_keys < sizeof list / sizeof(Model__NodeKey *); i++)
    if (key_change_next_role(PB_STR(old->keys[i]->role)))
      list[node.n_keys++] = old->keys[i];
  Model__Node *labelled = api_node_with_declaration(&node, api_cache_cluster(&api->cache, NULL));
  const ProtobufCMessage *record = labelled ? &labelled->base : &node.base;
  if (!pb_equal(record, old ? &old->base : NULL))
    api_put(txn, API_NODES, config->name, mod, record);
  pb_free(labelled);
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
  char role[] = "admin";
  Model__Token token = MODEL__TOKEN__INIT;
  token.id = PB_BORROW(id);
  token.name = PB_BORROW(name);
  token.role = role;
  token.has_hash = 1;
  token.hash = (ProtobufCBinaryData){.len = 32, .data = hash};
  PB_SET(&token, created_ms, api_now_ms(api));
  api_put(txn, API_TOKENS, id, mod, &token.base);
  log_info("token imported", "name", name, "role", role);
}

/* After `orcactl restore-cluster` the store has tokens, and this file one more: it is deleted once that is stored. */
static int add_restored_token(const struct api *api, struct storec_txn *txn, struct err *err) {
  uint8_t hash[32];
  if (read_token_hash(api, RESTORED_TOKEN_FILE, hash, err) < 0)
    return err->code == ERR_NOT_FOUND ? 0 : -1;
  uint64_t mod;
  const Model__Token *old = api_record(&api->cache, API_TOKENS, RESTORED_TOKEN_ID, &mod);
  if (!old || old->hash.len != sizeof hash || memcmp(old->hash.data, hash, sizeof hash) != 0) {
    put_token(api, RESTORED_TOKEN_ID, hash, RESTORED_TOKEN_ID, mod, txn);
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
  log_warn("nobody can log in: the store has no token, and key_dir has no apiserver/first-token");
  return 0;
}

/* The file says that the state is a backup's, and so may be older than the nodes' volumes. It is deleted once the cluster is held. */
static int hold_restored_state(const struct api *api, struct storec_txn *txn, struct err *err) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/" RESTORED_STATE_FILE, api->config->key_dir);
  if (access(path, F_OK) < 0)
    return errno == ENOENT ? 0 : err_errno(err, errno, "%s", path);
  if (cluster_is_held(&api->cache))
    return unlink(path) == 0 ? 0 : err_errno(err, errno, "%s", path);
  volumes_hold_cluster(&api->cache, api_now_ms(api), txn);
  return 0;
}

static bool needs_hold(const struct api *api) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/" RESTORED_STATE_FILE, api->config->key_dir);
  return !cluster_is_held(&api->cache) && (access(path, F_OK) == 0 || errno != ENOENT); /* bootstrap() reports the error */
}

static void bootstrap(void *arg);
static void on_synced(void *arg, uint64_t revision);

static void schedule_bootstrap(struct store_link *link, const struct err *why) {
  log_warn("could not initialize the cluster's records yet", "why", why->msg);
  if (link->awaits_hold)
    text_format_elided(link->api->not_ready_reason, sizeof link->api->not_ready_reason, "cannot put the restored cluster on hold: %s", why->msg);

  loop_timer_in(link->api->loop, &link->again, AGAIN);
}

static void on_bootstrap_done(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct store_link *link = arg;
  (void)succeeded; /* if another apiserver was first, the next check finds nothing to do */
  link->bootstrapping = false;
  if (err)
    schedule_bootstrap(link, err);
  else
    api_wait_for_revision(link->api, revision, AGAIN, bootstrap, link);
}

static void open_gateway(struct store_link *link) {
  struct api *api = link->api;
  struct err err;
  char endpoint[MASTERS_ENDPOINT_MAX];
  if (masters_endpoint(node_listen_address(api->config), api->config->port_gateway, endpoint, &err) == 0)
    api->gateway = gateway_open(api, link->bus, endpoint, needed_images, &err);
  if (!api->gateway) {
    err_context(&err, "node gateway");
    schedule_bootstrap(link, &err);
    return;
  }
  log_info("node gateway is open", "endpoint", gateway_endpoint(api->gateway), "revision", log_u64(api->cache.revision));
}

static void bootstrap(void *arg) {
  struct store_link *link = arg;
  struct api *api = link->api;
  struct err err;
  if (link->awaits_hold && !needs_hold(api)) {
    on_synced(link, api->cache.revision);
    return;
  }

  if (link->bootstrapping || !(api->store_connected || link->awaits_hold))
    return; /* on_synced() calls it again */
  struct storec_txn *txn = storec_txn_new();
  if (bootstrap_node(api, txn, &err) < 0 || bootstrap_master(api, txn, &err) < 0 || bootstrap_token(api, txn, &err) < 0 ||
      hold_restored_state(api, txn, &err) < 0) {
    storec_txn_free(txn);
    schedule_bootstrap(link, &err);
  } else if (storec_txn_ops(txn)) {
    link->bootstrapping = true;
    api_commit(api, txn, on_bootstrap_done, link);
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

  link->api->cache.monotonic_ms = loop_now(link->api->loop) / NS_PER_MS;
  if (api_cache_put(&link->api->cache, key, value, len, mod, &err) < 0)
    log_error("rejected an invalid stored value", "key", key, "error", err.msg);
}

static void on_del(void *arg, const char *key, uint64_t mod) {
  struct api_cache *cache = &((struct store_link *)arg)->api->cache;
  if (mod > cache->latest)
    cache->latest = mod;
  api_cache_del(cache, key);
}

/* A master can't remove itself, so a state without any master's record is new or was emptied. */
static void check_state(struct store_link *link) {
  struct api *api = link->api;
  struct err err;
  if (!api->cache.tables[API_MASTERS].count) {
    if (state_may_be_new(api->config, &err) < 0)
      link->state_lost(&err);
  } else if (!link->marked) {
    link->marked = true;
    if (state_mark_existed(api->config, &err) < 0)
      log_error("failed to write the state marker: loss of the cluster state will not be detected", "error", err.msg);
  }
}

static void on_revision(void *arg, uint64_t revision) {
  struct store_link *link = arg;
  struct api *api = link->api;
  check_state(link);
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

/* Applies the settings of cluster.toml to this process. */
static void apply_cluster_settings(struct api *api) {
  const Model__ClusterSpec *cluster = api_settings(&api->cache);
  Store__LogLevel body = STORE__LOG_LEVEL__INIT; /* the store doesn't read the record */
  log_follow_level(PB_STR(cluster->log_level));
  body.level = PB_BORROW(*PB_STR(cluster->log_level) ? cluster->log_level : "info");
  storec_call(api->store, STORE_CALL(LOG_LEVEL, log_level, &body), API_COMMIT_TIMEOUT, on_log_level_set, NULL);
  if (api->listeners)
    api_listeners_update(api->listeners, cluster->api_listen, cluster->n_api_listen);
}

/* A master that joined, or that did not rotate the key itself, finds the cluster's keys in its own record. */
static void take_keys(struct api *api) {
  struct err err;
  if (master_keys_take(api, &err) < 0)
    log_error("failed to import the cluster keys", "error", err.msg);
  if (keyring_activate_next(&api->keyring, secrets_current_key(&api->cache, NULL), &err) < 0)
    log_error("the new master.key is in use, but is still named master.key.next", "error", err.msg);
}

static void on_store_compared(void *arg, const struct err *err) {
  (void)arg;
  if (err) /* the barrier of the next change compares them again */
    log_debug("the store's revision was not compared with the cache's", "error", err->msg);
}

static void on_synced(void *arg, uint64_t revision) {
  struct store_link *link = arg;
  struct api *api = link->api;
  struct err err;
  log_info("connected to the store", "revision", log_u64(revision));
  link->awaits_hold = needs_hold(api);
  api->store_connected = !link->awaits_hold;
  api->synced |= api->store_connected;

  apply_cluster_settings(api);
  if (master_keys_drop_retired(api, &err) < 0)
    log_error("a retired master key could not be deleted", "error", err.msg);
  take_keys(api);
  on_revision(link, revision);
  if (link->awaits_hold) {
    bootstrap(link);
    return;
  }

  controllers_synced(&api->controllers);
  bootstrap(link);
  store_members_check(&link->members);
  api_barrier_wait(api, on_store_compared, NULL); /* a watch does not tell that the store was replaced meanwhile */
}

static void on_lost(void *arg, const struct err *why) {
  struct store_link *link = arg;
  struct api *api = link->api;
  link->awaits_hold = false;
  text_format_elided(api->not_ready_reason, sizeof api->not_ready_reason, "the store is not reachable: %s", why->msg);
  if (api->store_connected)
    log_warn("lost the connection to the store", "why", why->msg);
  api->store_connected = false;
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct store_link *link = arg;
  struct api *api = link->api;
  if (kind == API_CLUSTER && api->store_connected) /* otherwise on_synced() does it */
    apply_cluster_settings(api);
  if (api->store_connected && (kind == API_MASTERS || (kind == API_SECRETS && strcmp(key, KEY_SECRETS_CURRENT) == 0)))
    take_keys(api); /* a rotation changes both, in any order */
  if ((kind == API_MASTERS || kind == API_WITNESSES || (kind == API_NODES && key_change_next((const void *)now, KEY_OF_STORE))) &&
      api->store_connected)
    store_members_check(&link->members);
  controllers_changed(&api->controllers, kind, key, old, now);
  if (api->gateway)
    gateway_changed(api->gateway, kind, key, old, now);
  if (api->gateway && kind == API_SECRETS && !old && strncmp(key, KEY_CLUSTER_CA, strlen(KEY_CLUSTER_CA)) == 0)
    gateway_ca_changed(api->gateway);
}

static void commit(void *arg, struct storec_txn *txn, storec_txn_fn *done, void *done_arg) {
  storec_commit(arg, txn, API_COMMIT_TIMEOUT, done, done_arg);
}

static const struct storec_mirror_ops mirror_ops = {
    .put = on_put, .del = on_del, .end_of_revision = on_revision, .synced = on_synced, .lost = on_lost};
static const struct api_cache_ops cache_ops = {.changed = on_changed};

struct store_link *store_link_open(struct api *api, struct bus *bus, const struct bus_address *stores, size_t count, api_state_lost_fn *state_lost,
                                   struct err *err) {
  struct store_link *link = xcalloc(1, sizeof *link);
  link->api = api;
  link->bus = bus;
  link->state_lost = api->barrier.state_lost = state_lost;
  link->again = (struct loop_timer){.cb = bootstrap, .arg = link};
  store_members_init(&link->members, api);
  api->cache.ops = &cache_ops;
  api->cache.arg = link;
  api->store = storec_new(bus, api->loop, stores, count, err);
  if (api->store) {
    const char *prefixes[API_KIND_COUNT];
    for (int i = 0; i < API_KIND_COUNT; i++)
      prefixes[i] = api_kind_prefix((enum api_kind)i);
    api->commit = commit;
    api->commit_arg = api->store;
    link->mirror = api->barrier.mirror = storec_mirror_new(api->store, prefixes, API_KIND_COUNT, &mirror_ops, link);
  }
  if (link->mirror) {
    storec_mirror_limit_pages(link->mirror, KEY_FILES, 16); /* of up to 1 MiB each */
    return link;
  }
  store_link_close(link);
  return NULL;
}

void store_link_close(struct store_link *link) {
  if (!link)
    return;
  struct api *api = link->api;
  api->store_connected = link->awaits_hold = false;
  storec_mirror_free(link->mirror);
  api->barrier.mirror = NULL;
  gateway_release(api->gateway);
  if (api->store)
    storec_free(api->store); /* pending requests fail now, while their callbacks' owners still exist */
  api->store = NULL;
  api_finish_waits(api);
  loop_timer_cancel(api->loop, &link->again);
  gateway_close(api->gateway);
  api->gateway = NULL;
  store_members_fini(&link->members);
  api->cache.ops = NULL;
  free(link);
}
