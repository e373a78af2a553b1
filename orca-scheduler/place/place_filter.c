#include "orca-scheduler/place/place_filter.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/architecture.h"
#include "common/spec/sandbox_name.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"

/* ---- checks ---- */

enum place_reason place_check_state(const struct place_node *node) {
  const Model__NodeStatus *status = node->status;
  if (!node->record)
    return PLACE_NOT_REGISTERED;
  if (!status || PB_GET(status, state, MODEL__NODE_STATE__NODE_UNREACHABLE) != MODEL__NODE_STATE__NODE_READY || PB_GET(status, suspected, 0))
    return PLACE_NOT_READY;
  if (!PB_GET(status, docker_ok, 0))
    return PLACE_DOCKER;
  if (PB_GET(node->record, drain, 0))
    return PLACE_DRAINING;
  return PLACE_FITS;
}

const char *place_label_service(const Model__Pair *label) {
  size_t len = strlen(PLACE_SERVICE_LABEL);
  return strncmp(PB_STR(label->key), PLACE_SERVICE_LABEL, len) == 0 ? label->key + len : NULL;
}

static bool same_or_any(const char *wanted, const char *has) {
  return !wanted || !*wanted || strcmp(wanted, PB_STR(has)) == 0;
}

static size_t gpu_groups(const struct place_node *node) {
  size_t n = node->record ? node->record->n_gpus : 0;
  return n < PLACE_GPU_GROUPS ? n : PLACE_GPU_GROUPS;
}

static bool gpu_matches(const Model__Gpu *wanted, const Model__Gpu *has) {
  return same_or_any(wanted->vendor, has->vendor) && same_or_any(wanted->model, has->model) &&
         PB_GET(has, vram_min, 0) >= PB_GET(wanted, vram_min, 0);
}

static uint32_t gpu_free(const struct place_node *node, size_t group) {
  uint32_t count = PB_GET(node->record->gpus[group], count, 1);
  return count > node->gpus_used[group] ? count - node->gpus_used[group] : 0;
}

int place_choose_gpu(const struct place_node *node, const Model__Gpu *wanted, bool *matches, uint32_t *most) {
  int best = -1;
  *matches = false;
  *most = 0;
  for (size_t i = 0; i < gpu_groups(node); i++) {
    if (!gpu_matches(wanted, node->record->gpus[i]))
      continue;
    *matches = true;
    uint32_t left = gpu_free(node, i);
    if (left > *most)
      *most = left;
    if (left >= PB_GET(wanted, count, 1) && (best < 0 || left < gpu_free(node, (size_t)best)))
      best = (int)i;
  }
  return best;
}

const char *place_node_label(const struct place_node *node, const char *key) {
  for (size_t i = 0; node->record && i < node->record->n_labels; i++)
    if (strcmp(PB_STR(node->record->labels[i]->key), key) == 0)
      return PB_STR(node->record->labels[i]->value);
  return NULL;
}

static const Model__Pair *label_missing(const struct place_node *node, const Model__Placement *placement) {
  assert(placement);
  for (size_t i = 0; i < placement->n_labels; i++) {
    if (place_label_service(placement->labels[i]))
      continue; /* has_services */
    const char *has = place_node_label(node, PB_STR(placement->labels[i]->key));
    if (!has || strcmp(has, PB_STR(placement->labels[i]->value)) != 0)
      return placement->labels[i];
  }
  return NULL;
}

static uint32_t port_conflict(const struct place_node *node, const struct place_need *need, Model__Protocol *ret_protocol) {
  uint32_t port = 0;
  for (size_t i = 0; !port && i < node->port_count; i++)
    port = spec_port_conflict(need->ports_of, node->ports[i].spec, ret_protocol);
  return port;
}

bool place_node_allows(const struct place_node *node, const char *project) {
  if (project_is_sandbox(project)) /* a sandbox is pinned to a node that its origin may use */
    return true;
  for (size_t i = 0; project && i < node->record->n_excluded_projects; i++)
    if (strcmp(node->record->excluded_projects[i], project) == 0)
      return false;
  for (size_t i = 0; project && i < node->record->n_projects; i++)
    if (strcmp(node->record->projects[i], project) == 0)
      return true;
  return !project || !node->record->n_projects;
}

bool place_node_matches(const struct place_node *node, const Model__Placement *placement) {
  if (!placement)
    return true;
  if (*PB_STR(placement->node) && strcmp(placement->node, node->name) != 0)
    return false;
  return !label_missing(node, placement);
}

