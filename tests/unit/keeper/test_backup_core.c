/* The steps of a backup's task, for what restic and the hooks answer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/engine.h"
#include "orca-keeper/backup/backup_core.h"
#include "orca-keeper/backup/retention.h"
#include "orca-keeper/backup/snapshot_tags.h"

#define STEP(name) KEEPER__STEP_KIND__STEP_##name
#define WORK(name) NODE__BACKUP_WORK__WORK_##name
#define GAP(name) MODEL__BACKUP_GAP__GAP_##name
#define DAY INT64_C(86400000)
#define NOW (20000 * DAY)
#define ID "1111111111111111111111111111111111111111111111111111111111111111"
#define OTHER "2222222222222222222222222222222222222222222222222222222222222222"
#define NO_CONFIG "Is there a repository at the following location?"
#define MISSING                                                                                                                                      \
  "Fatal: unable to open config file: stat /target/shop/db/config: no such file or directory Is there a repository at the following location?"
#define SUMMARY "{\"message_type\":\"summary\",\"total_bytes_processed\":5,\"snapshot_id\":\"aaaaaaaa\"}\n"
#define SNAPSHOT(id, time, tags) "{\"time\":\"" time "T10:00:00.5+01:00\",\"hostname\":\"orca\",\"id\":\"" id "\",\"tags\":[" tags "]}"
#define NEW SNAPSHOT("aaaaaaaa", "2024-10-03", "\"orca.number=7\",\"orca.requested=5\",\"orca.volume=data\"")
#define OLD SNAPSHOT("bbbbbbbb", "2020-01-01", "\"orca.volume=data\"")

struct answer { /* to the first step of this kind that has not got it yet; other steps succeed */
  Keeper__StepKind kind;
  int exit_code;
  const char *out, *errors, *listing;
  bool missing, not_ready;
};
#define ANSWERS(...) ((const struct answer[]){__VA_ARGS__, {.exit_code = -1}})

static json_t *known_configs;

static char **one(const char *word) {
  char **list = xcalloc(1, sizeof *list);
  list[0] = xstrdup(word);
  return list;
}

static Node__BackupTask *task_of(Node__BackupWork work, size_t targets, bool hooks) {
  Node__BackupTask *t = pb_new(&node__backup_task__descriptor);
  PB_SET(t, work, work);
  t->node = xstrdup("n1");
  t->path = xstrdup("shop/db");
  t->repositories = xcalloc(targets, sizeof *t->repositories);
  t->n_repositories = targets;
  for (size_t i = 0; i < targets; i++) {
    t->repositories[i] = pb_new(&node__backup_repository__descriptor);
    t->repositories[i]->target = xasprintf("/mnt/%zu", i);
  }
  t->volumes = xcalloc(1, sizeof *t->volumes);
  t->volumes[t->n_volumes++] = pb_new(&node__backup_volume__descriptor);
  t->volumes[0]->name = xstrdup("data");
  t->snapshots = one("aaaaaaaa");
  t->n_snapshots = 1;
  t->label = pb_new(&node__backup_snapshot__descriptor);
  PB_SET(t->label, requested_ms, NOW);
  if (hooks) {
    t->rules = pb_new(&model__service_backup__descriptor);
    t->rules->pre_hook = one("pre");
    t->rules->post_hook = one("post");
    t->rules->verify_hook = one("verify");
    t->rules->restore_hook = one("load");
    t->rules->n_pre_hook = t->rules->n_post_hook = t->rules->n_verify_hook = t->rules->n_restore_hook = 1;
  }
  return t;
}

static void feed(struct backup_core *core, const struct answer *a) {
  Keeper__StepEnd end = KEEPER__STEP_END__INIT;
  Keeper__StepOutput output = KEEPER__STEP_OUTPUT__INIT;
  const char *usual = a->kind == STEP(READ_CONFIG) ? "{\"id\":\"" ID "\"}"
                      : a->kind == STEP(SAVE)      ? SUMMARY
                      : a->kind == STEP(LIST)      ? "[" NEW "]"
                                                   : "";
  const char *out = a->out ? a->out : a->exit_code == 1 ? "" : usual;
  output.out = (ProtobufCBinaryData){strlen(out), PB_BORROW(out)};
  output.errors = (ProtobufCBinaryData){strlen(PB_STR(a->errors)), PB_BORROW(a->errors)};
  PB_SET(&end, exit_code, a->exit_code);
  PB_SET(&end, missing, a->missing);
  PB_SET(&end, not_ready, a->not_ready);
  end.error = PB_BORROW(a->missing || a->not_ready ? "it is not there" : NULL);
  end.output = PB_BORROW(a->errors);
  end.listing = (ProtobufCBinaryData){strlen(PB_STR(a->listing)), PB_BORROW(a->listing)};
  end.started_ms = NOW;
  output.end = &end;
  backup_core_feed(core, &output);
}

