#include "orca-agent/volumes/volume_docker.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/volume_tool_words.h"
#include "orca-agent/docker/docker_mount.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/tools/tool_answer.h"
#include "orca-agent/tools/tool_container.h"
#include "orca-agent/tools/tool_run.h"
#include "orca-agent/volumes/host_directory.h"
#include "orca-agent/volumes/prune_guard.h"
#include "orca-agent/volumes/sqlite_check.h"
#include "orca-agent/volumes/volume_tool.h"

#define QUICK (60 * NS_PER_SEC)
#define LONGEST (24 * 3600 * NS_PER_SEC)

/* The programs of a TASK_MIRROR, each in a container of its own. */
struct mirror_step {
  const char *program; /* NULL: the agent */
  const char *args[5], *what;
};

static const struct mirror_step mirror_steps[] = {
    {"/usr/bin/find", {"/to", "-mindepth", "1", "-delete"}, "emptied"},
    {"/usr/bin/cp", {"--archive", "--reflink=auto", "/from/.", "/to"}, "copied"},
    {"/usr/bin/sync", {"--file-system", "/to"}, "flushed to disk"},
    {0},
};

/* The services still run while a snapshot is restored, so this tool is used: it leaves them the disk's reserve. */
static const struct mirror_step snapshot_steps[] = {{NULL, {"snapshot", "restore", "/from", "/to"}, "copied from its snapshot"}, {0}};

struct run {
  struct volume_context *ctx;
  const Node__VolumeTask *task;
  char name[AGENT_NAME_MAX], container[AGENT_NAME_MAX + 8];
  const struct mirror_step *steps;
  size_t step;
  struct err err;
  volume_docker_fn *done;
  void *arg;
};

void volume_docker_list(struct volume_context *ctx, docker_done_fn *done, void *arg) {
  if (image_volumes_exist(ctx->image_volumes)) /* they have no labels */
    docker_ask(ctx->agent->docker, done, arg, QUICK, NULL, "GET", "/volumes");
  else
    docker_list(ctx->agent->docker, done, arg, "/volumes?", ctx->agent->core->cluster_id, NULL);
}

static void finish(struct run *run, const char *error) {
  struct err line;
  err_set(&line, ERR_IO, "%s", error);
  run->done(run->arg, line.msg);
  free(run);
}

static void on_last_call(void *arg, const struct docker_reply *reply) {
  struct run *run = arg;
  bool was_gone = reply->code == ERR_NOT_FOUND && run->task->kind == NODE__VOLUME_TASK_KIND__TASK_REMOVE;
  finish(run, reply->code == ERR_NONE || was_gone ? "" : reply->message);
}

/* ---- mirrors ---- */

static void start_step(struct run *run);

static void on_container_removed(void *arg, const struct docker_reply *reply) {
  struct run *run = arg;
  (void)reply; /* one that stays is removed before the next task on this copy */
  finish(run, run->err.msg);
}

static void end_mirror(struct run *run) {
  if (run->ctx->agent->closing)
    finish(run, "the agent was stopped");
  else
    docker_ask(run->ctx->agent->docker, on_container_removed, run, QUICK, NULL, "DELETE", "/containers/%s?force=1", run->container);
}

static void on_step_ended(void *arg, const struct docker_reply *reply) {
  struct run *run = arg;
  if (run->task->snapshot && json_int(reply->json, "StatusCode") == SNAPSHOT_TOOL_NO_SPACE)
    err_set(&run->err, ERR_NO_SPACE, "not enough disk space for another copy of volume %s: free space on Docker's disk", run->task->volume);
  else if (reply->code != ERR_NONE || json_int(reply->json, "StatusCode"))
    err_set(&run->err, ERR_IO, "volume %s was not %s: %.200s", run->task->volume, run->steps[run->step].what,
            reply->code != ERR_NONE ? reply->message : "is the disk full, or the storage read-only?");
  if (run->err.code != ERR_NONE || !run->steps[++run->step].what)
    end_mirror(run);
  else
    start_step(run);
}

