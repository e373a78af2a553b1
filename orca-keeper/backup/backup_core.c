#include "orca-keeper/backup/backup_core.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/mutant.h"
#include "common/spec/backup_method.h"
#include "common/spec/engines/engine_hook.h"
#include "common/spec/ids.h"
#include "orca-keeper/backup/retention.h"
#include "orca-keeper/backup/snapshot_tags.h"

#define STEP(name) KEEPER__STEP_KIND__STEP_##name
#define WORK(name) NODE__BACKUP_WORK__WORK_##name
#define OUTPUT_MAX ((size_t)32 << 20)
#define NO_SPACE "no space left on device"
#define INVALID_LIST "cannot parse restic's snapshot list"
#define UNTAGGED_MAX 100u /* snapshots that one task looks into: each takes a second */
#define FORGOTTEN_MAX 500u
#define CLOCK_SLACK_MS (INT64_C(24) * 3600 * 1000) /* a backup may be saved so long after its request */
#define EXIT_UNREADABLE 3                          /* of restic backup: the snapshot was saved without some files */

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
    [STEP(CHECK)] = "reading every byte",
    [STEP(CLEAR)] = "emptying the new volumes",
    [STEP(RESTORE)] = "restoring",
    [STEP(SYNC)] = "writing to disk",
    [STEP(CHECK_SQLITE)] = "checking SQLite databases",
};

/* ---- steps and errors ---- */

static void run(struct backup_core *c, Keeper__StepKind kind) {
  free_strings(c->step.words, c->step.n_words);
  c->step.words = NULL;
  c->step.n_words = 0;
  c->step.has_create = c->step.has_last_try = false;
  c->step.create = c->step.last_try = false;
  c->delay_ms = 0;
  PB_SET(&c->step, kind, kind);
}

static void add_word(struct backup_core *c, char *taken) {
  c->step.words = xreallocarray(c->step.words, c->step.n_words + 1, sizeof *c->step.words);
  c->step.words[c->step.n_words++] = taken;
}

static void run_with(struct backup_core *c, Keeper__StepKind kind, const char *word) {
  run(c, kind);
  add_word(c, xstrdup(word));
}

static void run_hook(struct backup_core *c, Keeper__StepKind kind) {
  c->tries = 0;
  run(c, kind);
}

static bool is_work(const struct backup_core *c, Node__BackupWork work) {
  return c->task->work == work;
}

