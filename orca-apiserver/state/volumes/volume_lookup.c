#include "orca-apiserver/state/volumes/volume_lookup.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rules/spec_files.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/wanted_replicas.h"

const Model__VolumeRecord *volume_get(const struct api_cache *cache, const char *project, const char *name, const char *slot, uint64_t *mod) {
  char id[VOLUME_ID_MAX];
  volume_id(id, PB_STR(project), PB_STR(name), PB_STR(slot));
  return api_record(cache, API_VOLUMES, id, mod);
}

struct api_records volumes_of_project(const struct api_cache *cache, const char *project) {
  return api_records_of_project(cache, API_VOLUMES, project);
}

struct api_records volume_slots(const struct api_cache *cache, const char *project, const char *name) {
  char prefix[KEY_MAX];
  struct api_records records = {0};
  snprintf(prefix, sizeof prefix, KEY_VOLUMES "%s/%s@", project, name);
  records.list = api_smap_prefix(&cache->tables[API_VOLUMES], prefix, &records.count);
  return records;
}

const Model__VolumeRecord *volume_of_member(const struct api_cache *cache, const char *project, const char *name, uint32_t member) {
  char slot[MEMBER_SLOT_MAX];
  member_slot(member, MODEL__VOLUME_STORAGE__STORAGE_DOCKER, slot);
  return volume_for_member(volume_get(cache, project, name, "", NULL), volume_get(cache, project, name, slot, NULL), member);
}

const Model__VolumeRecord *volume_of_instance(const struct api_cache *cache, const Model__Instance *instance, const char *name) {
  const char *project = instance->project, *node = instance->node;
  if (instance->member)
    return volume_of_member(cache, project, name, instance->member);
  bool per_node = service_replicas_mode(api_cache_service(cache, project, instance->service, NULL)) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE;
  return volume_for_node(volume_get(cache, project, name, "", NULL), volume_get(cache, project, name, node, NULL), node, per_node);
}

uint32_t volume_slot_member(const struct api_cache *cache, const char *project, const char *name, const char *slot) {
  const Model__VolumeRecord *record = volume_get(cache, project, name, slot, NULL);
  uint32_t member = member_parse(PB_STR(slot));
  if (!member || volume_exists(record))
    return member ? record->member : 0;
  struct spec_walk walk = specs_of_project(cache, project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    if (spec_uses_volume(spec, name) && (spec->identity || service_replicas_mode(walk.service) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE))
      return spec->identity ? member : 0;
  return api_cache_node(cache, slot, NULL) ? 0 : member;
}

const Model__ServiceSpec *instance_spec(const struct api_cache *cache, const Model__Instance *instance) {
  return api_spec(cache, instance->project, instance->service, instance->revision);
}

/* ---- users ---- */

struct spec_walk specs_of_project(const struct api_cache *cache, const char *project) {
  return (struct spec_walk){
      .services = api_records_of_project(cache, API_SERVICES, project), .jobs = api_records_of_project(cache, API_JOBS, project), .cache = cache};
}

const Model__ServiceSpec *next_spec(struct spec_walk *walk) {
  const Model__ServiceSpec *spec;
  while ((walk->service = api_next(&walk->services))) {
    walk->name = PB_STR(walk->service->name);
    if ((spec = api_service_spec(walk->cache, walk->service)))
      return spec;
  }
  for (const Model__Job *job; (job = api_next(&walk->jobs));) {
    if (api_job_one_off(walk->cache, job) && api_task_has_ended(walk->cache, job))
      continue;

    walk->name = PB_STR(job->name);
    if ((spec = api_spec(walk->cache, job->project, job->name, job->revision)))
      return spec;
  }
  return NULL;
}

const Model__Volume *volume_definition(const struct api_cache *cache, const char *project, const char *name) {
  struct spec_walk walk = specs_of_project(cache, project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    if (api_spec_volume(spec, name))
      return api_spec_volume(spec, name);
  return NULL;
}

const char *volume_host_path(const struct api_cache *cache, const char *project, const char *name) {
  struct spec_walk walk = specs_of_project(cache, project);
  struct volume_use use;
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    for (size_t at = 0; spec_next_volume(spec, &at, &use);)
      if (strcmp(use.name, name) == 0)
        return use.path;
  return NULL;
}

const Model__Volume *volume_with_seed(const struct api_cache *cache, const char *project, const char *name) {
  struct spec_walk walk = specs_of_project(cache, project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));) {
    const Model__Volume *volume = api_spec_volume(spec, name);
    if (volume && volume->seed)
      return volume;
  }
  return NULL;
}

bool volume_awaits_seed(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__Volume *volume = record->state == MODEL__VOLUME_STATE__VOLUME_FILLING ? volume_with_seed(cache, record->project, record->name) : NULL;
  return volume && spec_seed_is_streamed(volume);
}

const char *volume_seed_conflict_of(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__VolumeCopy *current = volume_current(record);
  const Model__FoundCopy *found = current ? node_found_copy(cache, PB_STR(current->node), current->name) : NULL;
  const Model__Volume *volume = found && found->seed_conflict ? volume_with_seed(cache, record->project, record->name) : NULL;
  return volume ? found->seed_conflict : NULL;
}

