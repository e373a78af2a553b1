#include "orca-apiserver/controllers/volumes/volume_reconcile.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/mutant.h"
#include "orca-apiserver/controllers/volumes/image_volume_adoption.h"
#include "orca-apiserver/state/members.h"
#include "orca-apiserver/state/volumes/volume_adoption.h"
#include "orca-apiserver/state/volumes/volume_late_copy.h"
#include "orca-apiserver/state/volumes/volume_operation.h"
#include "orca-apiserver/state/volumes/volume_orders.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define RESULT_KEPT_MS INT64_C(3600000) /* of the last operation of a volume that does not exist */

#define STATE(name) MODEL__VOLUME_STATE__VOLUME_##name
#define STORAGE(name) MODEL__VOLUME_STORAGE__STORAGE_##name

/* What instances say of one record. */
struct usage {
  size_t instances, running;
  const char *node;             /* of the last running one */
  Model__VolumeStorage storage; /* that its spec has */
  bool mixed;                   /* running instances differ in one of these two */
  bool unpinned;                /* an instance without placement.node has it */
  bool mounted;                 /* one has a container */
};

struct round {
  struct volume_edit *edit;
  const struct api_cache *cache;
  struct api_smap usages; /* PROJECT/NAME[@SLOT] → struct usage */
  struct api_smap named;  /* PROJECT/NAME that a service or job has */
};

/* ---- what instances need ---- */

static void create_for(struct round *r, const Model__Instance *instance, const struct volume_use *use, bool per_node) {
  const char *project = instance->project, *node = instance->node;
  bool shared = use->storage == STORAGE(SHARED);
  char own[MEMBER_SLOT_MAX];
  const char *slot = instance->member ? member_slot(instance->member, use->storage, own) : per_node && !shared ? node : "";
  struct api_records slots = volume_slots(r->cache, project, use->name);
  for (const Model__VolumeRecord *other; !*slot && (other = api_next(&slots));)
    if (volume_exists(other) && (use->volume || !other->member))
      return;                                                              /* the scheduler moves the instance to one of these */
  if (volume_exists(volume_get(r->cache, project, use->name, slot, NULL))) /* a node's name is a member's number */
    return;
  if (member_instance_is_replaced(r->cache, instance))
    return;
  if (instance->desired != MODEL__DESIRED__DESIRED_RUN || volume_edit_has(r->edit, project, use->name, slot) || volume_edit_is_full(r->edit))
    return;
  Model__VolumeRecord *record = volume_edit_open(r->edit, project, use->name, slot);
  volume_create(r->edit, record, use->storage, shared || !use->volume ? STATE(READY) : STATE(FILLING));
  record->member = *slot ? instance->member : 0;
  record->has_member = record->member != 0;
  volume_add_first_copy(r->edit, record, shared ? "" : node);
  record->has_unwritten = record->unwritten = use->storage == STORAGE(HOST_PATH);
}

static void note_use(struct round *r, const Model__Instance *instance, const Model__ServiceSpec *spec, const struct volume_use *use) {
  char id[VOLUME_ID_MAX];
  const Model__Service *service = api_cache_service(r->cache, instance->project, instance->service, NULL);
  const Model__VolumeRecord *record = volume_of_instance(r->cache, instance, use->name);
  const Model__InstanceStatus *status = api_cache_instance_status(r->cache, instance);
  bool per_node = service_replicas_mode(service) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE;
  if (!record) {
    create_for(r, instance, use, per_node);
    return;
  }
  volume_record_id(id, record);
  struct usage *u = api_smap_record(&r->usages, id, sizeof *u);
  u->instances++;
  u->unpinned |= !spec->placement || !*PB_STR(spec->placement->node);
  u->mounted |= status && *PB_STR(status->container_id);
  if (!status || status->phase != MODEL__PHASE__PHASE_RUNNING)
    return;
  u->mixed |= u->running && (u->storage != use->storage || (use->storage != STORAGE(SHARED) && strcmp(u->node, instance->node) != 0));
  u->running++;
  u->node = instance->node;
  u->storage = use->storage;
}

static void note_instances(struct round *r) {
  struct volume_use use;
  struct api_records all = api_records(r->cache, API_INSTANCES);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__ServiceSpec *spec = api_cache_node(r->cache, PB_STR(instance->node), NULL) ? instance_spec(r->cache, instance) : NULL;
    for (size_t at = 0; spec && spec_next_volume(spec, &at, &use);)
      note_use(r, instance, spec, &use);
  }
}

static void note_specs(struct round *r, const char *project) {
  char id[VOLUME_ID_MAX];
  struct volume_use use;
  struct spec_walk walk = specs_of_project(r->cache, project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
      volume_id(id, project, use.name, "");
      api_smap_slot(&r->named, id);
    }
}