/* Takes the task. error: a part of the result's; NULL: it has none. */
static void expect(Node__BackupTask *task, const struct answer *answers, const char *steps, const char *error) {
  struct backup_core core;
  struct buf done = BUF_INIT(4096);
  backup_core_init(&core, task, known_configs);
  while (!core.over && !buf_failed(&done)) {
    const char *name = protobuf_c_enum_descriptor_get_value(&keeper__step_kind__descriptor, (int)core.step.kind)->name + strlen("STEP_");
    buf_printf(&done, "%s%s%s", done.len ? " " : "", name, core.step.create ? "+" : "");
    for (size_t i = 0; core.step.kind == STEP(FORGET) && i < core.step.n_words; i++)
      buf_printf(&done, ":%s", core.step.words[i]);
    bool scripted = answers && answers->exit_code >= 0 && answers->kind == core.step.kind;
    feed(&core, scripted ? answers++ : &(struct answer){.kind = core.step.kind});
  }
  assert_string_equal(buf_str(&done), steps);
  if (error ? !strstr(PB_STR(core.result->error), error) : core.result->error != NULL)
    fail_msg("the error is: %s", PB_STR(core.result->error));
  backup_core_fini(&core);
  buf_free(&done);
  pb_free(task);
}

static void test_hooks(void **state) {
  (void)state;
  expect(task_of(WORK(BACKUP), 1, true), ANSWERS({STEP(PRE_HOOK), .not_ready = true}),
         "PRE_HOOK PRE_HOOK START READ_CONFIG UNLOCK SAVE LIST REMOVE POST_HOOK", NULL);
  expect(task_of(WORK(BACKUP), 1, true), ANSWERS({STEP(PRE_HOOK), .exit_code = 2, .errors = "no"}), "PRE_HOOK REMOVE POST_HOOK",
         "pre_hook: exit code 2: no");
  expect(task_of(WORK(LOAD), 0, true), NULL, "RESTORE_HOOK START SYNC REMOVE", NULL);
  expect(task_of(WORK(LOAD), 0, true), ANSWERS({STEP(RESTORE_HOOK), .exit_code = 1}), "RESTORE_HOOK REMOVE", "restore_hook: exit code 1");
}

static Node__BackupTask *snapshot_task(bool hooks) {
  Node__BackupTask *task = task_of(WORK(BACKUP), 1, hooks);
  PB_SET(task->label, method, MODEL__BACKUP_METHOD__METHOD_SNAPSHOT);
  return task;
}

static Node__BackupTask *engine_task(const char *engine, enum engine_action action) {
  Node__BackupTask *task = snapshot_task(true);
  struct engine_command command = engine_command(engine_by_name(engine), action, NULL, 0);

  free_strings(task->rules->pre_hook, task->rules->n_pre_hook);
  task->rules->pre_hook = command.argv;
  task->rules->n_pre_hook = command.argc;
  return task;
}

/* Takes the task. Checks the gap in the final tags and in the result, which reports a lossy backup as a warning. */
static void expect_gap(Node__BackupTask *task, const struct answer *answers, Model__BackupGap gap) {
  AUTO_PB Node__BackupSnapshot *saved = pb_new(&node__backup_snapshot__descriptor);
  struct backup_core core;
  backup_core_init(&core, task, known_configs);

  while (!core.over) {
    for (size_t i = 0; core.step.kind == STEP(SAVE) && i < core.step.n_words; i++)
      snapshot_read_tag(core.step.words[i], saved);
    if (core.step.kind == STEP(UNTAG)) {
      AUTO_FREE char *tag = snapshot_gap_tag(saved->gap);
      assert_string_equal(core.step.words[1], tag);
      saved->gap = GAP(NONE);
    }

    bool scripted = answers->exit_code >= 0 && answers->kind == core.step.kind;
    feed(&core, scripted ? answers++ : &(struct answer){.kind = core.step.kind});
  }

  assert_null(core.result->error);
  assert_int_equal(saved->gap, gap);
  assert_int_equal(core.result->unchecked ? GAP(LOSSY) : core.result->gap, gap);
  backup_core_fini(&core);
  pb_free(task);
}

