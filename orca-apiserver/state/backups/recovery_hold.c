#include "orca-apiserver/state/backups/recovery_hold.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_adoption.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define ROLE(name) MODEL__COPY_ROLE__COPY_##name
#define DOUBT(name) MODEL__COPY_DOUBT__DOUBT_##name
#define REASON_UNDECIDED "the restored state cannot tell which copy or backup has the newest data"
#define ORDER_MARGIN_MS 1000 /* exceeds the differences that order copies */

/* ---- the start of the hold ---- */

static void put_hold(const struct api_cache *cache, int64_t held_ms, int64_t saved_ms, int64_t released_ms, struct storec_txn *txn) {
  uint64_t mod;
  const Model__StorageState *stored = api_record_at(cache, API_STORAGE, KEY_STORAGE, &mod);
  Model__StorageState state = stored ? *stored : (Model__StorageState)MODEL__STORAGE_STATE__INIT;

  state.has_held_ms = state.has_saved_ms = held_ms != 0;
  state.held_ms = held_ms;
  state.saved_ms = saved_ms;
  state.has_released_ms = released_ms != 0;
  state.released_ms = released_ms;
  api_put_at(txn, KEY_STORAGE, mod, &state.base);
}

/* Ignores the scheduler's events, because the scheduler may write new ones before the hold starts. */
static int64_t last_event_ms(const struct api_cache *cache, int64_t now_ms) {
  size_t count;
  const struct api_smap_entry *events = api_cache_all(cache, API_HISTORY_APISERVER, &count);

  for (size_t i = count; i > 0; i--) {
    const struct api_object *object = events[i - 1].value;
    AUTO_PB Model__Event *event = (Model__Event *)(void *)pb_unpack(&model__event__descriptor, object->bytes, object->len, NULL);
    if (event && event->ms <= now_ms)
      return event->ms;
  }
  return 0;
}

/* A cluster backup contains its own request. Call this before the scan adds backups that the state never knew. */
static int64_t last_change_ms(const struct api_cache *cache, int64_t now_ms) {
  struct api_records backups = api_records(cache, API_BACKUPS);
  int64_t last_ms = last_event_ms(cache, now_ms);

  for (const Model__Backup *backup; (backup = api_next(&backups));)
    if (backup_is_cluster(backup) && !backup->found && backup->requested_ms <= now_ms)
      last_ms = MAX(last_ms, backup->requested_ms);
  return last_ms;
}

void volumes_hold_cluster(const struct api_cache *cache, int64_t now_ms, struct storec_txn *txn) {
  struct api_records all = api_records(cache, API_NODE_STATUS);

  for (const Model__NodeStatus *stored; (stored = api_next(&all));) {
    if (!stored->storage)
      continue;

    /* Clear the node's volume list, which may be stale. Keep the capability flags, because a node without them is treated as an earlier release. */
    Model__NodeVolumes unknown = MODEL__NODE_VOLUMES__INIT;
    unknown.has_seeds = stored->storage->has_seeds;
    unknown.seeds = stored->storage->seeds;
    unknown.has_rsync = stored->storage->has_rsync;
    unknown.rsync = stored->storage->rsync;

    Model__NodeStatus status = *stored; /* shares its texts */
    status.storage = &unknown;
    api_put_at(txn, all.key, all.mod, &status.base);
  }

  put_hold(cache, now_ms, last_change_ms(cache, now_ms), 0, txn);
}

/* ---- the outcome for a volume ---- */

static bool has_later_activation(const struct api_cache *cache, const Model__VolumeCopy *copy) {
  return copy_activated_ms(cache, copy) > copy->since_ms;
}

/* An old copy has the data up to a move or failover. A restore, revert or reset discards it deliberately. */
static bool has_data_after_backup(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  const Model__CopyNote *sync = copy_last_sync(cache, copy);
  bool is_complete = sync ? sync->complete : copy->role == ROLE(OLD) && copy_is_dated(copy);
  int64_t data_ms = sync ? sync->ms : copy->since_ms;
  if (!is_complete || data_ms <= record->replaced_ms || !volume_can_be_superseded(record))
    return false;

  const Model__Backup *backup = volume_preferred_backup(cache, record);
  return !backup || data_ms > backup->requested_ms;
}

