#include "orca-apiserver/state/volumes/volume_operation.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/rollback_members.h"
#include "orca-apiserver/state/volumes/stopped_members.h"
#include "orca-apiserver/state/volumes/volume_late_copy.h"
#include "orca-apiserver/state/volumes/volume_orders.h"
#include "orca-apiserver/state/volumes/volume_standby.h"

#define STOP_LIMIT_MS INT64_C(600000)      /* for the users to end; a job may take longer than any service */
#define MOVE_STOP_LIMIT_MS INT64_C(100000) /* a move that keeps its services stopped for longer is given up */
#define NODE_LIMIT_MS INT64_C(60000)       /* for a node that has gone to come back, and for a copy to be reported */

#define PHASE(name) MODEL__VOLUME_PHASE__VOLUME_PHASE_##name

/* ---- finding one ---- */

bool volume_group_find(const struct api_cache *cache, const char *project, const char *id, struct volume_group *ret) {
  struct api_records all = volumes_of_project(cache, project);
  ret->count = 0;
  for (const Model__VolumeRecord *record; (record = api_next(&all)) && ret->count < VOLUME_GROUP_MAX;)
    if (record->operation && strcmp(PB_STR(record->operation->id), id) == 0)
      ret->records[ret->count++] = record;
  ret->operation = ret->count ? ret->records[0]->operation : NULL;
  return ret->count != 0;
}

bool volume_group_is_reported(const struct api_cache *cache, const struct volume_group *group) {
  for (size_t i = 0; i < group->count; i++) {
    const Model__VolumeCopy *copy = volume_copy(group->records[i], group->records[i]->operation->copy);
    if (!copy || !node_found_copy(cache, copy->node, copy->name))
      return false;
  }
  return true;
}

const Model__VolumeOperation *volume_operation_result(const struct api_cache *cache, const char *project, const char *id) {
  struct api_records all = volumes_of_project(cache, project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (record->last_operation && strcmp(PB_STR(record->last_operation->id), id) == 0)
      return record->last_operation;
  return NULL;
}

/* ---- its beginning ---- */

Model__VolumeOperation *volume_operation_join(const struct volume_edit *edit, Model__VolumeRecord *record, const Model__VolumeOperation *shared) {
  Model__VolumeOperation *op = (Model__VolumeOperation *)(void *)pb_clone(&shared->base);
  pb_free(record->operation); /* a backup on a node that is gone */
  record->operation = op;
  if (volume_replacement(record))
    standby_give_up_pass(record);
  api_set_text(&op->by, edit->by);
  PB_SET(op, requested_ms, edit->now_ms);
  PB_SET(op, since_ms, edit->now_ms);
  PB_SET(op, state_before, record->state);
  PB_SET(op, phase, op->work == MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH ? PHASE(STOP) : PHASE(FILL));
  if (op->phase == PHASE(STOP))
    PB_SET(op, stopped_ms, edit->now_ms);
  if (volume_replacement(record))
    PB_SET(record, state,
           op->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE ? MODEL__VOLUME_STATE__VOLUME_MOVING : MODEL__VOLUME_STATE__VOLUME_RESTORING);
  return op;
}

int volume_busy_with_reader(const Model__VolumeRecord *record, struct err *err) {
  const Model__VolumeOperation *op = record->operation;
  const char *reader = op->work == MODEL__VOLUME_WORK__VOLUME_WORK_BACKUP ? "backup " : "a snapshot";
  return err_set(err, ERR_BUSY, "%s%s is reading volume %s/%s: wait for it to finish", reader, PB_STR(op->backup), record->project, record->name);
}

int volume_hold_for_backup(struct volume_edit *edit, const Model__VolumeRecord *record, const char *id, const char *backup, const char *node,
                           struct err *err) {
  char why[VOLUME_TEXT];
  Model__VolumeRecord *held = volume_edit_record(edit, record);
  if (held->operation && !volume_replacement(held))
    return volume_busy_with_reader(held, err);
  if (held->state != MODEL__VOLUME_STATE__VOLUME_READY) {
    volume_why_not_ready(held, why);
    return err_set(err, held->operation ? ERR_BUSY : ERR_CONFLICT, "%s", why);
  }
  if (volume_check_restored(held, err) < 0)
    return -1;

  Model__VolumeOperation op = MODEL__VOLUME_OPERATION__INIT;
  PB_SET(&op, work, MODEL__VOLUME_WORK__VOLUME_WORK_BACKUP);
  op.id = PB_BORROW(id);
  op.backup = PB_BORROW(backup);
  op.node = PB_BORROW(node);
  volume_operation_join(edit, held, &op);
  return 0;
}

/* ---- its end ---- */

static void end(const struct volume_edit *edit, Model__VolumeRecord *record, const char *error) {
  Model__VolumeOperation *op = record->operation;
  record->operation = NULL;
  if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_BACKUP) {
    pb_free(op);
    return;
  }
  PB_SET(op, ended_ms, edit->now_ms);
  api_set_text(&op->error, error);

  Model__VolumeOperation **result = op->work == MODEL__VOLUME_WORK__VOLUME_WORK_SNAPSHOT ? &record->failed_snapshot : &record->last_operation;
  pb_free(*result);
  *result = op;
}

