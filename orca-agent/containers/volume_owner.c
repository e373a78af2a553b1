#include "orca-agent/containers/volume_owner.h"

#include <stdio.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-agent/tools/tool_run.h"

#define OWNER "1000:1000" /* as in common/application/templates */

struct owner_change {
  struct agent_context *agent;
  volume_owner_fn *done;
  void *arg;
};

static void on_changed(void *arg, int exit_code, const char *error) {
  AUTO_FREE struct owner_change *change = arg;
  if (exit_code == 0) {
    change->done(change->arg, ERR_NONE, "");
    return;
  }

  struct err err;
  err_set(&err, change->agent->closing ? ERR_CANCELLED : ERR_IO,
          "failed to make the new volumes writable%s%s: to skip this, set user = \"" OWNER "\"", *error ? ": " : "", error);
  change->done(change->arg, err.code, err.msg);
}

/* A driver's storage and a seed's files have their own owners. */
static bool is_plain_and_writable(const Model__Volume *volume) {
  return !volume->read_only && !volume->driver && !volume->n_options && !volume->seed;
}

void volume_owner_set(struct agent_context *agent, const char *container, const Node__Assignment *assigned, volume_owner_fn *done, void *arg) {
  const Model__ServiceSpec *spec = assigned->revision->spec;
  AUTO_JSON json_t *mounts = allocated(json_array());
  for (size_t i = 0; !spec->user && i < spec->n_volumes; i++) {
    if (!is_plain_and_writable(spec->volumes[i]))
      continue;

    char volume[AGENT_NAME_MAX], target[40];
    agent_volume_name(agent->core, assigned, PB_STR(spec->volumes[i]->source), volume);
    snprintf(target, sizeof target, "/volumes/%zu", i);
    json_array_append_new(mounts, tool_container_volume(volume, target));
  }

  if (!json_array_size(mounts)) {
    done(arg, ERR_NONE, "");
    return;
  }

  char name[AGENT_NAME_MAX];
  snprintf(name, sizeof name, "owner-%.*s", (int)sizeof name - 10, container);
  json_t *args = json_pack("[s, s, s, s, s, s, s, s, s, s, s, s, s]", "/volumes", "-mindepth", "1", "-maxdepth", "1", "-uid", "0", "-empty", "-exec",
                           "/usr/bin/chown", OWNER, "{}", "+");
  json_t *body = tool_container_json(agent->core, "/usr/bin/find", args, TAKE(mounts), json_pack("{s:[s]}", "CapAdd", "CHOWN"));
  const struct owner_change change = {agent, done, arg};
  tool_run(agent, name, body, on_changed, xmemdup(&change, sizeof change));
}
