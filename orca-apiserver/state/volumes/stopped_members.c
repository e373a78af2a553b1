#include "orca-apiserver/state/volumes/stopped_members.h"

#include "common/bus/pb.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

static bool is_replicated_postgres(const Model__Service *service, const Model__ServiceSpec *spec) {
  return service->replicas >= 2 && postgres_runs_patroni(spec);
}

const Model__Service *replicated_postgres_of(const struct api_cache *cache, const Model__VolumeRecord *volume) {
  const Model__Service *found = NULL;
  struct api_records all = api_records_of_project(cache, API_SERVICES, volume->project);

  for (const Model__Service *service; volume->member && (service = api_next(&all));) {
    const Model__ServiceSpec *spec = api_service_spec(cache, service);
    if (is_replicated_postgres(service, spec) && spec_uses_volume(spec, volume->name) && (!found || found->stopped))
      found = service;
  }
  return found;
}

/* A stop sets `updated_ms`. */
static bool was_restored_since_stop(const Model__Service *service, const Model__VolumeRecord *volume) {
  const Model__VolumeOperation *last = volume->last_operation;
  bool was_restored = last && last->work == MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE && !*PB_STR(last->error);
  return was_restored && service->stopped && volume->replaced_ms > service->updated_ms;
}

bool member_has_unused_restore(const struct api_cache *cache, const Model__VolumeRecord *volume) {
  const Model__Service *service = replicated_postgres_of(cache, volume);
  return service && was_restored_since_stop(service, volume);
}

static uint32_t find_missed_member(const struct api_cache *cache, const Model__Service *service, const char *name) {
  bool any_restored = false;
  uint32_t missed = 0;

  for (uint32_t member = 1; member <= service->replicas; member++) {
    const Model__VolumeRecord *volume = volume_of_member(cache, service->project, name, member);
    if (!volume || !volume_is_reachable(cache, volume))
      continue;

    if (was_restored_since_stop(service, volume))
      any_restored = true;
    else if (!missed && volume->reset_ms <= service->updated_ms)
      missed = member;
  }
  return any_restored ? missed : 0;
}

uint32_t member_missed_by_restore(const struct api_cache *cache, const Model__Service *service) {
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  if (!is_replicated_postgres(service, spec))
    return 0;

  uint32_t missed = 0;
  struct volume_use use;
  for (size_t at = 0; !missed && spec_next_volume(spec, &at, &use);)
    missed = find_missed_member(cache, service, use.name);
  return missed;
}