/* Returns whether the copy may have newer data than the recorded copy or, if its node is lost, than the backup that would replace it. */
static bool may_be_newer(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  const Model__VolumeCopy *current = volume_current(record);
  bool home_answers = current && !node_is_gone(cache, current->node);
  if (home_answers || copy->role == ROLE(NEW) || copy_is_untracked(cache, copy))
    return true;

  bool is_newer_than_backup = has_later_activation(cache, copy) && !copy_was_replaced_before_backup(cache, record, copy);
  return is_newer_than_backup || has_data_after_backup(cache, record, copy);
}

/* The state cannot tell that a volume deployed after it is shared. */
static bool may_be_shared(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *a, const Model__VolumeCopy *b) {
  bool is_local = copy_reported(cache, a)->local || copy_reported(cache, b)->local;
  return !is_local && strcmp(a->name, b->name) == 0 && !volume_definition(cache, record->project, record->name);
}

/* Returns a node other than the copy's that uses its own copy of the volume, or NULL. One of the two has missed a failover, restore or revert. */
static const char *other_user_node(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  for (size_t i = 0; volume_can_be_superseded(record) && i < record->n_copies; i++) {
    const Model__VolumeCopy *other = record->copies[i];
    if (copy_is_in_use(cache, other) && strcmp(other->node, copy->node) != 0 && !may_be_shared(cache, record, copy, other))
      return other->node;
  }
  return NULL;
}

/* A node that was powered off restarts its containers on a copy that has been replaced. */
static struct volume_use_trace superseding_trace(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  /* An undated failover or move may have followed the last backup. It would have started a new sync at once. */
  bool was_active = copy->role == ROLE(CURRENT) || (copy->role == ROLE(OLD) && !copy_is_untracked(cache, copy));
  return volume_trace_elsewhere(cache, record, copy, was_active || copy_activated_ms(cache, copy) ? TRACE_ANY : TRACE_NOTE);
}

/* Prefers the copy that a container uses. The user must choose if several nodes use a copy, or if none does and several copies may be the newest. */
static struct volume_outcome choose_copy(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__VolumeCopy *current = volume_current(record), *used = NULL, *rival = NULL;

  for (size_t i = 0; i < record->n_copies; i++) {
    const Model__VolumeCopy *copy = record->copies[i];
    assert(copy);
    if (!copy_is_candidate(cache, copy))
      continue;

    if (copy_is_in_use(cache, copy) && (!used || copy == current))
      used = copy;
    if (copy != current && may_be_newer(cache, record, copy))
      rival = copy;
  }

  const Model__VolumeCopy *best = used ? used : current;
  if (!best || !copy_reported(cache, best))
    return (struct volume_outcome){.node = rival ? rival->node : NULL, .undecided = rival != NULL};

  struct volume_use_trace later = superseding_trace(cache, record, best);
  const char *also_used_on = other_user_node(cache, record, best);
  if (later.node || also_used_on || (rival && !used))
    return (struct volume_outcome){.node = best->node, .undecided = true, .later_use = later, .also_used_on = also_used_on};
  return (struct volume_outcome){.node = best->node, .copy = best};
}

struct volume_outcome volume_hold_outcome(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const char *home = volume_home(record);
  if (!volume_exists(record))
    return (struct volume_outcome){0};

  struct volume_outcome outcome = choose_copy(cache, record);
  if (record->storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED)
    outcome.node = "";
  else if (record->storage != MODEL__VOLUME_STORAGE__STORAGE_DOCKER || node_has_earlier_release(cache, home))
    outcome.node = node_is_gone(cache, home) ? NULL : home;
  return outcome;
}

/* ---- the dates of copies ---- */

/* `status` and `volume revert` rank copies and backups by date. A copy gets the latest time at which its data can end. Differences of a few
 * milliseconds order the copies that have the same limit. */

struct dating {
  const struct api_cache *cache;
  const Model__VolumeRecord *record;
  const struct volume_outcome *outcome;
  int64_t now_ms; /* later than every note, even if the lost master's clock was ahead */
};

/* Orders untracked copies. An idle one may be the target of a later sync. */
static bool ranks_above(const struct api_cache *cache, const Model__VolumeCopy *copy, const Model__VolumeCopy *other) {
  if (copy_is_in_use(cache, copy) != copy_is_in_use(cache, other))
    return copy_is_in_use(cache, copy);
  return copy_created_ms(copy) > copy_created_ms(other);
}

