#include "orca-apiserver/views/operation_adapters.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/volumes/volume_operation.h"
#include "orca-apiserver/views/deploy_view.h"

struct visitor {
  const struct operation_sources *sources;
  int64_t ended_after_ms;
  void (*visit)(void *arg, const Model__Operation *operation);
  void *arg;
};

struct adapted { /* everything is borrowed */
  const char *kind, *record, *project, *name, *by, *phase, *detail, *error;
  int64_t created_ms, ended_ms;
  bool irreversible;
};

static bool is_wanted(const struct visitor *visitor, int64_t ended_ms) {
  return !ended_ms || ended_ms > visitor->ended_after_ms;
}

static Model__OperationState final_state(const char *error) {
  if (!*error)
    return OPERATION(SUCCEEDED);
  return operation_error_is_cancellation(error) ? OPERATION(CANCELLED) : OPERATION(FAILED);
}

static void present(const struct visitor *visitor, const struct adapted *from) {
  AUTO_PB Model__Operation *operation = pb_new(&model__operation__descriptor);
  operation->id = xasprintf("%s.%s", from->kind, from->record);
  operation->kind = xstrdup(from->kind);
  operation->subject = xasprintf("%s/%s", from->project, from->name);
  operation->by = xstrdup(from->by);
  operation->phase = xstrdup(from->phase);
  PB_SET(operation, created_ms, from->created_ms);
  PB_SET(operation, irreversible, from->irreversible);
  if (strcmp(from->project, BACKUP_CLUSTER_PROJECT) != 0)
    operation_add_project(operation, from->project);

  Model__OperationStep *step = operation_add_step(operation, from->kind, operation->subject);
  operation_set_step(step, OPERATION(RUNNING), "%s", from->ended_ms ? "" : from->detail);
  if (from->ended_ms)
    operation_end(operation, final_state(PB_STR(from->error)), from->error, from->ended_ms);
  visitor->visit(visitor->arg, operation);
}

/* ---- builds ---- */

static void present_build(const struct visitor *visitor, const Model__Build *build) {
  if (!is_wanted(visitor, build->ended_ms))
    return;

  bool queued = build->state == MODEL__BUILD_STATE__BUILD_QUEUED;
  AUTO_FREE char *record = xasprintf("%s.%s.%" PRIu64, build->project, build->service, build->number);
  AUTO_FREE char *detail = queued ? xstrdup("queued") : xasprintf("building on %s", PB_STR(build->node));
  present(visitor, &(struct adapted){.kind = OPERATION_BUILD,
                                     .record = record,
                                     .project = build->project,
                                     .name = build->service,
                                     .by = build->by,
                                     .phase = queued ? "queued" : "build",
                                     .detail = detail,
                                     .error = build->error,
                                     .created_ms = build->created_ms,
                                     .ended_ms = build->ended_ms});
}

static void cancel_build(struct record_writer *writer, const char *record, char *error, struct storec_txn *txn) {
  char project[64], service[64], key[KEY_MAX];
  uint64_t mod;
  snprintf(project, sizeof project, "%.*s", (int)strcspn(record, "."), record);
  record += strlen(project) + 1;
  snprintf(service, sizeof service, "%.*s", (int)strcspn(record, "."), record);

  const Model__Build *stored = api_build_get(writer->cache, project, service, strtoull(record + strlen(service) + 1, NULL, 10), &mod);
  assert(stored);
  Model__Build build = *stored; /* shares its texts */
  PB_SET(&build, state, MODEL__BUILD_STATE__BUILD_FAILED);
  PB_SET(&build, ended_ms, writer_now_ms(writer));
  build.error = error;

  key_numbered(key, KEY_BUILDS, project, service, build.number);
  api_put_at(txn, key, mod, &build.base);
}

/* ---- backups ---- */

static char *progress_of(const struct operation_sources *sources, const Model__Backup *backup) {
  struct backup_progress progress;
  if (!sources->backup_progress(sources->arg, backup, &progress) || !*progress.step)
    return xstrdup("in progress");
  return progress.percent ? xasprintf("%s, %u %%", progress.step, progress.percent) : xstrdup(progress.step);
}

static void present_backup_work(const struct visitor *visitor, const Model__Backup *backup, const struct adapted *work) {
  if (!is_wanted(visitor, work->ended_ms))
    return;

  char id[BACKUP_ID_MAX];
  backup_id(backup, id);
  AUTO_FREE char *detail = work->ended_ms ? NULL : progress_of(visitor->sources, backup);

  struct adapted whole = *work;
  whole.record = id;
  whole.project = backup->project;
  whole.name = backup->service;
  whole.detail = detail;
  present(visitor, &whole);
}