static void discard_new_copies(const struct volume_edit *edit, Model__VolumeRecord *record) {
  for (size_t i = 0; i < record->n_copies; i++)
    if (record->copies[i]->role == MODEL__COPY_ROLE__COPY_NEW)
      volume_set_role(edit, record, record->copies[i]->number, MODEL__COPY_ROLE__COPY_DISCARDED, false);
}

static const char *work_name(const Model__VolumeOperation *op) {
  if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_ROLLBACK)
    return "rollback";
  return op->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE ? "move" : op->work == MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE ? "restore" : "switch";
}

void volume_operation_fail(struct volume_edit *edit, const struct volume_group *group, const char *error) {
  for (size_t i = 0; i < group->count && group->operation->phase != PHASE(WRITE_BACK); i++) {
    Model__VolumeRecord *record = volume_edit_record(edit, group->records[i]);
    if (!record->operation)
      continue;
    if (volume_replacement(record)) {
      discard_new_copies(edit, record);
      PB_SET(record, state, record->operation->state_before);
      volume_edit_event(edit, record, "error", "volume.unchanged", "is unchanged: the %s failed: %s", work_name(record->operation), error);
    }
    end(edit, record, error);
  }
}

static bool is_failover(const Model__VolumeRecord *record) {
  return volume_standby(record) && volume_standby(record)->number == record->operation->copy;
}

/* record: before the switch. */
static bool is_reset(const Model__VolumeRecord *record) {
  const Model__VolumeOperation *op = record->operation;
  return op->work == MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH && volume_copy(record, op->copy)->role == MODEL__COPY_ROLE__COPY_NEW;
}

/* Returns whether the operation leaves the volume empty. The service that loads a dump may write to any volume that it mounts. */
static bool starts_empty(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__VolumeOperation *op = record->operation;
  const Model__Service *loader = api_cache_service(cache, record->project, PB_STR(op->loader), NULL);
  return is_reset(record) || (op->fill == MODEL__VOLUME_FILL__FILL_EMPTY && !spec_uses_volume(api_service_spec(cache, loader), record->name));
}

/* Updates `reset_ms` and `replaced_ms` before the switch. A move or failover keeps the content. */
static void record_replacement(const struct api_cache *cache, Model__VolumeRecord *record, int64_t now_ms) {
  const Model__VolumeOperation *op = record->operation;
  if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE || is_failover(record)) {
    member_record_move(record, op->copy);
    return;
  }

  stopped_member_record_switch(cache, record, op->work == MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE, is_reset(record));
  if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_ROLLBACK) {
    const Model__VolumeCopy *snapshot = volume_copy(record, op->source);
    if (!snapshot || snapshot->moment_ms < record->reset_ms)
      PB_SET(record, reset_ms, 0);
    return;
  }

  bool has_chosen_data = op->fill != MODEL__VOLUME_FILL__FILL_CLONE && !copy_is_placeholder(volume_copy(record, op->copy));
  if (has_chosen_data)
    volume_record_chosen_data(cache, record, starts_empty(cache, record));
  if (has_chosen_data && !op->by_recovery)
    volume_dismiss_late_copies(cache, record, op->requested_ms);

  PB_SET(record, reset_ms, is_reset(record) ? now_ms : 0);
  PB_SET(record, replaced_ms, now_ms);
}

