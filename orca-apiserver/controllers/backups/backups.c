#include "orca-apiserver/controllers/backups/backups.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "orca-apiserver/controllers/backups/backup_command.h"
#include "orca-apiserver/controllers/backups/backup_results.h"
#include "orca-apiserver/controllers/backups/backup_scan.h"
#include "orca-apiserver/controllers/backups/backup_verify.h"
#include "orca-apiserver/controllers/backups/backup_work.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/backups/backup_records.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "orca-apiserver/state/backups/partial_backups.h"

#define WORK(name) NODE__BACKUP_WORK__WORK_##name
#define AGAIN (10 * NS_PER_SEC)
#define AFTER_ERROR NS_PER_SEC
#define SOON (20 * NS_PER_MS)

struct backups {
  struct controller controller;
  const struct controller_context *ctx;
  struct backup_runs runs;
  struct backup_scan scan;
  bool adopted; /* since this master leads, no repository of an earlier release is without a record */
};

/* Each of the following steps returns whether it has begun a commit, which ends the round. */
static bool commit(struct backups *b, struct storec_txn *txn) {
  if (txn && storec_txn_ops(txn)) {
    controller_commit(&b->controller, txn);
    return true;
  }
  if (txn)
    storec_txn_free(txn);
  return false;
}

/* ---- runs ---- */

static const Model__Backup *record_of(const struct backups *b, const struct backup_run *run) {
  char key[KEY_MAX];
  key_numbered(key, KEY_BACKUPS, run->project, run->service, run->number);
  return api_record_at(b->ctx->cache, API_BACKUPS, key, NULL);
}

static void drop_runs(struct backups *b) {
  while (b->runs.list)
    backup_run_free(b->runs.list);
  backup_scan_fini(&b->scan);
  b->adopted = false;
}

/* A result stays in its run until the cache shows that the work has gone on. */
static void drop_finished_runs(struct backups *b) {
  const struct api_cache *cache = b->ctx->cache;
  const Model__BackupScan *scan = api_record_at(cache, API_BACKUP_SCAN, KEY_BACKUP_SCAN, NULL);
  for (struct backup_run *run = b->runs.list, *next; run; run = next) {
    const Model__Backup *record = run->kind == WORK(SCAN) || cluster_is_held(cache) ? NULL : record_of(b, run);
    int64_t open_since = record ? backup_open_since(record, run->kind) : run->kind == WORK(SCAN) && scan && !scan->ended_ms ? scan->requested_ms : 0;
    next = run->next;
    if (!open_since || open_since != run->requested_ms)
      backup_run_free(run);
    else if (record && (run->call || run->ended) && !backup_work_is_current(cache, record, run))
      backup_run_reset(run);
  }
}

static bool store_results(struct backups *b) {
  for (const struct backup_run *run = b->runs.list; run; run = run->next) {
    if (!run->ended || run->kind == WORK(SCAN))
      continue;
    struct storec_txn *txn = storec_txn_new();
    backup_store_result(b->ctx, run, txn);
    if (commit(b, txn))
      return true;
  }
  return false;
}

static bool advance_work(struct backups *b, Node__BackupWork kind) {
  struct api_records all = api_records_with_sandboxes(b->ctx->cache, API_BACKUPS);
  for (const Model__Backup *record; (record = api_next(&all));) {
    int64_t requested_ms = backup_open_since(record, kind);
    if (!requested_ms)
      continue;
    struct backup_run *run = backup_run_get(&b->runs, kind, PB_STR(record->project), PB_STR(record->service), record->number, requested_ms);
    backup_command_check_time(run);
    if (!run->call && !run->ended && commit(b, backup_work_advance(b->ctx, record, run)))
      return true;
  }
  return false;
}

static bool advance_scan(struct backups *b) {
  const Model__StorageState *state = api_record_at(b->ctx->cache, API_STORAGE, KEY_STORAGE, NULL);
  const Model__BackupScan *scan = api_record_at(b->ctx->cache, API_BACKUP_SCAN, KEY_BACKUP_SCAN, NULL);
  struct storec_txn *txn = storec_txn_new();
  if (state->held_ms && (!scan || scan->held_ms != state->held_ms))
    backup_add_scan(b->ctx->cache, NULL, NULL, controller_now_ms(b->ctx), txn);
  else
    backup_scan_advance(&b->scan, &b->runs, txn);
  return commit(b, txn);
}

/* ---- operations that no record wants any more ---- */

