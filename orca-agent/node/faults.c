#include "orca-agent/node/faults.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-agent/node/earlier_faults.h"
#include "orca-agent/node/fault_log.h"

static int compare(const Model__NodeFault *fault, Model__NodeFaultKind kind, const char *peer) {
  return fault->kind != kind ? (fault->kind < kind ? -1 : 1) : strcmp(fault->peer, peer);
}

void node_fault_set(struct agent_context *agent, Model__NodeFaultKind kind, const char *peer, const char *text, const char *remedy) {
  Model__NodeStatus *node = &agent->node;
  Model__NodeFault *fault = pb_new(&model__node_fault__descriptor);
  size_t at = 0;
  PB_SET(fault, kind, kind);
  fault->peer = xstrdup(peer);
  fault->text = xstrdup(text);
  fault->remedy = xstrdup(remedy);
  pb_make_utf8(fault->text);
  pb_make_utf8(fault->remedy);
  while (at < node->n_faults && compare(node->faults[at], kind, peer) < 0)
    at++;
  if (at == node->n_faults || compare(node->faults[at], kind, peer) != 0) {
    node->faults = xreallocarray(node->faults, node->n_faults + 1, sizeof(Model__NodeFault *));
    memmove(node->faults + at + 1, node->faults + at, (node->n_faults++ - at) * sizeof(Model__NodeFault *));
  } else if (pb_equal(&node->faults[at]->base, &fault->base)) {
    pb_free(fault);
    return;
  } else {
    pb_free(node->faults[at]);
  }
  node->faults[at] = fault;
  agent->report.node_dirty = true;
  fault_log_change(agent, fault, true);

  earlier_faults_drop(agent, kind, peer);
  earlier_faults_save(agent);
}

void node_fault_clear(struct agent_context *agent, Model__NodeFaultKind kind, const char *peer) {
  Model__NodeStatus *node = &agent->node;
  size_t kept = 0;
  for (size_t i = 0; i < node->n_faults; i++) {
    Model__NodeFault *fault = node->faults[i];
    if (fault->kind != kind || (peer && strcmp(fault->peer, peer) != 0)) {
      node->faults[kept++] = fault;
      continue;
    }
    fault_log_change(agent, fault, false);
    agent->report.node_dirty = true;
    pb_free(fault);
  }

  if (kept == node->n_faults)
    return;

  node->n_faults = kept;
  earlier_faults_save(agent);
}

void node_faults_fini(struct agent_context *agent) {
  for (size_t i = 0; i < agent->node.n_faults; i++)
    pb_free(agent->node.faults[i]);
  free(agent->node.faults);
  fault_logs_fini(agent);
}