static int64_t below_untracked_ms(const Model__VolumeRecord *record, int64_t limit_ms) {
  return limit_ms - (int64_t)record->n_copies - 1;
}

static int64_t untracked_copy_end_ms(const struct dating *dating, const Model__VolumeCopy *copy) {
  const Model__VolumeRecord *record = dating->record;
  struct volume_use_trace later = volume_trace_elsewhere(dating->cache, record, copy, TRACE_ANY);
  int64_t end_ms = (later.node ? later.ms : dating->now_ms) - 1;

  for (size_t i = 0; i < record->n_copies; i++)
    end_ms -= copy_is_untracked(dating->cache, record->copies[i]) && ranks_above(dating->cache, record->copies[i], copy);

  bool ranks_below_all_in_use = dating->outcome->also_used_on && !copy_is_in_use(dating->cache, copy);
  return ranks_below_all_in_use ? below_untracked_ms(record, end_ms) : end_ms;
}

static bool is_sync_copy(const Model__VolumeCopy *copy) {
  return copy->role == ROLE(STANDBY) || copy->role == ROLE(SPARE);
}

/* After a revert, move or failover, backups and syncs come from the node of the activated copy. */
static bool is_on_later_node(const Model__VolumeCopy *copy, const struct volume_outcome *outcome) {
  return outcome->later_use.node && strcmp(outcome->later_use.node, PB_STR(copy->node)) == 0;
}

/* Returns whether a copy that is inactive in the restored state has evidently been activated since. */
static bool was_activated(const struct api_cache *cache, const Model__VolumeCopy *copy, const struct volume_outcome *outcome) {
  if (has_later_activation(cache, copy))
    return copy->role != ROLE(CURRENT);
  if (copy->role == ROLE(CURRENT) || !copy_is_in_use(cache, copy))
    return false;

  /* Beside the active copy, a new one is used only by the loader of an unfinished restore. */
  bool has_replaced_active = copy->role == ROLE(NEW) && outcome->also_used_on;
  return is_sync_copy(copy) || has_replaced_active || is_on_later_node(copy, outcome);
}

/* An untracked copy in use, or one that was synced from elsewhere, was activated even later. */
static int64_t activated_copy_end_ms(const struct dating *dating, const Model__VolumeCopy *copy) {
  const Model__VolumeRecord *record = dating->record;
  struct volume_use_trace later = superseding_trace(dating->cache, record, copy);
  if (later.node && (!later.backup || has_later_activation(dating->cache, copy)))
    return later.ms - 1;

  for (size_t i = 0; i < record->n_copies; i++)
    if (copy_is_untracked(dating->cache, record->copies[i]) && copy_is_in_use(dating->cache, record->copies[i]))
      return below_untracked_ms(record, dating->now_ms) + 1;
  return dating->now_ms;
}

/* The recorded copy ranks below what has probably replaced it. */
static int64_t current_copy_end_ms(const struct dating *dating) {
  const Model__VolumeRecord *record = dating->record;
  const Model__VolumeCopy *current = volume_current(record);
  struct volume_use_trace later = current ? superseding_trace(dating->cache, record, current) : (struct volume_use_trace){0};
  if (later.node)
    return below_untracked_ms(record, later.ms);

  for (size_t i = 0; i < record->n_copies; i++) {
    const Model__VolumeCopy *copy = record->copies[i];
    bool may_be_successor = copy_is_untracked(dating->cache, copy) && !volume_trace_elsewhere(dating->cache, record, copy, TRACE_ANY).node;
    if (may_be_successor || was_activated(dating->cache, copy, dating->outcome))
      return below_untracked_ms(record, dating->now_ms);
  }
  return dating->now_ms;
}

