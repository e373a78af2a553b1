#include "orca-scheduler/volume_placement.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/ids.h"
#include "common/text_elide.h"
#include "orca-scheduler/path_placement.h"

#define STATE(name) MODEL__VOLUME_STATE__VOLUME_##name

static bool is_per_node(const struct sched_service *service) {
  return service->record && PB_GET(service->record, replicas_mode, MODEL__REPLICAS_MODE__REPLICAS_FIXED) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE;
}

static const char *pinned_node(const Model__ServiceSpec *spec) {
  return spec->placement ? PB_STR(spec->placement->node) : "";
}

const struct sched_volume *volumes_next(const struct sched_state *state, const struct sched_service *service, const Model__ServiceSpec *spec,
                                        size_t *at, struct volume_use *use) {
  while (spec_next_volume(spec, at, use)) {
    const struct sched_volume *volume = sched_volumes_find(&state->volumes, service->project, use->name);
    if (volume && (use->volume || !*pinned_node(spec) || volume_replacement(volume->itself)))
      return volume;
  }
  return NULL;
}

static const Model__VolumeRecord *first_slot_of(const struct sched_volume *volume, bool members) {
  for (size_t i = 0; i < volume->slot_count; i++)
    if (volume_exists(volume->slots[i]) && (volume->slots[i]->member != 0) == members)
      return volume->slots[i];
  return NULL;
}

static const Model__VolumeRecord *first_slot(const struct sched_volume *volume) {
  return first_slot_of(volume, false);
}

static const Model__VolumeRecord *slot_of_service(const struct sched_volume *volume, const struct sched_service *service) {
  for (size_t i = 0; i < volume->slot_count; i++)
    if (volume_exists(volume->slots[i]) && names_contain(volume->slots[i]->services, volume->slots[i]->n_services, service->name))
      return volume->slots[i];
  return NULL;
}

static const Model__VolumeRecord *record_on(const struct sched_volume *volume, const struct sched_service *service, const char *node) {
  return volume_for_node(volume->itself, sched_volume_slot(volume, node), node, is_per_node(service));
}

static bool is_usable(const Model__VolumeRecord *record) {
  return record->state == STATE(READY) || record->state == STATE(FILLING);
}

static bool is_on(const Model__VolumeRecord *record, const char *node) {
  return record->storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED || strcmp(volume_home(record), node) == 0;
}

/* ---- operations ---- */

/* A record of the service that passes the test. NULL: none. */
static const Model__VolumeRecord *find_record(const struct sched_service *service,
                                              bool (*passes)(const Model__VolumeRecord *record, const char *service)) {
  for (size_t i = 0; i < service->volume_count; i++) {
    const struct sched_volume *volume = service->volumes[i];
    if (passes(volume->itself, service->name))
      return volume->itself;
    for (size_t k = 0; k < volume->slot_count; k++)
      if (passes(volume->slots[k], service->name))
        return volume->slots[k];
  }
  return NULL;
}

static bool is_replaced(const Model__VolumeRecord *record, const char *service) {
  (void)service;
  return volume_replacement(record) != NULL;
}

bool volumes_are_replaced(const struct sched_service *service) {
  return find_record(service, is_replaced) != NULL;
}

bool volumes_await_loader(const struct sched_service *service) {
  return find_record(service, volume_awaits_loader) != NULL;
}

/* Returns the restore that needs a loader for this member and node, or NULL. member is 0 for a service without members; node NULL matches any. */
static const Model__VolumeOperation *find_load(const struct sched_service *service, uint32_t member, const char *node) {
  for (size_t i = 0; i < service->volume_count; i++) {
    const struct sched_volume *volume = service->volumes[i];

    for (size_t k = 0; k <= volume->slot_count; k++) {
      const Model__VolumeRecord *record = k ? volume->slots[k - 1] : volume->itself;
      if (volume_awaits_loader(record, service->name) && record->member == member && (!node || strcmp(PB_STR(record->operation->node), node) == 0))
        return record->operation;
    }
  }
  return NULL;
}

/* The loader of an earlier restore keeps its record while its node is unreachable, and other members or nodes may be restored at the same time.
 * Member and node identify the restore, because its phase STOP waits for all earlier instances on its own node. */
