/* A round lists the volumes and the guard containers, starts the wanted container if necessary, and removes the others.
 * Then it starts the deletions that have waited for it. */
#include "orca-agent/volumes/prune_guard.h"

#include <assert.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/list.h"
#include "common/log.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/tools/tool_container.h"
#include "orca-agent/volumes/volume_docker.h"
#include "orca-agent/volumes/volume_tasks.h"

#define QUICK (60 * NS_PER_SEC)
#define DEBOUNCE (2 * NS_PER_SEC)
#define CHECK_INTERVAL (30 * NS_PER_SEC)
#define PREFIX "orca-keep-"
#define NAME_FILTER "%7B%22name%22%3A%5B%22" PREFIX "%22%5D%7D"
#define HASH_BYTES 6

enum deletion_state { WAITING, UNMOUNTING, DELETING };

struct deletion {
  struct prune_guard *guard;
  enum deletion_state state;
  char *volume;
  int64_t timeout_ns;
  bool (*confirm)(void *arg);
  docker_done_fn *done;
  void *arg;
  struct deletion *next;
};

struct prune_guard {
  struct volume_context *ctx;
  char *prefix; /* of this node's containers; a hash of the volumes' names follows */
  json_t *seen; /* the last result of select_volumes(), or NULL */
  struct deletion *deletions;
  struct loop_timer debounce, check;
  bool busy;
  bool retried; /* the current round has listed the volumes again after a failed start */

  /* The current round. */
  json_t *wanted;   /* a subset of select_volumes() */
  json_t *released; /* names, as keys */
  json_t *obsolete; /* IDs of containers */
};

static void start_round(struct prune_guard *guard);
static void on_volumes(void *arg, const struct docker_reply *reply);

static void schedule_round(struct prune_guard *guard) {
  if (!loop_timer_is_set(&guard->debounce))
    loop_timer_in(guard->ctx->agent->loop, &guard->debounce, DEBOUNCE);
}

/* ---- deletions ---- */

static struct deletion *find_deletion(const struct prune_guard *guard, enum deletion_state state) {
  struct deletion *deletion = guard->deletions;
  while (deletion && deletion->state != state)
    deletion = deletion->next;
  return deletion;
}

/* The next round protects a volume that has remained, and uses the freed space if the disk was full. */
static void finish_deletion(void *arg, const struct docker_reply *reply) {
  AUTO_FREE struct deletion *deletion = arg;
  LIST_UNLINK(deletion->guard->deletions, deletion);
  schedule_round(deletion->guard);

  free(deletion->volume);
  deletion->done(deletion->arg, reply);
}

static void start_deletion(struct deletion *deletion) {
  struct volume_context *ctx = deletion->guard->ctx;
  if (ctx->agent->closing || (deletion->confirm && !deletion->confirm(deletion->arg))) {
    finish_deletion(deletion, &(struct docker_reply){.code = ERR_CANCELLED, .message = "the deletion was canceled"});
    return;
  }

  deletion->state = DELETING;
  docker_ask(ctx->agent->docker, finish_deletion, deletion, deletion->timeout_ns, NULL, "DELETE", "/volumes/%s", deletion->volume);
}

/* ---- rounds ---- */

/* Deletions are attempted even after a failure: Docker refuses those whose volume is still mounted. */
static void end_round(struct prune_guard *guard, const struct docker_reply *result) {
  if (result->code != ERR_NONE && !guard->ctx->agent->closing)
    log_warn("failed to update volume prune protection", "error", result->message);
  if (result->code != ERR_NONE || json_object_size(guard->seen))
    loop_timer_in(guard->ctx->agent->loop, &guard->check, CHECK_INTERVAL);

  struct deletion *deletion;
  while ((deletion = find_deletion(guard, UNMOUNTING)))
    start_deletion(deletion);
  while (guard->ctx->agent->closing && (deletion = find_deletion(guard, WAITING)))
    start_deletion(deletion);

  guard->busy = false;
  if (find_deletion(guard, WAITING))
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
  docker_ask(guard->ctx->agent->docker, on_removed, guard, QUICK, NULL, "DELETE", "/containers/%s?force=1", json_as_text(id));
}

/* On a full disk the new guard container cannot start. The old one is still removed if a volume deletion waits for that. */
static void on_started(void *arg, const char *id, const char *error) {
  struct prune_guard *guard = arg;
  (void)id;
  if (guard->ctx->agent->closing || (*error && !json_object_size(guard->released))) {
    end_round(guard, &(struct docker_reply){.code = ERR_UNAVAILABLE, .message = error});
    return;
  }

  if (*error && !guard->retried) { /* a listed volume may have vanished */
    guard->retried = true;
    volume_docker_list(guard->ctx, on_volumes, guard);
    return;
  }

  if (*error) {
    log_warn("volumes are not protected from pruning", "error", error);
    schedule_round(guard);
  }
  remove_obsolete(guard);
}