static bool reads_backup(const struct backup_core *c) {
  return is_work(c, WORK(RESTORE)) || is_work(c, WORK(VERIFY));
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

static const Node__BackupSnapshot *label(const struct backup_core *c) {
  static const Node__BackupSnapshot none = NODE__BACKUP_SNAPSHOT__INIT;
  return c->task->label ? c->task->label : &none;
}

static const Node__BackupRepository *repository(const struct backup_core *c) {
  return c->task->repositories[c->step.repository];
}

static bool is_folder(const struct backup_core *c) {
  return *PB_STR(repository(c)->target) == '/';
}

static bool succeeded(const Keeper__StepEnd *end) {
  return !*PB_STR(end->error) && !end->timed_out && !end->exit_code;
}

/* The first error stays. */
static void set_error(char **field, char *taken) {
  pb_make_utf8(taken);
  if (*field)
    free(taken);
  else
    *field = taken;
}

static char *failure(const struct backup_core *c, const Keeper__StepEnd *end) {
  Keeper__StepKind kind = c->step.kind;
  char reason[RESTIC_REASON_MAX];
  bool of_restic = kind >= STEP(READ_CONFIG) && kind != STEP(COPY_STATE) && kind != STEP(FIND_FILES) && kind != STEP(CLEAR) && kind != STEP(SYNC);
  restic_reason(c->no_space ? NO_SPACE : PB_STR(end->output), reason);
  if (end->timed_out)
    return xasprintf("%s: it took too long, and was ended%s%s", step_name(c), of_restic && *PB_STR(end->output) ? ": " : "",
                     of_restic && *PB_STR(end->output) ? reason : "");
  if (*PB_STR(end->error) || of_restic)
    return xasprintf("%s: %.380s", step_name(c), *PB_STR(end->error) ? end->error : reason);
  return xasprintf("%s: exit code %d: %.340s", step_name(c), end->exit_code, PB_STR(end->output));
}

/* Takes the text. */
static void note_target_error(struct backup_core *c, char *text) {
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

static void next_target(struct backup_core *c) {
  begin_target(c, c->step.repository + 1);
}

static void fail_target(struct backup_core *c, char *text) {
  note_target_error(c, text);
  next_target(c);
}

static void begin_reading(struct backup_core *c) {
  if (is_work(c, WORK(BACKUP)) && !c->task->cluster && backup_method_needs_snapshot(label(c)->method, c->task->n_volumes))
    run(c, STEP(SNAPSHOT));
  else
    begin_target(c, 0);
}

/* Retention and restores accept such a backup, so an inconsistency must override its gap. */
static bool counts_as_whole(const struct backup_core *c) {
  return !c->gap || backup_gap_is_inherent(c->gap);
}

/* What the database has written to disk earlier is still worth a backup. */
static void flush_failed(struct backup_core *c, const Keeper__StepEnd *end) {
  AUTO_FREE char *cause = failure(c, end);
  set_error(&c->result->gap_detail, xasprintf("the database did not flush its data to disk (%s)", cause));
  PB_SET(c->result, gap, MODEL__BACKUP_GAP__GAP_INCONSISTENT);

  if (counts_as_whole(c))
    c->gap = MODEL__BACKUP_GAP__GAP_INCONSISTENT;
  begin_reading(c);
}

static void fallback_dump_failed(struct backup_core *c, const Keeper__StepEnd *end) {
  AUTO_FREE char *cause = failure(c, end);
  set_error(&c->result->gap_detail, xasprintf("the fallback dump failed (%s)", cause));
  c->stale_dump = true;
  begin_reading(c);
}

/* Returns the gap for files that changed while they were read. With GAP_INCONSISTENT, a restore loads the fallback dump instead of them. */
static Model__BackupGap live_gap(const struct backup_core *c) {
  return c->stale_dump ? MODEL__BACKUP_GAP__GAP_HOOK : MODEL__BACKUP_GAP__GAP_INCONSISTENT;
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
    set_error(&c->result->error, failure(c, end));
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
    set_error(&c->result->error, failure(c, end));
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

/* ---- opening a repository ---- */

static void refuse_target(struct backup_core *c, const char *what) {
  const Node__BackupRepository *r = repository(c);
  const char *node = PB_STR(c->task->node);
  fail_target(c, xasprintf("%s%s%s: %s. If the target is really new or empty now: `orcactl backup init %s%s%s`", what, is_folder(c) ? " on " : "",
                           is_folder(c) ? node : "", is_folder(c) ? "mount its disk" : "check the bucket", PB_STR(r->target),
                           r->declare_for_node ? " --node " : "", r->declare_for_node ? node : ""));
}

static void refuse_repository(struct backup_core *c, const char *what) {
  char text[240];
  snprintf(text, sizeof text, "the repository %.130s %s", PB_STR(c->task->path), what);
  refuse_target(c, text);
}

static void backup_not_found(struct backup_core *c) {
  const char *saver = PB_STR(label(c)->node), *node = PB_STR(c->task->node), *path = PB_STR(c->task->path);
  if (!is_folder(c))
    fail_target(c, xasprintf("the backup is not in %s there", path));
  else if (*saver && strcmp(saver, node) != 0)
    fail_target(c, xasprintf("the backup is not in this folder on %s: mount the folder that %s had there, or copy %s/%s from it", node, saver,
                             repository(c)->target, path));
  else
    fail_target(c, xasprintf("the backup is not in this folder on %s: mount the disk that has %s/%s", node, repository(c)->target, path));
}

static void create_repository(struct backup_core *c, bool folder_exists) {
  c->created = folder_exists;
  run(c, folder_exists ? STEP(INIT) : STEP(START));
  if (!folder_exists)
    PB_SET(&c->step, create, true);
}

static void repository_missing(struct backup_core *c, bool folder_exists) {
  const Node__BackupRepository *r = repository(c);
  bool guarded = !MUTANT(MISSING_IS_NEW);
  if (reads_backup(c))
    backup_not_found(c);
  else if ((guarded && r->expected) || c->created)
    refuse_repository(c, "is missing");
  else if (is_work(c, WORK(SCAN)))
    next_target(c);
  else if (guarded && r->needs_mount && !c->mounted)
    refuse_target(c, "no disk is mounted for this folder");
  else if (guarded && r->n_witnesses && !folder_exists)
    refuse_target(c, "the folder is missing");
  else if (guarded && r->n_witnesses)
    run_with(c, STEP(FIND_WITNESS), r->witnesses[0]);
  else
    create_repository(c, folder_exists);
}

static void witness_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  const char *errors = *PB_STR(end->error) || end->timed_out ? "" : PB_STR(end->output);
  if (restic_says_wrong_password(errors))
    create_repository(c, true);
  else if (!restic_says_missing(errors))
    fail_target(c, failure(c, end));
  else if (++c->tries < repository(c)->n_witnesses)
    run_with(c, STEP(FIND_WITNESS), repository(c)->witnesses[c->tries]);
  else
    refuse_target(c, "the repositories of other services are missing");
}

static void use_repository(struct backup_core *c, const char *id) {
  c->opened = c->result->repositories[c->result->n_repositories++] = pb_new(&node__repository_state__descriptor);
  c->opened->target = xstrdup(PB_STR(repository(c)->target));
  c->opened->id = xstrdup(id);
  PB_SET(c->opened, mounted, c->mounted);
  run(c, is_work(c, WORK(BACKUP)) ? STEP(UNLOCK) : STEP(LIST));
}

static void config_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  const Node__BackupRepository *r = repository(c);
  Node__BackupResult *result = c->result;
  char id[RESTIC_ID_LEN + 1];
  if (end->timed_out)
    result->silent_targets[result->n_silent_targets++] = xstrdup(PB_STR(r->target));
  if (!succeeded(end)) {
    if (!*PB_STR(end->error) && !end->timed_out && restic_says_missing(PB_STR(end->output)))
      repository_missing(c, true);
    else
      fail_target(c, failure(c, end));
    return;
  }
  if (!restic_read_config(buf_str(&c->out), id)) {
    fail_target(c, xstrdup("restic shows no id of the repository"));
    return;
  }
  /* A restore takes its snapshot from any repository that has it. */
  bool must_be_known = is_work(c, WORK(SCAN)) || (is_work(c, WORK(BACKUP)) && !MUTANT(MISSING_IS_NEW));
  if (must_be_known && *PB_STR(r->id) && strcmp(r->id, id) != 0) {
    refuse_repository(c, "is another one than before");
    return;
  }
  if (*c->config_hash)
    json_object_set_new(c->known_configs, id, json_string(c->config_hash));
  use_repository(c, id);
}

static void open_repository(struct backup_core *c) {
  bool may_be_known = is_work(c, WORK(BACKUP)) && is_folder(c) && *PB_STR(repository(c)->id);
  run(c, may_be_known ? STEP(HASH_CONFIG) : STEP(READ_CONFIG));
}

/* restic needs half a second to derive its key. The same encrypted config file has the same ID; in every other case, restic decides. */
static void config_hashed(struct backup_core *c, const Keeper__StepEnd *end) {
  if (end->timed_out) {
    config_ended(c, end);
    return;
  }

  if (succeeded(end) && strspn(buf_str(&c->out), "0123456789abcdef") == sizeof c->config_hash - 1)
    snprintf(c->config_hash, sizeof c->config_hash, "%.64s", buf_str(&c->out));

  if (*c->config_hash && strcmp(c->config_hash, json_text(c->known_configs, repository(c)->id)) == 0)
    use_repository(c, repository(c)->id);
  else
    run(c, STEP(READ_CONFIG));
}

/* ---- saving ---- */

/* A backup that reads the volumes directly is saved as inconsistent, so that no interruption can leave it marked as complete. */
static void save(struct backup_core *c) {
  Node__BackupSnapshot tags = *label(c);
  tags.method = c->result->method;
  tags.gap = c->gap;
  tags.damaged = c->damaged;

  restic_save_fini(&c->save);
  run(c, STEP(SAVE));
  c->step.words = snapshot_tags(&tags, &c->step.n_words);
  if (c->live && counts_as_whole(c))
    add_word(c, snapshot_gap_tag(live_gap(c)));
}

static void begin_saving(struct backup_core *c) {
  if (c->task->cluster)
    run(c, STEP(COPY_STATE));
  else
    save(c);
}

/* A backup is still saved into a damaged repository, because it may not need the damaged data. */
static void check_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  c->damaged = !succeeded(end);
  if (c->damaged) {
    AUTO_FREE char *cause = failure(c, end);
    note_target_error(c,
                      xasprintf("%.160s. If this persists, new backups may reuse damaged data: move %s out of the target, then run `orcactl backup "
                                "init %s%s%s`",
                                cause, PB_STR(c->task->path), PB_STR(repository(c)->target), repository(c)->declare_for_node ? " --node " : "",
                                repository(c)->declare_for_node ? PB_STR(c->task->node) : ""));
  }

  if (is_work(c, WORK(BACKUP)))
    begin_saving(c);
  else if (c->damaged)
    next_target(c);
  else
    run(c, STEP(CLEAR));
}

