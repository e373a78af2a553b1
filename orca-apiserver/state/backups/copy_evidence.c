#include "orca-apiserver/state/backups/copy_evidence.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/volumes/volume_adoption.h"
#include "orca-apiserver/state/wanted_replicas.h"

/* ---- copies ---- */

const Model__FoundCopy *copy_reported(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(copy->node));
  return status && !node_is_gone(cache, copy->node) ? node_found_copy(cache, copy->node, copy->name) : NULL;
}

bool copy_is_snapshot(const Model__VolumeCopy *copy) {
  return copy->role == MODEL__COPY_ROLE__COPY_SNAPSHOT || volume_copy_has_snapshot_name(PB_STR(copy->name));
}

bool copy_is_candidate(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  return !copy->content_only && !copy_is_snapshot(copy) && copy_reported(cache, copy);
}

bool copy_is_in_use(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  return copy_is_candidate(cache, copy) && copy_reported(cache, copy)->in_use;
}

static bool was_found_during_hold(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  const Model__StorageState *state = api_record_at(cache, API_STORAGE, KEY_STORAGE, NULL);
  return state && copy->since_ms >= state->held_ms;
}

bool copy_is_untracked(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  return copy->role == MODEL__COPY_ROLE__COPY_OLD && !copy_is_snapshot(copy) && was_found_during_hold(cache, copy);
}

int64_t copy_created_ms(const Model__VolumeCopy *copy) {
  const char *name = PB_STR(copy->name);
  return *name == '-' ? strtoll(name + 1, NULL, 16) : 0;
}

/* A container that uses a copy makes the note of its sync obsolete. */
static const Model__CopyNote *copy_note(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  const Model__FoundCopy *found = copy_reported(cache, copy);
  return found && found->note && (found->note->activated || !found->in_use) ? found->note : NULL;
}

const Model__CopyNote *copy_last_sync(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  const Model__CopyNote *note = copy_note(cache, copy);
  return note && !note->activated ? note : NULL;
}

int64_t copy_activated_ms(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  const Model__CopyNote *note = copy_note(cache, copy);
  int64_t noted_ms = note && note->activated ? note->ms : 0;
  bool is_recorded = copy->role == MODEL__COPY_ROLE__COPY_CURRENT && !was_found_during_hold(cache, copy);
  return is_recorded ? MAX(noted_ms, copy->since_ms) : noted_ms;
}

int64_t copy_replaced_ms(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  int64_t activated_ms = copy_activated_ms(cache, copy), replaced_ms = INT64_MAX;

  for (size_t i = 0; activated_ms && i < record->n_copies; i++) {
    int64_t other_ms = copy_activated_ms(cache, record->copies[i]);
    if (other_ms > activated_ms)
      replaced_ms = MIN(replaced_ms, other_ms);
  }
  return replaced_ms;
}

const Model__CopyNote *node_last_complete_sync(const struct api_cache *cache, const Model__VolumeRecord *record, const char *node) {
  const Model__CopyNote *last = NULL;

  for (size_t i = 0; i < record->n_copies; i++) {
    const Model__CopyNote *sync = copy_last_sync(cache, record->copies[i]);
    if (sync && sync->complete && (!node || strcmp(record->copies[i]->node, node) == 0) && (!last || sync->ms > last->ms))
      last = sync;
  }
  return last;
}

/* ---- traces ---- */

static bool can_restore(const struct api_cache *cache, const Model__Backup *backup, const Model__VolumeRecord *record) {
  return backup_is_restorable(backup) && backup_has_volume(cache, backup, record->name, PB_STR(record->slot));
}

const Model__Backup *volume_newest_backup(const struct api_cache *cache, const Model__VolumeRecord *record) {
  struct api_records all = api_records_of_project(cache, API_BACKUPS, record->project);
  const Model__Backup *newest = NULL;

  for (const Model__Backup *b; (b = api_next(&all));)
    if (can_restore(cache, b, record) && backup_is_newer(b, newest))
      newest = b;
  return newest;
}

const Model__Backup *volume_preferred_backup(const struct api_cache *cache, const Model__VolumeRecord *record) {
  struct api_records all = api_records_of_project(cache, API_BACKUPS, record->project);
  const Model__Backup *best = NULL;

  for (const Model__Backup *b; (b = api_next(&all));)
    if (can_restore(cache, b, record) && backup_is_preferred(cache, b, best))
      best = b;
  return best;
}