static void test_a_snapshot_needs_its_flush_but_not_its_fallback_dump(void **state) {
  (void)state;
  const struct answer failed = {STEP(PRE_HOOK), .exit_code = 1};
  const struct answer unlogged = {STEP(PRE_HOOK), .exit_code = 1, .errors = "denied orca-warning: sessions is unlogged"};

  expect_gap(engine_task("redis", ENGINE_FLUSH), ANSWERS(failed), GAP(INCONSISTENT));
  expect_gap(engine_task("mongodb", ENGINE_DUMP), ANSWERS(failed), GAP(NONE));
  expect_gap(snapshot_task(true), ANSWERS(failed), GAP(NONE));
  expect_gap(engine_task("postgres", ENGINE_FIND_UNLOGGED_AFTER), ANSWERS(unlogged), GAP(LOSSY));
}

static void test_a_live_backup_records_that_its_dump_is_stale(void **state) {
  (void)state;
  const struct answer no_dump = {STEP(PRE_HOOK), .exit_code = 1};
  const struct answer no_snapshot = {STEP(SNAPSHOT), .exit_code = 1};
  const struct answer changed = {STEP(CHECK_UNCHANGED), .exit_code = 1};

  expect_gap(engine_task("mongodb", ENGINE_DUMP), ANSWERS(no_snapshot, changed), GAP(INCONSISTENT));
  expect_gap(engine_task("mongodb", ENGINE_DUMP), ANSWERS(no_dump, no_snapshot, changed), GAP(HOOK));
  expect_gap(engine_task("mongodb", ENGINE_DUMP), ANSWERS(no_dump, no_snapshot), GAP(NONE));

  Node__BackupTask *stopped = snapshot_task(false);
  stopped->rules = pb_new(&model__service_backup__descriptor);
  stopped->rules->dump_volume = xstrdup("dump");
  expect_gap(stopped, ANSWERS(no_snapshot, changed), GAP(HOOK));
}

static void test_inconsistency_overrides_a_missing_image_volume(void **state) {
  (void)state;
  Node__BackupTask *task = snapshot_task(false);
  PB_SET(task->label, gap, MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME);

  struct backup_core core;
  backup_core_init(&core, task, known_configs);
  while (!core.over && core.step.kind != STEP(SAVE))
    feed(&core, &(struct answer){.kind = core.step.kind, .exit_code = core.step.kind == STEP(SNAPSHOT)});

  for (int reversed = 0; reversed < 2; reversed++) {
    Node__BackupSnapshot *parsed = pb_new(&node__backup_snapshot__descriptor);
    for (size_t i = 0; i < core.step.n_words; i++)
      snapshot_read_tag(core.step.words[reversed ? core.step.n_words - 1 - i : i], parsed);
    assert_int_equal(parsed->gap, MODEL__BACKUP_GAP__GAP_INCONSISTENT);
    pb_free(parsed);
  }
  backup_core_fini(&core);

  expect(task, ANSWERS({STEP(SNAPSHOT), .exit_code = 1}), "SNAPSHOT START READ_CONFIG UNLOCK SAVE CHECK_UNCHANGED UNTAG LIST REMOVE", NULL);
}