static void announce_switch(struct volume_edit *edit, const Model__VolumeRecord *record, const Model__VolumeRecord *before) {
  const Model__VolumeOperation *op = record->operation;
  if (op->fill == MODEL__VOLUME_FILL__FILL_TRANSFER)
    volume_edit_event(edit, record, "info", "volume.moved", "was moved to %s from %s", op->node, volume_home(before));
  else if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE)
    volume_edit_event(edit, record, "warn", "volume.restored", "%s backup %s, on %s",
                      op->fill == MODEL__VOLUME_FILL__FILL_BACKUP  ? "was restored from"
                      : op->fill == MODEL__VOLUME_FILL__FILL_CLONE ? "was modified by restoring"
                                                                   : "was reset to restore",
                      PB_STR(op->backup), op->node);
  else if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_ROLLBACK)
    volume_edit_event(edit, record, "warn", "volume.reverted", "was rolled back to %s by %s", PB_STR(volume_copy(before, op->copy)->origin),
                      PB_STR(op->by));
  else if (is_failover(before))
    volume_edit_event(edit, record, "warn", "volume.failed_over", "failed over to its standby copy on %s, requested by %s", op->node, PB_STR(op->by));
  else if (is_reset(before))
    volume_edit_event(edit, record, "warn", "volume.reset", "was reset on %s by %s", op->node, PB_STR(op->by));
  else
    volume_edit_event(edit, record, "warn", "volume.reverted", "was reverted to copy %u on %s by %s", op->copy, op->node, PB_STR(op->by));
}

/* An old copy without an expiry may have writes that the active copy lacks, and vice versa. */
static bool has_diverged_from(const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  if (!copy || volume_is_placeholder(record))
    return false;
  return copy->role == MODEL__COPY_ROLE__COPY_OLD && !copy->expires_ms;
}

/* A replaced copy does not expire if it was unreachable or has diverged, because it may have the newest data. */
static void replace_current(const struct volume_edit *edit, Model__VolumeRecord *record, uint32_t number, bool has_diverged) {
  const Model__VolumeCopy *current = volume_current(record);
  const Model__VolumeOperation *op = record->operation;
  bool expires =
      current && op->state_before == MODEL__VOLUME_STATE__VOLUME_READY && !node_is_gone(edit->cache, current->node) && !is_failover(record);

  if (current && current->number != number && record->storage == MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH)
    volume_drop_copy(record, current->number);
  else if (current && current->number != number)
    volume_set_replaced(edit, record, current->number, op->id, expires && !has_diverged);
  volume_set_role(edit, record, number, MODEL__COPY_ROLE__COPY_CURRENT, false);
  standby_follow_switch(edit, record, op->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE, expires);
}

/* Keeps the data that was overwritten in place as an old copy. If the source copy had diverged, the overwritten data never expires, and the source
 * gets an expiry instead, because the volume now holds its data. */
static void keep_overwritten(const struct volume_edit *edit, Model__VolumeRecord *record, bool has_diverged) {
  const Model__VolumeOperation *op = record->operation;
  volume_set_replaced(edit, record, op->saved, op->id, !has_diverged);
  if (has_diverged)
    volume_start_expiry(edit, PB_BORROW(volume_copy(record, op->copy)));
}

static void keep_for_undo(Model__VolumeRecord *record, uint32_t replaced) {
  Model__VolumeCopy *undo = TAKE(record->operation->undo), *copy = PB_BORROW(volume_copy(record, replaced));
  assert(copy && !copy->snapshot);

  PB_SET(copy, role, MODEL__COPY_ROLE__COPY_SNAPSHOT);
  PB_SET(copy, moment_ms, undo->moment_ms);
  copy->has_expires_ms = undo->has_expires_ms;
  copy->expires_ms = undo->expires_ms;
  copy->snapshot = TAKE(undo->snapshot);
  api_set_text(&copy->origin, undo->origin);
  PB_SET(copy, primary_of, undo->primary_of);
  pb_free(undo);
}