static void on_step_started(void *arg, const char *id, const char *error) {
  struct run *run = arg;
  if (*error || run->ctx->agent->closing) {
    err_set(&run->err, ERR_IO, "volume %s: %.300s", run->task->volume, error);
    end_mirror(run);
  } else {
    docker_ask(run->ctx->agent->docker, on_step_ended, run, LONGEST, NULL, "POST", "/containers/%s/wait", id);
  }
}

/* Docker creates a missing directory only for an item of Binds. A restore on a new node needs that. */
static json_t *extract_binds(json_t *mounts) {
  json_t *binds = json_array();
  for (size_t i = json_array_size(mounts); i-- > 0;) {
    const json_t *mount = json_array_get(mounts, i);
    if (strcmp(json_text(mount, "Type"), "bind") != 0)
      continue;

    json_array_append_new(
        binds, json_sprintf("%s:%s:%s", json_text(mount, "Source"), json_text(mount, "Target"), json_flag(mount, "ReadOnly") ? "ro" : "rw"));
    json_array_remove(mounts, i);
  }
  return binds;
}

int volume_docker_check_host_path(const struct volume_context *ctx, const Node__VolumeTask *task, struct err *err) {
  return host_directory_check_contents(task, ctx->agent->core->cluster, docker_engine(ctx->agent->docker)->root, ctx->agent->daemon->config.state_dir,
                                       err);
}

static void start_step(struct run *run) {
  const struct agent_core *core = run->ctx->agent->core;
  Node__VolumeTask source = *run->task; /* shares its texts */
  source.copy = source.from;
  source.from_defined = !source.from_defined;

  /* The old contents are saved first, so this fails the operation before it has changed anything. */
  struct err err;
  if ((host_directory_is_copy_of(&source) || host_directory_is_copy_of(run->task)) && volume_docker_check_host_path(run->ctx, run->task, &err) < 0) {
    on_step_started(run, "", err.msg);
    return;
  }

  char from[32], to[32];
  const char *directory = run->task->snapshot ? "/volume" : "", *suffix = run->task->database ? SNAPSHOT_DATABASE_SUFFIX : "";
  snprintf(from, sizeof from, "/from%s%s", directory, suffix);
  snprintf(to, sizeof to, "/to%s%s", directory, suffix);

  json_t *mounts = json_pack("[o, o]", volume_docker_mount(core, &source, from, false), volume_docker_mount(core, run->task, to, true));
  if (!mounts) {
    on_step_started(run, "", "its device is not allowed by [policy] in cluster.toml");
    return;
  }
  if (run->step > 0) /* the first step has created the target */
    docker_mount_require_volume(json_array_get(mounts, 1));

  json_t *args = json_array();
  for (const char *const *arg = run->steps[run->step].args; *arg; arg++)
    json_array_append_new(args, json_string(*arg));
  json_t *host = json_pack("{s:[s, s, s, s, s, s]}", "CapAdd", "DAC_OVERRIDE", "CHOWN", "FOWNER", "FSETID", "SETFCAP", "MKNOD");
  json_object_set_new(host, "Binds", extract_binds(mounts));
  if (run->task->snapshot)
    json_object_set_new(host, "Tmpfs", json_pack("{s:s}", "/to", ""));
  tool_container_start(run->ctx->agent, run->container, tool_container_json(core, run->steps[run->step].program, args, mounts, host), on_step_started,
                       run);
}

/* Checks that the source volume exists, because Docker's mount error would be unclear. */
static void on_source(void *arg, const struct docker_reply *reply) {
  struct run *run = arg;
  if (reply->code == ERR_NONE || (reply->code == ERR_NOT_FOUND && run->task->from_defined))
    start_step(run);
  else
    finish(run, reply->code == ERR_NOT_FOUND ? "the source copy no longer exists" : reply->message);
}

/* ---- tasks ---- */

static void on_scrubbed(void *arg, const char *line) {
  const char *error = tool_answer_error(line);
  if (strcmp(line, TOOL_OK) == 0)
    finish(arg, "");
  else
    finish(arg, error && *error ? error : "the scrub did not report a result");
}