static void test_a_failed_snapshot_or_flush_still_gives_a_backup(void **state) {
  (void)state;
  expect(snapshot_task(false), NULL, "SNAPSHOT START READ_CONFIG UNLOCK SAVE LIST REMOVE", NULL);
  expect(snapshot_task(false), ANSWERS({STEP(SNAPSHOT), .exit_code = 1}), "SNAPSHOT START READ_CONFIG UNLOCK SAVE CHECK_UNCHANGED UNTAG LIST REMOVE",
         NULL);
  expect(snapshot_task(false), ANSWERS({STEP(SNAPSHOT), .exit_code = 1}, {STEP(CHECK_UNCHANGED), .exit_code = 1}),
         "SNAPSHOT START READ_CONFIG UNLOCK SAVE CHECK_UNCHANGED LIST REMOVE", NULL);

  /* Unchanged files do not make up for the flush. */
  expect(engine_task("redis", ENGINE_FLUSH), ANSWERS({STEP(PRE_HOOK), .exit_code = 1}, {STEP(SNAPSHOT), .exit_code = 1}),
         "PRE_HOOK SNAPSHOT START READ_CONFIG UNLOCK SAVE CHECK_UNCHANGED LIST REMOVE POST_HOOK", NULL);
}

static void test_tags_carry_every_gap_and_method(void **state) {
  (void)state;
  for (unsigned n = 0; n <= MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME; n++) {
    Node__BackupSnapshot label = NODE__BACKUP_SNAPSHOT__INIT, *parsed = pb_new(&node__backup_snapshot__descriptor);
    label.gap = (Model__BackupGap)n;
    label.method = (Model__BackupMethod)(n % model__backup_method__descriptor.n_values);
    label.engine = PB_BORROW("redis");

    size_t count;
    char **tags = snapshot_tags(&label, &count);
    for (size_t i = 0; i < count; i++)
      snapshot_read_tag(tags[i], parsed);

    assert_int_equal(parsed->gap, label.gap);
    assert_int_equal(parsed->method, label.method);
    assert_string_equal(parsed->engine, "redis");
    free_strings(tags, count);
    pb_free(parsed);
  }
}

static void test_an_interrupted_task_only_ends(void **state) {
  (void)state;
  Node__BackupTask *backup = task_of(WORK(BACKUP), 1, true), *proof = task_of(WORK(VERIFY), 1, true);
  backup->interrupted = proof->interrupted = true;
  expect(backup, NULL, "REMOVE POST_HOOK", NULL);
  expect(proof, NULL, "REMOVE REMOVE_SCRATCH", NULL);
}

static void test_a_target_that_fails_does_not_stop_the_next(void **state) {
  (void)state;
  expect(task_of(WORK(BACKUP), 2, false), ANSWERS({STEP(SAVE), .exit_code = 1, .errors = "Fatal: no space left on device"}),
         "START READ_CONFIG UNLOCK SAVE LIST START READ_CONFIG UNLOCK SAVE LIST REMOVE", "/mnt/0: saving: no space left on device");
}

static Node__BackupTask *known(bool expected, const char *id, const char *witness, bool needs_mount) {
  Node__BackupTask *t = task_of(WORK(BACKUP), 1, false);
  Node__BackupRepository *r = t->repositories[0];
  r->expected = expected;
  r->needs_mount = needs_mount;
  r->id = xstrdup(id);
  r->witnesses = witness ? one(witness) : NULL;
  r->n_witnesses = witness != NULL;
  return t;
}

static void test_missing_is_new_only_in_a_target_that_is_known_to_be_right(void **state) {
  (void)state;
  const struct answer no_folder = {STEP(START), .missing = true}, no_config = {STEP(READ_CONFIG), .exit_code = 1, .errors = MISSING};
  expect(known(false, NULL, NULL, false), ANSWERS(no_folder, no_config), "START START+ READ_CONFIG INIT READ_CONFIG UNLOCK SAVE LIST REMOVE", NULL);
  expect(known(true, ID, NULL, false), ANSWERS(no_folder), "START REMOVE", "shop/db is missing on n1: mount its disk");
  expect(known(true, NULL, NULL, false), ANSWERS(no_config), "START READ_CONFIG REMOVE", "`orcactl backup init /mnt/0`");
  expect(known(true, "22222222", NULL, false), NULL, "START HASH_CONFIG READ_CONFIG REMOVE", "has been replaced");
  expect(known(false, NULL, NULL, true), ANSWERS(no_config), "START READ_CONFIG REMOVE", "no disk is mounted");
  expect(known(false, NULL, "shop/web", false), ANSWERS(no_folder), "START REMOVE", "the directory is missing");
  expect(known(false, NULL, "shop/web", false), ANSWERS(no_config, {STEP(FIND_WITNESS), .exit_code = 1, .errors = MISSING}),
         "START READ_CONFIG FIND_WITNESS REMOVE", "repositories of other services are missing");
  expect(known(false, NULL, "shop/web", false),
         ANSWERS(no_config, {STEP(FIND_WITNESS), .exit_code = 12, .errors = "Fatal: wrong password or no key found"}),
         "START READ_CONFIG FIND_WITNESS INIT READ_CONFIG UNLOCK SAVE LIST REMOVE", NULL);
  expect(known(false, NULL, NULL, false),
         ANSWERS({STEP(READ_CONFIG), .exit_code = 1, .errors = "Fatal: Access Denied. Is there a repository at the following location?"}),
         "START READ_CONFIG REMOVE", "opening the repository: Access Denied.");
}

