#include "orca-apiserver/controllers/backups/backup_results.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/backup_method.h"
#include "common/text_elide.h"
#include "orca-apiserver/controllers/backups/backup_catalog.h"
#include "orca-apiserver/controllers/backups/backup_command.h"
#include "orca-apiserver/controllers/backups/backup_images.h"
#include "orca-apiserver/controllers/backups/backup_verify.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "orca-apiserver/views/verification_view.h"

#define WORK(name) NODE__BACKUP_WORK__WORK_##name

static void add_event(const struct controller_context *ctx, struct storec_txn *txn, const Model__Backup *b, const char *kind, const char *severity,
                      const char *what, const char *why) {
  char whole[800], text[700];
  Model__Event event = MODEL__EVENT__INIT;
  text_format_elided(whole, sizeof whole, "backup %" PRIu64 " %s%s%s", b->number, what, *why ? ": " : "", why);
  api_message_copy(text, sizeof text, whole);
  PB_SET(&event, ms, controller_now_ms(ctx));
  event.kind = PB_BORROW(kind);
  event.project = b->project;
  event.service = b->service;
  event.node = b->node;
  event.message = text;
  event.severity = PB_BORROW(severity);
  event.actor = PB_BORROW("apiserver");
  writer_event(ctx->writer, txn, &event);
}

void backup_announce_restore(const struct controller_context *ctx, const Model__Backup *b, struct storec_txn *txn) {
  if (b->restore->error)
    add_event(ctx, txn, b, "backup.restore_failed", "error", "was not restored", b->restore->error);
  else if (b->restore->start_error)
    add_event(ctx, txn, b, "backup.restore_failed", "error", "was restored, but its service is not healthy", b->restore->start_error);
  else
    add_event(ctx, txn, b, "backup.restored", b->restore->note ? "warn" : "info", "was restored", PB_STR(b->restore->note));
}

void backup_announce_verification(const struct controller_context *ctx, const Model__Backup *b, struct storec_txn *txn) {
  if (b->verify->error) {
    add_event(ctx, txn, b, "backup.proof_failed", "error", "can't be restored", b->verify->error);
    return;
  }

  AUTO_FREE char *summary = verification_summary(b);
  add_event(ctx, txn, b, "backup.proven", b->verify->note ? "warn" : "info", "was verified", summary);
}

/* ---- what a node says is taken only for the targets of its task ---- */

static bool is_hex(const char *text, size_t len) {
  return strlen(PB_STR(text)) == len && strspn(text, "0123456789abcdef") == len;
}

static const Node__RepositoryState *opened_in(const Node__BackupResult *result, const char *target) {
  for (size_t i = 0; i < result->n_repositories; i++)
    if (strcmp(PB_STR(result->repositories[i]->target), target) == 0 && is_hex(result->repositories[i]->id, 64))
      return result->repositories[i];
  return NULL;
}

/* A node of an earlier release takes no snapshot, and reports no method. */
static void take_method(const struct backup_run *run, Model__Backup *b) {
  const Node__BackupSnapshot *label = run->task->label;
  bool live = label->method == MODEL__BACKUP_METHOD__METHOD_SNAPSHOT && run->result->method != label->method;

  PB_SET(b, method, live ? MODEL__BACKUP_METHOD__METHOD_LIVE : label->method);
  PB_SET(b, pause_ms, run->result->pause_ms);
  PB_SET(b, node_started_ms, run->result->node_started_ms);
  api_set_text(&b->engine, label->engine);
}

static void set_inconsistent(Model__Backup *b, Model__BackupGap gap, const char *node, const char *cause) {
  char text[600];
  AUTO_FREE char *whole = xasprintf("inconsistent%s: on %s, %s", gap == MODEL__BACKUP_GAP__GAP_HOOK ? " and without a new dump" : "", node, cause);
  api_message_copy(text, sizeof text, whole);

  PB_SET(b, gap, gap);
  api_set_text(&b->gap_detail, text);
}

static void set_lossy(Model__Backup *b, const char *warning) {
  char detail[600];
  api_message_copy(detail, sizeof detail, warning);

  PB_SET(b, gap, MODEL__BACKUP_GAP__GAP_LOSSY);
  api_set_text(&b->gap_detail, detail);
}

static void take_gap(const struct backup_run *run, Model__Backup *b) {
  const Node__BackupResult *result = run->result;
  if (run->task->label->gap == MODEL__BACKUP_GAP__GAP_HOOK) /* a restore must know that the dump is outdated */
    PB_SET(b, gap, MODEL__BACKUP_GAP__GAP_HOOK);
  else if (result->gap == MODEL__BACKUP_GAP__GAP_INCONSISTENT || result->gap == MODEL__BACKUP_GAP__GAP_HOOK)
    set_inconsistent(b, result->gap, run->node, PB_STR(result->gap_detail));
  else if (result->gap)
    PB_SET(b, gap, MODEL__BACKUP_GAP__GAP_FILES);
  else if (backup_method_needs_snapshot(run->task->label->method, run->task->n_volumes) && !result->has_method)
    set_inconsistent(b, MODEL__BACKUP_GAP__GAP_INCONSISTENT, run->node, "the installed release does not support snapshots: finish `orcactl update`");
  else if (!run->task->label->gap && *PB_STR(result->unchecked))
    set_lossy(b, result->unchecked);
  else
    PB_SET(b, gap, run->task->label->gap);
}

