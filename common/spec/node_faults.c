#include "common/spec/node_faults.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec_units.h"

bool node_status_is_ready(const Model__NodeStatus *status) {
  return status && PB_GET(status, state, MODEL__NODE_STATE__NODE_UNREACHABLE) == MODEL__NODE_STATE__NODE_READY;
}

bool node_machine_is_lost(const Model__NodeStatus *status) {
  return status && !node_status_is_ready(status) && !PB_GET(status, machine_answers, false);
}

/* peer NULL: any. */
static const Model__NodeFault *find_fault(const Model__NodeStatus *status, Model__NodeFaultKind kind, const char *peer) {
  for (size_t i = 0; i < status->n_faults; i++)
    if (status->faults[i]->kind == kind && (!peer || strcmp(PB_STR(status->faults[i]->peer), peer) == 0))
      return status->faults[i];
  return NULL;
}

/* A node that reports its MTU is still part of the private network: its containers work until it reboots. */
static const Model__NodeFault *outside_overlay(const Model__NodeStatus *status) {
  const Model__NodeFault *fault = find_fault(status, MODEL__NODE_FAULT_KIND__FAULT_ADDRESS, NULL);
  return fault || PB_GET(status, overlay_mtu, 0) ? fault : find_fault(status, MODEL__NODE_FAULT_KIND__FAULT_OVERLAY, NULL);
}

/* The other end of a broken path; NULL: the fault is another, or that node's state explains it. */
static const Model__NodeStatus *other_end(const Model__NodeFault *fault, const struct node_statuses *all) {
  const Model__NodeStatus *peer = fault->kind == MODEL__NODE_FAULT_KIND__FAULT_PATH ? all->find(all->arg, PB_STR(fault->peer)) : NULL;
  if (!node_status_is_ready(peer) || PB_GET(peer, suspected, false))
    return NULL;
  return outside_overlay(peer) ? NULL : peer;
}

static size_t broken_paths(const Model__NodeStatus *status, const struct node_statuses *all) {
  size_t count = 0;
  for (size_t i = 0; i < status->n_faults; i++)
    count += other_end(status->faults[i], all) != NULL;
  return count;
}

/* One of its broken paths, if the node is to blame for them. */
static const Model__NodeFault *cut_off(const Model__NodeStatus *status, const struct node_statuses *all) {
  size_t own = broken_paths(status, all);
  const Model__NodeFault *first = NULL;
  for (size_t i = 0; i < status->n_faults; i++) {
    const Model__NodeStatus *peer = other_end(status->faults[i], all);
    if (!peer || !find_fault(peer, MODEL__NODE_FAULT_KIND__FAULT_PATH, PB_STR(status->name)) || broken_paths(peer, all) >= own)
      continue;
    if (first)
      return first;
    first = status->faults[i];
  }
  return NULL;
}

const Model__NodeFault *node_fault_to_avoid(const Model__NodeStatus *status, const struct node_statuses *all) {
  if (!node_status_is_ready(status))
    return NULL;
  const Model__NodeFault *fault = outside_overlay(status);
  if (!fault)
    fault = find_fault(status, MODEL__NODE_FAULT_KIND__FAULT_DISK, NULL);
  if (!fault)
    fault = find_fault(status, MODEL__NODE_FAULT_KIND__FAULT_NAMES, NULL);
  if (!fault)
    fault = find_fault(status, MODEL__NODE_FAULT_KIND__FAULT_BALANCING, NULL);
  if (!fault)
    fault = cut_off(status, all);
  return fault ? fault : find_fault(status, MODEL__NODE_FAULT_KIND__FAULT_DOCKER_FIREWALL, NULL);
}

bool node_lacks_docker_chains(const Model__NodeStatus *status) {
  return status && find_fault(status, MODEL__NODE_FAULT_KIND__FAULT_DOCKER_FIREWALL, NULL);
}

bool node_fault_is_shown(const Model__NodeStatus *status, const Model__NodeFault *fault, const struct node_statuses *all) {
  if (!node_status_is_ready(status))
    return false;

  /* After an agent restart, an earlier path fault has the kind FAULT_UNKNOWN. Hide it unless its peer is ready. */
  if (fault->kind == MODEL__NODE_FAULT_KIND__FAULT_UNKNOWN && spec_name_valid(PB_STR(fault->peer)))
    return node_status_is_ready(all->find(all->arg, fault->peer));

  if (fault->kind != MODEL__NODE_FAULT_KIND__FAULT_PATH)
    return true;
  const Model__NodeStatus *peer = other_end(fault, all);
  return peer && !cut_off(peer, all) && !find_fault(status, MODEL__NODE_FAULT_KIND__FAULT_ADDRESS, NULL);
}
