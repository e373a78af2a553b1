#include "orca-keeper/backup/backup_core.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/backup_method.h"
#include "common/spec/engines/engine_hook.h"
#include "orca-keeper/backup/backup_core_internal.h"

#define OUTPUT_MAX ((size_t)32 << 20)
#define NO_SPACE "no space left on device"

static const char *const step_names[] = {
    [STEP(START)] = "starting restic's container",
    [STEP(REMOVE)] = "removing restic's container",
    [STEP(REMOVE_SCRATCH)] = "removing the scratch volumes",
    [STEP(PRE_HOOK)] = "pre_hook",
    [STEP(POST_HOOK)] = "post_hook",
    [STEP(RESTORE_HOOK)] = "restore_hook",
    [STEP(VERIFY_HOOK)] = "verify_hook",
    [STEP(READ_CONFIG)] = "opening the repository",
    [STEP(HASH_CONFIG)] = "opening the repository",
    [STEP(FIND_WITNESS)] = "looking for other repositories",
    [STEP(INIT)] = "creating the repository",
    [STEP(UNLOCK)] = "removing stale locks",
    [STEP(COPY_STATE)] = "copying the state",
    [STEP(SAVE)] = "saving",
    [STEP(FIND_FILES)] = "looking for files that were not read",
    [STEP(TAG)] = "marking the snapshot as incomplete",
    [STEP(UNTAG)] = "marking the backup as consistent",
    [STEP(SNAPSHOT)] = "taking a snapshot",
    [STEP(CHECK_UNCHANGED)] = "checking for changed files",
    [STEP(LIST)] = "listing the snapshots",
    [STEP(LIST_VOLUMES)] = "listing a snapshot's volumes",
    [STEP(FORGET)] = "removing old backups",
    [STEP(CHECK)] = "verifying all data",
    [STEP(CLEAR)] = "emptying the new volumes",
    [STEP(RESTORE)] = "restoring",
    [STEP(SYNC)] = "writing to disk",
    [STEP(CHECK_SQLITE)] = "checking SQLite databases",
};

/* ---- steps and errors ---- */

static void run_hook(struct backup_core *c, Keeper__StepKind kind) {
  c->tries = 0;
  run(c, kind);
}

static const Model__ServiceBackup *rules(const struct backup_core *c) {
  static const Model__ServiceBackup none = MODEL__SERVICE_BACKUP__INIT;
  return c->task->rules ? c->task->rules : &none;
}

static struct engine_hook current_hook(const struct backup_core *c) {
  if (c->step.kind == STEP(PRE_HOOK))
    return ENGINE_HOOK(rules(c), pre_hook);
  if (c->step.kind == STEP(RESTORE_HOOK))
    return ENGINE_HOOK(rules(c), restore_hook);
  if (c->step.kind == STEP(VERIFY_HOOK))
    return ENGINE_HOOK(rules(c), verify_hook);
  return (struct engine_hook){0};
}

static const char *step_name(const struct backup_core *c) {
  const char *title = current_hook(c).title;
  return title ? title : step_names[c->step.kind];
}

/* The first error stays. */
static void set_error(char **field, char *taken) {
  pb_make_utf8(taken);
  if (*field)
    free(taken);
  else
    *field = taken;
}

char *backup_core_failure(const struct backup_core *c, const Keeper__StepEnd *end) {
  Keeper__StepKind kind = c->step.kind;
  char reason[RESTIC_REASON_MAX];
  bool of_restic = kind >= STEP(READ_CONFIG) && kind != STEP(COPY_STATE) && kind != STEP(FIND_FILES) && kind != STEP(CLEAR) && kind != STEP(SYNC);
  restic_reason(c->no_space ? NO_SPACE : PB_STR(end->output), reason);
  if (end->timed_out)
    return xasprintf("%s: timed out%s%s", step_name(c), of_restic && *PB_STR(end->output) ? ": " : "",
                     of_restic && *PB_STR(end->output) ? reason : "");
  if (*PB_STR(end->error) || of_restic)
    return xasprintf("%s: %.380s", step_name(c), *PB_STR(end->error) ? end->error : reason);
  return xasprintf("%s: exit code %d: %.340s", step_name(c), end->exit_code, PB_STR(end->output));
}

/* Takes the text. */
void backup_core_note_target_error(struct backup_core *c, char *text) {
  Model__BackupCopy *copy = c->result->copies[c->step.repository];
  set_error(&copy->error, xasprintf("%.100s: %s", PB_STR(repository(c)->target), text));
  c->target_error = c->target_error ? c->target_error : copy->error;
  free(text);
}