/* The placeholder mark follows the content: a move or failover keeps it, and a write-back replaces it. */
static void update_placeholder(Model__VolumeRecord *record, uint32_t next) {
  if (!volume_is_placeholder(record))
    return;

  const Model__VolumeOperation *op = record->operation;
  const Model__VolumeCopy *content = volume_copy(record, op->copy);
  Model__VolumeCopy *active = PB_BORROW(volume_copy(record, next));
  assert(content && active);

  Model__VolumeCopy *saved = PB_BORROW(volume_copy(record, op->saved));
  if (saved && active == volume_current(record))
    api_set_text(&saved->origin, VOLUME_ORIGIN_PLACEHOLDER);

  if (op->into)
    api_set_text(&active->origin, content->origin);
  else if (op->fill == MODEL__VOLUME_FILL__FILL_TRANSFER || is_failover(record))
    api_set_text(&active->origin, VOLUME_ORIGIN_PLACEHOLDER);
}

static void switch_copies(struct volume_edit *edit, const struct volume_group *group) {
  for (size_t i = 0; i < group->count; i++) {
    Model__VolumeRecord *record = volume_edit_record(edit, group->records[i]);
    const Model__VolumeOperation *op = record->operation;
    uint32_t next = op->into ? op->into : op->copy;
    record_replacement(edit->cache, record, edit->now_ms);
    rollback_members_mark_copy(record, next);

    bool has_diverged = has_diverged_from(record, volume_copy(record, op->copy));
    update_placeholder(record, next);
    replace_current(edit, record, next, has_diverged);
    if (op->saved)
      keep_overwritten(edit, record, has_diverged);
    if (op->undo)
      keep_for_undo(record, op->saved ? op->saved : volume_current(group->records[i])->number);

    discard_new_copies(edit, record); /* what was written back */
    if (record->storage == MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH && op->work == MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH && !op->into)
      PB_SET(record, unwritten, true); /* after a reset, the node may create the directory */
    volume_set_state(record, MODEL__VOLUME_STATE__VOLUME_READY, NULL);
    api_set_text(&record->renamed_to, NULL);
    announce_switch(edit, record, group->records[i]);
    end(edit, record, "");
  }
}

/* ---- phases ---- */

static bool has_work(const struct volume_group *group, Model__VolumePhase phase) {
  if (phase == PHASE(LOAD) || phase == PHASE(UNLOAD))
    return *PB_STR(group->operation->loader);
  for (size_t i = 0; i < group->count && phase == PHASE(WRITE_BACK); i++)
    if (group->records[i]->operation->into)
      return true;
  return phase != PHASE(WRITE_BACK); /* FINISH also waits until the node reports the new copies */
}

void volume_operation_advance(struct volume_edit *edit, const struct volume_group *group) {
  Model__VolumePhase phase = group->operation->phase;
  bool backup = group->operation->work == MODEL__VOLUME_WORK__VOLUME_WORK_BACKUP;
  do
    phase++;
  while (phase <= PHASE(WRITE_BACK) && !has_work(group, phase));
  if (!backup && phase > PHASE(WRITE_BACK)) {
    switch_copies(edit, group);
    return;
  }
  for (size_t i = 0; i < group->count; i++) {
    Model__VolumeRecord *record = volume_edit_record(edit, group->records[i]);
    if (!record->operation)
      continue;
    PB_SET(record->operation, phase, phase);
    PB_SET(record->operation, since_ms, edit->now_ms);
    if (phase == PHASE(STOP))
      PB_SET(record->operation, stopped_ms, edit->now_ms);
    if (backup)
      end(edit, record, "");
  }
}

struct progress {
  const struct api_cache *cache;
  int64_t now_ms;
  const Model__VolumeRecord *record;       /* that is being checked */
  int64_t since_ms;                        /* start of the phase, for its time limits */
  char waits_for[VOLUME_TEXT], error[512]; /* "": nothing */
};

