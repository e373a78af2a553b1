#include "orca-agent/containers/container_removal.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/log.h"
#include "orca-agent/containers/operation.h"
#include "orca-agent/docker/docker_parse.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/image_volumes/ledger.h"

struct removal {
  struct container_context *ctx;
  struct agent_action act;
  bool keeps_volumes;
  json_t *disposable; /* names of the anonymous volumes that are not kept */
  docker_done_fn *done;
  void *arg;
};

static void on_volume_removed(void *arg, const struct docker_reply *reply) {
  (void)arg;
  if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND)
    log_warn("failed to remove an anonymous volume", "error", reply->message);
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  AUTO_FREE struct removal *r = arg;
  AUTO_JSON json_t *disposable = r->disposable;

  if (reply->code == ERR_NONE && r->keeps_volumes) {
    image_volumes_note_removed(r->ctx->image_volumes, r->act.container);
    json_each(name, disposable) docker_ask(r->ctx->agent->docker, on_volume_removed, NULL, QUICK, NULL, "DELETE", "/volumes/%s", json_as_text(name));
  }
  r->done(r->arg, reply);
}

/* With v=1, Docker also deletes all anonymous volumes of the container. */
static void remove_now(void *arg) {
  struct removal *r = arg;
  if (r->ctx->agent->closing)
    on_removed(r, &(struct docker_reply){.code = ERR_CANCELLED, .message = "the agent is exiting"});
  else
    docker_ask(r->ctx->agent->docker, on_removed, r, CREATE_TIMEOUT, NULL, "DELETE", "/containers/%s?v=%d&force=%d", r->act.container,
               !r->keeps_volumes, !r->act.only_unstarted);
}

static bool has_started(const json_t *state, int64_t known_start_ns) {
  if (known_start_ns)
    return docker_parse_time(json_text(state, "StartedAt")) != known_start_ns;
  return strcmp(json_text(state, "Status"), "created") != 0;
}

/* A damaged container that Docker cannot describe is removed without its volumes. */
static void on_inspected(void *arg, const struct docker_reply *reply) {
  struct removal *r = arg;
  if (reply->code == ERR_NOT_FOUND || (reply->code != ERR_NONE && !reply->status)) {
    on_removed(r, reply);
    return;
  }

  /* Without `force`, Docker refuses to remove a running container, but not one that has already exited. */
  if (r->act.only_unstarted && reply->code == ERR_NONE && has_started(json_object_get(reply->json, "State"), r->act.started_ns)) {
    on_removed(r, &(struct docker_reply){.code = ERR_CONFLICT, .message = "the container has started"});
    return;
  }

  image_volumes_note_inspected(r->ctx->image_volumes, reply->json, agent_core_find(r->ctx->agent->core, r->act.instance));
  r->keeps_volumes = reply->code != ERR_NONE;
  json_each(mount, json_object_get(reply->json, "Mounts")) {
    if (image_volumes_find(r->ctx->image_volumes, json_text(mount, "Name")))
      r->keeps_volumes = true;
    else if (ledger_mount_origin(reply->json, mount) != MOUNT_NAMED)
      json_array_append(r->disposable, json_object_get(mount, "Name"));
  }

  image_volumes_check(r->ctx->image_volumes, r->act.container, remove_now, r);
}

void container_remove(struct container_context *ctx, const struct agent_action *act, docker_done_fn *done, void *arg) {
  struct removal *r = xmalloc(sizeof *r);
  *r = (struct removal){.ctx = ctx, .act = *act, .disposable = json_array(), .done = done, .arg = arg};
  docker_ask(ctx->agent->docker, on_inspected, r, QUICK, NULL, "GET", "/containers/%s/json", act->container);
}