static bool is_awaited_loader(const struct sched_instance *instance) {
  const Model__Instance *record = instance->record;
  return record && PB_GET(record, loading, false) && find_load(instance->service, record->member, PB_STR(record->node));
}

/* Returns the loader of a running restore, or NULL. A stopping loader counts, because it may still have the restored volumes open. */
static const struct sched_instance *current_loader(const struct sched_service *service) {
  for (size_t i = 0; i < service->instance_count; i++)
    if (is_awaited_loader(service->instances[i]))
      return service->instances[i];
  return NULL;
}

uint32_t volumes_loading_member(const struct sched_service *service) {
  const struct sched_instance *loader = current_loader(service);
  if (loader)
    return loader->record->member;

  for (size_t i = 0; i < service->volume_count; i++)
    for (size_t k = 0; k < service->volumes[i]->slot_count; k++)
      if (volume_awaits_loader(service->volumes[i]->slots[k], service->name))
        return service->volumes[i]->slots[k]->member;
  return 0;
}

const char *volumes_loader_node(const struct sched_service *service, uint32_t member) {
  const Model__VolumeOperation *load = find_load(service, member, NULL);
  if (!load || current_loader(service) || volumes_loading_member(service) != member)
    return NULL;

  return PB_STR(load->node);
}

/* The record that wants the next instance of the revision as its loader. NULL: none does. */
static const Model__VolumeRecord *loaded_by(const struct sched_service *service, const struct sched_revision *revision) {
  return revision->spec->job || current_loader(service) ? NULL : find_record(service, volume_awaits_loader);
}

/* A deploy is refused in these cases; a rollback or an `undo` may still lead to them. */
static bool is_of_other_kind(const struct sched_volume *volume, const struct volume_use *use, bool members, char why[VOLUME_TEXT]) {
  if (!use->volume)
    return false;
  bool wants_slots = members && use->storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED,
       has_plain = volume_exists(volume->itself) || first_slot(volume);
  const Model__VolumeRecord *first = sched_volume_slot(volume, "1");
  if (wants_slots ? !has_plain || (volume_exists(first) && first->member) : has_plain || !first_slot_of(volume, true))
    return false;
  volume_why_other_kind(volume->id, wants_slots, why);
  return true;
}

bool volumes_block(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                   char why[VOLUME_TEXT]) {
  struct volume_use use;
  size_t at = 0;
  if (!service->volume_count || loaded_by(service, revision))
    return false;
  for (const struct sched_volume *volume; (volume = volumes_next(state, service, revision->spec, &at, &use));) {
    const Model__VolumeRecord *own = is_per_node(service) ? NULL : slot_of_service(volume, service), *record = own ? own : volume->itself;
    if (!state->volumes.recorded) {
      snprintf(why, VOLUME_TEXT, "waiting for volume discovery to finish");
      return true;
    }
    if (is_of_other_kind(volume, &use, spec_has_members(revision->spec), why))
      return true;
    if (spec_has_members(revision->spec)) /* each waits for its own: member_placement.h */
      continue;
    if (!volume_exists(record) || is_usable(record) || (is_per_node(service) && record->storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED))
      continue;
    volume_why_not_ready(record, why);
    return true;
  }
  return false;
}

/* ---- a new volume ---- */

static const Model__ServiceSpec *wanted_spec(const struct sched_service *service) {
  const Model__Job *job = service->job ? service->job->record : NULL;
  const struct sched_revision *revision = service->record ? sched_service_revision(service, service->record->revision)
                                          : job           ? sched_service_revision(service, job->revision)
                                                          : NULL;
  return revision ? revision->spec : NULL;
}

static const char *name_of(const struct sched_volume *volume) {
  return strchr(volume->id, '/') + 1;
}

/* Where a volume is, or is about to be recorded because an instance with it has been placed. NULL: nowhere yet. */
static const char *node_of(const struct sched_volume *volume) {
  if (volume_exists(volume->itself))
    return volume_replacement(volume->itself) ? PB_STR(volume->itself->operation->node)
           : is_usable(volume->itself)        ? volume_home(volume->itself)
                                              : NULL;
  for (size_t i = 0; i < volume->user_count; i++) {
    const struct sched_service *user = volume->users[i];
    for (size_t k = 0; k < user->instance_count && !is_per_node(user); k++) {
      const struct sched_instance *instance = user->instances[k];
      if (instance->counted && instance->counted->record && instance->record->desired == MODEL__DESIRED__DESIRED_RUN &&
          spec_uses_volume(instance->counted_as->spec, name_of(volume)))
        return instance->counted->name;
    }
  }
  return NULL;
}

