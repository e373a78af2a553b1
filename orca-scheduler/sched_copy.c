#include "orca-scheduler/sched_copy.h"

#include <stdio.h>

#include "common/bus/pb.h"
#include "common/spec/ids.h"
#include "common/spec/spec.h"
#include "orca-scheduler/node_loss.h"

static void copy_nodes(struct sched_state *to, const struct sched_state *from, int64_t now) {
  char key[KEY_MAX];
  for (size_t i = 0; i < from->nodes.count; i++) {
    const struct place_node *node = from->nodes.nodes[i];
    key_named(key, KEY_NODES, node->name);
    if (node->record)
      sched_state_set(to, key, node->record, now);
    key_named(key, KEY_NODE_STATUS, node->name);
    if (node->status)
      sched_state_set(to, key, node->status, now);
  }
}

static void copy_volumes(struct sched_state *to, const struct sched_state *from, int64_t now) {
  char key[KEY_MAX];
  to->volumes.recorded = from->volumes.recorded;
  for (size_t i = 0; i < from->volumes.by_id.size; i++) {
    const struct sched_volume *volume = from->volumes.by_id.slots[i].key ? from->volumes.by_id.slots[i].value : NULL;
    for (size_t k = 0; volume && k <= volume->slot_count; k++) {
      const Model__VolumeRecord *record = k ? volume->slots[k - 1] : volume->itself;
      snprintf(key, sizeof key, KEY_VOLUMES "%s%s%s", volume->id, k ? "@" : "", k ? record->slot : "");
      if (record)
        sched_state_set(to, key, record, now);
    }
  }
}

static void copy_instance(struct sched_state *to, const struct sched_service *service, const struct sched_instance *from, int64_t now) {
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCES, service->project, service->name, from->number);
  if (from->record)
    sched_state_set(to, key, from->record, now);
  key_numbered(key, KEY_INSTANCE_STATUS, service->project, service->name, from->number);
  if (from->status)
    sched_state_set(to, key, from->status, now);
  struct sched_instance *copy = sched_service_instance(sched_state_service(to, service->id), from->number);
  /* What this scheduler has seen with its own clock. */
  copy->ready_since_ms = from->ready_since_ms;
  copy->first_ready_ms = from->first_ready_ms;
  copy->unready_since_ms = from->unready_since_ms;
  copy->sidecar_failed_ms = from->sidecar_failed_ms;
  copy->was_available = from->was_available;
  copy->evacuated = from->evacuated;
  copy->orphan = from->orphan;
}

static void copy_service(struct sched_state *to, const struct sched_service *from, int64_t now) {
  char key[KEY_MAX];
  for (size_t i = 0; i < from->revision_count; i++) {
    key_numbered(key, KEY_REVISIONS, from->project, from->name, from->revisions[i]->number);
    sched_state_set(to, key, from->revisions[i]->record, now);
  }
  key_service(key, KEY_SERVICES, from->project, from->name);
  if (from->record)
    sched_state_set(to, key, from->record, now);
  key_service(key, KEY_ROLLOUTS, from->project, from->name);
  if (from->rollout)
    sched_state_set(to, key, from->rollout, now);
  for (size_t i = 0; i < from->instance_count; i++)
    copy_instance(to, from, from->instances[i], now);
  struct sched_service *copy = sched_state_service(to, from->id);
  if (!copy)
    return;
  copy->pending = from->pending;
  copy->rollout_is_old = from->rollout_is_old;
  copy->wake_ms = from->wake_ms;
  for (size_t i = 0; i < from->revision_count; i++) {
    key_numbered(key, KEY_REVISIONS, from->project, from->name, from->revisions[i]->number);
    if (from->revisions[i]->gone)
      sched_state_set(to, key, NULL, now);
  }
}

/* ---- which services a plan needs ---- */

static bool is_at_rest(const struct sched_instance *instance, const struct sched_revision *revision) {
  const Model__Instance *record = instance->record;
  const struct place_node *node = instance->counted;
  return instance->counted_as == revision && !instance->orphan && !PB_GET(record, job, false) &&
         record->generation == instance->service->record->generation &&
         PB_GET(record, desired, MODEL__DESIRED__DESIRED_RUN) == MODEL__DESIRED__DESIRED_RUN && !node_is_lost(node) && !node->fault &&
         !PB_GET(node->record, drain, false) && place_node_allows(node, instance->service->project);
}

