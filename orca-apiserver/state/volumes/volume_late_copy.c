#include "orca-apiserver/state/volumes/volume_late_copy.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/missing_data.h"

/* A copy with its last activation or complete sync. */
struct dated_copy {
  const Model__VolumeCopy *copy; /* NULL: there is no such evidence */
  int64_t ms;
  const char *source; /* of a sync; NULL for an activation */
};

static const Model__FoundCopy *available_copy(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  return node_can_work(cache, PB_STR(copy->node)) ? node_found_copy(cache, copy->node, copy->name) : NULL;
}

static struct dated_copy date_old_copy(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  const Model__FoundCopy *found = copy->role == MODEL__COPY_ROLE__COPY_OLD ? available_copy(cache, copy) : NULL;
  if (!found)
    return (struct dated_copy){0};

  const Model__CopyNote *note = found->note;
  if (note && note->activated)
    return (struct dated_copy){copy, note->ms, NULL};
  if (note && note->complete)
    return (struct dated_copy){copy, note->ms, PB_STR(note->source)};

  /* A volume that never had a second copy has no note. */
  if (!note && record->recovery && strcmp(PB_STR(record->recovery->copy), copy->name) == 0)
    return (struct dated_copy){copy, record->recovery->activated_ms, NULL};
  return (struct dated_copy){0};
}

/* Returns whether the copy has data from a later activation than that of the node's copy, which was active at `ms`. */
static bool supersedes(struct dated_copy dated, const char *node, int64_t ms) {
  return dated.ms > ms && (!dated.source || strcmp(dated.source, node) != 0);
}

/* Returns whether the copy has writes that the lost node accepted after the data that replaced its copy. */
static bool has_lost_writes(const Model__VolumeRecord *record, struct dated_copy dated) {
  const Model__VolumeRecovery *recovery = record->recovery;
  if (!recovery->lost || record->replaced_ms < recovery->ms)
    return false;

  if (dated.source)
    return dated.ms > recovery->used_ms;
  return strcmp(dated.copy->node, PB_STR(recovery->node)) == 0 && dated.ms >= recovery->activated_ms;
}

static bool is_late(const Model__VolumeRecord *record, struct dated_copy dated) {
  /* A state can also be restored without a hold, which records no recovery. */
  const Model__VolumeCopy *current = volume_current(record);
  if (supersedes(dated, PB_STR(current->node), current->since_ms))
    return true;

  const Model__VolumeRecovery *recovery = record->recovery;
  if (!recovery || !dated.copy->unseen)
    return false;
  return supersedes(dated, PB_STR(recovery->node), recovery->used_ms) || has_lost_writes(record, dated);
}

struct newest_copies {
  struct dated_copy activated, synced;
};

static void consider(struct newest_copies *newest, struct dated_copy dated) {
  struct dated_copy *rival = dated.source ? &newest->synced : &newest->activated;
  if (!rival->copy || dated.ms > rival->ms)
    *rival = dated;
}

static const Model__VolumeCopy *newest_of(const struct newest_copies *newest) {
  struct dated_copy activated = newest->activated, synced = newest->synced;
  if (!activated.copy || !synced.copy)
    return activated.copy ? activated.copy : synced.copy;

  /* The source of a sync has at least its data. */
  bool was_replaced = synced.ms > activated.ms && strcmp(synced.source, activated.copy->node) != 0;
  return was_replaced ? synced.copy : activated.copy;
}

const Model__VolumeCopy *volume_late_copy(const struct api_cache *cache, const Model__VolumeRecord *record) {
  if (!volume_current(record) || record->state != MODEL__VOLUME_STATE__VOLUME_READY)
    return NULL;
  if (!volume_can_be_superseded(record) || volume_awaits_choice(record))
    return NULL;

  struct newest_copies newest = {0};
  for (size_t i = 0; i < record->n_copies; i++) {
    struct dated_copy dated = date_old_copy(cache, record, record->copies[i]);
    if (dated.copy && is_late(record, dated))
      consider(&newest, dated);
  }
  return newest_of(&newest);
}

const Model__VolumeCopy *volume_last_noted_copy(const struct api_cache *cache, const Model__VolumeRecord *record, const char *node) {
  struct newest_copies newest = {0};

  for (size_t i = 0; i < record->n_copies; i++) {
    struct dated_copy dated = date_old_copy(cache, record, record->copies[i]);
    if (dated.copy && !copy_is_placeholder(dated.copy) && strcmp(dated.copy->node, node) == 0)
      consider(&newest, dated);
  }
  return newest_of(&newest);
}

void volume_dismiss_late_copies(const struct api_cache *cache, Model__VolumeRecord *record, int64_t decided_ms) {
  for (size_t i = 0; i < record->n_copies; i++) {
    Model__VolumeCopy *copy = record->copies[i];
    if (available_copy(cache, copy) && api_cache_node_status(cache, copy->node)->since_ms <= decided_ms)
      copy->has_unseen = copy->unseen = false;
  }
}