enum place_reason place_check_node(const struct place_node *node, const struct place_request *request) {
  const struct place_need *need = request->need;
  const Model__Placement *placement = request->placement;
  const Model__NodeStatus *status = node->status;
  enum place_reason reason = place_check_state(node);
  if (reason != PLACE_FITS)
    return reason;
  if (placement && placement->node && *placement->node && strcmp(placement->node, node->name) != 0)
    return PLACE_OTHER_NODE;
  if (request->only && strcmp(request->only, node->name) != 0)
    return PLACE_MOVES;
  if (!place_node_allows(node, request->project))
    return PLACE_PROJECT;
  if (node->architecture & request->foreign)
    return PLACE_ARCHITECTURE;
  if (placement && placement->n_labels && label_missing(node, placement))
    return PLACE_LABELS;
  if (request->has_services && !request->has_services[node->index])
    return PLACE_SERVICES;
  if (request->has_volumes && !request->has_volumes[node->index])
    return PLACE_VOLUME;
  if (request->at_anchor && !request->at_anchor[node->index])
    return PLACE_ANCHOR;
  if (request->avoid && request->avoid[node->index])
    return PLACE_AVOID;
  if (request->one_per_node && request->own && request->own[node->index])
    return PLACE_HAS_ONE;
  if (request->members && request->members[node->index])
    return PLACE_MEMBER;
  Model__Protocol protocol;
  if (need->ports_of && port_conflict(node, need, &protocol))
    return PLACE_PORT;
  bool matches;
  uint32_t most;
  if (need->gpu && place_choose_gpu(node, need->gpu, &matches, &most) < 0)
    return PLACE_GPU;
  /* An instance without a request always fits: capacity limits requested resources only. */
  if (need->memory && need->memory > place_room(PB_GET(status, memory, 0), node->memory_used))
    return PLACE_MEMORY;
  if (need->cpu_milli && need->cpu_milli > place_room(PB_GET(status, cpu_milli, 0), node->cpu_used))
    return PLACE_CPU;
  if (need->pids && PB_GET(status, pids, 0) && need->pids > place_room(PB_GET(status, pids, 0), node->pids_used))
    return PLACE_PIDS;
  return node->fault && !request->accepts_faults ? PLACE_FAULT : PLACE_FITS;
}

/* ---- messages ---- */

void place_rejection_text(const struct place_node *node, const struct place_request *request, enum place_reason reason, char out[PLACE_TEXT]) {
  const struct place_need *need = request->need;
  const Model__NodeStatus *status = node->status;
  switch (reason) {
  case PLACE_NOT_REGISTERED:
    snprintf(out, PLACE_TEXT, "node: not registered");
    return;
  case PLACE_NOT_READY:
    text_format_elided(out, PLACE_TEXT, "node: not ready%s%s", status && *PB_STR(status->reason) ? ": " : "", status ? PB_STR(status->reason) : "");
    return;
  case PLACE_DOCKER:
    text_format_elided(out, PLACE_TEXT, "docker: not working%s%s", *PB_STR(status->docker_error) ? ": " : "", PB_STR(status->docker_error));
    return;
  case PLACE_DRAINING:
    snprintf(out, PLACE_TEXT, "node: draining");
    return;
  case PLACE_OTHER_NODE:
    assert(request->placement);
    snprintf(out, PLACE_TEXT, "node: requires %.64s", request->placement->node);
    return;
  case PLACE_MOVES:
    snprintf(out, PLACE_TEXT, "node: an instance is moving to %.64s", request->only);
    return;
  case PLACE_PROJECT:
    snprintf(out, PLACE_TEXT,
             node->record->n_excluded_projects ? "node: this project is excluded by [[node]] projects or [[project]] nodes"
                                               : "node: reserved for the projects in its [[node]]");
    return;
  case PLACE_ARCHITECTURE: {
    char wanted[ARCHITECTURE_TEXT], has[ARCHITECTURE_TEXT];
    if (*architecture_text(ARCHITECTURE_ALL & ~request->foreign, wanted))
      snprintf(out, PLACE_TEXT, "architecture: the image is for %.70s, the node is %.10s", wanted, architecture_text(node->architecture, has));
    else
      snprintf(out, PLACE_TEXT, "architecture: its images have none in common");
    return;
  }
  case PLACE_LABELS: {
    const Model__Pair *label = label_missing(node, request->placement);
    const char *has = place_node_label(node, PB_STR(label->key));
    snprintf(out, PLACE_TEXT, "labels: requires %.40s=%.40s, %s%.40s", PB_STR(label->key), PB_STR(label->value), has ? "has " : "has none",
             has ? has : "");
    return;
  }
  case PLACE_SERVICES:
    snprintf(out, PLACE_TEXT, "labels: a service required by " PLACE_SERVICE_LABEL "… is not running here");
    return;
  case PLACE_VOLUME:
    snprintf(out, PLACE_TEXT, "volume: %.140s", PB_STR(request->volume));
    return;
  case PLACE_ANCHOR:
    snprintf(out, PLACE_TEXT, "anchor: %.140s", PB_STR(request->anchor));
    return;
  case PLACE_AVOID:
    snprintf(out, PLACE_TEXT, "avoid: %.130s is here", request->avoid[node->index]);
    return;
  case PLACE_HAS_ONE:
    snprintf(out, PLACE_TEXT, "already has an instance");
    return;
  case PLACE_MEMBER:
    snprintf(out, PLACE_TEXT, "has member %u, and each member needs its own node", request->members[node->index]);
    return;
  case PLACE_PORT: {
    Model__Protocol protocol = MODEL__PROTOCOL__TCP;
    uint32_t port = port_conflict(node, need, &protocol);
    snprintf(out, PLACE_TEXT, "port: %" PRIu32 "/%s is in use", port, protocol == MODEL__PROTOCOL__UDP ? "udp" : "tcp");
    return;
  }
  case PLACE_GPU: {
    bool matches;
    uint32_t most;
    place_choose_gpu(node, need->gpu, &matches, &most);
    if (!matches)
      snprintf(out, PLACE_TEXT, "gpu: no matching device");
    else
      snprintf(out, PLACE_TEXT, "gpu: needs %" PRIu32 ", %" PRIu32 " free", PB_GET(need->gpu, count, 1), most);
    return;
  }
  case PLACE_MEMORY:
    snprintf(out, PLACE_TEXT, "memory: needs %" PRIu64 " MiB, %" PRIu64 " MiB free", (need->memory + (1 << 20) - 1) >> 20,
             place_room(PB_GET(status, memory, 0), node->memory_used) >> 20);
    return;
  case PLACE_CPU: {
    uint64_t left = place_room(PB_GET(status, cpu_milli, 0), node->cpu_used);
    snprintf(out, PLACE_TEXT, "cpu: needs %" PRIu32 ".%03" PRIu32 " cores, %" PRIu64 ".%03" PRIu64 " free", need->cpu_milli / 1000,
             need->cpu_milli % 1000, left / 1000, left % 1000);
    return;
  }
  case PLACE_PIDS:
    snprintf(out, PLACE_TEXT, "pids: needs %" PRIu32 ", %" PRIu64 " free", need->pids, place_room(PB_GET(status, pids, 0), node->pids_used));
    return;
  case PLACE_FAULT:
    text_format_elided(out, PLACE_TEXT, "fault: %s", PB_STR(node->fault->text));
    return;
  case PLACE_FITS:
  case PLACE_REASON_COUNT:
    break;
  }
  out[0] = 0;
}