/* ---- the order of targets, and the end ---- */

static void conclude(struct backup_core *c) {
  if (c->target_error && !c->restored)
    set_error(&c->result->error, xstrdup(c->target_error));
  run(c, STEP(REMOVE));
}

static void begin_target(struct backup_core *c, uint32_t place) {
  if (place >= c->task->n_repositories) {
    conclude(c);
    return;
  }
  PB_SET(&c->step, repository, place);
  c->created = c->mounted = c->retagged = c->damaged = false;
  c->opened = NULL;
  c->config_hash[0] = 0;
  c->chosen = NULL;
  c->tries = 0;
  run(c, STEP(START));
}

void backup_core_next_target(struct backup_core *c) {
  begin_target(c, c->step.repository + 1);
}

void backup_core_fail_target(struct backup_core *c, char *text) {
  backup_core_note_target_error(c, text);
  backup_core_next_target(c);
}

static void begin_reading(struct backup_core *c) {
  if (is_work(c, WORK(BACKUP)) && !c->task->cluster && backup_method_needs_snapshot(label(c)->method, c->task->n_volumes))
    run(c, STEP(SNAPSHOT));
  else
    begin_target(c, 0);
}

/* What the database has written to disk earlier is still worth a backup. */
static void flush_failed(struct backup_core *c, const Keeper__StepEnd *end) {
  AUTO_FREE char *cause = backup_core_failure(c, end);
  set_error(&c->result->gap_detail, xasprintf("the database did not flush its data to disk (%s)", cause));
  PB_SET(c->result, gap, MODEL__BACKUP_GAP__GAP_INCONSISTENT);

  if (counts_as_whole(c))
    c->gap = MODEL__BACKUP_GAP__GAP_INCONSISTENT;
  begin_reading(c);
}

static void fallback_dump_failed(struct backup_core *c, const Keeper__StepEnd *end) {
  AUTO_FREE char *cause = backup_core_failure(c, end);
  set_error(&c->result->gap_detail, xasprintf("the fallback dump failed (%s)", cause));
  c->stale_dump = true;
  begin_reading(c);
}

/* Without a snapshot, the backup reads the volumes directly. */
static void snapshot_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  c->live = !succeeded(end);
  PB_SET(c->result, pause_ms, end->pause_ms);
  if (c->live) {
    AUTO_FREE char *earlier = c->result->gap_detail;
    c->result->gap_detail = xasprintf("%s%s%s", PB_STR(end->error), earlier ? "; " : "", PB_STR(earlier));
    pb_make_utf8(c->result->gap_detail);
  }
  if (c->live && c->result->method == MODEL__BACKUP_METHOD__METHOD_SNAPSHOT)
    PB_SET(c->result, method, MODEL__BACKUP_METHOD__METHOD_LIVE);

  begin_target(c, 0);
}

/* The check changes the scratch volumes, so it follows verify_hook. */
static void check_sqlite(struct backup_core *c) {
  bool files_only = rules(c)->has_verify && rules(c)->verify == MODEL__VERIFY_DEPTH__DEPTH_FILES;
  run(c, c->task->interrupted || c->result->error || files_only ? STEP(REMOVE_SCRATCH) : STEP(CHECK_SQLITE));
}

/* The output is "PASSED UNCHECKED": a count, and why a database was not checked. */
static void sqlite_checked(struct backup_core *c, const Keeper__StepEnd *end) {
  char *unchecked;
  PB_SET(c->result, sqlite_files, (uint32_t)strtoul(PB_STR(end->output), &unchecked, 10));
  unchecked += strspn(unchecked, " ");
  AUTO_FREE char *earlier = c->result->unchecked;
  c->result->unchecked = xasprintf("%s%s%s", PB_STR(earlier), earlier && *unchecked ? "; " : "", unchecked);

  if (!succeeded(end))
    set_error(&c->result->error, backup_core_failure(c, end));
  run(c, STEP(REMOVE_SCRATCH));
}

static void after_removal(struct backup_core *c) {
  bool verify = is_work(c, WORK(VERIFY));
  if (is_work(c, WORK(BACKUP)) && rules(c)->n_post_hook)
    run_hook(c, STEP(POST_HOOK));
  else if (verify && !c->task->interrupted && !c->result->error && rules(c)->n_verify_hook)
    run(c, STEP(VERIFY_HOOK));
  else if (verify)
    check_sqlite(c);
  else
    c->over = true;
}

