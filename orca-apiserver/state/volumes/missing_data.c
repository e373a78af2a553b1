#include "orca-apiserver/state/volumes/missing_data.h"

#include <string.h>

#include "common/bus/pb.h"

bool volume_has_planned_restore(const struct api_cache *cache, const Model__VolumeRecord *record) {
  struct api_records backups = api_records_of_project(cache, API_BACKUPS, record->project);

  for (const Model__Backup *backup; (backup = api_next(&backups));) {
    const Model__BackupUse *use = backup->restore;
    bool is_unfinished = use && (!use->ended_ms || *PB_STR(use->error));
    if (is_unfinished && names_contain(use->lost_volumes, use->n_lost_volumes, record->name) &&
        strcmp(PB_STR(backup->slot), PB_STR(record->slot)) == 0)
      return true;
  }
  return false;
}

bool volume_is_placeholder(const Model__VolumeRecord *record) {
  const Model__VolumeCopy *copy = volume_current(record);
  return copy && strcmp(PB_STR(copy->origin), VOLUME_ORIGIN_PLACEHOLDER) == 0;
}

const Model__VolumeRecord *instance_placeholder(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *spec) {
  struct volume_use use;

  for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
    const Model__VolumeRecord *record = volume_of_instance(cache, instance, use.name);
    if (volume_is_placeholder(record))
      return record;
  }
  return NULL;
}

bool job_awaits_data(const struct api_cache *cache, const Model__Instance *instance) {
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  const Model__ServiceSpec *spec = instance_spec(cache, instance);
  if (!instance->job || !status || status->phase != MODEL__PHASE__PHASE_WAITING || !spec || !spec->n_volumes)
    return false;

  for (size_t i = 0; i < spec->n_volumes; i++) {
    const Model__VolumeRecord *record = volume_of_instance(cache, instance, PB_STR(spec->volumes[i]->source));
    if (record && record->state == MODEL__VOLUME_STATE__VOLUME_LOST)
      return true;
  }
  return instance_placeholder(cache, instance, spec) != NULL;
}