/* ---- the copy that counts ---- */

/* 1: the node has the copy; 0: it has not; -1: nobody can tell now. */
static int node_has(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  char id[VOLUME_ID_MAX];
  const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(copy->node));
  if (status && status->storage)
    return node_found_copy(cache, copy->node, copy->name) ? 1 : status->storage->listed ? 0 : -1;
  volume_id(id, record->project, record->name, "");
  return status && names_contain(status->volumes, status->n_volumes, id) ? 1 : -1;
}

static void forget(Model__VolumeRecord *record) {
  if (volume_current(record))
    volume_drop_copy(record, volume_current(record)->number);
  volume_set_state(record, STATE(REMOVED), NULL);
}

/* Memory and network shares have no data on the node. */
static bool needs_no_node(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__Volume *definition = record->storage == STORAGE(DRIVER) ? volume_definition(cache, record->project, record->name) : NULL;
  const char *device = definition ? spec_volume_option(definition, "device") : "";
  return *device && (device[0] != '/' || device[1] == '/');
}

static void lose(struct round *r, const Model__VolumeRecord *cached, const char *reason) {
  if (cached->state == STATE(LOST) && strcmp(PB_STR(cached->reason), reason) == 0)
    return;
  Model__VolumeRecord *record = volume_edit_record(r->edit, cached);
  const Model__GcPolicy *gc = api_settings(r->cache)->gc;
  bool collected = cached->unused_ms && gc && gc->volumes && cached->n_copies == 1;
  if (collected || needs_no_node(r->cache, cached) || MUTANT(LOST_IS_NEW)) {
    forget(record);
    return;
  }
  volume_set_state(record, STATE(LOST), reason);
  if (cached->state != STATE(LOST))
    volume_edit_event(r->edit, record, "error", "volume.lost", "is lost: %s", reason);
}

/* No container starts on a volume that is filling, so nothing is lost when its instance goes elsewhere. */
static void check_filling(struct round *r, const Model__VolumeRecord *cached, const struct usage *u) {
  const Model__VolumeCopy *current = volume_current(cached);
  if (current && node_has(r->cache, cached, current) == 1) {
    volume_set_state(volume_edit_record(r->edit, cached), STATE(READY), NULL);
    volume_edit_event(r->edit, cached, "info", "volume.created", "was created on %s", current->node);
  } else if (!current || !u->instances) {
    volume_abandon(r->edit, volume_edit_record(r->edit, cached));
  }
}

/* A late report of the copy has the same result as a timely one. */
static void check_abandoned(struct round *r, const Model__VolumeRecord *cached) {
  const Model__VolumeCopy *copy = volume_abandoned_copy(cached);
  if (!copy)
    return;

  if (!api_cache_node(r->cache, PB_STR(copy->node), NULL) || copy->since_ms < r->edit->now_ms - VOLUME_UNUSED_MS) {
    volume_drop_copy(volume_edit_record(r->edit, cached), copy->number);
  } else if (node_has(r->cache, cached, copy) == 1) {
    Model__VolumeRecord *record = volume_edit_record(r->edit, cached);
    volume_set_role(r->edit, record, copy->number, MODEL__COPY_ROLE__COPY_CURRENT, false);
    volume_set_state(record, STATE(READY), NULL);
    volume_edit_event(r->edit, record, "info", "volume.created", "was created on %s", copy->node);
  }
}

static void check_current(struct round *r, const Model__VolumeRecord *cached) {
  char reason[200];
  const Model__VolumeCopy *current = volume_current(cached);
  if (!current || !*PB_STR(current->node))
    return;
  bool in_docker = cached->storage == STORAGE(DOCKER), removed = !api_cache_node(r->cache, current->node, NULL);
  int has = removed ? 0 : cached->storage == STORAGE(HOST_PATH) ? -1 : node_has(r->cache, cached, current);
  /* lose() compares this text with the stored reason, so it must not change between releases. */
  snprintf(reason, sizeof reason, removed ? "its node %s was removed" : "node %s no longer has it", current->node);
  if (has == 1 && current->unseen && !node_is_gone(r->cache, current->node))
    volume_record_return(r->cache, volume_edit_record(r->edit, cached));

  if (removed || (in_docker && has == 0)) {
    lose(r, cached, reason);
  } else if (has == 1 && cached->state == STATE(LOST)) {
    volume_set_state(volume_edit_record(r->edit, cached), STATE(READY), NULL);
    volume_edit_event(r->edit, cached, "info", "volume.found", "is available again on %s", current->node);
  }
}

static void set_home(Model__VolumeRecord *record, const char *node) {
  for (size_t i = 0; i < record->n_copies; i++)
    if (record->copies[i]->role == MODEL__COPY_ROLE__COPY_CURRENT)
      api_set_text(&record->copies[i]->node, node);
}

