#include "orca-apiserver/state/volumes/volume_late_copy.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/sandbox_name.h"
#include "orca-apiserver/state/volumes/missing_data.h"

#define EMPTY_DATA_MS 1 /* older than any data; 0 would mean that nothing was chosen */
#define REDEPLOY_PERIOD_MS (INT64_C(30) * 24 * 60 * 60 * 1000)

/* A copy with its last activation or complete sync. */
struct dated_copy {
  const Model__VolumeCopy *copy; /* NULL: there is no such evidence */
  const Model__FoundCopy *found;
  int64_t ms;
  const char *source; /* of a sync; NULL for an activation */
};

static const Model__FoundCopy *available_copy(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  return node_can_work(cache, PB_STR(copy->node)) ? node_found_copy(cache, copy->node, copy->name) : NULL;
}

static bool is_after_chosen_data(const Model__VolumeRecovery *recovery, int64_t ms) {
  return recovery->chosen_ms && ms > MAX(recovery->chosen_ms, recovery->discarded_ms) && ms < recovery->ms;
}

/* Returns whether the restored state shows that the copy was still active after the time of the chosen data. It was then the source of a move or
 * failover. has_data_after_backup() applies this rule to the copies that are reachable during the hold. */
static bool was_active_after_chosen_data(const Model__VolumeRecovery *recovery, const Model__VolumeCopy *copy) {
  return copy_is_dated(copy) && !copy_is_placeholder(copy) && is_after_chosen_data(recovery, copy->since_ms);
}

static struct dated_copy date_old_copy(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  const Model__FoundCopy *found = copy->role == MODEL__COPY_ROLE__COPY_OLD ? available_copy(cache, copy) : NULL;
  if (!found)
    return (struct dated_copy){0};

  const Model__CopyNote *note = found->note;
  if (note && note->activated)
    return (struct dated_copy){copy, found, note->ms, NULL};
  if (note && note->complete)
    return (struct dated_copy){copy, found, note->ms, PB_STR(note->source)};

  if (note || !record->recovery)
    return (struct dated_copy){0};

  /* A volume's first copy may have no note. */
  if (strcmp(PB_STR(record->recovery->copy), copy->name) == 0)
    return (struct dated_copy){copy, found, record->recovery->activated_ms, NULL};
  if (was_active_after_chosen_data(record->recovery, copy))
    return (struct dated_copy){copy, found, 0, NULL};
  return (struct dated_copy){0};
}

/* Returns whether the copy has data from a later activation than that of the node's copy, which was active at `ms`. */
static bool supersedes(struct dated_copy dated, const char *node, int64_t ms) {
  return dated.ms > ms && (!dated.source || strcmp(dated.source, node) != 0);
}

/* Returns whether the copy was the active one when its node was lost. */
static bool is_lost_copy(const Model__VolumeRecovery *recovery, struct dated_copy dated) {
  return !dated.source && copy_was_on_node(dated.copy, dated.found, PB_STR(recovery->node)) && dated.ms >= recovery->activated_ms;
}

/* Returns whether the copy has writes that are missing from the data that replaced the lost copy. */
static bool has_lost_writes(const Model__VolumeRecord *record, struct dated_copy dated) {
  const Model__VolumeRecovery *recovery = record->recovery;
  bool is_kept = volume_current(record) && MAX(record->created_ms, record->replaced_ms) < recovery->ms;
  if (!recovery->lost || is_kept)
    return false;

  if (is_after_chosen_data(recovery, dated.ms))
    return true;
  if (dated.source)
    return dated.ms > recovery->used_ms;
  return is_lost_copy(recovery, dated) || was_active_after_chosen_data(recovery, dated.copy);
}

/* Returns when the active copy was last activated. The node may report a later time than a record that was restored from a backup. */
static int64_t last_activation_ms(const struct api_cache *cache, const Model__VolumeCopy *current) {
  const Model__FoundCopy *found = node_found_copy(cache, PB_STR(current->node), current->name);
  bool is_noted = found && found->note && found->note->activated;
  return is_noted ? MAX(current->since_ms, found->note->ms) : current->since_ms;
}

