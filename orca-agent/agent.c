#include "orca-agent/agent.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/log.h"
#include "orca-agent/containers/agent_docker.h"
#include "orca-agent/containers/agent_secrets.h"
#include "orca-agent/containers/subpath_hold.h"
#include "orca-agent/forward/forwarder.h"
#include "orca-agent/gateway/alone.h"
#include "orca-agent/history/log_history.h"
#include "orca-agent/logs/log_stream.h"
#include "orca-agent/logs/log_tail.h"
#include "orca-agent/master_rpc.h"
#include "orca-agent/volumes/volume_tasks.h"
#include "orca-agent/wasm/wasm_image.h"

/* ---- actions ---- */

static void log_history(const struct agent_action *act) {
  enum log_level level = strcmp(act->severity, "error") == 0 ? LOG_LEVEL_ERROR : strcmp(act->severity, "warn") == 0 ? LOG_LEVEL_WARN : LOG_LEVEL_INFO;
  log_at(level, act->name, "instance", *act->instance ? act->instance : NULL, "detail", act->text);
}

static void gone(struct agent *a, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(&a->core, act->instance);
  if (i) {
    char name[AGENT_NAME_MAX];
    agent_container_name(&a->core, i, name);
    files_drop(a->context.files, name);
    secret_files_drop(&a->subsystems.containers.secret_files, name);
    agent_secrets_drop(&a->subsystems.containers, act->instance);
  }
  if (!i || !*i->sidecar)
    report_gone(&a->context.report, act->instance);
}

static void remove_container(struct agent *a, const struct agent_action *act) {
  if (!log_history_hold(a->subsystems.log_history, act) && !log_streams_hold(a->subsystems.logs, act))
    agent_docker_do(&a->subsystems.containers, act);
}

static void carry_out(struct agent *a, const struct agent_action *act) {
  switch (act->kind) {
  case AGENT_ACT_INSTANCE:
    if (act->op_kind == AGENT_OP_PREPARE)
      agent_prepare(&a->subsystems.containers, act);
    else if (act->op_kind == AGENT_OP_REMOVE)
      remove_container(a, act);
    else
      agent_docker_do(&a->subsystems.containers, act);
    break;
  case AGENT_ACT_LIST:
  case AGENT_ACT_IMAGE_INSPECT:
  case AGENT_ACT_IMAGE_PULL:
  case AGENT_ACT_NETWORK_CREATE:
  case AGENT_ACT_NETWORK_REMOVE:
  case AGENT_ACT_REMOVE_STRAY:
    agent_docker_do(&a->subsystems.containers, act);
    break;
  case AGENT_ACT_RESOLVED:
    log_info("image resolved", "project", act->project, "service", act->service, "revision", log_u64(act->number), "image", act->name);
    report_image(&a->context.report, act);
    break;
  case AGENT_ACT_PREFETCHED:
    image_prefetch_finish(&a->subsystems.prefetches, act);
    break;
  case AGENT_ACT_LOG_TAIL:
    log_tail_read(a->subsystems.log_tail, act);
    break;
  case AGENT_ACT_GONE:
    gone(a, act);
    break;
  case AGENT_ACT_EVENT:
    log_history(act);
    report_event(&a->context.report, act, a->core.node, loop_wall(a->context.loop) / NS_PER_MS);
    break;
  }
}

static void set_tick(struct agent *a) {
  int64_t at = agent_core_next(&a->core);
  if (at == INT64_MAX)
    loop_timer_cancel(a->context.loop, &a->tick);
  else
    loop_timer_at(a->context.loop, &a->tick, at);
}

static void deliver(void *host, const struct agent_event *ev) {
  struct agent *a = host;
  if (ev->kind == AGENT_EV_DONE && ev->op)
    subpath_holds_release(&a->subsystems.containers, ev->op);
  agent_core_step(&a->core, ev, agent_now(&a->context), &a->queue);
  if (a->draining)
    return;
  a->draining = true;
  while (a->queue_at < a->queue.count) {
    struct agent_action act = a->queue.list[a->queue_at++]; /* a copy: carrying it out may make the list grow */
    carry_out(a, &act);
  }
  a->queue.count = a->queue_at = 0;
  if (a->queue.failed)
    log_error("too many concurrent actions: some were dropped");
  a->queue.failed = false;
  a->draining = false;
  set_tick(a);
}

