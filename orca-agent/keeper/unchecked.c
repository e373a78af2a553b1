#include "orca-agent/keeper/unchecked.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "orca-agent/node/faults.h"

#define FAULT MODEL__NODE_FAULT_KIND__FAULT_PROBES

/* Each container has a fault of its own, with its ID as the peer. */
static void forget(struct unchecked *unchecked, struct agent_context *agent, const char *container) {
  node_fault_clear(agent, FAULT, container);
  json_object_del(unchecked->since, container);
}

void unchecked_note(struct unchecked *unchecked, struct agent_context *agent, const char *container, const char *why) {
  const struct agent_instance *instance = agent_core_find_container(agent->core, container);
  if (!why || !instance) {
    forget(unchecked, agent, container);
    return;
  }

  int64_t now = loop_now(agent->loop);
  if (!unchecked->since)
    unchecked->since = allocated(json_object());
  const json_t *since = json_object_get(unchecked->since, container);
  if (!since) {
    json_object_set_new(unchecked->since, container, json_integer(now));
    return;
  }
  if (now - json_integer_value(since) < UNCHECKED_FAULT_AFTER)
    return;

  /* Tokens of every project can read a node's faults, so only the log has the instance. */
  log_warn("Docker is not running the health check, so the instance keeps its last result", "instance", instance->id, "error", why);
  node_fault_set(agent, FAULT, container, "Docker is not running exec health checks, so their last results may be outdated",
                 "see `journalctl -u orca-agent -u docker` on that node; reduce its load, or run `systemctl restart docker`");
}

void unchecked_follow(struct unchecked *unchecked, struct agent_context *agent) {
  const char *container;
  json_t *since;
  void *next;

  json_object_foreach_safe(unchecked->since, next, container, since) {
    const struct agent_instance *instance = agent_core_find_container(agent->core, container);
    if (!instance || instance->phase != MODEL__PHASE__PHASE_RUNNING)
      forget(unchecked, agent, container);
  }
}

void unchecked_fini(struct unchecked *unchecked) {
  json_decref(TAKE(unchecked->since));
}
