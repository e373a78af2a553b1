#include "orca-agent/containers/start_check.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"

#define QUICK (30 * NS_PER_SEC)

struct check {
  struct agent *a;
  struct agent_action act;
  void (*go)(struct agent *a, const struct agent_action *act);
  json_t *mounts; /* of the container */
};

static void finish(struct check *c, enum err_code code, const char *why) {
  if (code == ERR_NONE)
    c->go(c->a, &c->act);
  else
    agent_done(c->a, &c->act, code, why);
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

static void on_volumes(void *arg, const struct docker_reply *reply) {
  struct check *c = arg;
  struct err err = {.code = ERR_NONE};
  if (reply->code != ERR_NONE) {
    finish(c, reply->code, reply->message);
    return;
  }
  json_each(volume, json_object_get(reply->json, "Volumes")) {
    const char *device = json_text(json_object_get(volume, "Options"), "device"), *name = json_text(volume, "Name");
    if (device[0] != '/' || device[1] == '/' || !is_mounted(c->mounts, name)) /* //HOST/SHARE is a network share, not a path */
      continue;
    if (files_still_real(device, &err) < 0) {
      err_context(&err, "volume %.100s (`mounts` is the way to use a path of the host)", name);
      break;
    }
  }
  finish(c, err.code, err.msg);
}

static void on_container(void *arg, const struct docker_reply *reply) {
  struct check *c = arg;
  struct err err;
  bool volumes = false;
  if (reply->code != ERR_NONE) {
    finish(c, reply->code, reply->message);
    return;
  }
  c->mounts = json_deep_copy(json_object_get(json_object_get(reply->json, "HostConfig"), "Mounts"));
  json_each(mount, c->mounts) {
    volumes |= strcmp(json_text(mount, "Type"), "volume") == 0;
    if (strcmp(json_text(mount, "Type"), "bind") == 0 && files_still_real(json_text(mount, "Source"), &err) < 0) {
      finish(c, err.code, err.msg);
      return;
    }
  }
  if (volumes)
    docker_list(c->a->docker, on_volumes, c, "/volumes?", c->a->self.cluster_id, NULL);
  else
    finish(c, ERR_NONE, "");
}

static bool has_device(const Model__Volume *v) {
  for (size_t n = 0; n < v->n_options; n++)
    if (strcmp(PB_STR(v->options[n]->key), "device") == 0)
      return true;
  return false;
}

bool start_check_needed(const struct agent *a, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(&a->core, act->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  for (size_t n = 0; spec && n < spec->n_mounts; n++)
    if (!spec->mounts[n]->n_files)
      return true;
  for (size_t n = 0; spec && n < spec->n_volumes; n++)
    if (has_device(spec->volumes[n]))
      return true;
  return !spec; /* a container found at the start: its spec is not known yet */
}

void start_check(struct agent *a, const struct agent_action *act, void (*go)(struct agent *a, const struct agent_action *act)) {
  struct check *c = xcalloc(1, sizeof *c);
  *c = (struct check){.a = a, .act = *act, .go = go};
  docker_ask(a->docker, on_container, c, QUICK, NULL, "GET", "/containers/%s/json", act->container);
}