static void test_only_an_unchanged_config_file_identifies_a_repository(void **state) {
  (void)state;
  const struct answer same = {STEP(HASH_CONFIG), .out = ID "  config"}, changed = {STEP(HASH_CONFIG), .out = OTHER "  config"};
  const struct answer other_id = {STEP(READ_CONFIG), .out = "{\"id\":\"" OTHER "\"}"};

  expect(known(true, ID, NULL, false), ANSWERS(same), "START HASH_CONFIG READ_CONFIG UNLOCK SAVE LIST REMOVE", NULL);
  expect(known(true, ID, NULL, false), ANSWERS(same), "START HASH_CONFIG UNLOCK SAVE LIST REMOVE", NULL);

  for (int attempt = 0; attempt < 2; attempt++)
    expect(known(true, ID, NULL, false), ANSWERS(changed, other_id), "START HASH_CONFIG READ_CONFIG REMOVE", "has been replaced");
  expect(known(true, OTHER, NULL, false), ANSWERS(same), "START HASH_CONFIG READ_CONFIG REMOVE", "has been replaced");
  expect(known(true, ID, NULL, false), ANSWERS({STEP(HASH_CONFIG), .exit_code = 1}, {STEP(READ_CONFIG), .exit_code = 1, .errors = MISSING}),
         "START HASH_CONFIG READ_CONFIG REMOVE", "is missing");
}

static void test_a_listing_from_the_save_counts_the_new_snapshot(void **state) {
  (void)state;
  const char *const listings[] = {"[" OLD "]", "[" OLD "," NEW "]"};
  for (size_t i = 0; i < sizeof listings / sizeof *listings; i++) {
    Node__BackupTask *task = task_of(WORK(BACKUP), 1, false);
    task->policy = pb_new(&model__backup_policy__descriptor);
    PB_SET(task->policy, keep_min, 1);
    expect(task, ANSWERS({STEP(SAVE), .listing = listings[i]}), "START READ_CONFIG UNLOCK SAVE FORGET:bbbbbbbb REMOVE", NULL);
  }

  /* A changed tag gives the snapshot another ID, and a failed save must expire nothing. */
  expect(task_of(WORK(BACKUP), 1, false), ANSWERS({STEP(SAVE), .exit_code = 3, .listing = listings[0]}),
         "START READ_CONFIG UNLOCK SAVE TAG LIST REMOVE", "could not be read");
  expect(task_of(WORK(BACKUP), 1, false), ANSWERS({STEP(SAVE), .exit_code = 1, .listing = listings[0]}), "START READ_CONFIG UNLOCK SAVE LIST REMOVE",
         "saving");
}

static void test_a_key_that_does_not_exist_is_no_missing_repository(void **state) {
  (void)state;
  assert_true(restic_says_missing("Fatal: unable to open config file: Stat: The specified key does not exist. " NO_CONFIG));
  assert_true(restic_says_missing("Fatal: unable to open config file: Stat: The specified bucket does not exist " NO_CONFIG));
  assert_false(
      restic_says_missing("Fatal: unable to open config file: Stat: The Access Key Id you provided does not exist in our records. " NO_CONFIG));
}