static void take_engine_warning(struct backup_core *c, const Keeper__StepEnd *end) {
  char *warning = engine_hook_warning(PB_STR(end->output));
  if (!warning)
    return;

  set_error(&c->result->unchecked, warning);
  if (c->step.kind == STEP(PRE_HOOK) && !c->gap)
    c->gap = MODEL__BACKUP_GAP__GAP_LOSSY;
}

/* The image may have no shell, for example. */
static void skip_inspection(struct backup_core *c, const Keeper__StepEnd *end) {
  if (c->step.kind == STEP(PRE_HOOK)) {
    begin_reading(c);
    return;
  }

  set_error(&c->result->unchecked, xasprintf("dumps were not checked for truncation (%.250s)", PB_STR(end->error)));
  check_sqlite(c);
}

static void hook_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  Keeper__StepKind kind = c->step.kind;
  if (end->not_ready && !c->step.last_try) {
    c->delay_ms = BACKUP_HOOK_WAIT_MS;
    PB_SET(&c->step, last_try, ++c->tries + 1 >= BACKUP_HOOK_TRIES);
    return;
  }

  bool precedes_snapshot = kind == STEP(PRE_HOOK) && label(c)->method == MODEL__BACKUP_METHOD__METHOD_SNAPSHOT;
  if ((succeeded(end) || precedes_snapshot) && current_hook(c).title)
    take_engine_warning(c, end);
  if (!succeeded(end) && current_hook(c).only_inspects && !engine_hook_found_damage(PB_STR(end->error))) {
    skip_inspection(c, end);
    return;
  }
  if (!succeeded(end) && precedes_snapshot) {
    if (current_hook(c).flushes)
      flush_failed(c, end);
    else
      fallback_dump_failed(c, end);
    return;
  }
  if (!succeeded(end))
    set_error(&c->result->error, backup_core_failure(c, end));
  if (kind == STEP(POST_HOOK))
    c->over = true;
  else if (kind == STEP(VERIFY_HOOK))
    check_sqlite(c);
  else if (!succeeded(end))
    run(c, STEP(REMOVE));
  else if (kind == STEP(RESTORE_HOOK))
    run(c, STEP(START));
  else
    begin_reading(c);
}

/* ---- events ---- */

/* Of a step in a target that has succeeded. */
static void advance(struct backup_core *c) {
  switch (c->step.kind) {
  case STEP(START):
    backup_core_open_repository(c);
    break;
  case STEP(INIT):
    run(c, STEP(READ_CONFIG));
    break;
  case STEP(UNLOCK):
    if (c->task->check_first)
      run(c, STEP(CHECK));
    else
      backup_core_begin_saving(c);
    break;
  case STEP(COPY_STATE):
    backup_core_save(c);
    break;
  case STEP(TAG):
    run(c, STEP(LIST));
    break;
  case STEP(LIST):
    backup_core_list_ended(c);
    break;
  case STEP(LIST_VOLUMES):
    restic_read_volumes(buf_str(&c->out), c->chosen);
    if (reads_backup(c))
      backup_core_begin_restore(c);
    else
      backup_core_complete_catalogue(c);
    break;
  case STEP(CLEAR):
    run_with(c, STEP(RESTORE), c->chosen->id);
    break;
  case STEP(RESTORE):
    if (is_work(c, WORK(RESTORE)))
      run(c, STEP(SYNC));
    else
      backup_core_next_target(c);
    break;
  default: /* STEP_SYNC */
    c->restored = true;
    conclude(c);
  }
}

static void load_step_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  if (!succeeded(end))
    set_error(&c->result->error, backup_core_failure(c, end));
  run(c, succeeded(end) && c->step.kind == STEP(START) ? STEP(SYNC) : STEP(REMOVE));
}