static json_t *mount_existing(const char *volume) {
  AUTO_FREE char *path = xasprintf("/volumes/%s", volume);
  json_t *mount = tool_container_volume(volume, path);
  json_object_set_new(mount, "ReadOnly", json_true());
  return mount;
}

static void start_container(struct prune_guard *guard, const char *name) {
  json_t *mounts = json_array(), *value;
  const char *volume;
  json_object_foreach(guard->wanted, volume, value) {
    json_array_append_new(mounts, mount_existing(volume));
  }

  json_t *host = json_pack("{s:{s:s}}", "RestartPolicy", "Name", "unless-stopped");
  json_t *body = tool_container_json(guard->ctx->agent->core, "/usr/bin/sleep", json_pack("[s]", "infinity"), mounts, host);
  json_object_set_new(body, "StopSignal", json_string("SIGKILL")); /* process 1 ignores SIGTERM */
  tool_container_start(guard->ctx->agent, name, body, on_started, guard);
}

/* The caller frees the result. */
static char *wanted_name(const struct prune_guard *guard) {
  AUTO_FREE char *names = allocated(json_dumps(guard->wanted, JSON_SORT_KEYS));
  uint8_t hash[32];
  char hex[2 * HASH_BYTES + 1];

  crypto_sha256(names, strlen(names), hash);
  crypto_hex(hash, HASH_BYTES, hex);
  return xasprintf("%s%s", guard->prefix, hex);
}

static const char *container_name(const json_t *container) {
  const char *name = json_as_text(json_array_get(json_object_get(container, "Names"), 0));
  return name + (*name == '/');
}

bool prune_guard_is_container(const json_t *container) {
  return strncmp(container_name(container), PREFIX, strlen(PREFIX)) == 0;
}

static bool is_running(const json_t *container) {
  return strcmp(json_text(container, "State"), "running") == 0;
}

/* Earlier agents created one container for each image volume, and named it after the volume. */
static bool is_own(const struct prune_guard *guard, const char *name) {
  return strncmp(name, guard->prefix, strlen(guard->prefix)) == 0 || image_volumes_find(guard->ctx->image_volumes, name + strlen(PREFIX));
}

static bool blocks_deletion(const struct prune_guard *guard, const json_t *container) {
  json_each(mount, json_object_get(container, "Mounts")) {
    if (json_object_get(guard->released, json_text(mount, "Name")))
      return true;
  }
  return false;
}

/* The guard of another node name exists if nodes share a Docker Engine, or if this machine has rejoined under a new name. */
static void leave_to_other_guard(struct prune_guard *guard, const json_t *container) {
  json_each(mount, json_object_get(container, "Mounts")) {
    if (json_is_false(json_object_get(guard->wanted, json_text(mount, "Name"))))
      json_object_del(guard->wanted, json_text(mount, "Name"));
  }
}

static void replace_containers(struct prune_guard *guard, const json_t *containers) {
  AUTO_FREE char *name = wanted_name(guard);
  bool running = false;
  json_array_clear(guard->obsolete);
  json_each(container, containers) {
    if (strcmp(container_name(container), name) == 0)
      running = is_running(container);
    else
      json_array_append(guard->obsolete, json_object_get(container, "Id"));
  }

  if (running || !json_object_size(guard->wanted))
    remove_obsolete(guard);
  else
    start_container(guard, name);
}

static void on_containers(void *arg, const struct docker_reply *reply) {
  struct prune_guard *guard = arg;
  if (reply->code != ERR_NONE) {
    end_round(guard, reply);
    return;
  }

  AUTO_JSON json_t *replaceable = allocated(json_array());
  bool blocked = false;
  json_each(container, reply->json) {
    const char *cluster = json_text(json_object_get(container, "Labels"), AGENT_LABEL_CLUSTER);
    if (!prune_guard_is_container(container) || strcmp(cluster, guard->ctx->agent->core->cluster_id) != 0)
      continue;

    bool blocks = blocks_deletion(guard, container);
    blocked |= blocks;
    if (blocks || is_own(guard, container_name(container)))
      json_array_append_new(replaceable, json_deep_copy(container));
    else if (is_running(container))
      leave_to_other_guard(guard, container);
  }

  if (json_object_size(guard->released) && !blocked) /* a deletion does not wait for unrelated changes */
    end_round(guard, reply);
  else
    replace_containers(guard, replaceable);
}

/* Docker prunes only local volumes without options. */
static bool is_prunable(const json_t *volume) {
  return strcmp(json_text(volume, "Driver"), "local") == 0 && !json_object_size(json_object_get(volume, "Options"));
}

/* This includes the volumes of sandboxes, which keep their labels when a preview takes them over. */
static bool is_data_copy(const struct volume_context *ctx, const json_t *labels) {
  return strcmp(json_text(labels, AGENT_LABEL_CLUSTER), ctx->agent->core->cluster_id) == 0 && *json_text(labels, AGENT_LABEL_VOLUME);
}

