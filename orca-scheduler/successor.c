#include "orca-scheduler/successor.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/members.h"
#include "common/text_elide.h"
#include "orca-scheduler/member_placement.h"
#include "orca-scheduler/place/database_placement.h"
#include "orca-scheduler/place/place_filter.h"
#include "orca-scheduler/placement_constraints.h"
#include "orca-scheduler/volume_placement.h"

/* Selects the running instances whose resources a simulated placement counts as free. */
enum release { RELEASE_NONE, RELEASE_OTHER_SERVICES, RELEASE_ALL };

struct trial {
  const struct sched_state *state;
  const struct sched_service *service;
  const struct sched_revision *revision;
  uint32_t member;
  enum release release;
};

static bool is_outgoing(const struct trial *t, const struct sched_instance *instance) {
  const Model__Service *service = instance->service->record;
  const Model__Instance *record = instance->record;
  if (record->desired != MODEL__DESIRED__DESIRED_RUN)
    return true;
  if (record->job || t->release == RELEASE_NONE || (t->release == RELEASE_OTHER_SERVICES && instance->service == t->service))
    return false;
  if (!service || service->leaving || instance->orphan)
    return true;

  bool is_outdated = record->revision != service->revision || record->generation != service->generation;
  return is_outdated && (instance->service == t->service || dependencies_is_rolling_out(instance->service));
}

/* Returns a copy of the node without its outgoing instances. The caller frees the copy and its `ports`. */
static struct place_node *vacate(const struct trial *t, const struct place_node *node, struct placement_constraints *constraints) {
  struct place_node *copy = xmalloc(sizeof *copy);
  *copy = *node;
  copy->ports = NULL;
  copy->port_count = copy->port_size = 0;
  if (place_check_node(node, &constraints->request) < PLACE_AVOID) /* stopping instances cannot change this result */
    return copy;

  for (const struct sched_instance *instance = node->first_instance; instance; instance = instance->next_on_node) {
    const struct place_need *need = &instance->counted_as->need;
    if (!is_outgoing(t, instance)) {
      if (need->ports_of)
        ARRAY_PUSH(copy->ports, copy->port_count, copy->port_size) = (struct place_ports){need->ports_of, 1};
      continue;
    }

    copy->memory_used -= need->memory;
    copy->cpu_used -= need->cpu_milli;
    copy->pids_used -= need->pids;
    if (need->gpu && instance->gpu_group >= 0)
      copy->gpus_used[instance->gpu_group] -= PB_GET(need->gpu, count, 1);
    if (constraints->avoid && instance->service != t->service)
      constraints->avoid[node->index] = NULL;
  }
  return copy;
}

/* Drops the constraints that depend on where instances run at present. */
static void relax(const struct trial *t, struct placement_constraints *constraints) {
  const Model__ServiceSpec *spec = t->revision->spec;
  constraints->request.accepts_faults = true;
  constraints->request.has_services = NULL;
  constraints->request.only = NULL;

  const struct sched_service *anchor = sched_state_referenced(t->state, t->service->project, PB_STR(spec->anchor));
  if (anchor && anchor->record && dependencies_is_rolling_out(anchor))
    constraints->request.at_anchor = NULL;

  if (!t->service->record->host_paths || spec_has_members(spec))
    return;
  free(constraints->has_volumes);
  constraints->request.has_volumes = constraints->has_volumes = volumes_allow_nodes(t->state, t->service, t->revision, constraints->volume);
}

static bool fits_vacated_node(const struct trial *t, struct placement_constraints *constraints, char why[ROLLOUT_TEXT]) {
  const struct place_table *nodes = &t->state->nodes;
  struct place_table vacated = {.nodes = xcalloc(nodes->count + 1, sizeof(struct place_node *))};
  bool fits = false;
  while (!fits && vacated.count < nodes->count) {
    struct place_node *node = vacate(t, nodes->nodes[vacated.count], constraints);
    vacated.nodes[vacated.count++] = node;
    fits = place_check_node(node, &constraints->request) == PLACE_FITS;
  }
  if (!fits)
    place_pending_text(&vacated, &constraints->request, why);

  for (size_t i = 0; i < vacated.count; i++) {
    free(vacated.nodes[i]->ports);
    free(vacated.nodes[i]);
  }
  free(vacated.nodes);
  return fits;
}

static bool may_fit(const struct trial *t, char why[ROLLOUT_TEXT]) {
  struct placement_constraints constraints;
  placement_constraints_init(&constraints, t->state, t->service, t->revision);
  relax(t, &constraints);

  bool has_home = !t->member || member_constrain(&constraints, t->state, t->service, t->revision, t->member, why);
  bool fits = has_home && fits_vacated_node(t, &constraints, why);
  placement_constraints_fini(&constraints);
  return fits;
}

/* Whether the awaited service has an instance that fits only after old instances of other services have stopped. If those belong to its clients,
 * waiting would deadlock. */
static bool needs_old_resources(const struct sched_state *state, const struct sched_service *awaited) {
  char unused[ROLLOUT_TEXT];
  for (size_t i = 0; awaited && awaited->record && i < awaited->instance_count; i++) {
    const Model__Instance *record = awaited->instances[i]->record;
    if (!record || *PB_STR(record->node) || record->completed || record->desired != MODEL__DESIRED__DESIRED_RUN)
      continue;

    const struct trial after = {state, awaited, sched_instance_revision(awaited->instances[i]), record->member, RELEASE_OTHER_SERVICES};
    const struct trial before = {state, awaited, after.revision, record->member, RELEASE_NONE};
    if (after.revision && !may_fit(&before, unused) && may_fit(&after, unused))
      return true;
    if (!record->member) /* the other replicas have the same result */
      break;
  }
  return false;
}

bool successor_is_blocked(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                          uint32_t member, char why[ROLLOUT_TEXT]) {
  if (volumes_await_loader(service)) /* the restore needs a new instance */
    return false;

  struct dependency_wait wait;
  if (!sched_dependencies_ready(state, service, revision, &wait) && !needs_old_resources(state, dependencies_root(state, service, revision))) {
    text_format_elided(why, ROLLOUT_TEXT, "%s", wait.why);
    return true;
  }
  if (database_awaits_lost_node(state, service, revision, why))
    return true;
  return !may_fit(&(struct trial){state, service, revision, member, RELEASE_ALL}, why);
}