struct search {
  struct sched_map seen; /* volumes by id */
  const struct sched_volume **queue;
  size_t count, size;
};

static void visit_volumes(struct search *s, const struct sched_state *state, const struct sched_service *service, const Model__ServiceSpec *spec) {
  struct volume_use use;
  size_t at = 0;
  for (const struct sched_volume *volume; (volume = volumes_next(state, service, spec, &at, &use));) {
    if (use.storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED || sched_map_get(&s->seen, volume->id))
      continue;
    sched_map_put(&s->seen, volume->id, PB_BORROW(volume));
    ARRAY_PUSH(s->queue, s->count, s->size) = volume;
  }
}

/* The node that has the host paths of another user of the volume. NULL: any. */
static const char *node_with_paths(const struct sched_state *state, const struct sched_service *service, const struct sched_volume *volume,
                                   char why[PLACE_TEXT]) {
  for (size_t i = 0; i < volume->user_count; i++) {
    const Model__ServiceSpec *other = wanted_spec(volume->users[i]);
    if (volume->users[i] == service || !spec_uses_volume(other, name_of(volume)))
      continue;

    const char *node = paths_required_node(state, volume->users[i], other);
    if (node) {
      snprintf(why, PLACE_TEXT, "%.50s is shared with a service whose host paths are on %.40s", volume->id, node);
      return node;
    }
  }
  return NULL;
}

/* The node that the spec's new volumes belong on: that of the nearest volume which services link them with, or the one that such a service is pinned
 * to. NULL: any. */
static const char *linked_node(const struct sched_state *state, const struct sched_service *service, const Model__ServiceSpec *spec,
                               char why[PLACE_TEXT]) {
  struct search s = {0};
  const char *node = NULL;
  visit_volumes(&s, state, service, spec);
  size_t own = s.count;
  for (size_t at = 0; at < s.count && !node; at++) {
    const struct sched_volume *volume = s.queue[at];
    if ((node = node_of(volume)) && *node) {
      snprintf(why, PLACE_TEXT, at < own ? "%.90s is on %.50s" : "%.60s, linked through another service, is on %.50s", volume->id, node);
      break;
    }
    node = NULL;
    for (size_t i = 0; i < volume->user_count; i++) {
      const Model__ServiceSpec *other = wanted_spec(volume->users[i]);
      if (volume->users[i] != service && !is_per_node(volume->users[i]) && spec_uses_volume(other, name_of(volume)))
        visit_volumes(&s, state, volume->users[i], other);
    }
  }
  for (size_t at = 0; at < s.count && !node && !*pinned_node(spec); at++)
    for (size_t i = 0; i < s.queue[at]->user_count && !node; i++) {
      const Model__ServiceSpec *other = wanted_spec(s.queue[at]->users[i]);
      if (spec_uses_volume(other, name_of(s.queue[at])) && *pinned_node(other))
        snprintf(why, PLACE_TEXT, "%.60s is shared with a service on %.50s", s.queue[at]->id, node = pinned_node(other));
    }
  for (size_t at = 0; at < s.count && !node && !*pinned_node(spec); at++)
    node = node_with_paths(state, service, s.queue[at], why);
  sched_map_fini(&s.seen);
  free(s.queue);
  return node;
}

/* ---- nodes ---- */

/* Whether an instance on the node would have its data. why: set if not. */
static bool allows(const struct sched_volume *volume, const struct sched_service *service, const Model__VolumeRecord *own, const char *node,
                   char why[PLACE_TEXT]) {
  char text[VOLUME_TEXT];
  const Model__VolumeRecord *record = record_on(volume, service, node), *elsewhere = own ? own : record ? record : first_slot(volume);
  if (!record && is_per_node(service))
    return true;
  if (!record || !is_on(record, node) || (own && !names_contain(record->services, record->n_services, service->name))) {
    if (!*why && *volume_home(elsewhere))
      snprintf(why, PLACE_TEXT, "%.90s is on %.50s", volume->id, volume_home(elsewhere));
    return false;
  }
  if (!is_usable(record)) {
    volume_why_not_ready(record, text);
    text_format_elided(why, PLACE_TEXT, "%s", text + strlen("volume "));
  }
  return is_usable(record);
}

