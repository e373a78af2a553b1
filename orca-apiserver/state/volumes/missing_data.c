#include "orca-apiserver/state/volumes/missing_data.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"

bool copy_is_placeholder(const Model__VolumeCopy *copy) {
  return copy && strcmp(PB_STR(copy->origin), VOLUME_ORIGIN_PLACEHOLDER) == 0;
}

bool copy_is_dated(const Model__VolumeCopy *copy) {
  return copy->doubt == MODEL__COPY_DOUBT__DOUBT_NONE || copy->doubt == MODEL__COPY_DOUBT__DOUBT_REACTIVATED;
}

bool copy_is_recovery_option(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  return copy->role == MODEL__COPY_ROLE__COPY_OLD && !copy_is_placeholder(copy) && node_can_work(cache, PB_STR(copy->node));
}

const Model__VolumeCopy *volume_best_option(const struct api_cache *cache, const Model__VolumeRecord *record, const char *node) {
  const Model__VolumeCopy *best = NULL;

  for (size_t i = 0; i < record->n_copies; i++) {
    const Model__VolumeCopy *copy = record->copies[i];
    bool is_option = copy_is_recovery_option(cache, copy) && (!node || strcmp(copy->node, node) == 0);
    if (is_option && (!best || volume_old_copy_rank(copy) > volume_old_copy_rank(best)))
      best = copy;
  }
  return best;
}

bool volume_is_placeholder(const Model__VolumeRecord *record) {
  return copy_is_placeholder(volume_current(record));
}

bool volume_awaits_choice(const Model__VolumeRecord *record) {
  return record && record->undecided && (record->state == MODEL__VOLUME_STATE__VOLUME_LOST || volume_is_placeholder(record));
}

void volume_why_unrestored(const Model__VolumeRecord *record, char out[VOLUME_TEXT]) {
  char id[VOLUME_ID_MAX];
  volume_record_id(id, record);
  if (volume_awaits_choice(record)) {
    snprintf(out, VOLUME_TEXT, "volume %.130s is empty until you choose its data: run `orcactl status` for the options", id);
    return;
  }

  snprintf(out, VOLUME_TEXT,
           "volume %.130s has not been restored yet: if its restore has failed, run `orcactl operations retry` or `orcactl backup restore`", id);
}

int volume_check_restored(const Model__VolumeRecord *record, struct err *err) {
  if (!volume_is_placeholder(record))
    return 0;

  char why[VOLUME_TEXT];
  volume_why_unrestored(record, why);
  return err_set(err, ERR_CONFLICT, "%s", why);
}

const Model__VolumeRecord *instance_placeholder(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *spec) {
  struct volume_use use;

  for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
    const Model__VolumeRecord *record = volume_of_instance(cache, instance, use.name);
    if (volume_is_placeholder(record) && (!use.path || strcmp(volume_home(record), PB_STR(instance->node)) == 0))
      return record;
  }
  return NULL;
}

bool job_awaits_data(const struct api_cache *cache, const Model__Instance *instance) {
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  const Model__ServiceSpec *spec = instance_spec(cache, instance);
  if (!instance->job || !status || status->phase != MODEL__PHASE__PHASE_WAITING || !spec)
    return false;

  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
    const Model__VolumeRecord *record = volume_of_instance(cache, instance, use.name);
    if (record && record->state == MODEL__VOLUME_STATE__VOLUME_LOST)
      return true;
  }
  return instance_placeholder(cache, instance, spec) != NULL;
}