/* The agents have accepted another definition of a driver's volume, or placement.node says where a host path is. */
static void follow_specs(struct round *r, const Model__VolumeRecord *cached, const struct usage *u) {
  bool redefined = cached->storage != STORAGE(DOCKER) && u->storage != cached->storage && cached->state == STATE(READY);
  bool pinned = cached->storage == STORAGE(HOST_PATH) && !u->unpinned && !cached->slot;
  if (!u->running || u->running != u->instances || u->mixed || !(redefined || (pinned && strcmp(u->node, volume_home(cached)) != 0)))
    return;
  Model__VolumeRecord *record = volume_edit_record(r->edit, cached);
  PB_SET(record, storage, u->storage);
  set_home(record, u->storage == STORAGE(SHARED) ? "" : u->node);
  volume_set_state(record, STATE(READY), NULL);
}

/* ---- the other copies ---- */

struct removals {
  const struct api_cache *cache;
  const char *copy;
  bool open;
};

static void check_removal(void *arg, const char *node, const Node__VolumeTask *task) {
  struct removals *removals = arg;
  if (task->kind != NODE__VOLUME_TASK_KIND__TASK_REMOVE || strcmp(task->copy, removals->copy) != 0 || !api_cache_node(removals->cache, node, NULL))
    return;
  const char *result = node_task_result(removals->cache, node, task->id);
  removals->open |= !result || *result || node_found_copy(removals->cache, node, task->copy);
}

static void check_snapshot_copy(struct round *r, const Model__VolumeRecord *cached, const Model__VolumeCopy *copy) {
  if (cached->operation && cached->operation->copy == copy->number)
    return;

  if (!copy->has_moment_ms || (copy->expires_ms && copy->expires_ms < r->edit->now_ms))
    volume_set_role(r->edit, volume_edit_record(r->edit, cached), copy->number, MODEL__COPY_ROLE__COPY_DISCARDED, false);
  else if (!api_cache_node(r->cache, PB_STR(copy->node), NULL) || node_has(r->cache, cached, copy) == 0)
    volume_drop_copy(volume_edit_record(r->edit, cached), copy->number);
}

static void check_other_copies(struct round *r, const Model__VolumeRecord *cached) {
  for (size_t i = 0; i < cached->n_copies; i++) {
    const Model__VolumeCopy *copy = cached->copies[i];
    if (copy->role == MODEL__COPY_ROLE__COPY_SNAPSHOT) {
      check_snapshot_copy(r, cached, copy);
      continue;
    }

    struct removals removals = {r->cache, PB_STR(copy->name), false};
    bool old = copy->role == MODEL__COPY_ROLE__COPY_OLD, discarded = copy->role == MODEL__COPY_ROLE__COPY_DISCARDED;
    if (discarded)
      volume_each_task(r->cache, cached, check_removal, &removals);
    /* A node that returns brings its copies back as found ones. */
    bool removed = !api_cache_node(r->cache, PB_STR(copy->node), NULL), whole = old || copy->role == MODEL__COPY_ROLE__COPY_STANDBY;
    if ((discarded && !removals.open) || (whole && (removed || node_has(r->cache, cached, copy) == 0)) ||
        (removed && copy->role == MODEL__COPY_ROLE__COPY_SPARE))
      volume_drop_copy(volume_edit_record(r->edit, cached), copy->number);
    else if (old && copy->expires_ms && copy->expires_ms < r->edit->now_ms && volume_is_reachable(r->cache, cached))
      volume_set_role(r->edit, volume_edit_record(r->edit, cached), copy->number, MODEL__COPY_ROLE__COPY_DISCARDED, false);
  }
}

/* ---- its users ---- */

/* Whether a service that is not per-node has its data in this slot. It keeps it while it has too few instances to tell. */
static bool has_data_in(const struct api_cache *cache, const Model__VolumeRecord *slot, const Model__Service *service) {
  struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
  uint32_t placed = 0;
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    if (instance->job || instance->desired != MODEL__DESIRED__DESIRED_RUN || !*PB_STR(instance->node))
      continue;
    if (strcmp(instance->node, slot->slot) == 0)
      return true;
    placed++;
  }
  return names_contain(slot->services, slot->n_services, service->name) && (!placed || placed < service->replicas);
}