/* Until the restored copies replace the current ones, a restore has changed nothing. */
static bool can_cancel_restore(const struct api_cache *cache, const Model__Backup *backup) {
  struct volume_group group;
  if (backup->restore->n_lost_volumes || !volume_group_find(cache, backup->project, PB_STR(backup->restore->operation), &group))
    return false;
  return group.operation->phase != MODEL__VOLUME_PHASE__VOLUME_PHASE_WRITE_BACK;
}

static void present_use(const struct visitor *visitor, const Model__Backup *backup, const char *kind, const Model__BackupUse *use) {
  if (!use)
    return;

  bool can_cancel = use == backup->restore && !use->ended_ms && can_cancel_restore(visitor->sources->cache, backup);
  present_backup_work(visitor, backup,
                      &(struct adapted){.kind = kind,
                                        .by = use->by,
                                        .phase = use->files_ms ? "start" : "files",
                                        .error = use->start_error ? use->start_error : use->error,
                                        .created_ms = use->requested_ms,
                                        .ended_ms = use->ended_ms,
                                        .irreversible = !can_cancel});
}

static void present_backup(const struct visitor *visitor, const Model__Backup *backup) {
  present_backup_work(visitor, backup,
                      &(struct adapted){.kind = OPERATION_BACKUP,
                                        .by = backup->by,
                                        .phase = "save",
                                        .error = backup->error,
                                        .created_ms = backup->requested_ms,
                                        .ended_ms = backup->ended_ms});
  present_use(visitor, backup, OPERATION_RESTORE, backup->restore);
  present_use(visitor, backup, OPERATION_VERIFY, backup->verify);
}

/* The backup controller then stops the work and releases the volumes. */
static void cancel_backup(struct record_writer *writer, const char *id, char *error, struct storec_txn *txn) {
  uint64_t mod;
  const Model__Backup *stored = backup_by_id(writer->cache, id, &mod);
  assert(stored);
  Model__Backup backup = *stored; /* shares its parts */
  PB_SET(&backup, ended_ms, writer_now_ms(writer));
  backup.error = error;

  char key[KEY_MAX];
  backup_key(&backup, key);
  api_put_at(txn, key, mod, &backup.base);
}

/* ---- moves ---- */

static bool is_move(const Model__VolumeOperation *operation) {
  return operation && operation->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE;
}

/* seen: the moves that were presented already, because each of their volumes has a copy of the record. */
static void present_move(const struct visitor *visitor, const Model__VolumeRecord *volume, const Model__VolumeOperation *move,
                         struct api_smap *seen) {
  if (!is_move(move) || !is_wanted(visitor, move->ended_ms))
    return;

  AUTO_FREE char *record = xasprintf("%s.%s", volume->project, PB_STR(move->id));
  if (api_smap_has(seen, record))
    return;
  api_smap_slot(seen, record);

  bool filling = move->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_FILL;
  AUTO_FREE char *detail = xasprintf("copying to %s while the services %s", PB_STR(move->node), filling ? "run" : "are stopped");
  present(visitor, &(struct adapted){.kind = OPERATION_MOVE,
                                     .record = record,
                                     .project = volume->project,
                                     .name = volume->name,
                                     .by = move->by,
                                     .phase = filling ? "copy" : "switch",
                                     .detail = detail,
                                     .error = move->error,
                                     .created_ms = move->requested_ms,
                                     .ended_ms = move->ended_ms,
                                     .irreversible = !filling});
}

static void fail_volume_operation(struct record_writer *writer, const char *project, const char *id, const char *by, const char *error,
                                  struct storec_txn *txn) {
  struct volume_group group;
  if (!volume_group_find(writer->cache, project, id, &group))
    return;

  struct volume_edit edit = volume_edit_begin(writer, txn, by);
  volume_operation_fail(&edit, &group, error);
  volume_edit_end(&edit);
}

/* The backup controller then stops the work, and ends the restore with this error. */
static void cancel_restore(struct record_writer *writer, const char *id, const char *by, const char *error, struct storec_txn *txn) {
  const Model__Backup *backup = backup_by_id(writer->cache, id, NULL);
  assert(backup && backup->restore);
  fail_volume_operation(writer, backup->project, backup->restore->operation, by, error, txn);
}

/* ---- deploys ---- */

static void add_deploy_step(Model__Operation *operation, const Model__DeployedService *entry) {
  AUTO_FREE char *id = xasprintf("%s/%s", PB_STR(entry->project), PB_STR(entry->name));
  Model__OperationStep *step = operation_add_step(operation, OPERATION_DEPLOY, id);
  operation_add_project(operation, PB_STR(entry->project));

  if (!entry->has_result)
    operation_set_step(step, OPERATION(RUNNING), "rolling out %s", id);
  else if (entry->result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED)
    operation_set_step(step, OPERATION(SUCCEEDED), "succeeded");
  else
    operation_set_step(step, OPERATION(FAILED), "%s", deploy_result_text(entry->result));
}

