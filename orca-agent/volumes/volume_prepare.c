#include "orca-agent/volumes/volume_prepare.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_image_volumes.h"
#include "orca-agent/volumes/volume_docker.h"
#include "orca-agent/volumes/volume_list.h"

#define QUICK (60 * NS_PER_SEC)

struct prepare {
  struct volume_context *ctx;
  json_t *wanted; /* the body of POST /volumes/create */
  char volume[VOLUME_ID_MAX];
  bool may_create, recreated;
  volume_copy_fn *done;
  void *arg;
};

static void finish(struct prepare *p, enum err_code code, const char *why) {
  json_decref(p->wanted);
  p->done(p->arg, code, why);
  free(p);
}

static void inspect(struct prepare *p);

static bool same_options(const json_t *a, const json_t *b) {
  return json_object_size(a) ? json_equal(a, b) : !json_object_size(b);
}

/* Such a volume only says where its data is: removing it from Docker deletes nothing. */
static bool is_mounted_device(const json_t *volume, const char *options) {
  return strcmp(json_text(volume, "Driver"), "local") == 0 && *json_text(json_object_get(volume, options), "device");
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  struct prepare *p = arg;
  char why[400];
  snprintf(why, sizeof why, "the options of volume %s have changed, but another container is using it: stop its services, then start them again",
           p->volume);
  if (reply->code == ERR_NONE || reply->code == ERR_NOT_FOUND)
    inspect(p);
  else
    finish(p, reply->code, reply->code == ERR_CONFLICT ? why : reply->message);
}

static void check(struct prepare *p, const json_t *found) {
  char why[500];
  bool same = strcmp(json_text(found, "Driver"), json_text(p->wanted, "Driver")) == 0 &&
              same_options(json_object_get(found, "Options"), json_object_get(p->wanted, "DriverOpts"));
  if (!image_volume_is_anonymous(json_text(found, "Name")) &&
      strcmp(json_text(json_object_get(found, "Labels"), AGENT_LABEL_CLUSTER), p->ctx->agent->core->cluster_id) != 0) {
    finish(p, ERR_CONFLICT, "the volume name is in use by a volume outside this cluster");
  } else if (same) {
    finish(p, ERR_NONE, "");
  } else if (!p->recreated && is_mounted_device(found, "Options") && is_mounted_device(p->wanted, "DriverOpts")) {
    p->recreated = true;
    log_info("recreating a volume with new options", "volume", p->volume);
    docker_ask(p->ctx->agent->docker, on_removed, p, QUICK, NULL, "DELETE", "/volumes/%s", json_text(p->wanted, "Name"));
  } else {
    snprintf(why, sizeof why,
             "volume %s already exists with a different device, driver, size or options: revert the change, or use a new volume name", p->volume);
    finish(p, ERR_CONFLICT, why);
  }
}

static void on_volume(void *arg, const struct docker_reply *reply) {
  struct prepare *p = arg;
  char why[400];
  const char *copy = volume_docker_copy(p->ctx->agent->core, json_text(p->wanted, "Name"));
  if (p->ctx->agent->closing) {
    finish(p, ERR_CANCELLED, "the agent is shutting down");
    return;
  }
  if ((reply->code == ERR_NONE) != volume_list_has(p->ctx, copy))
    volume_list_refresh(p->ctx);
  snprintf(why, sizeof why, "volume %s is missing from this node: run `orcactl status` for recovery steps", p->volume);
  if (reply->code == ERR_NONE)
    check(p, reply->json);
  else
    finish(p, reply->code, reply->code == ERR_NOT_FOUND && !p->may_create ? why : reply->message);
}

/* Asked to create a volume that exists, Docker returns that one. */
static void inspect(struct prepare *p) {
  if (p->may_create)
    docker_ask(p->ctx->agent->docker, on_volume, p, QUICK, json_incref(p->wanted), "POST", "/volumes/create");
  else
    docker_ask(p->ctx->agent->docker, on_volume, p, QUICK, NULL, "GET", "/volumes/%s", json_text(p->wanted, "Name"));
}

static void on_copied(void *arg, enum err_code code, const char *why) {
  if (code != ERR_NONE)
    finish(arg, code, why);
  else
    inspect(arg);
}

void volume_prepare(struct volume_context *ctx, const Node__Assignment *assigned, const Model__Volume *volume, volume_copy_fn *done, void *arg) {
  char copy[VOLUME_COPY_MAX];
  struct err err;
  const Node__VolumeBinding *binding = agent_assignment_binding(assigned, PB_STR(volume->source));
  struct prepare *p = xmalloc(sizeof *p);
  *p = (struct prepare){.ctx = ctx, .may_create = agent_assignment_may_create(assigned, volume), .done = done, .arg = arg};
  agent_assignment_copy(assigned, PB_STR(volume->source), copy);
  volume_id(p->volume, PB_STR(assigned->instance->project), PB_STR(volume->source), binding ? PB_STR(binding->slot) : "");
  p->wanted = volume_docker_json(ctx->agent->core, copy, p->volume, volume, &err);
  bool is_new = !binding || PB_GET(binding, fill, false);
  if (!p->wanted)
    finish(p, err.code, err.msg);
  else if (is_new && spec_seed_is_streamed(volume)) /* a master of an earlier release does not make it wait */
    finish(p, ERR_CONFLICT, "a new volume is waiting for its seed files: finish `orcactl update`, and deploy again");
  else if (volume_copy_is_partial(ctx, json_text(p->wanted, "Name")) || (is_new && *PB_STR(volume->copy_from)))
    volume_copy_start(ctx, PB_STR(volume->copy_from), json_incref(p->wanted), on_copied, p);
  else
    inspect(p);
}