static void start_scrub(struct run *run) {
  json_t *mounts = json_pack("[o]", tool_container_volume(run->name, VOLUME_TOOL_TOP));
  json_t *body = allocated(volume_tool_json(run->ctx->agent->core, json_pack("[s]", "scrub"), mounts));
  json_object_set_new(json_object_get(body, "HostConfig"), "Memory", json_integer(SQLITE_MEMORY));
  tool_answer_ask(run->ctx->agent, run->container, body, false, on_scrubbed, run);
}

static void create_volume(struct run *run, const Model__Volume *definition) {
  json_t *body = volume_docker_json(run->ctx->agent->core, run->task->copy, run->task->volume, definition, &run->err);
  if (body)
    docker_ask(run->ctx->agent->docker, on_last_call, run, QUICK, body, "POST", "/volumes/create");
  else
    finish(run, run->err.msg);
}

static void on_space_checked(void *arg, int exit_code, const char *error) {
  struct run *run = arg;
  if (exit_code == SNAPSHOT_TOOL_OK) {
    create_volume(run, NULL);
    return;
  }

  if (exit_code == SNAPSHOT_TOOL_NO_SPACE)
    err_set(&run->err, ERR_NO_SPACE, "not enough disk space to copy the database into volume %s: free space on Docker's disk", run->task->volume);
  else
    err_set(&run->err, ERR_IO, "cannot measure the free space for volume %s (%.200s): retry", run->task->volume, *error ? error : "the tool failed");
  finish(run, run->err.msg);
}

/* The replica fills its empty volume only after the rollback has become irreversible. */
static void check_replica_space(struct run *run, const char *current) {
  uint64_t bytes = run->task->definition ? run->task->definition->size : 0;
  json_t *args = json_pack("[s, s, s, o]", "snapshot", "fits", "/from", json_sprintf("%" PRIu64, bytes));
  json_t *mount = tool_container_volume(current, "/from");
  json_object_set_new(mount, "ReadOnly", json_true());

  json_t *body = tool_container_json(run->ctx->agent->core, NULL, args, json_pack("[o]", mount), json_pack("{s:[s]}", "CapAdd", "DAC_OVERRIDE"));
  tool_run(run->ctx->agent, run->container, body, on_space_checked, run);
}

static void on_leftover_removed(void *arg, const struct docker_reply *reply) {
  struct run *run = arg;
  const Node__VolumeTask *task = run->task;
  char from[AGENT_NAME_MAX];
  volume_docker_name(run->ctx->agent->core, PB_STR(task->from), from);
  if (run->ctx->agent->closing || (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND))
    finish(run, run->ctx->agent->closing ? "the agent was stopped" : reply->message);
  else if (task->kind == NODE__VOLUME_TASK_KIND__TASK_REMOVE)
    prune_guard_delete(run->ctx, run->name, LONGEST, NULL, on_last_call, run);
  else if (task->kind == NODE__VOLUME_TASK_KIND__TASK_MIRROR)
    docker_ask(run->ctx->agent->docker, on_source, run, QUICK, NULL, "GET", "/volumes/%s", from);
  else if (task->kind == NODE__VOLUME_TASK_KIND__TASK_SCRUB)
    start_scrub(run);
  else if (task->database && volume_copy_name_valid(PB_STR(task->from)))
    check_replica_space(run, from);
  else
    create_volume(run, task->definition);
}

void volume_docker_run(struct volume_context *ctx, const Node__VolumeTask *task, volume_docker_fn *done, void *arg) {
  struct run *run = xmalloc(sizeof *run);
  *run = (struct run){.ctx = ctx, .task = task, .steps = task->snapshot ? snapshot_steps : mirror_steps, .done = done, .arg = arg};
  volume_docker_name(ctx->agent->core, task->copy, run->name);
  snprintf(run->container, sizeof run->container, "%s-copy", run->name);
  /* That of an agent that was killed may still write to the copy, and keeps Docker from deleting it. */
  docker_ask(ctx->agent->docker, on_leftover_removed, run, QUICK, NULL, "DELETE", "/containers/%s?force=1", run->container);
}