/* Handles STEP_CHECK_UNCHANGED and STEP_UNTAG. */
static void consistency_step_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  if (succeeded(end) && c->step.kind == STEP(CHECK_UNCHANGED) && counts_as_whole(c)) {
    c->retagged = true;
    run_with(c, STEP(UNTAG), c->save.snapshot);
    add_word(c, snapshot_gap_tag(live_gap(c)));
    return;
  }

  if (!succeeded(end) && !c->result->gap)
    PB_SET(c->result, gap, live_gap(c));
  run(c, STEP(LIST));
}

static void judge_files(struct backup_core *c) {
  if (!c->save.unreadable) {
    run(c, c->live ? STEP(CHECK_UNCHANGED) : STEP(LIST));
    return;
  }
  c->retagged = true;
  note_target_error(c, xasprintf("saving: %zu of the files can't be read, first %s", c->save.unreadable, c->save.first_unreadable));
  PB_SET(c->result, gap, MODEL__BACKUP_GAP__GAP_FILES);
  run_with(c, STEP(TAG), c->save.snapshot);
  add_word(c, snapshot_gap_tag(MODEL__BACKUP_GAP__GAP_FILES));
}

static void take_listing(struct backup_core *c, const Keeper__StepEnd *end);

/* A file that was deleted while restic read its folder is no loss, but restic before 0.18 ends with an error for it. */
static void save_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  struct restic_save *s = &c->save;
  bool partial = !*PB_STR(end->error) && !end->timed_out && end->exit_code == EXIT_UNREADABLE;
  if ((!succeeded(end) && !partial) || !*s->snapshot) {
    note_target_error(c, succeeded(end) ? xstrdup("saving: restic names no snapshot") : failure(c, end));
    run(c, STEP(LIST)); /* retention may make room in a full target */
    return;
  }
  Model__BackupCopy *copy = c->result->copies[c->step.repository];
  copy->snapshot = xstrdup(s->snapshot);
  copy->repository = xstrdup(c->opened->id);
  PB_SET(c->result, size, s->size);
  if (!c->result->has_added)
    PB_SET(c->result, added, s->added);
  if (!partial && !c->live && end->listing.len) { /* its tags are final */
    take_listing(c, end);
    return;
  }
  if (!partial)
    s->unreadable = 0;
  else if (!s->vanished && !s->doubt_count && !s->unreadable++)
    restic_reason(PB_STR(end->output), s->first_unreadable);
  if (!partial || s->unreadable || !s->doubt_count) {
    judge_files(c);
    return;
  }
  run(c, STEP(FIND_FILES));
  for (size_t i = 0; i < s->doubt_count; i++)
    add_word(c, xstrdup(s->doubts[i]));
}