static bool is_abandoned(const struct api_cache *cache, const Model__VolumeOperation *op) {
  const Model__Backup *record = backup_by_id(cache, PB_STR(op->backup), NULL);
  char hold[BACKUP_OPERATION_MAX] = "";
  if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE)
    return (op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_FILL || op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_LOAD) &&
           !(record && backup_use_is_open(record->restore) && strcmp(PB_STR(record->restore->operation), PB_STR(op->id)) == 0);
  if (record && !record->ended_ms)
    backup_operation_id(record, record->requested_ms, 0, hold);
  return op->work == MODEL__VOLUME_WORK__VOLUME_WORK_BACKUP && strcmp(hold, PB_STR(op->id)) != 0;
}

static bool end_abandoned_operation(struct backups *b) {
  const struct api_cache *cache = b->ctx->cache;
  struct api_records all = api_records_with_sandboxes(cache, API_VOLUMES);
  struct volume_group group;
  for (const Model__VolumeRecord *volume; (volume = api_next(&all));) {
    if (!volume->operation || !is_abandoned(cache, volume->operation) ||
        !volume_group_find(cache, volume->project, PB_STR(volume->operation->id), &group))
      continue;
    struct storec_txn *txn = storec_txn_new();
    struct volume_edit edit = volume_edit_begin(b->ctx->writer, txn, "apiserver");
    volume_operation_fail(&edit, &group, "the backup was deleted or has already finished");
    volume_edit_end(&edit);
    return commit(b, txn);
  }
  return false;
}

static bool release_sandboxes(struct backups *b) {
  struct storec_txn *txn = storec_txn_new();
  backup_verify_release_sandboxes(b->ctx->cache, txn);
  return commit(b, txn);
}

/* ---- what has to exist first ---- */

/* Makes the password of the repositories, with the first target. */
static bool make_password(struct backups *b) {
  const struct controller_context *ctx = b->ctx;
  struct err err;
  uint8_t random[32];
  char password[65];
  if (!backup_has_targets(ctx->cache) || secrets_get(ctx->cache, BACKUP_SECRETS, BACKUP_PASSWORD, NULL))
    return false;
  struct storec_txn *txn = storec_txn_new();
  int rc = crypto_random(random, sizeof random, &err);
  if (rc == 0) {
    crypto_hex(random, sizeof random, password);
    const struct buf value = {.data = (uint8_t *)password, .len = 64};
    rc = secrets_put_internal(ctx->cache, ctx->keyring, BACKUP_SECRETS, BACKUP_PASSWORD, &value, controller_now_ms(ctx), txn, &err);
    crypto_wipe(password, sizeof password);
  }
  if (rc == 0) {
    controller_commit_secrets(&b->controller, txn);
    return true;
  }
  log_warn("failed to generate the backup password", "error", err.msg);
  storec_txn_free(txn);
  return false;
}

static bool adopt_repositories(struct backups *b) {
  const struct controller_context *ctx = b->ctx;
  char cluster_path[BACKUP_PATH_MAX] = "";
  struct err err;
  if (b->adopted)
    return false;
  if (backup_has_cluster_key(ctx->cache) &&
      backup_repository_path(ctx->cache, ctx->keyring, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, cluster_path, &err) < 0)
    log_warn("failed to read the cluster backup key", "error", err.msg);
  struct storec_txn *txn = storec_txn_new();
  backup_targets_adopt(ctx->cache, cluster_path, txn);
  b->adopted = !commit(b, txn);
  return !b->adopted;
}

/* ---- what is due ---- */

static bool request_due_proof(struct backups *b, const char *project, const char *service, const char *slot) {
  const Model__Backup *backup;
  char key[KEY_MAX], by[] = BACKUP_BY_SCHEDULE;
  uint64_t mod;
  if (backup_proof_due_ms(b->ctx->cache, project, service, slot, &backup) > controller_now_ms(b->ctx))
    return false;
  backup_key(backup, key);
  api_record_at(b->ctx->cache, API_BACKUPS, key, &mod);
  struct storec_txn *txn = storec_txn_new();
  Model__Backup record = *backup;
  Model__BackupUse verify = MODEL__BACKUP_USE__INIT;
  PB_SET(&verify, requested_ms, controller_now_ms(b->ctx));
  verify.by = by;
  verify.earlier_error = PB_BORROW(backup_sandbox_error(backup));
  record.verify = &verify;
  api_put_at(txn, key, mod, &record.base);
  return commit(b, txn);
}

/* subject NULL: the cluster. A refusal is no error: one is under way, or the masters are being updated, and it stays due. */
static bool request_backup(struct backups *b, const struct backup_subject *subject, const char *slot) {
  const struct backup_request request = {.by = BACKUP_BY_SCHEDULE, .now_ms = controller_now_ms(b->ctx), .slot = slot};
  struct storec_txn *txn = storec_txn_new();
  struct backup_numbers numbers;
  struct err err;
  int rc = subject ? backup_add_records(b->ctx->cache, subject, &request, txn, &numbers, &err)
                   : backup_add_cluster_record(b->ctx->cache, request.by, request.now_ms, txn, &numbers.first, &err);
  if (rc == 0)
    return commit(b, txn);
  storec_txn_free(txn);
  return false;
}

