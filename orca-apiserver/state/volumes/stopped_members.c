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

static bool was_reverted_at(const Model__VolumeRecord *volume, uint64_t mark) {
  return mark && volume->reverted_before_instance == mark;
}

static bool was_replaced_at(const Model__VolumeRecord *volume, uint64_t mark) {
  return mark && volume->replaced_before_instance == mark;
}

struct restore_round latest_restore_round(const struct api_cache *cache, const Model__Service *service, const char *name) {
  struct restore_round latest = {0};
  uint64_t mark = stop_mark(cache, service);

  for (uint32_t member = 1; member <= service->replicas; member++) {
    const Model__VolumeRecord *volume = volume_of_member(cache, service->project, name, member);
    if (!volume)
      continue;

    if (volume->restore_round > latest.number)
      latest.number = volume->restore_round;
    latest.is_open |= was_replaced_at(volume, mark);
    latest.is_open_restore |= was_replaced_at(volume, mark) && !volume->reset_ms;
  }
  return latest;
}

const Model__VolumeCopy *copy_before_round(const Model__VolumeRecord *volume, uint32_t round) {
  for (size_t i = 0; round && i < volume->n_copies; i++)
    if (volume->copies[i]->before_round == round)
      return volume->copies[i];
  return NULL;
}

/* Only a member's first replacement in a round replaces data that has run. */
static void join_round(Model__VolumeRecord *volume, struct restore_round latest) {
  uint32_t round = latest.is_open ? latest.number : latest.number + 1;
  Model__VolumeCopy *replaced = PB_BORROW(volume_current(volume));
  if (replaced && volume->restore_round != round)
    PB_SET(replaced, before_round, round);
  PB_SET(volume, restore_round, round);
}

void stopped_member_record_switch(const struct api_cache *cache, Model__VolumeRecord *volume, bool is_restore_or_reset) {
  const Model__Service *service = replicated_postgres_of(cache, volume);
  uint64_t mark = stop_mark(cache, service);
  if (!service || !mark)
    return;

  PB_SET(volume, reverted_before_instance, is_restore_or_reset ? 0 : mark);
  if (!is_restore_or_reset)
    return;

  join_round(volume, latest_restore_round(cache, service, volume->name));
  PB_SET(volume, replaced_before_instance, mark);
}

static uint32_t find_unrestored(const struct api_cache *cache, const Model__Service *service, const char *name) {
  uint64_t mark = stop_mark(cache, service);
  bool any_restored = false;
  uint32_t missed = 0;

  for (uint32_t member = 1; member <= service->replicas; member++) {
    const Model__VolumeRecord *volume = volume_of_member(cache, service->project, name, member);
    if (!volume || !volume_is_reachable(cache, volume))
      continue;

    if (was_replaced_at(volume, mark) && !was_reverted_at(volume, mark))
      any_restored |= !volume->reset_ms;
    else if (!missed)
      missed = member;
  }
  return any_restored ? missed : 0;
}

static uint32_t find_unreverted(const struct api_cache *cache, const Model__Service *service, const char *name) {
  uint32_t round = latest_restore_round(cache, service, name).number, missed = 0;
  uint64_t mark = stop_mark(cache, service);
  bool any_reverted = false;

  for (uint32_t member = 1; round && member <= service->replicas; member++) {
    const Model__VolumeRecord *volume = volume_of_member(cache, service->project, name, member);
    if (!volume || !volume_is_reachable(cache, volume) || volume->restore_round != round)
      continue;

    const Model__VolumeCopy *previous = copy_before_round(volume, round);
    bool is_empty = was_replaced_at(volume, mark) && volume->reset_ms;
    if (previous && previous == volume_current(volume))
      any_reverted |= was_reverted_at(volume, mark);
    else if (!is_empty && !missed)
      missed = member;
  }
  return any_reverted ? missed : 0;
}

typedef uint32_t find_member_fn(const struct api_cache *cache, const Model__Service *service, const char *name);

static uint32_t find_in_volumes(const struct api_cache *cache, const Model__Service *service, find_member_fn *find) {
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  if (!is_replicated_postgres(service, spec))
    return 0;

  uint32_t missed = 0;
  struct volume_use use;
  for (size_t at = 0; !missed && spec_next_volume(spec, &at, &use);)
    missed = find(cache, service, use.name);
  return missed;
}

uint32_t member_missed_by_restore(const struct api_cache *cache, const Model__Service *service) {
  return find_in_volumes(cache, service, find_unrestored);
}

uint32_t member_missed_by_revert(const struct api_cache *cache, const Model__Service *service) {
  return find_in_volumes(cache, service, find_unreverted);
}