/* A file that was born after the container is another one than that which restic has listed. A birth that is not known is 0. */
static void files_found(struct backup_core *c, const Keeper__StepEnd *end) {
  const char *line = buf_str(&c->out), *modified = strchr(line, ':'), *unreadable = NULL;
  long long started = modified && !*PB_STR(end->error) && !end->timed_out ? strtoll(modified + 1, NULL, 10) : 0;
  while (!unreadable && (line = strchr(line, '\n')) && *++line)
    if (strtoll(line, NULL, 10) < started)
      unreadable = line + strcspn(line, "/\n");
  if (unreadable || started <= 0 || (end->exit_code && !strstr(PB_STR(end->output), "No such file or directory"))) {
    unreadable = unreadable ? unreadable : c->save.doubts[0];
    c->save.unreadable = 1;
    snprintf(c->save.first_unreadable, sizeof c->save.first_unreadable, "%.*s", (int)strcspn(unreadable, "\n"), unreadable);
  }
  judge_files(c);
}

/* ---- the catalogue, and retention ---- */

static void forget(struct backup_core *c) {
  Node__RepositoryState *r = c->opened;
  bool *expired = xcalloc(r->n_snapshots, sizeof *expired);
  retention_choose(c->task->policy, r->snapshots, r->n_snapshots, PB_STR(label(c)->slot), label(c)->requested_ms + CLOCK_SLACK_MS, expired);
  run(c, STEP(FORGET));
  for (size_t i = 0; i < r->n_snapshots && c->step.n_words < FORGOTTEN_MAX; i++)
    if (expired[i] && strcmp(r->snapshots[i]->id, PB_STR(c->result->copies[c->step.repository]->snapshot)) != 0)
      add_word(c, xstrdup(r->snapshots[i]->id));
  free(expired);
  if (!c->step.n_words)
    next_target(c);
}