static int64_t data_end_ms(const struct dating *dating, const Model__VolumeCopy *copy) {
  const Model__VolumeRecord *record = dating->record;
  if (copy_is_untracked(dating->cache, copy))
    return untracked_copy_end_ms(dating, copy);
  if (copy->role == ROLE(CURRENT))
    return current_copy_end_ms(dating);
  if (was_activated(dating->cache, copy, dating->outcome))
    return activated_copy_end_ms(dating, copy);
  if (copy->role == ROLE(OLD))
    return copy->since_ms;

  /* After a failover to this node, later syncs come from it. Any other later sync has gone to another copy. */
  const Model__CopyNote *noted = is_sync_copy(copy) ? node_last_complete_sync(dating->cache, record, NULL) : NULL;
  bool has_later_sync = noted && noted->ms > copy->moment_ms;
  bool is_source = has_later_sync && strcmp(PB_STR(noted->source), PB_STR(copy->node)) == 0;

  int64_t spare_ms = copy->role == ROLE(SPARE);
  if (has_later_sync && !is_source)
    return below_untracked_ms(record, noted->ms) - spare_ms;
  if (is_source || (is_sync_copy(copy) && is_on_later_node(copy, dating->outcome)))
    return below_untracked_ms(record, dating->now_ms) - spare_ms;

  /* Syncs that worked have continued after the state was saved. */
  if (is_sync_copy(copy) && record->standby && !record->standby->failures)
    return current_copy_end_ms(dating) - 1 - spare_ms;
  return copy->moment_ms ? copy->moment_ms : copy->since_ms;
}

/* ---- the end of the hold ---- */

static Model__CopyDoubt doubt_about(const struct api_cache *cache, const Model__VolumeCopy *copy, const struct volume_outcome *outcome) {
  if (copy->role == ROLE(CURRENT) || was_activated(cache, copy, outcome))
    return DOUBT(UNDATED);
  if (copy->role != ROLE(OLD))
    return DOUBT(INCOMPLETE);
  return outcome->undecided && copy->doubt == DOUBT(NONE) ? DOUBT(REACTIVATED) : copy->doubt;
}

/* Makes the copy an old one that never expires: it may have come into use after the state was saved, on a node that is unreachable now. */
static void retire(struct volume_edit *edit, const Model__VolumeRecord *cached, const Model__VolumeCopy *before,
                   const struct volume_outcome *outcome) {
  Model__VolumeRecord *record = volume_edit_record(edit, cached);
  Model__VolumeCopy *copy = PB_BORROW(volume_copy(record, before->number));
  assert(copy);

  volume_set_role(edit, record, copy->number, ROLE(OLD), false);
  PB_SET(copy, doubt, doubt_about(edit->cache, before, outcome));

  int64_t after_notes_ms = volume_last_note_ms(edit->cache, cached) + ORDER_MARGIN_MS;
  struct dating dating = {edit->cache, cached, outcome, MAX(edit->now_ms, after_notes_ms)};
  copy->since_ms = data_end_ms(&dating, before);
  copy->since_ms = MIN(copy->since_ms, copy_replaced_ms(edit->cache, cached, before) - 1);

  /* Each sync swaps the standby and spare copies, so only their node can tell which one is complete. */
  const Model__CopyNote *sync = copy_last_sync(edit->cache, before);
  if (sync)
    volume_date_by_sync(copy, sync);
  if (sync || is_sync_copy(before))
    api_set_text(&copy->origin, copy->doubt == DOUBT(INCOMPLETE) ? "replicated, possibly incomplete" : "replicated");
}

static bool has_pending_work(const Model__VolumeRecord *record) {
  for (size_t i = 0; i < record->n_copies; i++)
    if (record->copies[i]->role == ROLE(DISCARDED) || record->copies[i]->expires_ms)
      return true;
  return record->operation || record->standby;
}

static void drop_work(Model__VolumeRecord *record) {
  if (volume_replacement(record))
    PB_SET(record, state, record->operation->state_before);

  pb_free(record->operation);
  record->operation = NULL;
  pb_free(record->standby);
  record->standby = NULL;
}

