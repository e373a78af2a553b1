#include "orca-scheduler/placement_constraints.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-scheduler/anchor.h"
#include "orca-scheduler/image_placement.h"
#include "orca-scheduler/move.h"
#include "orca-scheduler/path_placement.h"
#include "orca-scheduler/previous_nodes.h"
#include "orca-scheduler/volume_placement.h"

bool sched_dependencies_ready(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                              struct dependency_wait *ret) {
  char why[ROLLOUT_TEXT] = "waiting for its image";
  *ret = (struct dependency_wait){0};
  if (!volumes_await_loader(service))
    dependencies_check(state, service, revision, ret);
  bool held = spec_awaits_build(revision->spec) || volumes_block(state, service, revision, why);
  if ((held || images_block(state, service, revision, why)) && ret->state != DEPENDENCY_FAILED) {
    ret->state = held ? DEPENDENCY_HELD : ret->state ? ret->state : DEPENDENCY_STALLED;
    memcpy(ret->why, why, sizeof why);
  }
  return ret->state == DEPENDENCY_MET;
}

/* ---- avoid ---- */

static void mark_nodes_of(struct placement_constraints *constraints, const struct sched_service *other) {
  for (size_t k = 0; k < other->instance_count; k++)
    if (other->instances[k]->counted)
      constraints->avoid[other->instances[k]->counted->index] = other->id;
}

static bool is_avoided(const struct sched_service *owner, const Model__Placement *placement, const char *id) {
  char full[NEEDS_NAME_MAX];
  for (size_t i = 0; placement && i < placement->n_avoid; i++)
    if (needs_full_name(owner->project, placement->avoid[i], full) && strcmp(full, id) == 0)
      return true;
  return false;
}

static void gather_avoid(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                         const struct sched_revision *revision) {
  if (!state->avoiding)
    return;
  constraints->avoid = xcalloc(state->nodes.count, sizeof(char *));
  constraints->request.avoid = constraints->avoid;
  const Model__Placement *placement = revision->spec->placement;
  for (size_t i = 0; placement && i < placement->n_avoid; i++) {
    const struct sched_service *other = sched_state_referenced(state, service->project, placement->avoid[i]);
    if (other && other != service)
      mark_nodes_of(constraints, other);
  }
  /* `avoid` works in both directions: also exclude nodes with services that avoid this one. */
  for (size_t i = 0; i < state->count; i++) {
    const struct sched_service *other = state->list[i];
    for (size_t k = 0; k < other->instance_count && other->avoids && other != service; k++) {
      const struct sched_instance *instance = other->instances[k];
      if (instance->counted && is_avoided(other, instance->counted_as->spec->placement,
                                          service->id)) /* users of this project see the verdicts, and may have no access to `other` */
        constraints->avoid[instance->counted->index] = strcmp(other->project, service->project) == 0 ? other->id : "a service in another project";
    }
  }
}

/* ---- volumes ---- */

static void gather_volumes(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                           const struct sched_revision *revision) {
  if (spec_has_members(revision->spec)) /* member_constrain() */
    return;
  free(constraints->has_volumes);
  bool *allowed = volumes_allow_nodes(state, service, revision, constraints->volume);
  constraints->request.has_volumes = constraints->has_volumes = paths_narrow_nodes(state, service, revision->spec, allowed, constraints->volume);
  constraints->request.volume = constraints->volume;
}

/* ---- labels of what runs on a node ---- */

static void gather_services(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                            const struct sched_revision *revision) {
  const Model__Placement *placement = revision->spec->placement;
  for (size_t i = 0; placement && i < placement->n_labels; i++) {
    const char *name = place_label_service(placement->labels[i]);
    if (!name)
      continue;
    bool *on = xcalloc(state->nodes.count, sizeof *on);
    const struct sched_service *other = sched_state_referenced(state, service->project, name);
    for (size_t k = 0; other && k < other->instance_count; k++)
      if (other->instances[k]->counted && PB_GET(other->instances[k]->record, desired, MODEL__DESIRED__DESIRED_RUN) == MODEL__DESIRED__DESIRED_RUN)
        on[other->instances[k]->counted->index] = true;
    for (size_t k = 0; constraints->has_services && k < state->nodes.count; k++)
      on[k] &= constraints->has_services[k];
    free(constraints->has_services);
    constraints->request.has_services = constraints->has_services = on;
  }
}

/* ---- all constraints ---- */

void placement_constraints_init(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                                const struct sched_revision *revision) {
  *constraints = (struct placement_constraints){0};
  /* The spec as written, without defaults: an explicit spread takes precedence over the best fit, the default one only breaks ties. */
  constraints->request.placement = revision->record->spec ? revision->record->spec->placement : NULL;
  constraints->request.need = &revision->need;
  constraints->request.project = service->project;
  constraints->request.foreign = images_foreign(service, revision);
  constraints->request.only = move_target(state, service);
  constraints->request.one_per_node =
      service->record && PB_GET(service->record, replicas_mode, MODEL__REPLICAS_MODE__REPLICAS_FIXED) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE;
  constraints->own = xcalloc(state->nodes.count, sizeof *constraints->own);
  gather_avoid(constraints, state, service, revision);
  gather_volumes(constraints, state, service, revision);
  anchor_gather(constraints, state, service, revision);
  gather_services(constraints, state, service, revision);
  constraints->request.preferred = previous_nodes_list(state, service, revision, &constraints->request.preferred_count);
  constraints->request.own = constraints->own;
  for (size_t k = 0; k < service->instance_count; k++) {
    const struct sched_instance *instance = service->instances[k];
    if (instance->counted && previous_nodes_is_current(instance, revision) &&
        (!constraints->request.one_per_node || PB_GET(instance->record, generation, 0) == PB_GET(service->record, generation, 0)) &&
        PB_GET(instance->record, desired, MODEL__DESIRED__DESIRED_RUN) == MODEL__DESIRED__DESIRED_RUN)
      constraints->own[instance->counted->index]++;
  }
}

/* Each previous instance has one successor. */
static void use_preferred(struct place_request *request, const struct place_node *node) {
  for (size_t i = request->preferred_count; i-- > 0;) {
    if (request->preferred[i] != node)
      continue;
    request->preferred[i] = request->preferred[--request->preferred_count];
    return;
  }
}

void placement_constraints_add_instance(struct placement_constraints *constraints, const struct sched_state *state,
                                        const struct sched_service *service, const struct sched_revision *revision, const struct place_node *node) {
  constraints->own[node->index]++;
  constraints->request.previous = node;
  use_preferred(&constraints->request, node);
  bool has_new_volumes = spec_volumes_bind(revision->spec) && !constraints->has_volumes;
  bool has_paths = service->record && service->record->host_paths;
  if ((has_new_volumes || has_paths) && !constraints->request.one_per_node) /* they have a node now */
    gather_volumes(constraints, state, service, revision);
}

void placement_constraints_fini(struct placement_constraints *constraints) {
  free(constraints->own);
  free(constraints->request.preferred);
  free(constraints->members);
  free(constraints->avoid);
  free(constraints->has_volumes);
  free(constraints->at_anchor);
  free(constraints->has_services);
  *constraints = (struct placement_constraints){0};
}