static void forget_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  for (size_t i = 0; succeeded(end) && i < c->opened->n_snapshots; i++)
    if (names_contain(c->step.words, c->step.n_words, c->opened->snapshots[i]->id))
      PB_SET(c->opened->snapshots[i], forgotten, true);
  if (!succeeded(end))
    note_target_error(c, failure(c, end));
  next_target(c);
}

/* Looks into snapshots that have neither tags nor a record, newest first. */
static void complete_catalogue(struct backup_core *c) {
  bool passed = !c->chosen;
  for (size_t i = c->opened->n_snapshots; i-- > 0 && c->listed_volumes < UNTAGGED_MAX;) {
    Node__BackupSnapshot *s = c->opened->snapshots[i];
    if (passed && !s->n_volumes && !names_contain(c->task->snapshots, c->task->n_snapshots, s->id)) {
      c->chosen = s;
      c->listed_volumes++;
      run_with(c, STEP(LIST_VOLUMES), s->id);
      return;
    }
    passed = passed || s == c->chosen;
  }
  if (is_work(c, WORK(BACKUP)) && !c->damaged)
    forget(c);
  else
    next_target(c);
}

/* restic restores a path that the snapshot lacks as nothing, and succeeds. */
static void begin_restore(struct backup_core *c) {
  for (size_t i = 0; i < c->task->n_volumes; i++)
    if (!names_contain(c->chosen->volumes, c->chosen->n_volumes, PB_STR(c->task->volumes[i]->name))) {
      fail_target(c, xasprintf("snapshot %s has no volume %s", c->chosen->id, PB_STR(c->task->volumes[i]->name)));
      return;
    }
  run(c, is_work(c, WORK(VERIFY)) ? STEP(CHECK) : STEP(CLEAR));
}

static void choose_snapshot(struct backup_core *c) {
  for (size_t i = 0; i < c->opened->n_snapshots; i++)
    if (names_contain(c->task->snapshots, c->task->n_snapshots, c->opened->snapshots[i]->id))
      c->chosen = c->opened->snapshots[i];
  if (!c->chosen)
    backup_not_found(c);
  else if (!c->chosen->n_volumes)
    run_with(c, STEP(LIST_VOLUMES), c->chosen->id);
  else
    begin_restore(c);
}