static void take_copies(const struct backup_run *run, Model__Backup *b) {
  const Node__BackupResult *result = run->result;
  b->copies = xreallocarray(b->copies, b->n_copies + run->task->n_repositories, sizeof *b->copies);
  for (size_t i = 0; i < run->task->n_repositories && i < result->n_copies; i++) {
    const Model__BackupCopy *said = result->copies[i];
    char error[600];
    Model__BackupCopy *copy = b->copies[b->n_copies++] = pb_new(&model__backup_copy__descriptor);
    copy->target = xstrdup(run->task->repositories[i]->target);
    api_message_copy(error, sizeof error, PB_STR(said->error));
    copy->error = *error ? xstrdup(error) : NULL;
    if (is_hex(said->snapshot, 8) && is_hex(said->repository, 64)) {
      copy->snapshot = xstrdup(said->snapshot);
      copy->repository = xstrdup(said->repository);
    }
  }
  PB_SET(b, size, result->size);
  PB_SET(b, added, result->added);
  take_method(run, b);
  take_gap(run, b);
}

static void read_repositories(const struct backup_run *run, struct backup_catalog *catalog, struct storec_txn *txn) {
  for (size_t i = 0; run->result && i < run->task->n_repositories; i++) {
    const Node__RepositoryState *opened = opened_in(run->result, run->task->repositories[i]->target);
    if (!opened)
      continue;
    backup_target_learn(catalog->cache, run->node, run->task->path, opened, txn);
    backup_catalog_merge(catalog, run->node, opened);
  }
}

/* ---- each kind of work ---- */

static void end_backup(const struct controller_context *ctx, const struct backup_run *run, Model__Backup *b, struct volume_edit *edit) {
  char operation[BACKUP_OPERATION_MAX];
  struct volume_group group;
  PB_SET(b, ended_ms, edit->now_ms);
  api_set_text(&b->node, run->node[0] ? run->node : NULL);
  if (run->result)
    take_copies(run, b);
  if (run->result && backup_is_cluster(b))
    backup_images_record(ctx->cache, run->result->images, b);
  if (!b->by_command && !b->gap && image_volumes_missing_in(ctx->cache, b)) /* the first write was noticed during the backup */
    PB_SET(b, gap, MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME);
  if (b->by_command && !run->error[0])
    backup_command_take_result(run, b);
  api_set_text(&b->error, run->error[0] ? run->error : backup_is_restorable(b) ? NULL : "the node did not report a snapshot");
  backup_operation_id(b, b->requested_ms, 0, operation);
  if (volume_group_find(ctx->cache, b->project, operation, &group))
    volume_operation_advance(edit, &group);
  if (b->error)
    add_event(ctx, edit->txn, b, "backup.failed", "error", "failed", b->error);
  else if (b->gap)
    add_event(ctx, edit->txn, b, "backup.incomplete", "warn", "is incomplete", backup_gap_reason(b));
  else if (run->result && b->method == MODEL__BACKUP_METHOD__METHOD_SNAPSHOT && *PB_STR(run->result->gap_detail))
    add_event(ctx, edit->txn, b, "backup.completed", "warn", "is complete, with a warning", run->result->gap_detail);
  else
    add_event(ctx, edit->txn, b, "backup.completed", "info", "is complete", "");
}

static void end_restore_phase(const struct controller_context *ctx, const struct backup_run *run, Model__Backup *b, struct volume_edit *edit) {
  struct volume_group group;
  if (volume_group_find(ctx->cache, b->project, PB_STR(b->restore->operation), &group)) {
    if (run->result)
      backup_use_add_note(b->restore, PB_STR(run->result->unchecked));
    backup_restore_end_phase(edit, b, &group, run->error);
    return;
  }
  PB_SET(b->restore, ended_ms, edit->now_ms); /* no operation could begin */
  api_set_text(&b->restore->error, run->error);
  backup_announce_restore(ctx, b, edit->txn);
}

void backup_store_result(const struct controller_context *ctx, const struct backup_run *run, struct storec_txn *txn) {
  struct backup_catalog catalog;
  struct volume_edit edit = volume_edit_begin(ctx->writer, txn, "apiserver");
  backup_catalog_open(&catalog, ctx->cache, run->project, run->service, edit.now_ms);
  Model__Backup *b = backup_catalog_record(&catalog, run->number);
  if (run->kind == WORK(BACKUP))
    end_backup(ctx, run, b, &edit);
  else if (run->kind == WORK(VERIFY))
    backup_verify_take_files(run, b, txn);
  else if (run->kind == WORK(RESTORE))
    end_restore_phase(ctx, run, b, &edit);
  if (!project_is_sandbox(run->project))
    read_repositories(run, &catalog, txn);
  if (run->kind == WORK(BACKUP) && b->by_command)
    backup_catalog_expire_commands(&catalog, api_settings(ctx->cache)->backup);
  backup_catalog_close(&catalog, txn);
  volume_edit_end(&edit);
}