/* Without node_started_ms, a backup may name the node that found it. Accepts NULL. */
static struct volume_use_trace backup_trace(const Model__Backup *backup) {
  if (!backup || !backup->found || !backup->node_started_ms)
    return (struct volume_use_trace){0};
  return (struct volume_use_trace){PB_STR(backup->node), backup->requested_ms, backup};
}

static struct volume_use_trace note_trace(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  const Model__CopyNote *note = copy_note(cache, copy);
  if (!note)
    return (struct volume_use_trace){0};
  return (struct volume_use_trace){note->activated ? copy->node : PB_STR(note->source), note->ms, NULL};
}

static struct volume_use_trace newest_note_trace(const struct api_cache *cache, const Model__VolumeRecord *record) {
  struct volume_use_trace newest = {0};

  for (size_t i = 0; i < record->n_copies; i++) {
    struct volume_use_trace trace = note_trace(cache, record->copies[i]);
    if (trace.ms > newest.ms)
      newest = trace;
  }
  return newest;
}

int64_t volume_last_note_ms(const struct api_cache *cache, const Model__VolumeRecord *record) {
  return newest_note_trace(cache, record).ms;
}

struct volume_use_trace volume_last_trace(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__VolumeCopy *current = volume_current(record);
  struct volume_use_trace last = newest_note_trace(cache, record);
  if (current && (!last.node || copy_activated_ms(cache, current) >= last.ms))
    last = (struct volume_use_trace){PB_STR(current->node), copy_activated_ms(cache, current), NULL};

  const Model__Backup *backup = volume_newest_backup(cache, record);
  if (!backup || backup->requested_ms < last.ms)
    return last;

  const char *node = backup_trace(backup).node;
  return (struct volume_use_trace){node ? node : last.node, backup->requested_ms, backup};
}

/* A node that completed a sync was connected, so it has missed no earlier change of the active copy. */
static int64_t active_since_ms(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  int64_t since_ms = copy_is_untracked(cache, copy) ? copy_created_ms(copy) : copy->since_ms;
  since_ms = MAX(since_ms, copy_activated_ms(cache, copy));

  const Model__CopyNote *sync = copy_is_in_use(cache, copy) ? node_last_complete_sync(cache, record, copy->node) : NULL;
  return sync ? MAX(since_ms, sync->ms) : since_ms;
}

static void backdate(struct volume_use_trace *trace, struct volume_use_trace other, int64_t after_ms) {
  if (other.node && other.ms > after_ms && strcmp(other.node, trace->node) == 0)
    trace->ms = MIN(trace->ms, other.ms);
}

struct volume_use_trace volume_trace_elsewhere(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy,
                                               enum volume_trace_kinds kinds) {
  const Model__StorageState *state = api_record_at(cache, API_STORAGE, KEY_STORAGE, NULL);
  if (!state || !volume_can_be_superseded(record))
    return (struct volume_use_trace){0};

  struct volume_use_trace backup = backup_trace(volume_newest_backup(cache, record)), newest = newest_note_trace(cache, record);
  bool backup_counts = backup.node && (kinds == TRACE_ANY || strcmp(backup.node, PB_STR(copy->node)) == 0);
  if (backup_counts && backup.ms >= newest.ms)
    newest = backup;

  int64_t after_ms = MAX(active_since_ms(cache, record, copy), state->saved_ms);
  if (!newest.node || newest.ms <= after_ms || strcmp(newest.node, PB_STR(copy->node)) == 0)
    return (struct volume_use_trace){0};

  /* Use the earliest time, so that the copy ranks below the other node's backup and copies. */
  backdate(&newest, backup, after_ms);
  backdate(&newest, backup_trace(volume_preferred_backup(cache, record)), after_ms);
  for (size_t i = 0; i < record->n_copies; i++)
    backdate(&newest, note_trace(cache, record->copies[i]), after_ms);
  return newest;
}

bool copy_was_replaced_before_backup(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  struct volume_use_trace preferred = backup_trace(volume_preferred_backup(cache, record));
  if (!preferred.node || strcmp(preferred.node, PB_STR(copy->node)) == 0 || preferred.ms <= copy_activated_ms(cache, copy))
    return false;

  return volume_trace_elsewhere(cache, record, copy, TRACE_ANY).backup != NULL;
}
