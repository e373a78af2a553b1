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
    latest.has_revert |= was_reverted_at(volume, mark);
  }
  return latest;
}

const Model__VolumeCopy *copy_before_round(const Model__VolumeRecord *volume, uint32_t round) {
  for (size_t i = 0; round && i < volume->n_copies; i++)
    if (volume->copies[i]->before_round == round)
      return volume->copies[i];
  return NULL;
}

/* A revert sets the volume's replaced_ms and the replaced copy's since_ms to the same time. Later old copies come from moves. */
const Model__VolumeCopy *copy_for_redo(const Model__VolumeRecord *volume) {
  const Model__VolumeCopy *newest = NULL;

  for (size_t i = 0; i < volume->n_copies; i++) {
    const Model__VolumeCopy *copy = volume->copies[i];
    if (copy->role == MODEL__COPY_ROLE__COPY_OLD && copy->since_ms <= volume->replaced_ms && (!newest || copy->number > newest->number))
      newest = copy;
  }
  return newest && newest->since_ms == volume->replaced_ms ? newest : NULL;
}

/* After an earlier replacement or revert during this stop, the current copy is not the one that ran last. */
static void join_round(Model__VolumeRecord *volume, uint32_t round, uint64_t mark) {
  Model__VolumeCopy *replaced = PB_BORROW(volume_current(volume));
  if (replaced && volume->restore_round != round && !was_reverted_at(volume, mark))
    PB_SET(replaced, before_round, round);

  PB_SET(volume, restore_round, round);
  PB_SET(volume, replaced_before_instance, mark);
  PB_SET(volume, reverted_before_instance, 0);
}

void stopped_member_record_switch(const struct api_cache *cache, Model__VolumeRecord *volume, bool is_restore, bool is_reset) {
  const Model__Service *service = replicated_postgres_of(cache, volume);
  if (!service)
    return;

  uint64_t mark = stop_mark(cache, service);
  struct restore_round latest = latest_restore_round(cache, service, volume->name);
  if (!mark) {
    PB_SET(volume, restore_round, latest.number); /* the member copies the latest round's data from the others */
    PB_SET(volume, reverted_before_instance, 0);
    return;
  }

  /* During an undo, a reset replaces the revert of a member that has no old copy. */
  bool is_undoing = latest.has_revert && !latest.is_open;
  if (is_restore || (is_reset && !is_undoing))
    join_round(volume, latest.is_open ? latest.number : latest.number + 1, mark);
  else
    PB_SET(volume, reverted_before_instance, mark);
}

void member_record_move(Model__VolumeRecord *volume, uint32_t destination) {
  Model__VolumeCopy *from = PB_BORROW(volume_current(volume)), *to = PB_BORROW(volume_copy(volume, destination));
  if (!from || !to || from == to || !from->before_round)
    return;

  PB_SET(to, before_round, from->before_round);
  PB_SET(from, before_round, 0);
}

bool member_was_reset_during_undo(const Model__VolumeRecord *volume) {
  return volume->reset_ms && volume->reverted_before_instance;
}

bool member_was_reverted_during_stop(const struct api_cache *cache, const Model__Service *service, const Model__VolumeRecord *volume) {
  return was_reverted_at(volume, stop_mark(cache, service));
}

bool round_was_undone_before_stop(const struct api_cache *cache, const Model__Service *service, const char *name, uint32_t round) {
  uint64_t mark = stop_mark(cache, service);

  for (uint32_t member = 1; member <= service->replicas; member++) {
    const Model__VolumeRecord *volume = volume_of_member(cache, service->project, name, member);
    const Model__VolumeCopy *previous = volume ? copy_before_round(volume, round) : NULL;
    if (!previous || volume->reset_ms)
      return false;

    bool is_current = previous == volume_current(volume);
    bool was_just_replaced = !is_current && previous->since_ms == volume->replaced_ms;
    bool was_current = was_reverted_at(volume, mark) ? was_just_replaced : is_current;
    if (!was_current)
      return false;
  }
  return true;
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

/* Returns whether the member's last change was a revert that replaced its pre-restore copy with a newer copy. */
static bool was_redone(const Model__VolumeRecord *volume, uint32_t round) {
  const Model__VolumeCopy *previous = copy_before_round(volume, round);
  if (!previous || !volume->reverted_before_instance || volume->reset_ms)
    return false;

  return previous->since_ms == volume->replaced_ms && volume_current(volume)->number > previous->number;
}

static uint32_t find_unreverted(const struct api_cache *cache, const Model__Service *service, const char *name) {
  struct restore_round round = latest_restore_round(cache, service, name);
  uint64_t mark = stop_mark(cache, service);
  uint32_t missed = 0, missed_by_undo = 0, missed_by_redo = 0;
  bool any_undone = false, any_redone = false, any_other_data = false;

  for (uint32_t member = service->replicas; member >= 1; member--) {
    const Model__VolumeRecord *volume = volume_of_member(cache, service->project, name, member);
    const Model__VolumeCopy *current = volume && volume_is_reachable(cache, volume) ? volume_current(volume) : NULL;
    if (!current)
      continue;

    bool is_undone = current == copy_before_round(volume, round.number);
    bool is_redone = was_redone(volume, round.number);
    if (was_reverted_at(volume, mark)) {
      if (current->from_rollback)
        return 0;
      any_undone |= is_undone;
      any_redone |= is_redone;
      any_other_data |= !is_undone && !is_redone && !volume->reset_ms;
    } else if (!was_replaced_at(volume, mark)) {
      missed = member;
      if (!is_redone)
        missed_by_redo = member;
      if (!is_undone && volume->restore_round == round.number)
        missed_by_undo = member;
    }
  }

  if (any_other_data || (any_undone && any_redone))
    return missed;
  if (any_redone)
    return missed_by_redo;
  return any_undone ? missed_by_undo : 0;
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
