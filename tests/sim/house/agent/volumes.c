/* Replaces what the agent asks of Docker about volumes. Its list of copies and its tasks are the real ones. */
#include "tests/sim/house/agent/volumes.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-agent/volumes/volume_copy.h"
#include "orca-agent/volumes/volume_docker.h"
#include "orca-agent/volumes/volume_seed.h"
#include "orca-agent/volumes/volume_tasks.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/parts.h"
#include "tests/sim/house/storage.h"
#include "tests/sim/house/time.h"

struct call {
  struct volume_context *ctx;
  const Node__VolumeTask *task; /* NULL: a list */
  docker_done_fn *listed;
  volume_docker_fn *done;
  void *arg;
  json_t *list;
  const char *error;
  struct loop_timer timer;
  struct call *next;
};
static struct call *calls;

bool volume_copy_is_partial(const struct volume_context *ctx, const char *name) {
  (void)ctx;
  (void)name;
  return false;
}

void volume_seed_read_notes(const struct volume_context *ctx, const char *name, Model__FoundCopy *copy) {
  (void)ctx;
  (void)name;
  (void)copy;
}

static void call_free(struct call *call) {
  struct call **at = &calls;
  while (*at != call)
    at = &(*at)->next;
  *at = call->next;
  loop_timer_cancel(call->ctx->agent->loop, &call->timer);
  json_decref(call->list);
  free(call);
}

static json_t *list_json(const struct volume_context *ctx, const struct engine *engine) {
  json_t *list = json_array();
  struct err err;
  for (size_t i = 0; i < engine->volume_count; i++) {
    const struct engine_volume *v = &engine->volumes[i];
    if (v->labelled)
      json_array_append_new(list, volume_docker_json(ctx->agent->core, volume_docker_copy(ctx->agent->core, v->name), v->volume, NULL, &err));
  }
  return json_pack("{s:o}", "Volumes", list);
}

static const char *carry_out(const struct volume_context *ctx, struct engine *engine, const Node__VolumeTask *task) {
  char name[AGENT_NAME_MAX], from[AGENT_NAME_MAX];
  volume_docker_name(ctx->agent->core, task->copy, name);
  volume_docker_name(ctx->agent->core, PB_STR(task->from), from);
  const struct engine_volume *copy = engine_find_volume(engine, name), *source = engine_find_volume(engine, from);
  if (task->kind == NODE__VOLUME_TASK_KIND__TASK_REMOVE) {
    if (copy && !engine_uses_volume(engine, name))
      storage_check_removal(copy);
    return engine_remove_volume(engine, name) ? "" : "volume is in use";
  }
  if (task->kind == NODE__VOLUME_TASK_KIND__TASK_MIRROR && !source)
    return "the copy that has the content is gone";
  struct engine_volume *made = engine_create_volume(engine, name, task->volume, true);
  made->content = source ? source->content : made->content;
  return "";
}

static void on_answer(void *arg) {
  struct call *call = arg;
  if (call->task)
    call->done(call->arg, call->error);
  else
    call->listed(call->arg, &(struct docker_reply){.code = *call->error ? ERR_INTERNAL : ERR_NONE, .message = call->error, .json = call->list});
  call_free(call);
}

static void on_effect(void *arg) {
  struct call *call = arg;
  struct engine *engine = engine_of(call->ctx->agent);
  call->error = !engine->up || (engine->faults && sim_chance(3)) ? "the simulated Docker fails" : "";
  if (!*call->error && call->task)
    call->error = carry_out(call->ctx, engine, call->task);
  else if (!*call->error)
    call->list = list_json(call->ctx, engine);
  call->timer.cb = on_answer;
  loop_timer_in(call->ctx->agent->loop, &call->timer, sim_delay(NS_PER_MS / 10, 50 * NS_PER_MS));
}

static void begin(const struct call *wanted, int64_t longest) {
  struct call *call = xmemdup(wanted, sizeof *wanted);
  call->next = calls;
  calls = call;
  call->timer = (struct loop_timer){.cb = on_effect, .arg = call};
  loop_timer_in(call->ctx->agent->loop, &call->timer, sim_delay(NS_PER_MS, longest));
}

void volume_docker_list(struct volume_context *ctx, docker_done_fn *done, void *arg) {
  begin(&(struct call){.ctx = ctx, .listed = done, .arg = arg}, 200 * NS_PER_MS);
}

void volume_docker_run(struct volume_context *ctx, const Node__VolumeTask *task, volume_docker_fn *done, void *arg) {
  begin(&(struct call){.ctx = ctx, .task = task, .done = done, .arg = arg}, 5 * NS_PER_SEC);
}

void volume_calls_drop(const struct volume_context *ctx) {
  for (struct call *call = calls, *next; call; call = next) {
    next = call->next;
    if (call->ctx == ctx)
      call_free(call);
  }
}

struct engine_volume *house_agent_mount(void *agent, const char *copy, bool write) {
  char name[AGENT_NAME_MAX];
  const struct volume_context *ctx = &((struct agent *)agent)->subsystems.volumes;
  const Node__VolumeTask *permit = volume_tasks_permit(ctx, copy, write);
  struct engine *engine = engine_of(ctx->agent);
  volume_docker_name(ctx->agent->core, copy, name);
  if (!permit || !engine->up)
    return NULL;
  struct engine_volume *found = engine_find_volume(engine, name);
  if (!found && write) {
    found = engine_create_volume(engine, name, permit->volume, true);
    found->is_new = true;
  }
  if (found)
    found->mounted_at = time_now();
  return found;
}