/* Nobody waits for a node that is gone to let go of a copy that is replaced elsewhere: whatever still runs there changes only that copy. */
static bool is_left_behind(const struct progress *p, const char *node) {
  const Model__VolumeOperation *op = p->record->operation;
  if (op->undo) /* a committed rollback completes on the remaining nodes; a removed node's volumes are lost in any case */
    return !api_cache_node(p->cache, node, NULL);

  /* A move loses whatever is still written to its source. Other nodes have only old copies, unless a driver shares the storage. */
  bool may_write_source = p->record->storage != MODEL__VOLUME_STORAGE__STORAGE_DOCKER || strcmp(node, volume_home(p->record)) == 0;
  if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE && may_write_source)
    return false;

  return strcmp(node, PB_STR(op->node)) != 0 && node_is_gone(p->cache, node);
}

static void check_task(void *arg, const char *node, const Node__VolumeTask *task) {
  struct progress *p = arg;
  bool reports = task->kind == NODE__VOLUME_TASK_KIND__TASK_RELEASE || task->kind == NODE__VOLUME_TASK_KIND__TASK_CREATE ||
                 task->kind == NODE__VOLUME_TASK_KIND__TASK_MIRROR;
  if (!reports || is_left_behind(p, node))
    return;
  const char *result = node_task_result(p->cache, node, task->id);
  if (!result)
    snprintf(p->waits_for, sizeof p->waits_for, "node %.63s has not %s %.130s", node,
             task->kind == NODE__VOLUME_TASK_KIND__TASK_RELEASE ? "stopped the containers using" : "created the copy of", task->volume);
  else if (*result)
    text_format_elided(p->error, sizeof p->error, "node %.63s: %s", node, result);
}

static void check_users(struct progress *p, const Model__VolumeRecord *record) {
  const struct api_cache *cache = p->cache;
  struct api_records all = volume_instances(cache, record);
  for (const Model__Instance *instance; (instance = next_volume_instance(cache, record, &all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    bool waiting_job = instance->job && (!status || status->phase == MODEL__PHASE__PHASE_WAITING); /* it starts when the operation is over */
    if (!waiting_job && !is_left_behind(p, instance->node))
      snprintf(p->waits_for, sizeof p->waits_for, "%.63s/%.63s is still running on %.63s", instance->project, instance->service, instance->node);
  }
}

static bool is_reported(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__VolumeOperation *op = record->operation;
  const Model__VolumeCopy *copy = volume_copy(record, op->copy);
  bool taken_as_it_is = op->fill == MODEL__VOLUME_FILL__FILL_NONE && copy && copy->role == MODEL__COPY_ROLE__COPY_NEW;
  return taken_as_it_is || (copy && node_found_copy(cache, copy->node, copy->name));
}

static void check_source(struct progress *p, const Model__VolumeRecord *record) {
  const Model__VolumeCopy *source = volume_copy(record, record->operation->source);
  if (record->operation->source && !record->operation->undo && (!source || source->role != MODEL__COPY_ROLE__COPY_SNAPSHOT))
    snprintf(p->error, sizeof p->error, "the snapshot of %.64s was deleted", record->name);
}

static void check_progress(struct progress *p, const struct volume_group *group) {
  const Model__VolumeOperation *op = group->operation;
  for (size_t i = 0; i < group->count; i++) {
    p->record = group->records[i];
    check_source(p, group->records[i]);
    volume_each_task(p->cache, group->records[i], check_task, p);
    if (op->phase == PHASE(STOP) || op->phase == PHASE(UNLOAD))
      check_users(p, group->records[i]);
  }
  for (size_t i = 0; i < group->count && op->phase == PHASE(FINISH) && !p->waits_for[0]; i++) {
    if (is_reported(p->cache, group->records[i]))
      continue;
    snprintf(p->waits_for, sizeof p->waits_for, "node %.63s does not have the copy of %.64s", group->records[i]->operation->node,
             group->records[i]->name);
    if (op->work != MODEL__VOLUME_WORK__VOLUME_WORK_MOVE && p->now_ms - p->since_ms > NODE_LIMIT_MS)
      snprintf(p->error, sizeof p->error, "%s", p->waits_for);
  }
}

bool volume_operation_phase_is_done(const struct api_cache *cache, const struct volume_group *group) {
  struct progress p = {.cache = cache};
  check_progress(&p, group);
  return !p.waits_for[0] && !p.error[0];
}

static void check_limits(struct progress *p, const Model__VolumeOperation *op) {
  const struct api_cache *cache = p->cache;
  int64_t now = p->now_ms;
  const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(op->node));
  if (!api_cache_node(cache, PB_STR(op->node), NULL))
    snprintf(p->error, sizeof p->error, "node %.63s was removed", op->node);
  else if (node_is_gone(cache, op->node) && now - (status ? status->since_ms : p->since_ms) > NODE_LIMIT_MS)
    snprintf(p->error, sizeof p->error, "node %.63s is not responding", op->node);
  else if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE && op->stopped_ms && now - op->stopped_ms > MOVE_STOP_LIMIT_MS)
    snprintf(p->error, sizeof p->error, "the downtime would have been too long: %s",
             op->phase == PHASE(STOP) ? p->waits_for : "the volumes are changing too quickly");
  else if ((op->phase == PHASE(STOP) || op->phase == PHASE(UNLOAD)) && p->waits_for[0] && now - p->since_ms > STOP_LIMIT_MS)
    snprintf(p->error, sizeof p->error, "%s after %d minutes", p->waits_for, (int)(STOP_LIMIT_MS / 60000));
}

