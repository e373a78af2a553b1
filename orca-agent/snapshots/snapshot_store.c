#include "orca-agent/snapshots/snapshot_store.h"

#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/log.h"
#include "orca-agent/docker/docker_parse.h"
#include "orca-agent/node/node_checks.h"
#include "orca-agent/snapshot_space.h"

#define LABEL_OWNER "orca.snapshot" /* PROJECT/SERVICE */
#define EVERY NS_PER_SEC
#define REMOVAL_TIMEOUT (3600 * NS_PER_SEC)
#define UNUSED_MAX (600 * NS_PER_SEC) /* without an instance of the owner on this node */
#define AGE_MAX (INT64_C(30) * 24 * 3600 * NS_PER_SEC)
#define RETRY (30 * NS_PER_SEC)

struct snapshot_store {
  struct loop *loop;
  struct docker *docker;
  const struct agent_core *core;
  struct loop_timer timer;
  json_t *volumes; /* Docker's name → {owner, created (wall ns), used (loop ns), retry (loop ns), claimed, removals} */
  bool listed, listing;
};

struct removal {
  struct snapshot_store *store;
  char name[AGENT_NAME_MAX];
  bool keep_volume;
  snapshot_fn *done;
  void *arg;
};

static void set_number(json_t *volume, const char *key, json_int_t value) {
  json_object_set_new(volume, key, json_integer(value));
}

void snapshot_store_name(const struct agent_core *core, const char *key, char out[AGENT_NAME_MAX]) {
  uint8_t hash[32];
  char hex[33];
  crypto_sha256(key, strlen(key), hash);
  crypto_hex(hash, 16, hex);
  snprintf(out, AGENT_NAME_MAX, "orca-%s-%s-snapshot-%s", core->cluster8, core->node, hex);
}

bool snapshot_store_measure(const struct snapshot_store *store, struct statvfs *ret) {
  AUTO_FREE char *path = xasprintf("%s/volumes", docker_engine(store->docker)->root);
  return disk_measure(path, ret);
}

static bool allows_cache(const struct snapshot_store *store) {
  struct statvfs fs;
  return snapshot_store_measure(store, &fs) && snapshot_space_allows_cache(&fs);
}

static json_t *find_or_add(struct snapshot_store *store, const char *name, const char *owner, int64_t created_ns) {
  if (!json_object_get(store->volumes, name))
    json_object_set_new(store->volumes, name,
                        json_pack("{s:s, s:I, s:I}", "owner", owner, "created", (json_int_t)created_ns, "used", (json_int_t)loop_now(store->loop)));
  return json_object_get(store->volumes, name);
}

json_t *snapshot_store_claim(struct snapshot_store *store, const char *name, const char *owner, const char *target) {
  json_object_set_new(find_or_add(store, name, owner, loop_wall(store->loop)), "claimed", json_true());
  return json_pack("{s:s, s:s, s:s, s:{s:b, s:{s:s, s:s, s:s}}}", "Type", "volume", "Source", name, "Target", target, "VolumeOptions", "NoCopy", 1,
                   "Labels", AGENT_LABEL_CLUSTER, store->core->cluster_id, AGENT_LABEL_NODE, store->core->node, LABEL_OWNER, owner);
}

/* ---- removal ---- */

static bool is_gone(const struct docker_reply *reply) {
  return reply->code == ERR_NONE || reply->code == ERR_NOT_FOUND;
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  AUTO_FREE struct removal *r = arg;
  json_t *volume = json_object_get(r->store->volumes, r->name);
  set_number(volume, "removals", json_int(volume, "removals") - 1);

  if (!is_gone(reply))
    set_number(volume, "retry", loop_now(r->store->loop) + RETRY);
  else if (!r->keep_volume && !json_int(volume, "removals"))
    json_object_del(r->store->volumes, r->name);

  r->done(r->arg, is_gone(reply) ? "" : reply->message);
}

