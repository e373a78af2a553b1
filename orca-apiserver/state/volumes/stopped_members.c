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

/* Every start takes new instance numbers, so the next number identifies a stop. Returns 0 unless the service is stopped. */
static uint64_t stop_mark(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = service && service->stopped ? api_cache_rollout(cache, service->project, service->name) : NULL;
  return rollout ? rollout->next_number : 0;
}

static bool was_replaced_at(const Model__VolumeRecord *volume, uint64_t mark) {
  return mark && volume->replaced_before_instance == mark;
}

void stopped_member_record_switch(const struct api_cache *cache, Model__VolumeRecord *volume, bool is_restore_or_reset) {
  if (!volume->member)
    return;

  uint64_t mark = stop_mark(cache, replicated_postgres_of(cache, volume));
  Model__VolumeCopy *replaced = PB_BORROW(volume_current(volume));
  if (replaced)
    PB_SET(replaced, never_ran, is_restore_or_reset && was_replaced_at(volume, mark));
  PB_SET(volume, replaced_before_instance, is_restore_or_reset ? mark : 0);
}

static uint32_t find_missed_member(const struct api_cache *cache, const Model__Service *service, const char *name) {
  bool any_restored = false;
  uint32_t missed = 0;

  for (uint32_t member = 1; member <= service->replicas; member++) {
    const Model__VolumeRecord *volume = volume_of_member(cache, service->project, name, member);
    if (!volume || !volume_is_reachable(cache, volume))
      continue;

    if (was_replaced_at(volume, stop_mark(cache, service)))
      any_restored |= !volume->reset_ms;
    else if (!missed)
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