/* The storage has a part of the new content, and nobody can complete it. */
static void lose_written_back(struct volume_edit *edit, const struct volume_group *group, const char *error) {
  for (size_t i = 0; i < group->count; i++) {
    Model__VolumeRecord *record = volume_edit_record(edit, group->records[i]);
    const Model__VolumeCopy *current = volume_current(record);
    volume_set_replaced(edit, record, record->operation->saved, record->operation->id, false);
    if (record->operation->into && current)
      volume_drop_copy(record, current->number);
    discard_new_copies(edit, record);
    volume_set_state(record, record->operation->into ? MODEL__VOLUME_STATE__VOLUME_LOST : record->operation->state_before, error);
    end(edit, record, error);
  }
}

/* Time limits count from now if the operation's times are of a clock that was ahead. */
static bool correct_times(struct volume_edit *edit, const struct volume_group *group) {
  if (group->operation->since_ms <= edit->now_ms + NODE_LIMIT_MS)
    return false;
  for (size_t i = 0; i < group->count; i++) {
    Model__VolumeOperation *op = volume_edit_record(edit, group->records[i])->operation;
    op->since_ms = edit->now_ms;
    op->stopped_ms = op->stopped_ms ? edit->now_ms : 0;
  }
  return true;
}

void volume_operation_step(struct volume_edit *edit, const struct volume_group *group, int64_t seen_ms) {
  const Model__VolumeOperation *op = group->operation;
  struct progress p = {.cache = edit->cache, .now_ms = edit->now_ms, .since_ms = op->since_ms > seen_ms ? op->since_ms : seen_ms};
  if (!volume_replacement(group->records[0]) || correct_times(edit, group))
    return;
  check_progress(&p, group);
  for (size_t i = 0; i < group->count && !op->undo; i++)
    check_limits(&p, group->records[i]->operation);

  bool owner_finishes = op->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE || op->work == MODEL__VOLUME_WORK__VOLUME_WORK_ROLLBACK;
  bool by_others = op->phase == PHASE(FILL) || op->phase == PHASE(LOAD) || (op->phase == PHASE(FINISH) && owner_finishes);
  if (op->phase == PHASE(WRITE_BACK) && !op->undo && !api_cache_node(edit->cache, PB_STR(op->node), NULL))
    lose_written_back(edit, group, p.error);
  else if (p.error[0])
    volume_operation_fail(edit, group, p.error);
  else if (!p.waits_for[0] && !by_others)
    volume_operation_advance(edit, group);
}
