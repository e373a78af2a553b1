#include "orca-apiserver/controllers/backups/backup_work.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/controllers/backups/backup_command.h"
#include "orca-apiserver/controllers/backups/backup_results.h"
#include "orca-apiserver/controllers/backups/backup_verify.h"
#include "orca-apiserver/controllers/backups/restore_startup.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "common/spec/engines/backup_rules.h"

#define WORK(name) NODE__BACKUP_WORK__WORK_##name
#define PHASE(name) MODEL__VOLUME_PHASE__VOLUME_PHASE_##name
#define INSTANCE_WAIT_MS INT64_C(60000) /* for the instance of a service that is being replaced, so that its hook is not skipped */
#define LOADER_POLL (200 * NS_PER_MS)

int64_t backup_open_since(const Model__Backup *b, Node__BackupWork kind) {
  const Model__BackupUse *use = kind == WORK(RESTORE) ? b->restore : b->verify;
  if (kind == WORK(BACKUP))
    return b->ended_ms ? 0 : b->requested_ms;
  return backup_use_is_open(use) ? use->requested_ms : 0;
}

/* The node's task is done, and the service is being started on the restored data. */
static bool is_starting_service(const Model__Backup *b, const struct backup_run *run) {
  return (run->kind == WORK(RESTORE) && b->restore->files_ms) || (run->kind == WORK(VERIFY) && b->verify->files_ms);
}

bool backup_work_is_current(const struct api_cache *cache, const Model__Backup *b, const struct backup_run *run) {
  struct volume_group group;
  if (is_starting_service(b, run))
    return false;
  if (!run->operation[0])
    return run->kind != WORK(RESTORE) || !b->restore->operation;
  if (!volume_group_find(cache, b->project, run->operation, &group))
    return false;
  return run->kind == WORK(BACKUP) || group.operation->phase == (run->work == WORK(LOAD) ? PHASE(LOAD) : PHASE(FILL));
}

/* The leader holds the volumes just before it calls the node. It stores nothing when it starts a backup that has no volumes. */
struct backup_progress backup_stored_progress(const struct api_cache *cache, const Model__Backup *b) {
  if (b->by_command || backup_is_cluster(b))
    return (struct backup_progress){.step = "queued or running: only the leading master has details", .running = true};

  char hold[BACKUP_OPERATION_MAX];
  struct volume_group group;
  backup_operation_id(b, b->requested_ms, 0, hold);
  if (!volume_group_find(cache, b->project, hold, &group))
    return (struct backup_progress){.step = "waiting: only the leading master knows the reason"};
  return (struct backup_progress){.step = "started: only the leading master has details", .running = true};
}

/* ---- a change of the record and its volumes ---- */

struct change {
  struct storec_txn *txn;
  struct volume_edit edit;
  Model__Backup *record;
};

static void change_begin(struct change *c, const struct controller_context *ctx, const Model__Backup *b, const char *by) {
  c->txn = storec_txn_new();
  c->edit = volume_edit_begin(ctx->writer, c->txn, PB_STR(by));
  c->record = api_copy_or_new(b, &model__backup__descriptor);
}

static struct storec_txn *change_end(struct change *c) {
  char key[KEY_MAX];
  uint64_t mod;
  backup_key(c->record, key);
  api_record_at(c->edit.cache, API_BACKUPS, key, &mod);
  api_put_at(c->txn, key, mod, &c->record->base);
  volume_edit_end(&c->edit);
  pb_free(c->record);
  return c->txn;
}

static struct storec_txn *change_refused(struct change *c, struct backup_run *run, bool passing, const struct err *err) {
  storec_txn_free(change_end(c));
  run->operation[0] = 0;
  if (passing)
    backup_run_wait(run, "%s", err->msg);
  else
    backup_run_end(run, err->msg);
  return NULL;
}

static void call(struct backup_run *run, Node__BackupWork work, const Model__Backup *b, const struct volume_group *group) {
  backup_run_call(run,
                  &(struct backup_order){.work = work, .project = b->project, .service = b->service, .node = run->node, .backup = b, .group = group});
}

/* ---- backups ---- */

/* The node of the first volume. ERR_BUSY: one of them will be ready later. */
static int choose_node(const struct api_cache *cache, const Model__Backup *b, const struct backup_subject *subject, const char **ret,
                       struct err *err) {
  char why[VOLUME_TEXT];
  *ret = "";
  for (size_t i = 0; i < b->n_volumes; i++) {
    const Model__VolumeRecord *volume = volume_get(cache, b->project, b->volumes[i], b->slot, NULL);
    if (!volume_exists(volume))
      return err_set(err, ERR_NOT_FOUND, "volume %s/%s does not exist", b->project, b->volumes[i]);
    if (volume->state == MODEL__VOLUME_STATE__VOLUME_LOST) /* this error is still shown after a restore, so it must not advise a reset */
      return err_set(err, ERR_CONFLICT, "volume %s/%s was lost at the time of the backup (%s): see `orcactl volume list` for its current state",
                     b->project, b->volumes[i], PB_STR(volume->reason));
    if (volume->state != MODEL__VOLUME_STATE__VOLUME_READY) {
      volume_why_not_ready(volume, why);
      return err_set(err, ERR_BUSY, "%s", why);
    }
    if (!**ret)
      *ret = volume_home(volume);
  }
  if (!**ret && b->n_volumes)
    *ret = backup_volume_node(cache, subject, volume_get(cache, b->project, b->volumes[0], b->slot, NULL));
  return **ret ? 0 : err_set(err, ERR_BUSY, "the volumes are not on any available node");
}