static void release_volume(struct volume_edit *edit, const Model__VolumeRecord *cached) {
  const Model__VolumeCopy *current = volume_current(cached);
  const struct volume_outcome outcome = choose_copy(edit->cache, cached);
  bool replaces_current = outcome.undecided || (outcome.copy && outcome.copy != current);
  int64_t activated_ms = outcome.copy ? copy_activated_ms(edit->cache, outcome.copy) : 0;
  bool was_reactivated = outcome.copy && activated_ms > outcome.copy->since_ms;
  if (!replaces_current && !was_reactivated && !has_pending_work(cached))
    return;

  Model__VolumeRecord *record = volume_edit_record(edit, cached);
  drop_work(record);

  bool has_candidates = false;
  for (size_t i = 0; i < cached->n_copies; i++) {
    const Model__VolumeCopy *copy = cached->copies[i];
    if (copy_is_snapshot(copy))
      continue;

    has_candidates = true;
    if (replaces_current || copy->role != ROLE(CURRENT))
      retire(edit, cached, copy, &outcome);
  }

  if (outcome.undecided) {
    bool is_superseded = outcome.later_use.node || outcome.also_used_on;
    volume_set_state(record, MODEL__VOLUME_STATE__VOLUME_LOST, is_superseded ? VOLUME_REASON_SUPERSEDED : REASON_UNDECIDED);
    PB_SET(record, undecided, true);
  } else if (replaces_current) {
    volume_set_role(edit, record, outcome.copy->number, ROLE(CURRENT), false);
    volume_set_state(record, MODEL__VOLUME_STATE__VOLUME_READY, NULL);
    volume_edit_event(edit, record, "warn", "volume.kept", "keeps copy %u on %s active, because it is in use", outcome.copy->number, outcome.node);
  } else if (!volume_exists(record) && has_candidates) {
    volume_set_state(record, MODEL__VOLUME_STATE__VOLUME_LOST, VOLUME_REASON_UNCONFIRMED);
  }

  /* volume_late_copy() compares the notes of other copies with this time. */
  Model__VolumeCopy *kept = PB_BORROW(volume_current(record));
  if (kept && activated_ms && (replaces_current || was_reactivated))
    PB_SET(kept, since_ms, activated_ms);
}

static Model__VolumeRecovery *add_recovery(const struct volume_edit *edit, Model__VolumeRecord *record, const char *node, int64_t used_ms,
                                           bool lost) {
  pb_free(record->recovery);
  Model__VolumeRecovery *recovery = record->recovery = pb_new(&model__volume_recovery__descriptor);

  recovery->node = xstrdup(node);
  PB_SET(recovery, ms, edit->now_ms);
  PB_SET(recovery, used_ms, used_ms);
  PB_SET(recovery, lost, lost);
  return recovery;
}

/* Stores what volume_late_copy() needs to judge the copies of nodes that return later. */
static void record_recovery(struct volume_edit *edit, const Model__VolumeRecord *cached) {
  if (!volume_exists(cached) || !volume_can_be_superseded(cached))
    return;

  const Model__VolumeCopy *kept = choose_copy(edit->cache, cached).copy;
  struct volume_use_trace last = volume_last_trace(edit->cache, cached);
  const char *node = kept ? kept->node : PB_STR(last.node);

  Model__VolumeRecord *record = volume_edit_record(edit, cached);
  bool is_lost = true;
  for (size_t i = 0; i < cached->n_copies; i++) {
    const Model__VolumeCopy *copy = cached->copies[i];
    Model__VolumeCopy *changed = PB_BORROW(volume_copy(record, copy->number));
    assert(changed);

    changed->has_unseen = changed->unseen = !copy_reported(edit->cache, copy);
    if (copy_is_candidate(edit->cache, copy) && strcmp(copy->node, node) == 0)
      is_lost = false;
  }

  Model__VolumeRecovery *recovery = add_recovery(edit, record, node, last.ms, is_lost);
  PB_SET(recovery, discarded_ms, cached->replaced_ms);

  const Model__VolumeCopy *current = volume_current(cached);
  if (current) {
    recovery->copy = xstrdup(current->name);
    PB_SET(recovery, activated_ms, copy_activated_ms(edit->cache, current));
  }
}

void volume_create_lost(const struct volume_edit *edit, Model__VolumeRecord *record, const Model__Backup *backup) {
  volume_create(edit, record, MODEL__VOLUME_STORAGE__STORAGE_DOCKER, MODEL__VOLUME_STATE__VOLUME_LOST);
  if (!backup)
    return;

  char first_copy[VOLUME_COPY_MAX];
  volume_plain_copy(first_copy, record->project, record->name);
  add_recovery(edit, record, PB_STR(backup->node), backup->requested_ms, true)->copy = xstrdup(first_copy);
}

void volumes_release_cluster(struct volume_edit *edit) {
  struct api_records all = api_records_with_sandboxes(edit->cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    record_recovery(edit, record);
    release_volume(edit, record);
  }

  put_hold(edit->cache, 0, 0, edit->now_ms, edit->txn);
}