/* A tag gives a snapshot another id. */
static void follow_tagged_snapshot(struct backup_core *c) {
  Model__BackupCopy *copy = c->result->copies[c->step.repository];
  for (size_t i = 0; copy->snapshot && c->retagged && i < c->opened->n_snapshots; i++) {
    const Node__BackupSnapshot *s = c->opened->snapshots[i];
    if (s->number == label(c)->number && s->requested_ms == label(c)->requested_ms) {
      free(copy->snapshot);
      copy->snapshot = xstrdup(s->id);
    }
  }
}

static void list_ended(struct backup_core *c) {
  if (buf_failed(&c->out) || !restic_read_snapshots(buf_str(&c->out), c->opened)) {
    fail_target(c, xstrdup(INVALID_LIST));
    return;
  }
  /* restic leaves out snapshots that it can't read, with a warning. */
  PB_SET(c->opened, listed, !strstr(buf_str(&c->errors), "Ignoring") && !strstr(buf_str(&c->errors), "could not load"));
  follow_tagged_snapshot(c);
  if (reads_backup(c))
    choose_snapshot(c);
  else
    complete_catalogue(c);
}

static void take_listing(struct backup_core *c, const Keeper__StepEnd *end) {
  assert(c->step.kind == STEP(SAVE));
  AUTO_FREE char *text = xstrndup((const char *)end->listing.data, end->listing.len);
  if (!restic_read_snapshots(text, c->opened)) {
    fail_target(c, xstrdup(INVALID_LIST));
    return;
  }

  restic_add_saved(&c->save, c->step.words, c->step.n_words, end->started_ms, c->opened);
  PB_SET(c->opened, listed, true);
  complete_catalogue(c);
}

/* ---- events ---- */

/* Of a step in a target that has succeeded. */
static void advance(struct backup_core *c) {
  switch (c->step.kind) {
  case STEP(START):
    open_repository(c);
    break;
  case STEP(INIT):
    run(c, STEP(READ_CONFIG));
    break;
  case STEP(UNLOCK):
    if (c->task->check_first)
      run(c, STEP(CHECK));
    else
      begin_saving(c);
    break;
  case STEP(COPY_STATE):
    save(c);
    break;
  case STEP(TAG):
    run(c, STEP(LIST));
    break;
  case STEP(LIST):
    list_ended(c);
    break;
  case STEP(LIST_VOLUMES):
    restic_read_volumes(buf_str(&c->out), c->chosen);
    if (reads_backup(c))
      begin_restore(c);
    else
      complete_catalogue(c);
    break;
  case STEP(CLEAR):
    run_with(c, STEP(RESTORE), c->chosen->id);
    break;
  case STEP(RESTORE):
    if (is_work(c, WORK(RESTORE)))
      run(c, STEP(SYNC));
    else
      next_target(c);
    break;
  default: /* STEP_SYNC */
    c->restored = true;
    conclude(c);
  }
}

static void load_step_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  if (!succeeded(end))
    set_error(&c->result->error, failure(c, end));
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
    repository_missing(c, false);
  else if (kind == STEP(HASH_CONFIG))
    config_hashed(c, end);
  else if (kind == STEP(READ_CONFIG))
    config_ended(c, end);
  else if (kind == STEP(FIND_WITNESS))
    witness_ended(c, end);
  else if (kind == STEP(CHECK))
    check_ended(c, end);
  else if (kind == STEP(SAVE))
    save_ended(c, end);
  else if (kind == STEP(CHECK_SQLITE))
    sqlite_checked(c, end);
  else if (kind == STEP(SNAPSHOT))
    snapshot_ended(c, end);
  else if (kind == STEP(CHECK_UNCHANGED) || kind == STEP(UNTAG))
    consistency_step_ended(c, end);
  else if (kind == STEP(FIND_FILES))
    files_found(c, end);
  else if (kind == STEP(FORGET))
    forget_ended(c, end);
  else if (!succeeded(end))
    fail_target(c, failure(c, end));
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