static bool awaits_instance(const struct controller_context *ctx, const Model__Backup *b, const struct backup_subject *s,
                            const struct backup_run *run) {
  const struct backup_rules rules = backup_rules_of(s->spec);
  return backup_rules_need_instance(&rules) && s->service && !s->service->stopped && s->service->replicas &&
         !backup_instance_on(ctx->cache, b->project, b->service, run->node, false) &&
         (!run->waits_since_ms || controller_now_ms(ctx) - run->waits_since_ms < INSTANCE_WAIT_MS);
}

static struct storec_txn *hold_volumes(const struct controller_context *ctx, const Model__Backup *b, struct backup_run *run, const char *operation) {
  struct change c;
  struct err err;
  char id[BACKUP_ID_MAX];
  size_t held = 0;
  backup_id(b, id);
  change_begin(&c, ctx, b, b->by);
  for (size_t i = 0; i < b->n_volumes; i++) {
    const Model__VolumeRecord *volume = volume_get(ctx->cache, b->project, b->volumes[i], b->slot, NULL);
    if (*volume_home(volume) && strcmp(volume_home(volume), run->node) != 0) {
      PB_SET(c.record, gap, MODEL__BACKUP_GAP__GAP_VOLUMES);
      continue;
    }
    if (volume_hold_for_backup(&c.edit, volume, operation, id, run->node, &err) < 0)
      return change_refused(&c, run, err.code == ERR_BUSY, &err);
    api_set_text(&c.record->volumes[held++], b->volumes[i]);
  }
  while (c.record->n_volumes > held)
    free(c.record->volumes[--c.record->n_volumes]);
  api_set_text(&c.record->node, run->node);
  return change_end(&c);
}

static struct storec_txn *advance_backup(const struct controller_context *ctx, const Model__Backup *b, struct backup_run *run) {
  char operation[BACKUP_OPERATION_MAX];
  struct backup_subject subject;
  struct volume_group group;
  struct err err;
  const char *node = ctx->config->name;
  run->operation[0] = 0;
  backup_operation_id(b, b->requested_ms, 0, operation);
  backup_subject_find(ctx->cache, b->project, b->service, &subject);
  bool cluster = backup_is_cluster(b), held = !cluster && volume_group_find(ctx->cache, b->project, operation, &group);
  if (!cluster && choose_node(ctx->cache, b, &subject, &node, &err) < 0) {
    if (err.code == ERR_BUSY && !held)
      backup_run_wait(run, "%s", err.msg);
    else
      backup_run_end(run, err.msg);
    return NULL;
  }
  if (held && (group.count != b->n_volumes || strcmp(PB_STR(group.operation->node), node) != 0)) {
    struct change c; /* another operation has taken a part of the hold, or a shared volume's instance has moved */
    change_begin(&c, ctx, b, b->by);
    volume_operation_advance(&c.edit, &group);
    return change_end(&c);
  }
  if (!backup_run_may_call(run, node))
    return NULL;
  if (awaits_instance(ctx, b, &subject, run))
    backup_run_wait(run, "the backup requires a running instance of the service");
  else if (cluster || held)
    call(run, WORK(BACKUP), b, held ? &group : NULL);
  else
    return hold_volumes(ctx, b, run, operation);
  return NULL;
}

/* ---- restores ---- */

static struct storec_txn *begin_restore(const struct controller_context *ctx, const Model__Backup *b, struct backup_run *run) {
  struct change c;
  struct err err;
  run->node[0] = 0;
  change_begin(&c, ctx, b, b->restore->by);
  if (backup_restore_begin(&c.edit, c.record, &err) == 0)
    return change_end(&c);
  bool passing = err.code == ERR_BUSY || err.code == ERR_UNAVAILABLE || (err.code == ERR_CONFLICT && b->restore->stop);
  return change_refused(&c, run, passing, &err);
}