static bool request_due(struct backups *b) {
  const struct api_cache *cache = b->ctx->cache;
  struct backup_subjects all = backup_subjects(cache);
  struct backup_subject s;
  int64_t now = controller_now_ms(b->ctx);
  bool has_targets = backup_has_targets(cache);
  while (backup_next_subject(&all, &s))
    for (struct backup_part part = {0}; (has_targets || backup_is_by_command(s.spec)) && backup_next_part(cache, &s, &part);) {
      if (recovery_delays_backup(cache, &s, &part))
        continue;

      int64_t due = backup_due_ms(cache, &s, part.slot);
      if ((due <= now && request_backup(b, &s, part.slot)) || request_due_proof(b, s.project, s.name, part.slot))
        return true;
      if (backup_is_by_command(s.spec) && due > now && due - now < AGAIN / NS_PER_MS)
        controller_run_within(&b->controller, (due - now) * NS_PER_MS);
    }
  return (backup_cluster_due_ms(cache) <= now && request_backup(b, NULL, "")) ||
         request_due_proof(b, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, "");
}

/* ---- a round ---- */

static void run_round(void *arg) {
  struct backups *b = arg;
  const struct controller_context *ctx = b->ctx;
  const Model__StorageState *state = api_record_at(ctx->cache, API_STORAGE, KEY_STORAGE, NULL);
  bool behind = ctx->store->is_connected(ctx->host) && ctx->cache->revision < b->controller.revision;
  controller_run_in(&b->controller, behind ? SOON : b->runs.list ? AFTER_ERROR : AGAIN);
  if (b->controller.storing || behind || !ctx->store->is_connected(ctx->host) || !ctx->nodes->can_connect(ctx->host))
    return;
  if (!controller_leads(ctx) || !state || !state->recorded_ms) {
    drop_runs(b); /* the next leader must have each repository for itself */
    return;
  }
  drop_finished_runs(b);
  if (store_results(b) || make_password(b) || adopt_repositories(b) || advance_scan(b) || cluster_is_held(ctx->cache) || release_sandboxes(b))
    return;
  if (commit(b, partial_backups_mark(ctx->cache)))
    return;
  if (!end_abandoned_operation(b) && !advance_work(b, WORK(RESTORE)) && !advance_work(b, WORK(BACKUP)) && !advance_work(b, WORK(VERIFY)))
    request_due(b);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct backups *b = arg;
  (void)key;
  (void)old;
  const Model__Rollout *rollout = kind == API_ROLLOUTS ? (const void *)now : NULL; /* a first backup may follow its end */
  bool has_command = rollout && backup_is_by_command(api_spec(b->ctx->cache, PB_STR(rollout->project), PB_STR(rollout->service), rollout->revision));
  bool always = has_command || kind == API_CLUSTER || kind == API_BACKUPS || kind == API_BACKUP_SCAN || kind == API_STORAGE || kind == API_LEADER ||
                kind == API_CHECKPOINTS;
  bool for_runs = kind == API_VOLUMES || kind == API_NODES || kind == API_NODE_STATUS || kind == API_NODE_LINKS;
  if (!b->controller.storing && (always || (for_runs && b->runs.list)))
    controller_run_within(&b->controller, SOON);
}

bool backups_progress(const struct controller_set *set, const Model__Backup *backup, struct backup_progress *ret) {
  const struct backups *b = controllers_find(set, &backups_controller);
  if (b && !backup->ended_ms && !controller_leads(b->ctx)) {
    *ret = backup_stored_progress(b->ctx->cache, backup);
    return true;
  }

  const struct backup_run *found = NULL;
  for (const struct backup_run *run = b ? b->runs.list : NULL; run; run = run->next)
    if (run->kind != WORK(SCAN) && record_of(b, run) == backup && backup_open_since(backup, run->kind) && (!found || run->kind == WORK(RESTORE)))
      found = run;
  if (found)
    *ret = (struct backup_progress){found->step, found->percent, (found->call || found->ended) && !found->waits_since_ms};
  return found != NULL;
}

static void stop(void *arg) {
  struct backups *b = arg;
  drop_runs(b);
}

static void start(void *arg) {
  struct backups *b = arg;
  b->ctx = b->controller.ctx;
  b->runs.controller = &b->controller;
  controller_run_in(&b->controller, AFTER_ERROR);
}

const struct controller_ops backups_controller = {
    .size = sizeof(struct backups),
    .start = start,
    .run = run_round,
    .stop = stop,
    .changed = on_changed,
    .not_stored = "failed to store a backup record",
    .after_commit = SOON,
    .after_error = AFTER_ERROR,
};