static void present_deploy(const struct visitor *visitor, const Model__Deploy *deploy) {
  AUTO_PB Model__Operation *operation = pb_new(&model__operation__descriptor);
  operation->id = xasprintf(OPERATION_DEPLOY ".%s", PB_STR(deploy->id));
  operation->kind = xstrdup(OPERATION_DEPLOY);
  operation->by = xstrdup(deploy->by);
  operation->phase = xstrdup(deploy->returning ? "rollback" : "rollout");
  PB_SET(operation, created_ms, deploy->started_ms);
  PB_SET(operation, irreversible, true);

  for (size_t i = 0; i < deploy->n_services; i++)
    add_deploy_step(operation, deploy->services[i]);
  operation->subject = xstrdup(operation->n_steps == 1 ? operation->steps[0]->subject : operation_project(operation));

  if (!deploy_is_open(deploy)) {
    bool succeeded = !deploy->partial && operation_count_steps(operation, OPERATION(SUCCEEDED)) == operation->n_steps;
    AUTO_FREE char *error = succeeded ? NULL : xasprintf("see `orcactl deploys %s`", PB_STR(deploy->id));
    operation_end(operation, succeeded ? OPERATION(SUCCEEDED) : OPERATION(FAILED), error, deploy->ended_ms);
  }
  visitor->visit(visitor->arg, operation);
}

/* ---- all of them ---- */

static void visit_builds_and_moves(const struct visitor *visitor) {
  struct api_records builds = api_records(visitor->sources->cache, API_BUILDS);
  for (const Model__Build *build; (build = api_next(&builds));)
    present_build(visitor, build);

  struct api_smap seen = {0};
  struct api_records volumes = api_records(visitor->sources->cache, API_VOLUMES);
  for (const Model__VolumeRecord *volume; (volume = api_next(&volumes));) {
    present_move(visitor, volume, volume->operation, &seen);
    present_move(visitor, volume, volume->last_operation, &seen);
  }
  api_smap_clear(&seen, NULL);
}

void adapted_operations_visit(const struct operation_sources *sources, int64_t ended_after_ms,
                              void (*visit)(void *arg, const Model__Operation *operation), void *arg) {
  const struct visitor visitor = {sources, ended_after_ms, visit, arg};
  visit_builds_and_moves(&visitor);

  struct api_records backups = api_records(sources->cache, API_BACKUPS);
  for (const Model__Backup *backup; (backup = api_next(&backups));)
    present_backup(&visitor, backup);

  /* Finished deploys would crowd out everything else. */
  struct api_records deploys = api_records(sources->cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&deploys));)
    if (deploy_is_open(deploy))
      present_deploy(&visitor, deploy);
}

struct search {
  const char *id;
  Model__Operation *found;
};

static void keep_match(void *arg, const Model__Operation *operation) {
  struct search *search = arg;
  if (!search->found && strcmp(operation->id, search->id) == 0)
    search->found = api_copy_or_new(operation, &model__operation__descriptor);
}

Model__Operation *operation_find(const struct operation_sources *sources, const char *id) {
  const char *dot = strchr(id, '.');
  if (!dot) {
    const Model__Operation *stored = api_record(sources->cache, API_OPERATIONS, id, NULL);
    return stored ? api_copy_or_new(stored, &model__operation__descriptor) : NULL;
  }

  /* A cluster can have many thousands of backups, and followers ask several times per second. */
  struct search search = {.id = id};
  const Model__Backup *backup = backup_by_id(sources->cache, dot + 1, NULL);
  if (backup)
    present_backup(&(struct visitor){sources, 0, keep_match, &search}, backup);

  const Model__Deploy *deploy = api_record(sources->cache, API_DEPLOYS, dot + 1, NULL);
  if (deploy)
    present_deploy(&(struct visitor){sources, 0, keep_match, &search}, deploy);

  if (!search.found)
    visit_builds_and_moves(&(struct visitor){sources, 0, keep_match, &search});
  return search.found;
}

bool operation_is_adapted(const Model__Operation *operation) {
  return strchr(operation->id, '.') != NULL;
}

void adapted_operation_cancel(struct record_writer *writer, const Model__Operation *operation, const char *by, struct storec_txn *txn) {
  assert(operation_is_adapted(operation) && operation->state == OPERATION(RUNNING) && !operation->irreversible);
  const char *record = strchr(operation->id, '.') + 1;
  AUTO_FREE char *error = xasprintf(OPERATION_CANCELLED_BY "%s", by);

  if (operation_is(operation, OPERATION_BUILD))
    cancel_build(writer, record, error, txn);
  else if (operation_is(operation, OPERATION_BACKUP))
    cancel_backup(writer, record, error, txn);
  else if (operation_is(operation, OPERATION_RESTORE))
    cancel_restore(writer, record, by, error, txn);
  else
    fail_volume_operation(writer, operation_project(operation), strchr(record, '.') + 1, by, error, txn);
}
