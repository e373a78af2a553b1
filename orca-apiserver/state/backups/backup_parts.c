#include "orca-apiserver/state/backups/backup_parts.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/roles.h"
#include "orca-apiserver/state/members.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "common/spec/engines/backup_rules.h"

/* ---- subjects ---- */

static void of_service(const struct api_cache *cache, const Model__Service *s, struct backup_subject *ret) {
  *ret = (struct backup_subject){PB_STR(s->project), PB_STR(s->name), s, api_service_spec(cache, s), s->created_ms};
}

static void of_job(const struct api_cache *cache, const Model__Job *job, struct backup_subject *ret) {
  *ret = (struct backup_subject){PB_STR(job->project), PB_STR(job->name), NULL, api_spec(cache, job->project, job->name, job->revision),
                                 job->created_ms};
}

bool backup_subject_find(const struct api_cache *cache, const char *project, const char *name, struct backup_subject *ret) {
  const Model__Service *service = api_cache_service(cache, project, name, NULL);
  const Model__Job *job = api_cache_job(cache, project, name, NULL);
  *ret = (struct backup_subject){.project = project, .name = name};
  if (service)
    of_service(cache, service, ret);
  else if (job)
    of_job(cache, job, ret);
  return ret->spec != NULL;
}

struct backup_subjects backup_subjects(const struct api_cache *cache) {
  return (struct backup_subjects){cache, api_records(cache, API_SERVICES), api_records(cache, API_JOBS)};
}

bool backup_is_by_command(const Model__ServiceSpec *spec) {
  return spec && spec->backup && spec->backup->n_command;
}

bool backup_is_of_preview(const struct api_cache *cache, const char *project) {
  return api_record(cache, API_PREVIEWS, project, NULL) != NULL;
}

bool backup_next_subject(struct backup_subjects *all, struct backup_subject *ret) {
  for (;;) {
    const Model__Service *service = api_next(&all->services);
    const Model__Job *job = service ? NULL : api_next(&all->jobs);
    if (service)
      of_service(all->cache, service, ret);
    else if (job)
      of_job(all->cache, job, ret);
    else
      return false;
    if (ret->spec && (ret->spec->n_volumes || (ret->spec->backup && ret->spec->backup->n_host_paths) || backup_is_by_command(ret->spec)) &&
        !(job && job->task) && !backup_is_of_preview(all->cache, ret->project))
      return true;
  }
}

bool backup_includes(const struct api_cache *cache, const struct backup_subject *subject, const char *volume) {
  const struct backup_rules rules = backup_rules_of(subject->spec);
  struct api_records services = api_records_of_project(cache, API_SERVICES, subject->project);
  for (const Model__Service *service; !subject->service && (service = api_next(&services));)
    if (api_spec_volume(api_service_spec(cache, service), volume))
      return false;
  return !backup_rules_exclude(&rules, volume);
}

/* ---- parts ---- */

const Model__Instance *backup_instance_on(const struct api_cache *cache, const char *project, const char *service, const char *node, bool loader) {
  struct api_records list = api_records_of(cache, API_INSTANCES, project, service);
  for (const Model__Instance *instance; (instance = api_next(&list));)
    if (!instance->job && instance->desired == MODEL__DESIRED__DESIRED_RUN && (bool)instance->loading == loader &&
        strcmp(PB_STR(instance->node), node) == 0)
      return instance;
  return NULL;
}

/* Another service may have slots under the name of this one's volume. */
static bool uses_slot(const struct api_cache *cache, const struct backup_subject *s, const Model__VolumeRecord *slot) {
  if (slot->member || s->spec->identity)
    return slot->member && s->spec->identity;
  return service_replicas_mode(s->service) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE || names_contain(slot->services, slot->n_services, s->name) ||
         backup_instance_on(cache, s->project, s->name, slot->slot, false) || !volume_exists(volume_get(cache, s->project, slot->name, "", NULL));
}

static bool has_record(const struct backup_part *part, const Model__VolumeRecord *record) {
  for (size_t i = 0; i < part->count; i++)
    if (part->volumes[i] == record)
      return true;
  return false;
}

static void gather(const struct api_cache *cache, const struct backup_subject *s, const char *slot, struct backup_part *part) {
  struct volume_use use;
  part->slot = slot;
  part->count = 0;
  for (size_t at = 0; s->spec && part->count < BACKUP_VOLUMES_MAX && spec_next_volume(s->spec, &at, &use);) {
    const Model__VolumeRecord *record = volume_get(cache, s->project, use.name, slot, NULL);
    bool included = use.volume ? backup_includes(cache, s, use.name) : spec_backs_up_host_path(s->spec, use.name);
    bool is_own = *slot ? record && uses_slot(cache, s, record) : !s->spec->identity || use.storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED;
    if (volume_exists(record) && !has_record(part, record) && included && is_own)
      part->volumes[part->count++] = record;
  }
}

static bool has_slots(const struct api_cache *cache, const struct backup_subject *s) {
  struct volume_use use;
  for (size_t at = 0; s->spec && spec_next_volume(s->spec, &at, &use);)
    if (volume_slots(cache, s->project, use.name).count)
      return true;
  return false;
}

/* The slot of a node that was removed is no part any more. */
bool backup_next_part(const struct api_cache *cache, const struct backup_subject *subject, struct backup_part *part) {
  size_t count;
  const struct api_smap_entry *nodes = api_cache_all(cache, API_NODES, &count);
  if (backup_is_by_command(subject->spec)) {
    bool first = !part->slot;
    part->slot = "";
    return first;
  }
  if (!part->slot) {
    gather(cache, subject, "", part);
    part->next_node = has_slots(cache, subject) ? 0 : count;
    if (part->count)
      return true;
  }
  while (spec_has_members(subject->spec)) {
    if (part->member >= members_wanted(cache, subject->service))
      return false;
    gather(cache, subject, member_slot(++part->member, MODEL__VOLUME_STORAGE__STORAGE_DOCKER, part->number), part);
    if (part->count)
      return true;
  }
  while (part->next_node < count) {
    const Model__Node *node = API_MSG(&nodes[part->next_node++], Model__Node);
    gather(cache, subject, PB_STR(node->name), part);
    if (part->count)
      return true;
  }
  return false;
}

const char *backup_volume_node(const struct api_cache *cache, const struct backup_subject *subject, const Model__VolumeRecord *volume) {
  const Model__VolumeCopy *current = volume_current(volume);
  const char *found = "";
  if (!current || *PB_STR(current->node))
    return volume_home(volume);
  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    if (!node_can_work(cache, node->name) || !node_takes_project(node, subject->project))
      continue;
    if (backup_instance_on(cache, subject->project, subject->name, node->name, false))
      return node->name;
    if (!*found && node_found_copy(cache, node->name, current->name))
      found = node->name;
  }
  return found;
}

const Model__Instance *backup_command_instance(const struct api_cache *cache, const struct backup_subject *subject) {
  struct api_records all = api_records_of(cache, API_INSTANCES, subject->project, subject->name);
  const Model__Instance *chosen = NULL;
  int64_t since_ms = INT64_MAX;
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (!status || instance->job || instance->loading || instance->desired != MODEL__DESIRED__DESIRED_RUN || !node_can_work(cache, instance->node))
      continue;
    const Model__NodeStatus *node = api_cache_node_status(cache, instance->node);
    if (spec_own_role(subject->spec) ? role_claim(instance, status, node, subject->name) != ROLE_FIRM : !status->ready)
      continue;
    if (!chosen || status->ready_since_ms < since_ms) {
      chosen = instance;
      since_ms = status->ready_since_ms;
    }
  }
  return chosen;
}
