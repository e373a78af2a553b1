#include "orca-apiserver/state/volumes/volume_late_copy.h"

#include <string.h>

#include "common/bus/pb.h"

struct noted_copy {
  const Model__VolumeCopy *copy;
  const Model__CopyNote *note;
};

/* Returns NULL unless the copy's note is from a later activation than the active copy's. */
static const Model__CopyNote *later_note(const struct api_cache *cache, const Model__VolumeCopy *current, const Model__VolumeCopy *copy) {
  if (copy->role != MODEL__COPY_ROLE__COPY_OLD || !node_can_work(cache, PB_STR(copy->node)))
    return NULL;

  const Model__FoundCopy *found = node_found_copy(cache, copy->node, copy->name);
  const Model__CopyNote *note = found ? found->note : NULL;
  if (!note || note->ms <= current->since_ms)
    return NULL;

  bool is_sync_from_elsewhere = note->complete && strcmp(PB_STR(note->source), PB_STR(current->node)) != 0;
  return note->activated || is_sync_from_elsewhere ? note : NULL;
}

const Model__VolumeCopy *volume_late_copy(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__VolumeCopy *current = volume_current(record);
  if (!current || record->state != MODEL__VOLUME_STATE__VOLUME_READY || !volume_can_be_superseded(record))
    return NULL;

  struct noted_copy activated = {0}, synced = {0};
  for (size_t i = 0; i < record->n_copies; i++) {
    const Model__CopyNote *note = later_note(cache, current, record->copies[i]);
    if (!note)
      continue;

    struct noted_copy *newest = note->activated ? &activated : &synced;
    if (!newest->note || note->ms > newest->note->ms)
      *newest = (struct noted_copy){record->copies[i], note};
  }

  if (!activated.copy || !synced.copy)
    return activated.copy ? activated.copy : synced.copy;

  /* The source of a sync has at least its data. */
  bool was_replaced = synced.note->ms > activated.note->ms && strcmp(PB_STR(synced.note->source), activated.copy->node) != 0;
  return was_replaced ? synced.copy : activated.copy;
}
