#include "orca-agent/image_volumes/prune_guard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/log.h"
#include "orca-agent/tools/tool_container.h"

#define QUICK (60 * NS_PER_SEC)

struct prune_guard {
  struct agent *a;
  char volume[AGENT_NAME_MAX], container[AGENT_NAME_MAX];
  bool busy, released;
  docker_done_fn *on_released; /* of a release that waits while the guard is busy */
  void *arg;
  struct prune_guard *next;
};

static struct prune_guard *find_or_add(struct prune_guard **guards, struct agent *a, const char *volume) {
  for (struct prune_guard *guard = *guards; guard; guard = guard->next)
    if (strcmp(guard->volume, volume) == 0)
      return guard;

  struct prune_guard *guard = xmalloc(sizeof *guard);
  *guard = (struct prune_guard){.a = a, .next = *guards};
  snprintf(guard->volume, sizeof guard->volume, "%s", volume);
  snprintf(guard->container, sizeof guard->container, "orca-keep-%.64s", volume);
  *guards = guard;
  return guard;
}

static void become_idle(struct prune_guard *guard) {
  docker_done_fn *done = guard->on_released;
  guard->on_released = NULL;
  guard->busy = false;
  if (!done)
    return;

  if (guard->a->closing)
    done(guard->arg, &(struct docker_reply){.code = ERR_CANCELLED, .message = "the agent is shutting down"});
  else
    docker_ask(guard->a->docker, done, guard->arg, QUICK, NULL, "DELETE", "/containers/%s?force=1", guard->container);
}

static void on_created(void *arg, const char *id, const char *error) {
  struct prune_guard *guard = arg;
  (void)id;
  if (*error && !guard->a->closing)
    log_warn("an image volume is not protected from pruning", "volume", guard->volume, "error", error);
  become_idle(guard);
}

/* Docker would recreate a missing volume empty, and so hide its loss. */
static void on_volume(void *arg, const struct docker_reply *reply) {
  struct prune_guard *guard = arg;
  if (reply->code != ERR_NONE) {
    become_idle(guard);
    return;
  }

  json_t *mounts = json_pack("[o]", tool_container_volume(guard->volume, "/volume"));
  json_t *body = tool_container_json(&guard->a->core, "/usr/bin/true", json_array(), mounts, json_object());
  tool_container_create(guard->a, guard->container, body, on_created, guard);
}

static void on_container(void *arg, const struct docker_reply *reply) {
  struct prune_guard *guard = arg;
  if (reply->code == ERR_NOT_FOUND)
    docker_ask(guard->a->docker, on_volume, guard, QUICK, NULL, "GET", "/volumes/%s", guard->volume);
  else
    become_idle(guard);
}

void prune_guard_ensure(struct prune_guard **guards, struct agent *a, const char *volume) {
  struct prune_guard *guard = find_or_add(guards, a, volume);
  if (guard->busy || guard->released)
    return;

  guard->busy = true;
  docker_ask(a->docker, on_container, guard, QUICK, NULL, "GET", "/containers/%s/json", guard->container);
}

void prune_guard_release(struct prune_guard **guards, struct agent *a, const char *volume, docker_done_fn *done, void *arg) {
  struct prune_guard *guard = find_or_add(guards, a, volume);
  if (guard->on_released) {
    done(arg, &(struct docker_reply){.code = ERR_BUSY, .message = "the volume is already being removed"});
    return;
  }

  guard->released = true;
  guard->on_released = done;
  guard->arg = arg;
  if (!guard->busy)
    become_idle(guard);
}

void prune_guards_free(struct prune_guard *guards) {
  while (guards) {
    struct prune_guard *next = guards->next;
    free(guards);
    guards = next;
  }
}