const char *volume_first_user(const struct api_cache *cache, const Model__VolumeRecord *record) {
  struct spec_walk walk = specs_of_project(cache, PB_STR(record->project));
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    if (spec_uses_volume(spec, PB_STR(record->name)) && (!record->member || (spec->identity && record->member <= walk.service->replicas)))
      return walk.name;
  return "";
}

struct api_records volume_instances(const struct api_cache *cache, const Model__VolumeRecord *record) {
  return api_records_of_project(cache, API_INSTANCES, PB_STR(record->project));
}

const Model__Instance *next_volume_instance(const struct api_cache *cache, const Model__VolumeRecord *record, struct api_records *instances) {
  for (const Model__Instance *instance; (instance = api_next(instances));) {
    const char *node = PB_STR(instance->node);
    const Model__ServiceSpec *spec = *node ? instance_spec(cache, instance) : NULL;
    if (spec_uses_volume(spec, PB_STR(record->name)) && volume_of_instance(cache, instance, record->name) == record)
      return instance;
  }
  return NULL;
}

/* ---- nodes ---- */

bool copy_was_on_node(const Model__VolumeCopy *copy, const Model__FoundCopy *found, const char *node) {
  const Model__CopyNote *note = found->note;
  if (note && note->activated && strcmp(PB_STR(note->source), node) == 0)
    return true;

  return strcmp(PB_STR(copy->node), node) == 0 || (found->made_by && strcmp(found->made_by, node) == 0);
}

const char *node_task_result(const struct api_cache *cache, const char *node, const char *task) {
  const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node));
  for (size_t i = 0; status && status->storage && i < status->storage->n_results; i++)
    if (strcmp(PB_STR(status->storage->results[i]->id), task) == 0)
      return PB_STR(status->storage->results[i]->error);
  return NULL;
}

static bool is_earlier_release(const struct api_cache *cache, const char *node) {
  const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node));
  return status && status->version && !status->storage;
}

bool node_has_earlier_release(const struct api_cache *cache, const char *node) {
  struct api_records masters = api_records(cache, API_MASTERS);
  for (const Model__Master *master; (master = api_next(&masters));)
    if (is_earlier_release(cache, master->name) && !node_is_gone(cache, master->name))
      return true;
  return is_earlier_release(cache, node);
}

bool nodes_may_share_docker(const struct api_cache *cache, const char *a, const char *b) {
  const Model__Node *first = api_cache_node(cache, a, NULL), *second = api_cache_node(cache, b, NULL);
  return !*a || !*b || strcmp(a, b) == 0 || (first && second && !first->index && !second->index);
}

const Model__FoundCopy *node_found_copy(const struct api_cache *cache, const char *node, const char *copy) {
  const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node));
  const Model__NodeVolumes *found = status ? status->storage : NULL;
  for (size_t low = 0, high = found ? found->n_copies : 0; low < high;) { /* the gateway stores them sorted by name */
    size_t middle = (low + high) / 2;
    int order = strcmp(PB_STR(found->copies[middle]->name), PB_STR(copy));
    if (order == 0)
      return found->copies[middle];
    if (order < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return NULL;
}

bool node_can_work(const struct api_cache *cache, const char *node) {
  return api_cache_node(cache, PB_STR(node), NULL) && api_node_is_ready(cache, node) && api_cache_node_status(cache, node)->docker_ok;
}

bool node_is_gone(const struct api_cache *cache, const char *node) {
  const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node));
  return !api_cache_node(cache, PB_STR(node), NULL) || !status || (status->state != MODEL__NODE_STATE__NODE_READY && !status->machine_answers);
}

int instance_check_reachable(const struct api_cache *cache, const Model__Instance *instance, struct err *err) {
  if (!*PB_STR(instance->node) || !node_is_gone(cache, instance->node))
    return 0;

  return err_set(err, ERR_CONFLICT,
                 "%s/%s may still run on the unreachable node %s: bring the node back, or remove it with `orcactl node rm %s` (for a master, "
                 "`orcactl master rm`)",
                 instance->project, instance->service, instance->node, instance->node);
}

bool volume_is_reachable(const struct api_cache *cache, const Model__VolumeRecord *record) {
  if (!volume_current(record))
    return false;
  Model__VolumeState state = volume_replacement(record) ? record->operation->state_before : record->state;
  return state == MODEL__VOLUME_STATE__VOLUME_READY &&
         (record->storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED || !node_is_gone(cache, volume_home(record)));
}

bool volume_has_outlived_node(const struct api_cache *cache, const Model__VolumeRecord *record) {
  return record->slot && !record->member && !record->n_services && !api_cache_node(cache, record->slot, NULL);
}

bool cluster_is_held(const struct api_cache *cache) {
  const Model__StorageState *state = api_record_at(cache, API_STORAGE, KEY_STORAGE, NULL);
  return state && state->held_ms;
}