/* Whether the service has nothing to do, and matters to services that do not name it only by its memory, CPU and pids. */
static bool is_only_load(const struct sched_service *service) {
  const Model__Service *record = service->record;
  const Model__Rollout *rollout = service->rollout;
  const struct sched_revision *revision = record ? sched_service_revision(service, record->revision) : NULL;
  if (!revision || revision->need.gpu || revision->need.ports_of || service->avoids || service->volume_count || service->follows_all || record->move)
    return false;
  if (!rollout || service->rollout_is_old || rollout->state != MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE || rollout->revision != record->revision ||
      rollout->generation != record->generation || service->instance_count != needs_count(record))
    return false;
  for (size_t i = 0; i < service->instance_count; i++)
    if (!is_at_rest(service->instances[i], revision))
      return false;
  return true;
}

struct selection {
  const struct sched_state *state;
  struct sched_map services;
};

static void select_references(struct selection *s, const char *project, const Model__ServiceSpec *spec);

/* may_act: it may place instances, so what its specs refer to is needed too. */
static void select_service(struct selection *s, struct sched_service *service, bool may_act) {
  if (!sched_map_get(&s->services, service->id))
    sched_map_put(&s->services, service->id, service);
  for (size_t i = 0; may_act && i < service->revision_count; i++)
    select_references(s, service->project, service->revisions[i]->spec);
}

static void select_named(struct selection *s, const char *project, const char *reference, bool may_act) {
  struct sched_service *service = sched_state_referenced(s->state, project, reference);
  if (service)
    select_service(s, service, may_act);
}

static void select_references(struct selection *s, const char *project, const Model__ServiceSpec *spec) {
  const Model__Placement *placement = spec->placement;
  select_named(s, project, PB_STR(spec->anchor), false);
  select_named(s, project, PB_STR(spec->inherit), false);
  for (size_t i = 0; spec_dependency(spec, i); i++)
    select_named(s, project, spec_dependency(spec, i), false);
  for (size_t i = 0; placement && i < placement->n_avoid; i++)
    select_named(s, project, placement->avoid[i], false);
  for (size_t i = 0; placement && i < placement->n_labels; i++)
    if (place_label_service(placement->labels[i]))
      select_named(s, project, place_label_service(placement->labels[i]), false);
}

static void select_on_nodes(struct selection *s, char *const *names, size_t count) {
  for (size_t i = 0; i < count; i++) {
    const struct place_node *node = place_node_find(&s->state->nodes, PB_STR(names[i]));
    for (const struct sched_instance *instance = node ? node->first_instance : NULL; instance; instance = instance->next_on_node)
      select_service(s, instance->service, true);
  }
}

void sched_state_copy(struct sched_state *to, const struct sched_state *from, const Node__Plan *ask, int64_t now_ms) {
  struct selection s = {.state = from};
  select_on_nodes(&s, ask->nodes_down, ask->n_nodes_down);
  select_on_nodes(&s, ask->nodes_drained, ask->n_nodes_drained);
  for (size_t i = 0; i < ask->n_changes; i++) {
    const Node__PlannedChange *change = ask->changes[i];
    select_named(&s, PB_STR(change->project), PB_STR(change->name), true);
    if (change->revision && change->revision->spec)
      select_references(&s, PB_STR(change->project), change->revision->spec);
  }
  for (size_t i = 0; i < from->count; i++)
    if (!is_only_load(from->list[i]))
      select_service(&s, from->list[i], true);
  copy_nodes(to, from, now_ms);
  copy_volumes(to, from, now_ms);
  for (size_t i = 0; i < from->count; i++)
    if (sched_map_get(&s.services, from->list[i]->id))
      copy_service(to, from->list[i], now_ms);
  for (size_t i = 0; i < from->nodes.count; i++) {
    const struct place_node *node = from->nodes.nodes[i];
    struct place_node *copy = place_node_find(&to->nodes, node->name);
    if (copy && copy->instances < node->instances)
      place_take_rest(copy, node);
  }
  sched_map_fini(&s.services);
  to->synced = to->simulated = true;
}