static void on_tick(void *arg) {
  struct agent *a = arg;
  agent_event(&a->context, &(struct agent_event){.kind = AGENT_EV_TICK});
}

void agent_notify_peers(struct agent *a) {
  if (a->notified_seq != a->core.status_seq) {
    a->notified_seq = a->core.status_seq;
    subsystems_changed(&a->subsystems);
    sandbox_guard_follow(a->subsystems.sandbox_guard);
  }

  volume_tasks_step(&a->subsystems.volumes);
  gateway_flush(a->subsystems.gateway);
}

/* At the end of each round, once for all that happened in it. */
static bool on_round(void *arg) {
  struct agent *a = arg;
  subsystems_end_round(&a->subsystems);
  agent_notify_peers(a);
  return false;
}

/* ---- life ---- */

void agent_init(struct agent *a, struct daemon *d, struct loop *loop) {
  *a = (struct agent){.tick = {.cb = on_tick, .arg = a}, .hook = {.cb = on_round, .arg = a}};
  a->context = (struct agent_context){.daemon = d,
                                      .loop = loop,
                                      .login_helpers.loop = loop,
                                      .self = {a->core.cluster_id, a->core.node},
                                      .core = &a->core,
                                      .deliver = deliver,
                                      .host = a};
  subsystems_init(&a->subsystems, &a->context, &master_rpc_ops);
}

static int open_core(struct agent_core *core, const struct node_config *config, struct err *err) {
  long cores = sysconf(_SC_NPROCESSORS_ONLN);
  if (agent_core_init(core, config->name, config->cluster_id, cores > 0 ? (unsigned)cores : 1, err) < 0)
    return -1;

  snprintf(core->address, sizeof core->address, "%s", config->address);
  wasm_image_name(core->wasm_image);
  return 0;
}

static int open_context(struct agent_context *context, struct err *err) {
  const struct node_config *config = &context->daemon->config;

  context->files = files_open(config->state_dir, err);
  if (!context->files)
    return -1;

  context->bus = daemon_bus(context->daemon, err);
  if (!context->bus)
    return -1;

  context->http = http_client_new(context->loop);
  context->docker = docker_new(context->loop, context->http, config->docker);
  return 0;
}

int agent_open(struct agent *a, struct daemon *d, struct err *err) {
  json_set_alloc_funcs(xmalloc, free);
  agent_init(a, d, d->loop);

  if (open_core(&a->core, &d->config, err) < 0)
    return -1;
  if (open_context(&a->context, err) < 0)
    return -1;
  if (subsystems_open(&a->subsystems, err) < 0)
    return -1;

  loop_hook_add(d->loop, &a->hook);
  a->running = true;

  int64_t alone = alone_since(d->config.state_dir); /* no master answers yet */
  agent_event(&a->context, &(struct agent_event){.kind = AGENT_EV_MASTERS, .time_ns = alone ? alone : loop_now(d->loop)});
  return 0;
}

void agent_close(struct agent *a) {
  struct agent_context *context = &a->context;

  if (a->running)
    loop_hook_remove(context->loop, &a->hook);
  forwarder_finish(a->subsystems.forwarder);
  loop_timer_cancel(context->loop, &a->tick);
  context->closing = true;

  subsystems_stop(&a->subsystems);
  docker_helpers_close(&context->login_helpers);
  docker_free(context->docker);

  subsystems_close(&a->subsystems);
  http_client_free(context->http);
  bus_free(context->bus);

  subsystems_release(&a->subsystems);
  files_close(context->files);
  report_fini(&context->report);
  agent_actions_fini(&a->queue);
  agent_core_fini(&a->core);
}
