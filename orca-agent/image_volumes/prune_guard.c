/* A round lists the volumes and the guard containers, starts the wanted container if necessary, and removes the others. */
#include "orca-agent/image_volumes/prune_guard.h"

#include <assert.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/log.h"
#include "orca-agent/tools/tool_container.h"

#define QUICK (60 * NS_PER_SEC)
#define CHECK_INTERVAL (10 * NS_PER_SEC)
#define NAME_FILTER "%7B%22name%22%3A%5B%22" PRUNE_GUARD_PREFIX "%22%5D%7D"
#define HASH_BYTES 6

struct release {
  docker_done_fn *done;
  void *arg;
  struct release *next;
};

struct prune_guard {
  struct agent *a;
  char *prefix;               /* of this node's containers; a hash of the volumes' names follows */
  json_t *volumes, *released; /* names, as keys */
  struct release *waiting;    /* for the next round */
  bool busy, outdated;
  int64_t next_check;

  /* The current round. */
  struct release *releases;
  json_t *mounted;  /* names, as keys */
  json_t *obsolete; /* IDs of containers */
};

static void start_round(struct prune_guard *guard);

static void complete_releases(struct release *list, const struct docker_reply *result) {
  while (list) {
    AUTO_FREE struct release *release = list;
    list = release->next;
    release->done(release->arg, result);
  }
}

static void end_round(struct prune_guard *guard, const struct docker_reply *result) {
  if (result->code != ERR_NONE && !guard->a->closing)
    log_warn("the protection of image volumes from pruning was not updated", "error", result->message);

  complete_releases(TAKE(guard->releases), result);
  guard->busy = false;

  if (guard->a->closing)
    complete_releases(TAKE(guard->waiting), &(struct docker_reply){.code = ERR_CANCELLED, .message = "the agent is shutting down"});
  else if (guard->outdated)
    start_round(guard);
}

static void remove_obsolete(struct prune_guard *guard);

static void on_removed(void *arg, const struct docker_reply *reply) {
  if (reply->code == ERR_NONE || reply->code == ERR_NOT_FOUND)
    remove_obsolete(arg);
  else
    end_round(arg, reply);
}

static void remove_obsolete(struct prune_guard *guard) {
  AUTO_JSON json_t *id = json_incref(json_array_get(guard->obsolete, 0));
  if (!id) {
    end_round(guard, &(struct docker_reply){.message = ""});
    return;
  }

  json_array_remove(guard->obsolete, 0);
  docker_ask(guard->a->docker, on_removed, guard, QUICK, NULL, "DELETE", "/containers/%s?force=1", json_as_text(id));
}

/* On a full disk the new guard container cannot start. The old one is still removed if a volume deletion waits for that. */
static void on_started(void *arg, const char *id, const char *error) {
  struct prune_guard *guard = arg;
  (void)id;
  if (guard->a->closing || (*error && !guard->releases)) {
    end_round(guard, &(struct docker_reply){.code = ERR_UNAVAILABLE, .message = error});
    return;
  }

  if (*error)
    log_warn("image volumes are not protected from pruning", "error", error);
  remove_obsolete(guard);
}

static void start_container(struct prune_guard *guard, const char *name) {
  json_t *mounts = json_array(), *value;
  const char *volume;
  json_object_foreach(guard->mounted, volume, value) {
    AUTO_FREE char *path = xasprintf("/volumes/%s", volume);
    json_t *mount = tool_container_volume(volume, path);
    json_object_set_new(mount, "ReadOnly", json_true());
    json_array_append_new(mounts, mount);
  }

  json_t *host = json_pack("{s:{s:s}}", "RestartPolicy", "Name", "unless-stopped");
  json_t *body = tool_container_json(&guard->a->core, "/usr/bin/sleep", json_pack("[s]", "infinity"), mounts, host);
  json_object_set_new(body, "StopSignal", json_string("SIGKILL")); /* process 1 ignores SIGTERM */
  tool_container_start(guard->a, name, body, on_started, guard);
}

/* The caller frees the result. */
static char *wanted_name(const struct prune_guard *guard) {
  AUTO_FREE char *names = allocated(json_dumps(guard->mounted, JSON_SORT_KEYS));
  uint8_t hash[32];
  char hex[2 * HASH_BYTES + 1];

  crypto_sha256(names, strlen(names), hash);
  crypto_hex(hash, HASH_BYTES, hex);
  return xasprintf("%s%s", guard->prefix, hex);
}