static void on_container_removed(void *arg, const struct docker_reply *reply) {
  struct removal *r = arg;
  if (!is_gone(reply) || r->keep_volume)
    on_removed(r, reply);
  else
    docker_ask(r->store->docker, on_removed, r, REMOVAL_TIMEOUT, NULL, "DELETE", "/volumes/%s", r->name);
}

void snapshot_store_release(struct snapshot_store *store, const char *name, bool cache, snapshot_fn *done, void *arg) {
  json_t *volume = find_or_add(store, name, "", 0);
  json_object_del(volume, "claimed");
  set_number(volume, "removals", json_int(volume, "removals") + 1);

  struct removal *r = xmalloc(sizeof *r);
  *r = (struct removal){.store = store, .keep_volume = cache && allows_cache(store), .done = done, .arg = arg};
  snprintf(r->name, sizeof r->name, "%s", name);
  docker_ask(store->docker, on_container_removed, r, REMOVAL_TIMEOUT, NULL, "DELETE", "/containers/%s?force=1", name);
}

bool snapshot_store_is_removing(const struct snapshot_store *store) {
  const char *name;
  json_t *volume;
  json_object_foreach(store->volumes, name, volume) {
    if (json_int(volume, "removals"))
      return true;
  }
  return false;
}

/* ---- eviction ---- */

static void on_evicted(void *arg, const char *error) {
  (void)arg;
  if (*error)
    log_warn("failed to remove a cached snapshot", "error", error);
}

static bool has_instance(const struct agent_core *core, const char *owner) {
  for (size_t n = 0; n < core->count; n++) {
    AUTO_FREE char *id = xasprintf("%s/%s", core->instances[n]->project, core->instances[n]->service);
    if (strcmp(id, owner) == 0)
      return true;
  }
  return false;
}

static void evict(struct snapshot_store *store, bool all) {
  int64_t now = loop_now(store->loop);
  const char *name;
  json_t *volume;

  json_object_foreach(store->volumes, name, volume) {
    if (has_instance(store->core, json_text(volume, "owner")))
      set_number(volume, "used", now);
    if (json_flag(volume, "claimed") || json_int(volume, "removals") || now < json_int(volume, "retry"))
      continue;

    if (all || now - json_int(volume, "used") > UNUSED_MAX || loop_wall(store->loop) - json_int(volume, "created") > AGE_MAX)
      snapshot_store_release(store, name, false, on_evicted, NULL);
  }
}

void snapshot_store_evict_all(struct snapshot_store *store) {
  evict(store, true);
}

static void on_listed(void *arg, const struct docker_reply *reply) {
  struct snapshot_store *store = arg;
  store->listing = false;
  store->listed = reply->code == ERR_NONE;

  json_each(volume, json_object_get(reply->json, "Volumes")) {
    const char *owner = json_text_or_null(json_object_get(volume, "Labels"), LABEL_OWNER);
    if (owner)
      find_or_add(store, json_text(volume, "Name"), owner, docker_parse_time(json_text(volume, "CreatedAt")));
  }
}

static void on_timer(void *arg) {
  struct snapshot_store *store = arg;
  loop_timer_in(store->loop, &store->timer, json_object_size(store->volumes) ? EVERY : 5 * EVERY);
  if (store->core->docker != AGENT_DOCKER_UP)
    return;

  if (!store->listed && !store->listing) {
    store->listing = true;
    docker_list(store->docker, on_listed, store, "/volumes?", store->core->cluster_id, store->core->node);
  }
  if (json_object_size(store->volumes))
    evict(store, !allows_cache(store));
}

struct snapshot_store *snapshot_store_open(struct loop *loop, struct docker *docker, const struct agent_core *core) {
  struct snapshot_store *store = xmalloc(sizeof *store);
  *store = (struct snapshot_store){.loop = loop, .docker = docker, .core = core, .timer = {.cb = on_timer, .arg = store}};
  store->volumes = allocated(json_object());

  loop_timer_in(loop, &store->timer, EVERY);
  return store;
}

void snapshot_store_close(struct snapshot_store *store) {
  if (!store)
    return;

  loop_timer_cancel(store->loop, &store->timer);
  json_decref(store->volumes);
  free(store);
}