static bool *only_node(const struct sched_state *state, const char *name) {
  bool *allowed = xcalloc(state->nodes.count, sizeof *allowed);
  const struct place_node *node = place_node_find(&state->nodes, name);
  if (node)
    allowed[node->index] = true;
  return allowed;
}

bool *volumes_allow_nodes(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                          char why[PLACE_TEXT]) {
  const Model__VolumeRecord *loaded = loaded_by(service, revision);
  struct volume_use use;
  bool *allowed = NULL, has_new = false;
  size_t at = 0;
  why[0] = 0;
  if (loaded) {
    text_format_elided(why, PLACE_TEXT, "%.60s/%.30s is being restored on %.50s", loaded->project, loaded->name, PB_STR(loaded->operation->node));
    return only_node(state, PB_STR(loaded->operation->node));
  }
  for (const struct sched_volume *volume; service->volume_count && (volume = volumes_next(state, service, revision->spec, &at, &use));) {
    const Model__VolumeRecord *own = is_per_node(service) ? NULL : slot_of_service(volume, service);
    bool exists = volume_exists(volume->itself) || first_slot(volume);
    has_new |= !exists && use.storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED;
    if (!exists || (volume_exists(volume->itself) && volume->itself->storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED))
      continue;
    if (!allowed)
      allowed = memset(xcalloc(state->nodes.count, sizeof *allowed), true, state->nodes.count * sizeof *allowed);
    for (size_t i = 0; i < state->nodes.count; i++)
      allowed[i] &= allows(volume, service, own, state->nodes.nodes[i]->name, why);
  }
  const char *node = has_new && !allowed && !is_per_node(service) ? linked_node(state, service, revision->spec, why) : NULL;
  return node ? only_node(state, node) : allowed;
}

/* ---- instances that have a node ---- */

static const Model__VolumeRecord *record_of(const struct sched_volume *volume, const struct sched_instance *instance) {
  uint32_t member = instance->record->member;
  return member ? sched_volume_of_member(volume, member) : record_on(volume, instance->service, instance->counted->name);
}

static bool has_left(const struct sched_volume *volume, const struct sched_instance *instance) {
  const Model__VolumeRecord *record = record_of(volume, instance);
  const char *node = instance->counted->name;
  if (!record)
    return !instance->record->member && !is_per_node(instance->service) && first_slot(volume);
  if (volume_stops_users(record) && record->storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED)
    return strcmp(PB_STR(record->operation->node), node) != 0;
  return volume_current(record) && !is_on(record, node);
}

bool volumes_left_node(const struct sched_state *state, const struct sched_instance *instance) {
  struct volume_use use;
  size_t at = 0;
  if (!instance->counted || !instance->service->volume_count)
    return false;
  for (const struct sched_volume *volume; (volume = volumes_next(state, instance->service, instance->counted_as->spec, &at, &use));)
    if (has_left(volume, instance))
      return true;
  return false;
}

const char *volumes_evict(const struct sched_state *state, const struct sched_instance *instance) {
  const struct sched_service *service = instance->service;
  struct volume_use use;
  size_t at = 0;
  if (PB_GET(instance->record, loading, false))
    return is_awaited_loader(instance) ? NULL : "it was only needed to restore its volumes";
  if (!instance->counted || !service->volume_count)
    return NULL;
  for (const struct sched_volume *volume; (volume = volumes_next(state, service, instance->counted_as->spec, &at, &use));) {
    const Model__VolumeRecord *record = record_of(volume, instance);
    if (volume_stops_users(record))
      return record->operation->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE ? "its volume is moving to another node"
                                                                             : "its volume's data is being replaced";
    if (volume_is_superseded(record))
      return "its volume's data may be outdated";
  }
  return volumes_left_node(state, instance) ? "its volume is on another node" : NULL;
}