static void follow_services(struct round *r, const Model__VolumeRecord *cached) {
  char **names = NULL;
  size_t count = 0, size = 0;
  struct spec_walk walk = specs_of_project(r->cache, cached->project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk)) && walk.service;)
    if (service_replicas_mode(walk.service) != MODEL__REPLICAS_MODE__REPLICAS_PER_NODE && spec_uses_volume(spec, cached->name) &&
        has_data_in(r->cache, cached, walk.service))
      ARRAY_PUSH(names, count, size) = xstrdup(walk.name);
  bool same = count == cached->n_services;
  for (size_t i = 0; same && i < count; i++)
    same = strcmp(names[i], cached->services[i]) == 0;
  if (same) {
    free_strings(names, count);
    return;
  }
  Model__VolumeRecord *record = volume_edit_record(r->edit, cached);
  free_strings(record->services, record->n_services);
  record->services = names;
  record->n_services = count;
}

/* unused_ms is 0 while a spec names the volume, and absent until one has: a volume that people have made for themselves is never collected. */
static void follow_names(struct round *r, const Model__VolumeRecord *cached, bool named, const struct usage *u) {
  bool only_a_name = cached->renamed_to || cached->storage == STORAGE(HOST_PATH) || (cached->state == STATE(LOST) && !cached->n_copies);
  if (named && (!cached->has_unused_ms || cached->unused_ms))
    PB_SET(volume_edit_record(r->edit, cached), unused_ms, 0);
  else if (!named && cached->has_unused_ms && !cached->unused_ms)
    PB_SET(volume_edit_record(r->edit, cached), unused_ms, r->edit->now_ms);
  else if (!named && only_a_name && !u->instances && cached->unused_ms < r->edit->now_ms - VOLUME_UNUSED_MS)
    forget(volume_edit_record(r->edit, cached));
}

/* ---- a round ---- */

static void check_record(struct round *r, const Model__VolumeRecord *cached, const char *id) {
  static const struct usage none;
  char name[VOLUME_ID_MAX];
  const struct usage *u = api_smap_has(&r->usages, id) ? api_smap_get(&r->usages, id) : &none;
  volume_id(name, cached->project, cached->name, "");
  check_other_copies(r, cached);
  if (!volume_exists(cached)) {
    check_abandoned(r, cached);
    if (cached->last_operation && cached->last_operation->ended_ms < r->edit->now_ms - RESULT_KEPT_MS) {
      Model__VolumeRecord *record = volume_edit_record(r->edit, cached);
      pb_free(record->last_operation);
      record->last_operation = NULL;
    }
    return;
  }
  if (cached->state == STATE(FILLING))
    check_filling(r, cached, u);
  else
    check_current(r, cached);
  volume_rank_late_option(r->edit, cached);
  follow_specs(r, cached, u);
  if (cached->unwritten && u->mounted) {
    Model__VolumeRecord *record = volume_edit_record(r->edit, cached);
    record->has_unwritten = record->unwritten = false;
  }
  if (cached->slot && !cached->member)
    follow_services(r, cached);
  follow_names(r, cached, api_smap_has(&r->named, name), u);
}

static int64_t phase_seen_ms(struct api_smap *seen, const Model__VolumeRecord *record, int64_t now_ms) {
  char key[KEY_MAX];
  snprintf(key, sizeof key, "%.63s/%d/%.128s", record->project, (int)record->operation->phase, PB_STR(record->operation->id));
  int64_t *seen_ms = api_smap_record(seen, key, sizeof *seen_ms);
  if (!*seen_ms || *seen_ms > now_ms) /* or the clock was set back */
    *seen_ms = now_ms;
  return *seen_ms;
}

static void step_operation(struct round *r, const Model__VolumeRecord *record, struct api_smap *seen) {
  struct volume_group group;
  if (volume_group_find(r->cache, record->project, PB_STR(record->operation->id), &group) && group.records[0] == record)
    volume_operation_step(r->edit, &group, phase_seen_ms(seen, record, r->edit->now_ms));
}

void volumes_reconcile(struct volume_edit *edit, struct api_smap *seen) {
  struct round r = {.edit = edit, .cache = edit->cache};
  const char *project = "";
  if (volumes_migrate(edit))
    return;
  struct api_records statuses = api_records(r.cache, API_NODE_STATUS), all = api_records_with_sandboxes(r.cache, API_VOLUMES);
  for (const Model__NodeStatus *status; (status = api_next(&statuses));)
    volumes_adopt_found(edit, status);
  if (cluster_is_held(r.cache) || image_volumes_adopt(edit))
    return;
  note_instances(&r);
  for (const Model__VolumeRecord *record; (record = api_next(&all)) && !volume_edit_is_full(edit);) {
    if (strcmp(project, PB_STR(record->project)) != 0)
      note_specs(&r, project = PB_STR(record->project));
    if (volume_edit_has(edit, record->project, record->name, record->slot))
      continue;
    if (volume_replacement(record))
      step_operation(&r, record, seen);
    else
      check_record(&r, record, all.key + strlen(KEY_VOLUMES));
  }
  api_smap_clear(&r.usages, free);
  api_smap_clear(&r.named, NULL);
}