static struct storec_txn *advance_load(const struct controller_context *ctx, const Model__Backup *b, struct backup_run *run,
                                       const struct volume_group *group) {
  struct change c;
  struct err err;
  if (b->restore->loading && !run->may_load) {
    change_begin(&c, ctx, b, b->restore->by);
    backup_restore_repeat(&c.edit, c.record, group);
    return change_end(&c);
  }
  if (backup_restore_check_loader(ctx->cache, b, group, controller_now_ms(ctx), &err) < 0) {
    api_message_copy(run->step, sizeof run->step, err.msg);
    controller_run_within(run->all->controller, LOADER_POLL);
    if (err.code != ERR_BUSY)
      backup_run_end(run, err.msg);
    return NULL;
  }
  if (!backup_run_may_call(run, PB_STR(group->operation->node)))
    return NULL;
  if (b->restore->loading) {
    call(run, WORK(LOAD), b, group);
    return NULL;
  }
  run->may_load = true;
  change_begin(&c, ctx, b, b->restore->by);
  PB_SET(c.record->restore, loading, true);
  return change_end(&c);
}

static struct storec_txn *conclude_operation(const struct controller_context *ctx, const Model__Backup *b) {
  struct change c;
  change_begin(&c, ctx, b, b->restore->by);
  if (!backup_restore_conclude(ctx->cache, c.record, c.edit.now_ms))
    return change_end(&c);

  if (restore_startup_applies(c.record)) {
    PB_SET(c.record->restore, files_ms, c.edit.now_ms);
    PB_SET(c.record->restore, ended_ms, 0);
  } else {
    backup_announce_restore(ctx, c.record, c.txn);
  }
  return change_end(&c);
}

static struct storec_txn *advance_restore(const struct controller_context *ctx, const Model__Backup *b, struct backup_run *run) {
  static const char *const phases[] = {[PHASE(STOP)] = "stopping the services",
                                       [PHASE(FINISH)] = "preparing the other volumes",
                                       [PHASE(UNLOAD)] = "stopping the instance that loaded the dump",
                                       [PHASE(WRITE_BACK)] = "writing to the volumes' backing storage"};
  struct volume_group group;
  if (!b->restore->operation)
    return begin_restore(ctx, b, run);
  if (!volume_group_find(ctx->cache, b->project, b->restore->operation, &group))
    return conclude_operation(ctx, b);
  Model__VolumePhase phase = group.operation->phase;
  run->work = phase == PHASE(LOAD) ? WORK(LOAD) : WORK(RESTORE);
  snprintf(run->operation, sizeof run->operation, "%s", b->restore->operation);
  snprintf(run->node, sizeof run->node, "%s", PB_STR(group.operation->node));
  if (phase == PHASE(LOAD))
    return advance_load(ctx, b, run, &group);
  if (phase != PHASE(FILL))
    snprintf(run->step, sizeof run->step, "%s", (size_t)phase < sizeof phases / sizeof *phases ? phases[phase] : "");
  else if (backup_run_may_call(run, PB_STR(group.operation->node)))
    call(run, WORK(RESTORE), b, &group);
  return NULL;
}

/* ---- proofs ---- */

/* The node that has saved the backup is the one that is sure to see its folder. */
static const char *proof_node(const struct controller_context *ctx, const Model__Backup *b) {
  const struct api_cache *cache = ctx->cache;
  const char *saver = PB_STR(b->node);
  const char *home = b->n_volumes ? volume_home(volume_get(cache, b->project, b->volumes[0], backup_restore_slot(cache, b), NULL)) : "";
  bool in_folder = false;
  for (size_t i = 0; i < b->n_copies; i++)
    in_folder |= backup_copy_is_usable(b->copies[i]) && backup_target_is_folder(PB_STR(b->copies[i]->target));
  if (in_folder && (backup_node_may_read(cache, b, saver) || (*home && strcmp(home, saver) == 0 && api_cache_node(cache, saver, NULL))))
    return saver;
  return backup_node_may_read(cache, b, home) ? home : ctx->config->name;
}

/* ---- starting the service on restored data ---- */

static struct storec_txn *advance_start(const struct controller_context *ctx, const Model__Backup *b, struct backup_run *run) {
  run->node[0] = 0; /* the node is free for other tasks */
  controller_run_within(run->all->controller, LOADER_POLL);

  struct change c;
  change_begin(&c, ctx, b, "apiserver");
  if (run->kind == WORK(VERIFY) && backup_verify_advance(run, c.record, proof_node(ctx, b), c.txn))
    return change_end(&c);
  if (run->kind == WORK(RESTORE) && restore_startup_advance(run, c.record)) {
    backup_announce_restore(ctx, c.record, c.txn);
    return change_end(&c);
  }

  storec_txn_free(change_end(&c));
  return NULL;
}

struct storec_txn *backup_work_advance(const struct controller_context *ctx, const Model__Backup *b, struct backup_run *run) {
  if (is_starting_service(b, run))
    return advance_start(ctx, b, run);
  if (b->by_command) {
    backup_command_advance(b, run);
    return NULL;
  }
  if (run->kind == WORK(BACKUP))
    return advance_backup(ctx, b, run);
  if (run->kind == WORK(RESTORE))
    return advance_restore(ctx, b, run);
  if (backup_run_may_call(run, proof_node(ctx, b)))
    call(run, WORK(VERIFY), b, NULL);
  return NULL;
}