static void expect_after_errors(const char *error, const char *still_there, const char *steps, const char *result) {
  char line[300], all[200], found[200];
  snprintf(found, sizeof found, "0:1000:/dev\n%s", still_there);
  snprintf(line, sizeof line, "{\"message_type\":\"error\",\"error\":%s,\"during\":\"archival\",\"item\":\"/volumes/data/x\"}\n", error);
  snprintf(all, sizeof all, "START READ_CONFIG UNLOCK SAVE %sLIST REMOVE", steps);
  expect(task_of(WORK(BACKUP), 1, false),
         ANSWERS({STEP(SAVE), .exit_code = 3, .errors = line},
                 {STEP(FIND_FILES), .exit_code = !*still_there, .out = found, .errors = *still_there ? NULL : "stat: No such file or directory"}),
         all, result);
}

static void test_vanished_and_unreadable_files(void **state) {
  (void)state;
  expect_after_errors("{\"Op\":\"lstat\",\"Err\":2}", "", "", NULL);
  expect_after_errors("{\"message\":\"lstat /volumes/data/x: no such file or directory\"}", "", "", NULL);
  expect_after_errors("{}", "", "FIND_FILES ", NULL);
  expect_after_errors("{}", "1001:1001:/volumes/data/x\n", "FIND_FILES ", NULL);
  expect_after_errors("{}", "999:1001:/volumes/data/x\n", "FIND_FILES TAG ", "could not be read, starting with /volumes/data/x");
  expect_after_errors("{\"Op\":\"read\",\"Err\":5}", "", "TAG ", "could not be read");
  expect(task_of(WORK(BACKUP), 1, false), ANSWERS({STEP(SAVE), .exit_code = 3}), "START READ_CONFIG UNLOCK SAVE TAG LIST REMOVE",
         "could not be read");
}

static void test_old_snapshots_are_looked_into_and_forgotten(void **state) {
  (void)state;
  Node__BackupTask *t = task_of(WORK(BACKUP), 1, false);
  t->policy = pb_new(&model__backup_policy__descriptor);
  PB_SET(t->policy, keep_min, 2);
  expect(t,
         ANSWERS({STEP(LIST), .out = "[" NEW "," SNAPSHOT("bbbbbbbb", "2020-01-01", "") "," SNAPSHOT(
                                  "cccccccc", "2021-01-01", "") ","
                                                                "{\"time\":\"2019-01-01T00:00:00Z\",\"hostname\":\"laptop\",\"id\":\"dddddddd\"}]"}),
         "START READ_CONFIG UNLOCK SAVE LIST LIST_VOLUMES LIST_VOLUMES FORGET:bbbbbbbb REMOVE", NULL);
}

static void test_restores_and_proofs(void **state) {
  (void)state;
  const struct answer damaged = {STEP(RESTORE), .exit_code = 1, .errors = "Fatal: There were 1 errors"};
  expect(task_of(WORK(RESTORE), 2, false), NULL, "START READ_CONFIG LIST CLEAR RESTORE SYNC REMOVE", NULL);
  expect(task_of(WORK(RESTORE), 2, false), ANSWERS(damaged), "START READ_CONFIG LIST CLEAR RESTORE START READ_CONFIG LIST CLEAR RESTORE SYNC REMOVE",
         NULL);
  expect(task_of(WORK(RESTORE), 1, false), ANSWERS({STEP(SYNC), .exit_code = 1}), "START READ_CONFIG LIST CLEAR RESTORE SYNC REMOVE",
         "writing to disk");
  expect(task_of(WORK(RESTORE), 1, false), ANSWERS({STEP(START), .missing = true}), "START REMOVE", "mount the disk that contains /mnt/0/shop/db");
  expect(task_of(WORK(RESTORE), 1, false),
         ANSWERS({STEP(LIST), .out = "[" SNAPSHOT("aaaaaaaa", "2020-01-01", "") "]"},
                 {STEP(LIST_VOLUMES), .out = "{\"type\":\"dir\",\"path\":\"/volumes/other\"}\n"}),
         "START READ_CONFIG LIST LIST_VOLUMES REMOVE", "has no volume data");
  expect(task_of(WORK(VERIFY), 1, true), NULL, "START READ_CONFIG LIST CHECK CLEAR RESTORE REMOVE VERIFY_HOOK CHECK_SQLITE REMOVE_SCRATCH", NULL);
  expect(task_of(WORK(VERIFY), 1, true), ANSWERS(damaged), "START READ_CONFIG LIST CHECK CLEAR RESTORE REMOVE REMOVE_SCRATCH", "There were 1 errors");
}