/* Returns a new object: name of a volume to protect → whether this node created it. */
static json_t *select_volumes(const struct volume_context *ctx, const json_t *volumes) {
  json_t *selected = allocated(json_object());
  json_each(volume, volumes) {
    const char *name = json_text(volume, "Name");
    if (!is_prunable(volume) || !volume_docker_copy(ctx->agent->core, name))
      continue;

    const json_t *labels = json_object_get(volume, "Labels");
    if (is_data_copy(ctx, labels)) {
      json_object_set_new(selected, name, json_boolean(strcmp(json_text(labels, AGENT_LABEL_NODE), ctx->agent->core->node) == 0));
      continue;
    }

    const Model__ImageVolume *image = image_volumes_find(ctx->image_volumes, name);
    if (image && image->written)
      json_object_set_new(selected, name, json_true());
  }
  return selected;
}

/* Queued removals are included, so that many deletions replace the container only once. */
static void omit_deleted(struct prune_guard *guard) {
  json_object_clear(guard->released);
  for (const struct deletion *deletion = guard->deletions; deletion; deletion = deletion->next) {
    json_object_del(guard->wanted, deletion->volume);
    if (deletion->state == UNMOUNTING)
      json_object_set_new(guard->released, deletion->volume, json_true());
  }

  size_t at = 0;
  for (const char *copy; (copy = volume_tasks_next_removal(guard->ctx, &at));) {
    char name[AGENT_NAME_MAX];
    volume_docker_name(guard->ctx->agent->core, copy, name);
    json_object_del(guard->wanted, name);
  }
}

static void on_volumes(void *arg, const struct docker_reply *reply) {
  struct prune_guard *guard = arg;
  if (reply->code != ERR_NONE) {
    end_round(guard, reply);
    return;
  }

  json_decref(guard->seen);
  guard->seen = select_volumes(guard->ctx, json_object_get(reply->json, "Volumes"));
  json_decref(guard->wanted);
  guard->wanted = allocated(json_copy(guard->seen));
  omit_deleted(guard);

  docker_ask(guard->ctx->agent->docker, on_containers, guard, QUICK, NULL, "GET", "/containers/json?all=1&filters=%s", NAME_FILTER);
}

static void start_round(struct prune_guard *guard) {
  assert(!guard->busy);
  guard->busy = true;
  guard->retried = false;
  for (struct deletion *deletion = guard->deletions; deletion; deletion = deletion->next)
    if (deletion->state == WAITING)
      deletion->state = UNMOUNTING;

  volume_docker_list(guard->ctx, on_volumes, guard);
}

static void on_timer(void *arg) {
  struct prune_guard *guard = arg;
  if (guard->busy || !docker_is_up(guard->ctx->agent->docker))
    schedule_round(guard);
  else
    start_round(guard);
}

void prune_guard_follow(struct prune_guard *guard, const json_t *volumes) {
  if (!guard)
    return;

  AUTO_JSON json_t *selected = select_volumes(guard->ctx, volumes);
  if (!json_equal(selected, guard->seen))
    schedule_round(guard);
}

void prune_guard_delete(struct volume_context *ctx, const char *volume, int64_t timeout_ns, bool (*confirm)(void *arg), docker_done_fn *done,
                        void *arg) {
  struct prune_guard *guard = ctx->prune_guard;
  struct deletion *deletion = xmalloc(sizeof *deletion);
  *deletion = (struct deletion){.guard = guard, .volume = xstrdup(volume), .timeout_ns = timeout_ns, .confirm = confirm, .done = done, .arg = arg};
  deletion->next = guard->deletions;
  guard->deletions = deletion;

  if (!guard->busy)
    start_round(guard);
}

struct prune_guard *prune_guard_new(struct volume_context *ctx) {
  struct prune_guard *guard = xcalloc(1, sizeof *guard);
  guard->ctx = ctx;
  guard->prefix = xasprintf(PREFIX "%s-%s.", ctx->agent->core->cluster8, ctx->agent->core->node);
  guard->debounce = (struct loop_timer){.cb = on_timer, .arg = guard};
  guard->check = (struct loop_timer){.cb = on_timer, .arg = guard};
  guard->released = allocated(json_object());
  guard->obsolete = allocated(json_array());
  return guard;
}

void prune_guard_free(struct prune_guard *guard) {
  if (!guard)
    return;

  assert(!guard->busy && !guard->deletions);
  loop_timer_cancel(guard->ctx->agent->loop, &guard->debounce);
  loop_timer_cancel(guard->ctx->agent->loop, &guard->check);
  json_decref(guard->seen);
  json_decref(guard->wanted);
  json_decref(guard->released);
  json_decref(guard->obsolete);
  free(guard->prefix);
  free(guard);
}