static bool is_late(const struct api_cache *cache, const Model__VolumeRecord *record, struct dated_copy dated) {
  /* A state can also be restored without a hold, which records no recovery. */
  const Model__VolumeCopy *current = volume_current(record);
  if (current && supersedes(dated, PB_STR(current->node), last_activation_ms(cache, current)))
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
  bool was_replaced = synced.ms > activated.ms && !copy_was_on_node(activated.copy, activated.found, synced.source);
  return was_replaced ? synced.copy : activated.copy;
}

static const Model__VolumeCopy *newest_late_copy(const struct api_cache *cache, const Model__VolumeRecord *record) {
  struct newest_copies newest = {0};

  for (size_t i = 0; volume_can_be_superseded(record) && i < record->n_copies; i++) {
    struct dated_copy dated = date_old_copy(cache, record, record->copies[i]);
    if (dated.copy && is_late(cache, record, dated))
      consider(&newest, dated);
  }
  return newest_of(&newest);
}

const Model__VolumeCopy *volume_late_copy(const struct api_cache *cache, const Model__VolumeRecord *record) {
  if (!volume_current(record) || record->state != MODEL__VOLUME_STATE__VOLUME_READY || volume_awaits_choice(record))
    return NULL;
  return newest_late_copy(cache, record);
}

/* Returns a date that ranks the copy above the volume's other options, or its own date if it ranks first already. */
static int64_t first_rank_ms(const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  int64_t ms = MAX(copy->since_ms, record->recovery->used_ms + 1);

  for (size_t i = 0; i < record->n_copies; i++)
    if (record->copies[i] != copy && record->copies[i]->role == MODEL__COPY_ROLE__COPY_OLD)
      ms = MAX(ms, volume_old_copy_rank(record->copies[i]) + 1);
  return ms;
}

