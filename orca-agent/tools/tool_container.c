#include "orca-agent/tools/tool_container.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/subprocess.h"
#include "orca-agent/docker/docker_cause.h"
#include "orca-agent/docker/docker_mount.h"

#define IMAGE "orca-empty:1"
#define QUICK (60 * NS_PER_SEC)

struct tool {
  struct agent_context *agent;
  json_t *body;
  tool_container_fn *done;
  void *arg;
  bool imported, start;
  char name[AGENT_NAME_MAX], id[AGENT_CONTAINER_ID];
};

static void create(struct tool *t);

json_t *tool_container_bind(const char *source, const char *target, bool read_only) {
  return json_pack("{s:s, s:s, s:s, s:b}", "Type", "bind", "Source", source, "Target", target, "ReadOnly", read_only);
}

void tool_container_bind_agent(json_t *mounts) {
  char self[PATH_MAX];
  struct err err;

  /* After a package upgrade, /proc/self/exe names a deleted file until the agent restarts. */
  if (subprocess_beside("orca-agent", self, &err) == 0) /* else Docker says that the program is missing */
    json_array_append_new(mounts, tool_container_bind(self, TOOL_CONTAINER_AGENT, true));
}

json_t *tool_container_json(const struct agent_core *core, const char *program, json_t *args, json_t *mounts, json_t *host) {
  static const char *const folders[] = {"/usr", "/lib", "/lib64", "/etc/ssl"};
  for (size_t i = 0; i < sizeof folders / sizeof *folders; i++)
    if (access(folders[i], F_OK) == 0)
      json_array_append_new(mounts, tool_container_bind(folders[i], folders[i], true));
  if (!program)
    tool_container_bind_agent(mounts);
  json_t *config = json_pack("{s:o, s:s, s:b, s:[s], s:[s]}", "Mounts", mounts, "NetworkMode", "none", "ReadonlyRootfs", 1, "CapDrop", "ALL",
                             "SecurityOpt", "no-new-privileges");
  json_object_update_new(config, host);
  return json_pack("{s:s, s:[s], s:o, s:s, s:{s:s}, s:o}", "Image", IMAGE, "Entrypoint", program ? program : TOOL_CONTAINER_AGENT, "Cmd", args,
                   "User", "0:0", "Labels", AGENT_LABEL_CLUSTER, core->cluster_id, "HostConfig", config);
}

static void finish(struct tool *t, const char *error) {
  t->done(t->arg, t->id, error);
  json_decref(t->body);
  free(t);
}

static void call(struct tool *t, struct docker_options *o, docker_done_fn *done) {
  o->timeout_ns = QUICK;
  o->done = done;
  o->arg = t;
  if (t->agent->closing) {
    json_decref(o->body);
    finish(t, "Docker is unavailable");
  } else {
    docker_call(t->agent->docker, o);
  }
}

static void on_started(void *arg, const struct docker_reply *reply) {
  finish(arg, reply->code == ERR_NONE ? "" : reply->message);
}

static void on_imported(void *arg, const struct docker_reply *reply) {
  if (reply->code == ERR_NONE)
    create(arg);
  else
    finish(arg, reply->message);
}

static void on_created(void *arg, const struct docker_reply *reply) {
  static const char archive[1024]; /* without files: two blocks of zeros */
  struct tool *t = arg;
  const char *id = json_text_or_null(reply->json, "Id");
  char path[AGENT_NAME_MAX + 64];
  if (reply->code == ERR_NOT_FOUND && !t->imported) {
    t->imported = true;
    call(t,
         &(struct docker_options){
             .method = "POST", .path = "/images/create?fromSrc=-&repo=orca-empty&tag=1", .raw = archive, .raw_len = sizeof archive},
         on_imported);
  } else if (reply->code != ERR_NONE) {
    char why[600];
    docker_cause_first(reply->message, why, sizeof why);
    finish(t, why);
  } else if (!id || strlen(id) >= sizeof t->id) {
    finish(t, "Docker's response has no container ID");
  } else {
    snprintf(t->id, sizeof t->id, "%s", id);
    snprintf(path, sizeof path, "/containers/%s/start", id);
    if (t->start)
      call(t, &(struct docker_options){.method = "POST", .path = path}, on_started);
    else
      finish(t, "");
  }
}

static void create(struct tool *t) {
  char path[AGENT_NAME_MAX + 64];
  snprintf(path, sizeof path, "/containers/create?name=%s", t->name);
  call(t, &(struct docker_options){.method = "POST", .path = path, .body = json_incref(t->body)}, on_created);
}

static void on_old_removed(void *arg, const struct docker_reply *reply) {
  if (reply->code == ERR_NONE || reply->code == ERR_NOT_FOUND)
    create(arg);
  else
    finish(arg, reply->message);
}

static void begin(struct agent_context *agent, const char *name, json_t *body, bool start, tool_container_fn *done, void *arg) {
  if (!body) {
    done(arg, "", "a path or argument of the helper container is not valid UTF-8");
    return;
  }

  /* The container still gets an empty network namespace, but starts in half the time. */
  if (strcmp(json_text(body, "Image"), IMAGE) == 0 && strcmp(json_text(json_object_get(body, "HostConfig"), "NetworkMode"), "none") == 0)
    json_object_set_new(body, "NetworkDisabled", json_true());

  struct tool *t = xcalloc(1, sizeof *t);
  char path[AGENT_NAME_MAX + 64];
  *t = (struct tool){.agent = agent, .body = body, .start = start, .done = done, .arg = arg};
  snprintf(t->name, sizeof t->name, "%s", name);
  snprintf(path, sizeof path, "/containers/%s?force=1&v=1", name); /* of an agent that was killed */
  call(t, &(struct docker_options){.method = "DELETE", .path = path}, on_old_removed);
}

void tool_container_start(struct agent_context *agent, const char *name, json_t *body, tool_container_fn *done, void *arg) {
  begin(agent, name, body, true, done, arg);
}

void tool_container_create(struct agent_context *agent, const char *name, json_t *body, tool_container_fn *done, void *arg) {
  begin(agent, name, body, false, done, arg);
}

json_t *tool_container_volume(const char *name, const char *target) {
  return docker_mount_require_volume(
      json_pack("{s:s, s:s, s:s, s:{s:b}}", "Type", "volume", "Source", name, "Target", target, "VolumeOptions", "NoCopy", 1));
}
