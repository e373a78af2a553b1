#include "orca-scheduler/previous_nodes.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"

bool previous_nodes_is_current(const struct sched_instance *instance, const struct sched_revision *revision) {
  const Model__Service *service = instance->service->record;
  if (instance->counted_as != revision)
    return false;
  if (!service || service->revision != revision->number || instance->record->job)
    return true;

  return instance->record->generation == service->generation;
}

const struct place_node **previous_nodes_list(const struct sched_state *state, const struct sched_service *service,
                                              const struct sched_revision *revision, size_t *ret_count) {
  const struct place_node **nodes = NULL;
  size_t count = 0, size = 0;
  *ret_count = 0;
  if (revision->spec->job)
    return NULL;

  for (size_t i = service->rollout ? service->rollout->n_vacated_nodes : 0; i-- > 0;) {
    const struct place_node *node = place_node_find(&state->nodes, service->rollout->vacated_nodes[i]);
    if (node)
      ARRAY_PUSH(nodes, count, size) = node;
  }

  for (size_t i = 0; i < service->instance_count; i++) {
    const struct sched_instance *instance = service->instances[i];
    if (instance->counted && !instance->record->job && !previous_nodes_is_current(instance, revision))
      ARRAY_PUSH(nodes, count, size) = instance->counted;
  }

  *ret_count = count;
  return nodes;
}

static bool runs_on(const struct sched_service *service, const struct place_node *node) {
  for (const struct sched_instance *i = node ? node->first_instance : NULL; i; i = i->next_on_node)
    if (i->service == service && !i->record->job && i->record->desired == MODEL__DESIRED__DESIRED_RUN)
      return true;
  return false;
}

static void remove_vacated(Model__Rollout *rollout, size_t at) {
  free(rollout->vacated_nodes[at]);
  rollout->n_vacated_nodes--;
  memmove(rollout->vacated_nodes + at, rollout->vacated_nodes + at + 1, (rollout->n_vacated_nodes - at) * sizeof(char *));
}

/* An instance that was scaled away or moved has no successor that should return. */
static bool awaits_successor(const struct sched_instance *instance) {
  const Model__Service *service = instance->service->record;
  return needs_count(service) == 0 || instance->record->revision != service->revision || instance->record->generation != service->generation;
}

bool previous_nodes_vacate(const struct sched_instance *instance) {
  const struct sched_service *service = instance->service;
  Model__Rollout *rollout = service->rollout;
  if (!rollout || !service->record || !instance->counted || !awaits_successor(instance) || runs_on(service, instance->counted))
    return false;

  const char *name = instance->counted->name;
  for (size_t i = rollout->n_vacated_nodes; i-- > 0;)
    if (i + 1 >= PREVIOUS_NODES_VACATED_MAX || strcmp(rollout->vacated_nodes[i], name) == 0)
      remove_vacated(rollout, i);

  rollout->vacated_nodes = xreallocarray(rollout->vacated_nodes, rollout->n_vacated_nodes + 1, sizeof(char *));
  memmove(rollout->vacated_nodes + 1, rollout->vacated_nodes, rollout->n_vacated_nodes++ * sizeof(char *));
  rollout->vacated_nodes[0] = xstrdup(name);
  return true;
}

bool previous_nodes_reoccupy(const struct sched_state *state, const struct sched_service *service) {
  Model__Rollout *rollout = service->rollout;
  bool changed = false;

  for (size_t i = rollout ? rollout->n_vacated_nodes : 0; i-- > 0;) {
    if (!runs_on(service, place_node_find(&state->nodes, rollout->vacated_nodes[i])))
      continue;
    remove_vacated(rollout, i);
    changed = true;
  }
  return changed;
}