static const char *reason_word(enum place_reason reason) {
  static const char *const words[PLACE_REASON_COUNT] = {[PLACE_FITS] = "fit",
                                                        [PLACE_NOT_REGISTERED] = "not registered",
                                                        [PLACE_NOT_READY] = "not ready",
                                                        [PLACE_DOCKER] = "docker",
                                                        [PLACE_DRAINING] = "draining",
                                                        [PLACE_OTHER_NODE] = "other node",
                                                        [PLACE_MOVES] = "not the move target",
                                                        [PLACE_PROJECT] = "for other projects",
                                                        [PLACE_ARCHITECTURE] = "architecture",
                                                        [PLACE_LABELS] = "labels",
                                                        [PLACE_SERVICES] = "service labels",
                                                        [PLACE_VOLUME] = "volume",
                                                        [PLACE_ANCHOR] = "anchor",
                                                        [PLACE_AVOID] = "avoid",
                                                        [PLACE_HAS_ONE] = "already has an instance",
                                                        [PLACE_MEMBER] = "has another member",
                                                        [PLACE_PORT] = "port",
                                                        [PLACE_GPU] = "gpu",
                                                        [PLACE_MEMORY] = "memory",
                                                        [PLACE_CPU] = "cpu",
                                                        [PLACE_PIDS] = "pids",
                                                        [PLACE_FAULT] = "fault"};
  return words[reason];
}

void place_pending_text(const struct place_table *table, const struct place_request *request, char out[PLACE_TEXT]) {
  if (table->count == 0) {
    snprintf(out, PLACE_TEXT, "the cluster has no nodes yet");
    return;
  }
  if (table->count == 1) {
    char why[PLACE_TEXT];
    place_rejection_text(table->nodes[0], request, place_check_node(table->nodes[0], request), why);
    text_format_elided(out, PLACE_TEXT, "no node fits: %.40s: %s", table->nodes[0]->name, why);
    return;
  }
  size_t counts[PLACE_REASON_COUNT] = {0};
  for (size_t i = 0; i < table->count; i++)
    counts[place_check_node(table->nodes[i], request)]++;
  if (counts[PLACE_GPU] == table->count) {
    snprintf(out, PLACE_TEXT, "no node has a matching GPU available");
    return;
  }
  int used = snprintf(out, PLACE_TEXT, "none of %zu nodes fits", table->count);
  const char *separator = ": ";
  for (int r = 1; r < PLACE_REASON_COUNT && used < PLACE_TEXT; r++) {
    if (!counts[r])
      continue;
    used += snprintf(out + used, PLACE_TEXT - (size_t)used, "%s%s (%zu)", separator, reason_word((enum place_reason)r), counts[r]);
    separator = ", ";
  }
}