/* One letter for each day, the last of which is today: c complete, i incomplete, l read live, v lacks an image volume,
 * o of another slot, r the day before's again. Expired ones become "." */
static void expect_retention(const Model__BackupPolicy *policy, const char *days, int64_t now, const char *expected) {
  Node__BackupSnapshot snapshots[80], *list[80] = {NULL};
  bool expired[80];
  char left[81] = "";
  size_t count = strlen(days);
  for (size_t i = 0; i < count; i++) {
    node__backup_snapshot__init(list[i] = &snapshots[i]);
    list[i]->time_ms = NOW - (int64_t)(count - 1 - i) * DAY;
    list[i]->number = days[i] == 'r' ? i : i + 1;
    list[i]->gap = days[i] == 'i' ? MODEL__BACKUP_GAP__GAP_HOOK : MODEL__BACKUP_GAP__GAP_NONE;
    if (days[i] == 'v')
      list[i]->gap = MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME;
    if (days[i] == 'l')
      list[i]->gap = MODEL__BACKUP_GAP__GAP_INCONSISTENT;
    list[i]->slot = PB_BORROW(days[i] == 'o' ? "n2" : NULL);
  }
  retention_choose(policy, list, count, "", now, expired);
  for (size_t i = 0; i < count; i++)
    left[i] = (char)(expired[i] ? '.' : days[i]);
  assert_string_equal(left, expected);
}

static void test_retention(void **state) {
  (void)state;
  Model__BackupPolicy policy = MODEL__BACKUP_POLICY__INIT;
  PB_SET(&policy, retention_days, 3);
  PB_SET(&policy, keep_min, 2);
  expect_retention(&policy, "cccccc", NOW, "...ccc");
  expect_retention(&policy, "cccccc", NOW + 100 * DAY, "...ccc");
  expect_retention(&policy, "cccciiiiiiii", NOW, ".ccc.....iii");
  expect_retention(&policy, "ccccvvvvvvvv", NOW, ".........vvv");
  expect_retention(&policy, "ccoooooooooc", NOW, ".coooooooooc");
  expect_retention(&policy, "cccccc", NOW - 3 * DAY, "cccccc");
  expect_retention(&policy, "ciiiiicr", NOW, "c....i.r");
  PB_SET(&policy, keep_weekly, 3); /* today is Friday, October 4 */
  expect_retention(&policy, "cccccccccccccccccccc", NOW, ".......c......c..ccc");
  expect_retention(&policy, "cvvvvvvvvvvvvvvvvvvv", NOW, ".......v......v..vvv");
  expect_retention(&policy, "clllllllllllllllllll", NOW, "c......l......l..lll");
  PB_SET(&policy, keep_weekly, 0);
  PB_SET(&policy, keep_monthly, 2);
  expect_retention(&policy, "cccccccc", NOW, "...c.ccc");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_hooks),
      cmocka_unit_test(test_a_snapshot_needs_its_flush_but_not_its_fallback_dump),
      cmocka_unit_test(test_a_live_backup_records_that_its_dump_is_stale),
      cmocka_unit_test(test_a_failed_snapshot_or_flush_still_gives_a_backup),
      cmocka_unit_test(test_inconsistency_overrides_a_missing_image_volume),
      cmocka_unit_test(test_tags_carry_every_gap_and_method),
      cmocka_unit_test(test_an_interrupted_task_only_ends),
      cmocka_unit_test(test_a_target_that_fails_does_not_stop_the_next),
      cmocka_unit_test(test_missing_is_new_only_in_a_target_that_is_known_to_be_right),
      cmocka_unit_test(test_a_listing_from_the_save_counts_the_new_snapshot),
      cmocka_unit_test(test_only_an_unchanged_config_file_identifies_a_repository),
      cmocka_unit_test(test_a_key_that_does_not_exist_is_no_missing_repository),
      cmocka_unit_test(test_vanished_and_unreadable_files),
      cmocka_unit_test(test_old_snapshots_are_looked_into_and_forgotten),
      cmocka_unit_test(test_restores_and_proofs),
      cmocka_unit_test(test_retention),
  };

  known_configs = json_object();
  int failed = cmocka_run_group_tests(tests, NULL, NULL);
  json_decref(known_configs);
  return failed;
}
