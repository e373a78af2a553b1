#include "orca-agent/containers/agent_docker.h"

#include <stdio.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-agent/containers/operation.h"
#include "orca-agent/network/docker_chains.h"
#include "orca-agent/volumes/seed_revert.h"
#include "orca-agent/volumes/volume_pause.h"

void agent_docker_do(struct container_context *ctx, const struct agent_action *act) {
  switch (act->kind) {
  case AGENT_ACT_LIST:
    list_action_do(ctx, act);
    break;
  case AGENT_ACT_INSTANCE:
    container_action_do(ctx, act);
    break;
  case AGENT_ACT_IMAGE_INSPECT:
    image_action_inspect(ctx, act);
    break;
  case AGENT_ACT_IMAGE_PULL:
    image_action_pull(ctx, act);
    break;
  case AGENT_ACT_NETWORK_CREATE:
    network_action_create(ctx, act);
    break;
  case AGENT_ACT_NETWORK_REMOVE:
    network_action_remove(ctx, act);
    break;
  case AGENT_ACT_REMOVE_STRAY:
    container_action_remove_stray(ctx, act);
    break;
  case AGENT_ACT_RESOLVED:
  case AGENT_ACT_GONE:
  case AGENT_ACT_PREFETCHED:
  case AGENT_ACT_LOG_TAIL:
  case AGENT_ACT_EVENT:
    break;
  }
}

/* ---- the connection to Docker ---- */

static void on_up(void *arg, const char *version) {
  struct container_context *ctx = arg;
  log_info("connected to Docker", "version", version);
  snprintf(ctx->agent->docker_version, sizeof ctx->agent->docker_version, "%s", version);
  ctx->agent->docker_error[0] = 0;
  ctx->agent->node.has_docker_ok = 1;
  ctx->agent->node.docker_ok = 1;
  ctx->agent->node.has_containerd_store = ctx->agent->node.containerd_store = docker_engine(ctx->agent->docker)->containerd_store;
  ctx->agent->report.node_dirty = true;
  daemon_status(ctx->agent->daemon, "running");

  docker_chains_check(ctx->docker_chains);
  agent_event(ctx->agent, &(struct agent_event){.kind = AGENT_EV_DOCKER_UP});
}

static void on_down(void *arg, const char *why) {
  struct container_context *ctx = arg;
  log_error("Docker is not responding", "error", why);
  snprintf(ctx->agent->docker_error, sizeof ctx->agent->docker_error, "%s", why);
  pb_make_utf8(ctx->agent->docker_error);
  ctx->agent->node.docker_ok = 0;
  ctx->agent->report.node_dirty = true;
  daemon_status(ctx->agent->daemon, "Docker is not responding");
  agent_event(ctx->agent, &(struct agent_event){.kind = AGENT_EV_DOCKER_DOWN, .text = ctx->agent->docker_error});
}

static void on_event(void *arg, const json_t *event) {
  struct container_context *ctx = arg;
  struct agent_event ev;
  if (!docker_parse_event(event, &ctx->agent->self, &ev))
    return;

  if (ev.what == AGENT_CE_PAUSE && volume_pause_includes(ctx->volumes, ev.container_id))
    return;

  if (ev.what == AGENT_CE_DIE && ev.exit_code)
    seed_revert_after_failure(ctx->volumes, ev.container_id);
  agent_event(ctx->agent, &ev);
}

void agent_docker_start(struct container_context *ctx) {
  static const struct docker_link_ops ops = {.up = on_up, .down = on_down, .event = on_event};
  char filters[512];
  snprintf(filters, sizeof filters,
           "{\"type\":[\"container\"],\"event\":[\"start\",\"die\",\"oom\",\"destroy\",\"pause\",\"unpause\"],\"label\":[\"" AGENT_LABEL_CLUSTER
           "=%s\",\"" AGENT_LABEL_NODE "=%s\"]}",
           ctx->agent->self.cluster_id, ctx->agent->self.node);
  docker_link_start(ctx->agent->docker, filters, &ops, ctx);
}