void volume_rank_late_option(struct volume_edit *edit, const Model__VolumeRecord *cached) {
  const Model__VolumeCopy *late = volume_awaits_choice(cached) && cached->recovery ? newest_late_copy(edit->cache, cached) : NULL;
  if (!late)
    return;

  /* An activated copy may have received writes until the recovery. */
  struct dated_copy dated = date_old_copy(edit->cache, cached, late);
  int64_t since_ms = MAX(first_rank_ms(cached, late), dated.source ? dated.ms : cached->recovery->ms);
  if (late->since_ms == since_ms && late->doubt == MODEL__COPY_DOUBT__DOUBT_UNDATED)
    return;

  Model__VolumeCopy *copy = PB_BORROW(volume_copy(volume_edit_record(edit, cached), late->number));
  PB_SET(copy, since_ms, since_ms);
  PB_SET(copy, doubt, MODEL__COPY_DOUBT__DOUBT_UNDATED);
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

/* A revert to a returned copy adds its evidence, so that older copies are not reported when they return. */
static void update_recovery(Model__VolumeRecovery *recovery, struct dated_copy dated) {
  if (supersedes(dated, PB_STR(recovery->node), recovery->used_ms)) {
    /* A note keeps the node's name from before a rename. */
    const Model__CopyNote *note = dated.found->note;
    api_set_text(&recovery->node, note ? PB_STR(note->source) : dated.copy->node);
    PB_SET(recovery, used_ms, dated.ms);
    PB_SET(recovery, lost, dated.source != NULL);
  } else if (dated.source) {
    PB_SET(recovery, used_ms, MAX(recovery->used_ms, dated.ms));
  } else if (is_lost_copy(recovery, dated)) {
    PB_SET(recovery, lost, false);
  }
}

static int64_t chosen_data_ms(const Model__VolumeRecord *record, struct dated_copy dated) {
  const Model__VolumeOperation *operation = record->operation;
  if (operation->backup_ms)
    return operation->backup_ms;
  if (dated.source)
    return dated.ms;
  return MAX(volume_copy(record, operation->copy)->since_ms, dated.ms);
}

void volume_record_chosen_data(const struct api_cache *cache, Model__VolumeRecord *record, bool starts_empty) {
  Model__VolumeRecovery *recovery = record->recovery;
  if (!recovery)
    return;

  const Model__VolumeCopy *copy = volume_copy(record, record->operation->copy);
  assert(copy);
  struct dated_copy dated = date_old_copy(cache, record, copy);
  bool is_first_choice_empty = starts_empty && !recovery->chosen_ms;
  PB_SET(recovery, chosen_ms, is_first_choice_empty ? EMPTY_DATA_MS : chosen_data_ms(record, dated));

  if (dated.copy && dated.ms < recovery->ms)
    update_recovery(recovery, dated);
}

/* Returns whether the volume was created after the last recovery, and may therefore replace a volume that the restored state lacked. */
static bool may_be_deployed_again(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t released_ms) {
  bool is_temporary = project_is_sandbox(record->project) || api_record(cache, API_PREVIEWS, record->project, NULL);
  return released_ms && record->created_ms >= released_ms && !is_temporary && volume_can_be_superseded(record);
}

void volume_record_missed_recovery(const struct api_cache *cache, Model__VolumeRecord *record, const Model__VolumeCopy *copy,
                                   const Model__CopyNote *note) {
  const Model__StorageState *state = api_record_at(cache, API_STORAGE, KEY_STORAGE, NULL);
  if (record->recovery || !state || !may_be_deployed_again(cache, record, state->released_ms))
    return;
  if (note && note->ms >= state->released_ms)
    return;

  /* A copy without a note has no date. Accept only a first copy, because others may be incomplete, and only if the volume was created soon
   * after the recovery. */
  char first_copy[VOLUME_COPY_MAX];
  volume_plain_copy(first_copy, record->project, record->name);
  if (!note && (strcmp(copy->name, first_copy) != 0 || record->created_ms - state->released_ms >= REDEPLOY_PERIOD_MS))
    return;

  bool is_active = copy == volume_current(record);
  Model__VolumeRecovery *recovery = record->recovery = pb_new(&model__volume_recovery__descriptor);
  recovery->node = xstrdup(note ? PB_STR(note->source) : PB_STR(copy->node));
  recovery->copy = xstrdup(first_copy);
  PB_SET(recovery, ms, state->released_ms);
  PB_SET(recovery, lost, !is_active || (note && !note->activated));
  PB_SET(recovery, used_ms, is_active && note && (note->activated || note->complete) ? note->ms : 0);
}

void volume_record_return(const struct api_cache *cache, Model__VolumeRecord *record) {
  Model__VolumeCopy *current = PB_BORROW(volume_current(record));
  assert(current);
  current->has_unseen = current->unseen = false;

  const Model__FoundCopy *found = node_found_copy(cache, current->node, current->name);
  if (!record->recovery || !found || current->since_ms >= record->recovery->ms)
    return;

  /* Ignore an activation time after the recovery: the node was unreachable then, so that time indicates clock skew. */
  int64_t activated_ms = last_activation_ms(cache, current);
  if (activated_ms < record->recovery->ms)
    PB_SET(current, since_ms, activated_ms);
  update_recovery(record->recovery, (struct dated_copy){current, found, current->since_ms, NULL});
}

bool volume_copy_predates_chosen_data(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  const Model__VolumeRecovery *recovery = record->recovery;
  if (!recovery || record->reset_ms)
    return false;

  struct dated_copy dated = date_old_copy(cache, record, copy);
  if (dated.source)
    return dated.ms < recovery->chosen_ms;

  bool was_replaced = dated.copy && dated.ms < recovery->used_ms && !copy_was_on_node(copy, dated.found, PB_STR(recovery->node));
  return (was_replaced ? MIN(copy->since_ms, recovery->used_ms - 1) : copy->since_ms) < recovery->chosen_ms;
}

void volume_dismiss_late_copies(const struct api_cache *cache, Model__VolumeRecord *record, int64_t decided_ms) {
  for (size_t i = 0; i < record->n_copies; i++) {
    Model__VolumeCopy *copy = record->copies[i];
    if (available_copy(cache, copy) && api_cache_node_status(cache, copy->node)->since_ms <= decided_ms)
      copy->has_unseen = copy->unseen = false;
  }
}
