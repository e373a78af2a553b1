#include "orca-scheduler/node_loss.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/node_faults.h"
#include "common/spec/spec.h"
#include "orca-scheduler/placement_constraints.h"

bool node_is_lost(const struct place_node *node) {
  return !node->record || node_machine_is_lost(node->status);
}

int64_t node_loss_docker_at(const struct place_node *node) {
  bool down = node->status && node->status->state == MODEL__NODE_STATE__NODE_READY && !PB_GET(node->status, docker_ok, false);
  return down ? node->docker_down_since_ms + NODE_LOSS_DOCKER_MS : 0;
}

bool node_loss_fits_elsewhere(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision) {
  struct placement_constraints constraints = {0};
  placement_constraints_init(&constraints, state, service, revision);
  bool fits = place_exact(&state->nodes, &constraints.request);
  placement_constraints_fini(&constraints);
  return fits;
}

bool node_loss_evacuates(const struct sched_state *state, struct sched_instance *instance, const struct sched_revision *revision, int64_t now,
                         int64_t *look_again_ms) {
  const struct place_node *node = instance->counted;
  if (!node || !node->fault_evacuates || !revision || !node_loss_may_move(revision) || instance->record->desired != MODEL__DESIRED__DESIRED_RUN) {
    instance->evacuated = false;
  } else if (now < node->fault_since_ms + NODE_LOSS_FAULT_MS) {
    *look_again_ms = node->fault_since_ms + NODE_LOSS_FAULT_MS;
  } else if (!instance->evacuated) { /* asked once: its replacement may take the last room */
    instance->evacuated = node_loss_fits_elsewhere(state, instance->service, revision);
    instance->service->pending += !instance->evacuated;
  }
  return instance->evacuated;
}

bool node_loss_blocks_restart(const struct place_node *node, const struct sched_revision *revision) {
  if (!node || !node->fault || !revision || !revision->spec || !node_lacks_docker_chains(node->status))
    return false;

  return strcmp(PB_STR(revision->spec->network), "host") != 0 && spec_node_port(revision->spec, 0, &(Model__PortMap){0});
}

bool node_loss_is_suspicious(const struct place_table *nodes) {
  size_t all = 0, lost = 0;
  for (size_t i = 0; i < nodes->count; i++) {
    if (!nodes->nodes[i]->record) /* removed by an operator */
      continue;
    all++;
    lost += node_is_lost(nodes->nodes[i]);
  }
  return lost >= 2 && 2 * lost >= all;
}

bool node_loss_may_move(const struct sched_revision *revision) {
  const Model__Placement *placement = revision ? revision->spec->placement : NULL;
  return !revision || (!spec_volumes_bind(revision->spec) && !(placement && *PB_STR(placement->node)));
}