/* Earlier agents created one container for each volume, and named it after that. */
static bool is_own(const struct prune_guard *guard, const char *name) {
  if (strncmp(name, PRUNE_GUARD_PREFIX, strlen(PRUNE_GUARD_PREFIX)) != 0)
    return false;

  return strncmp(name, guard->prefix, strlen(guard->prefix)) == 0 || json_object_get(guard->volumes, name + strlen(PRUNE_GUARD_PREFIX));
}

static void on_containers(void *arg, const struct docker_reply *reply) {
  struct prune_guard *guard = arg;
  if (reply->code != ERR_NONE) {
    end_round(guard, reply);
    return;
  }

  AUTO_FREE char *wanted = wanted_name(guard);
  bool running = false;
  json_array_clear(guard->obsolete);
  json_each(container, reply->json) {
    const char *name = json_as_text(json_array_get(json_object_get(container, "Names"), 0));
    name += *name == '/';
    if (strcmp(name, wanted) == 0)
      running = strcmp(json_text(container, "State"), "running") == 0;
    else if (is_own(guard, name))
      json_array_append(guard->obsolete, json_object_get(container, "Id"));
  }

  if (running || !json_object_size(guard->mounted))
    remove_obsolete(guard);
  else
    start_container(guard, wanted);
}

/* Docker would recreate a missing volume empty, and so hide its loss. */
static void on_volumes(void *arg, const struct docker_reply *reply) {
  struct prune_guard *guard = arg;
  if (reply->code != ERR_NONE) {
    end_round(guard, reply);
    return;
  }

  json_object_clear(guard->mounted);
  json_each(volume, json_object_get(reply->json, "Volumes")) {
    const char *name = json_text(volume, "Name");
    if (json_object_get(guard->volumes, name) && !json_object_get(guard->released, name))
      json_object_set_new(guard->mounted, name, json_true());
  }

  docker_ask(guard->a->docker, on_containers, guard, QUICK, NULL, "GET", "/containers/json?all=1&filters=%s", NAME_FILTER);
}

static void start_round(struct prune_guard *guard) {
  assert(!guard->busy && !guard->releases);
  guard->busy = true;
  guard->outdated = false;
  guard->releases = TAKE(guard->waiting);
  guard->next_check = loop_now(guard->a->loop) + CHECK_INTERVAL;

  docker_ask(guard->a->docker, on_volumes, guard, QUICK, NULL, "GET", "/volumes");
}

void prune_guard_protect(struct prune_guard *guard, json_t *volumes) {
  guard->outdated |= !json_equal(volumes, guard->volumes);
  json_decref(guard->volumes);
  guard->volumes = volumes;

  const char *name;
  json_t *value;
  void *next;
  json_object_foreach_safe(guard->released, next, name, value) {
    if (!json_object_get(volumes, name))
      json_object_del(guard->released, name);
  }

  bool check_due = json_object_size(volumes) && loop_now(guard->a->loop) >= guard->next_check;
  if (!guard->busy && (guard->outdated || check_due))
    start_round(guard);
}

void prune_guard_release(struct prune_guard *guard, const char *volume, docker_done_fn *done, void *arg) {
  struct release *release = xmalloc(sizeof *release);
  *release = (struct release){.done = done, .arg = arg, .next = guard->waiting};
  guard->waiting = release;

  json_object_set_new(guard->released, volume, json_true());
  guard->outdated = true;
  if (!guard->busy)
    start_round(guard);
}

struct prune_guard *prune_guard_new(struct agent *a) {
  struct prune_guard *guard = xcalloc(1, sizeof *guard);
  guard->a = a;
  guard->prefix = xasprintf(PRUNE_GUARD_PREFIX "%s-%s.", a->core.cluster8, a->core.node);
  guard->volumes = allocated(json_object());
  guard->released = allocated(json_object());
  guard->mounted = allocated(json_object());
  guard->obsolete = allocated(json_array());
  return guard;
}

void prune_guard_free(struct prune_guard *guard) {
  if (!guard)
    return;

  assert(!guard->busy);
  json_decref(guard->volumes);
  json_decref(guard->released);
  json_decref(guard->mounted);
  json_decref(guard->obsolete);
  free(guard->prefix);
  free(guard);
}