static void step_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  Keeper__StepKind kind = c->step.kind;
  if (kind == STEP(START))
    c->mounted = end->mounted;
  if (kind == STEP(REMOVE)) /* the agent repeats a removal that has failed, and takes no task until then */
    after_removal(c);
  else if (kind == STEP(REMOVE_SCRATCH))
    c->over = true;
  else if (kind >= STEP(PRE_HOOK) && kind <= STEP(VERIFY_HOOK))
    hook_ended(c, end);
  else if (is_work(c, WORK(LOAD)))
    load_step_ended(c, end);
  else if (kind == STEP(START) && end->missing && !c->step.create)
    backup_core_repository_missing(c, false);
  else if (kind == STEP(HASH_CONFIG))
    backup_core_config_hashed(c, end);
  else if (kind == STEP(READ_CONFIG))
    backup_core_config_ended(c, end);
  else if (kind == STEP(FIND_WITNESS))
    backup_core_witness_ended(c, end);
  else if (kind == STEP(CHECK))
    backup_core_check_ended(c, end);
  else if (kind == STEP(SAVE))
    backup_core_save_ended(c, end);
  else if (kind == STEP(CHECK_SQLITE))
    sqlite_checked(c, end);
  else if (kind == STEP(SNAPSHOT))
    snapshot_ended(c, end);
  else if (kind == STEP(CHECK_UNCHANGED) || kind == STEP(UNTAG))
    backup_core_consistency_step_ended(c, end);
  else if (kind == STEP(FIND_FILES))
    backup_core_files_found(c, end);
  else if (kind == STEP(FORGET))
    backup_core_forget_ended(c, end);
  else if (!succeeded(end))
    backup_core_fail_target(c, backup_core_failure(c, end));
  else
    advance(c);
}

void backup_core_feed(struct backup_core *c, const Keeper__StepOutput *output) {
  if (c->over)
    return;
  /* A buffer that is full stays failed, and what reads it at the step's end refuses it. */
  if (output->out.len)
    buf_add(&c->out, output->out.data, output->out.len);
  if (output->errors.len)
    buf_add(&c->errors, output->errors.data, output->errors.len);
  c->no_space |= output->errors.len && strstr(buf_str(&c->errors), NO_SPACE);
  if (c->step.kind == STEP(SAVE)) {
    restic_read_save(&c->save, &c->out);
    restic_read_save(&c->save, &c->errors);
  }
  if (!output->end)
    return;
  step_ended(c, output->end);
  c->no_space = false;
  buf_free(&c->out);
  buf_free(&c->errors);
  c->out = c->errors = BUF_INIT(OUTPUT_MAX);
}

void backup_core_describe(const struct backup_core *c, char *out, size_t size) {
  bool in_target = c->task->n_repositories && c->step.kind != STEP(SNAPSHOT) && c->step.kind != STEP(CHECK_SQLITE) &&
                   (c->step.kind == STEP(START) || c->step.kind >= STEP(READ_CONFIG));
  snprintf(out, size, "%s%s%s", step_name(c), in_target ? ": " : "", in_target ? PB_STR(repository(c)->target) : "");
  pb_make_utf8(out);
}

void backup_core_init(struct backup_core *c, const Node__BackupTask *task, json_t *known_configs) {
  *c = (struct backup_core){
      .task = task, .known_configs = known_configs, .step = KEEPER__BACKUP_STEP__INIT, .out = BUF_INIT(OUTPUT_MAX), .errors = BUF_INIT(OUTPUT_MAX)};
  Node__BackupResult *result = c->result = pb_new(&node__backup_result__descriptor);
  result->copies = xcalloc(task->n_repositories, sizeof *result->copies);
  result->repositories = xcalloc(task->n_repositories, sizeof *result->repositories);
  result->silent_targets = xcalloc(task->n_repositories, sizeof *result->silent_targets);
  result->n_copies = task->n_repositories;
  result->images = task->images ? (Node__BackupImages *)(void *)pb_clone(&task->images->base) : NULL;
  for (size_t i = 0; i < task->n_repositories; i++) {
    result->copies[i] = pb_new(&model__backup_copy__descriptor);
    result->copies[i]->target = xstrdup(PB_STR(task->repositories[i]->target));
  }
  c->gap = label(c)->gap;
  c->stale_dump = label(c)->method == MODEL__BACKUP_METHOD__METHOD_SNAPSHOT && rules(c)->dump_volume && !rules(c)->n_pre_hook;
  PB_SET(result, method, label(c)->method);
  if (task->interrupted)
    run(c, STEP(REMOVE));
  else if (is_work(c, WORK(LOAD)))
    run_hook(c, STEP(RESTORE_HOOK));
  else if (is_work(c, WORK(BACKUP)) && rules(c)->n_pre_hook)
    run_hook(c, STEP(PRE_HOOK));
  else
    begin_reading(c);
}

void backup_core_fini(struct backup_core *c) {
  free_strings(c->step.words, c->step.n_words);
  pb_free(c->result);
  buf_free(&c->out);
  buf_free(&c->errors);
  restic_save_fini(&c->save);
  *c = (struct backup_core){0};
}
