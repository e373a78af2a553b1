/* Joins the core and Docker: passes each action to the file that carries it out, and Docker's events to the core. */
#include <stdio.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-agent/agent.h"
#include "orca-agent/containers/operation.h"
#include "orca-agent/volumes/seed_revert.h"

void agent_docker_do(struct agent *a, const struct agent_action *act) {
  switch (act->kind) {
  case AGENT_ACT_LIST:
    list_action_do(a, act);
    break;
  case AGENT_ACT_INSTANCE:
    container_action_do(a, act);
    break;
  case AGENT_ACT_IMAGE_INSPECT:
    image_action_inspect(a, act);
    break;
  case AGENT_ACT_IMAGE_PULL:
    image_action_pull(a, act);
    break;
  case AGENT_ACT_NETWORK_CREATE:
    network_action_create(a, act);
    break;
  case AGENT_ACT_NETWORK_REMOVE:
    network_action_remove(a, act);
    break;
  case AGENT_ACT_REMOVE_STRAY:
    container_action_remove_stray(a, act);
    break;
  case AGENT_ACT_RESOLVED:
  case AGENT_ACT_GONE:
  case AGENT_ACT_LOG_TAIL:
  case AGENT_ACT_EVENT:
    break;
  }
}

/* ---- the connection to Docker ---- */

static void on_up(void *arg, const char *version) {
  struct agent *a = arg;
  log_info("connected to Docker", "version", version);
  snprintf(a->docker_version, sizeof a->docker_version, "%s", version);
  a->docker_error[0] = 0;
  a->node.has_docker_ok = 1;
  a->node.docker_ok = 1;
  a->node.has_containerd_store = a->node.containerd_store = docker_engine(a->docker)->containerd_store;
  a->report.node_dirty = true;
  daemon_status(a->daemon, "running");
  agent_event(a, &(struct agent_event){.kind = AGENT_EV_DOCKER_UP});
}

static void on_down(void *arg, const char *why) {
  struct agent *a = arg;
  log_error("Docker is not responding", "error", why);
  snprintf(a->docker_error, sizeof a->docker_error, "%s", why);
  pb_make_utf8(a->docker_error);
  a->node.docker_ok = 0;
  a->report.node_dirty = true;
  daemon_status(a->daemon, "Docker is not responding");
  agent_event(a, &(struct agent_event){.kind = AGENT_EV_DOCKER_DOWN, .text = a->docker_error});
}

static void on_event(void *arg, const json_t *event) {
  struct agent *a = arg;
  struct agent_event ev;
  if (!docker_parse_event(event, &a->self, &ev))
    return;

  if (ev.what == AGENT_CE_DIE && ev.exit_code)
    seed_revert_after_failure(a, ev.container_id);
  agent_event(a, &ev);
}

void agent_docker_start(struct agent *a) {
  static const struct docker_link_ops ops = {.up = on_up, .down = on_down, .event = on_event};
  char filters[512];
  snprintf(filters, sizeof filters,
           "{\"type\":[\"container\"],\"event\":[\"start\",\"die\",\"oom\",\"destroy\"],\"label\":[\"" AGENT_LABEL_CLUSTER "=%s\",\"" AGENT_LABEL_NODE
           "=%s\"]}",
           a->self.cluster_id, a->self.node);
  docker_link_start(a->docker, filters, &ops, a);
}
