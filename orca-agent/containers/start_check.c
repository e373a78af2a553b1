#include "orca-agent/containers/start_check.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "orca-agent/tools/link_check.h"
#include "orca-agent/volumes/volume_docker.h"

#define QUICK (30 * NS_PER_SEC)

struct check {
  struct container_context *ctx;
  struct agent_action act;
  void (*go)(struct container_context *ctx, const struct agent_action *act);
  json_t *mounts; /* of the container */
};

static void finish(void *arg, enum err_code code, const char *why) {
  struct check *c = arg;
  if (code == ERR_NONE)
    c->go(c->ctx, &c->act);
  else
    agent_done(c->ctx->agent, &c->act, code, why);
  json_decref(c->mounts);
  free(c);
}

static bool is_mounted(const json_t *mounts, const char *volume) {
  json_each(mount, mounts) {
    if (strcmp(json_text(mount, "Type"), "volume") == 0 && strcmp(json_text(mount, "Source"), volume) == 0)
      return true;
  }
  return false;
}

/* volumes: of this cluster, as Docker lists them; NULL: the container has none. */
static void check_paths(struct check *c, const json_t *volumes) {
  json_t *paths = json_array();
  json_each(mount, c->mounts) {
    if (strcmp(json_text(mount, "Type"), "bind") == 0)
      json_array_append_new(paths, allocated(json_string(json_text(mount, "Source"))));
  }
  json_each(volume, volumes) {
    const char *path = volume_docker_host_path(json_object_get(volume, "Options"));
    if (path && is_mounted(c->mounts, json_text(volume, "Name")))
      json_array_append_new(paths, allocated(json_string(path)));
  }
  link_check(c->ctx->agent, c->act.container, paths, finish, c);
}

static void on_volumes(void *arg, const struct docker_reply *reply) {
  if (reply->code != ERR_NONE)
    finish(arg, reply->code, reply->message);
  else
    check_paths(arg, json_object_get(reply->json, "Volumes"));
}

static void on_container(void *arg, const struct docker_reply *reply) {
  struct check *c = arg;
  bool volumes = false;
  if (reply->code != ERR_NONE) {
    finish(c, reply->code, reply->message);
    return;
  }
  c->mounts = json_deep_copy(json_object_get(json_object_get(reply->json, "HostConfig"), "Mounts"));
  json_each(mount, c->mounts) {
    volumes |= strcmp(json_text(mount, "Type"), "volume") == 0;
  }
  if (volumes)
    docker_list(c->ctx->agent->docker, on_volumes, c, "/volumes?", c->ctx->agent->self.cluster_id, NULL);
  else
    check_paths(c, NULL);
}

static bool has_device(const Model__Volume *v) {
  for (size_t n = 0; n < v->n_options; n++)
    if (strcmp(PB_STR(v->options[n]->key), "device") == 0)
      return true;
  return false;
}

bool start_check_needed(const struct container_context *ctx, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  for (size_t n = 0; spec && n < spec->n_mounts; n++)
    if (!spec->mounts[n]->n_files)
      return true;
  for (size_t n = 0; spec && n < spec->n_volumes; n++)
    if (has_device(spec->volumes[n]))
      return true;
  return !spec; /* a container found at the start: its spec is not known yet */
}

void start_check(struct container_context *ctx, const struct agent_action *act,
                 void (*go)(struct container_context *ctx, const struct agent_action *act)) {
  struct check *c = xcalloc(1, sizeof *c);
  *c = (struct check){.ctx = ctx, .act = *act, .go = go};
  docker_ask(ctx->agent->docker, on_container, c, QUICK, NULL, "GET", "/containers/%s/json", act->container);
}
