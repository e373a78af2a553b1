/* Standby copies in the records: where and when passes go, what they and other operations leave, and what people are told. */
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/controllers/volumes/volume_reconcile.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/volumes/volume_orders.h"
#include "orca-apiserver/state/volumes/volume_requests.h"
#include "orca-apiserver/state/volumes/volume_standby.h"
#include "orca-apiserver/views/node_impact.h"
#include "orca-apiserver/views/volume_view.h"
#include "tests/unit/apiserver/world.h"

#define INTERVAL_MS INT64_C(300000)
#define ROLE(name) MODEL__COPY_ROLE__COPY_##name

enum condition { READY, GONE, DRAINED, NO_RSYNC, EARLIER_RELEASE };

static int64_t now;
static struct err err;

static const Model__VolumeRecord *volume(struct world *w, const char *name) {
  return volume_get(&w->api.cache, "shop", name, "", NULL);
}

static int by_name(const void *a, const void *b) {
  return strcmp((*(Model__FoundCopy *const *)a)->name, (*(Model__FoundCopy *const *)b)->name);
}

/* It has the copies that the records say, and has done its tasks. */
static void put_node(struct world *w, const char *name, enum condition condition) {
  char key[KEY_MAX];
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  Model__NodeVolumes storage = MODEL__NODE_VOLUMES__INIT;
  Model__FoundCopy found[16], *found_list[16];
  Model__VolumeTaskResult results[16], *result_list[16];
  Node__VolumeTasks *tasks = volume_tasks_of_node(&w->api.cache, name);
  struct api_records all = api_records(&w->api.cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    for (size_t i = 0; i < record->n_copies; i++)
      if (strcmp(record->copies[i]->node, name) == 0 && record->copies[i]->role != ROLE(DISCARDED)) {
        model__found_copy__init(found_list[storage.n_copies] = &found[storage.n_copies]);
        found[storage.n_copies++].name = record->copies[i]->name;
      }
  qsort(found_list, storage.n_copies, sizeof(Model__FoundCopy *), by_name);
  for (size_t i = 0; i < tasks->n_tasks; i++) {
    model__volume_task_result__init(result_list[storage.n_results++] = &results[i]);
    results[i].id = tasks->tasks[i]->id;
  }
  storage.copies = found_list;
  storage.results = result_list;
  PB_SET(&storage, listed, true);
  storage.has_rsync = condition != EARLIER_RELEASE;
  storage.rsync = condition != NO_RSYNC;
  node.name = status.name = TEXT(name);
  PB_SET(&node, index, (uint32_t)(name[1] - '0'));
  PB_SET(&node, drain, condition == DRAINED);
  PB_SET(&status, state, condition == GONE ? MODEL__NODE_STATE__NODE_UNREACHABLE : MODEL__NODE_STATE__NODE_READY);
  PB_SET(&status, since_ms, now);
  PB_SET(&status, docker_ok, true);
  status.storage = &storage;
  key_named(key, KEY_NODES, name);
  put(w, key, &node.base);
  key_named(key, KEY_NODE_STATUS, name);
  put(w, key, &status.base);
  pb_free(tasks);
}

static struct volume_edit begin(struct world *w) {
  struct volume_edit edit = volume_edit_begin(&w->api.writer, storec_txn_new(), "admin");
  edit.now_ms = ++now;
  return edit;
}

static void commit(struct world *w, struct volume_edit *edit) {
  volume_edit_end(edit);
  api_commit(&w->api, edit->txn, api_ignore_commit, NULL);
}

static struct api_smap seen;

static void reconcile(struct world *w, const char *node) {
  for (int round = 0; round < 4; round++) {
    put_node(w, node, READY);
    struct volume_edit edit = begin(w);
    volumes_reconcile(&edit, &seen);
    commit(w, &edit);
  }
}

/* shop/app has the volumes db and files on n1. */
static void put_cluster(struct world *w, bool files_replicated) {
  Model__Volume db = MODEL__VOLUME__INIT, files = MODEL__VOLUME__INIT, *volumes[] = {&db, &files};
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  now = T0;
  db.source = TEXT("db");
  files.source = TEXT("files");
  PB_SET(&db, replicate_ms, INTERVAL_MS);
  PB_SET(&files, replicate_ms, files_replicated ? 2 * INTERVAL_MS : 0);
  spec.project = TEXT("shop");
  spec.name = TEXT("app");
  spec.volumes = volumes;
  spec.n_volumes = 2;
  put_spec(w, 1, &spec);
  put_service(w, "shop", "app", 1, 1);
  put_node(w, "n2", READY);
  put_node(w, "n3", READY);
  reconcile(w, "n1");
  struct volume_edit edit = begin(w);
  for (size_t i = 0; i < 2; i++) {
    Model__VolumeRecord *record = volume_edit_open(&edit, "shop", volumes[i]->source, "");
    volume_create(&edit, record, MODEL__VOLUME_STORAGE__STORAGE_DOCKER, MODEL__VOLUME_STATE__VOLUME_READY);
    volume_add_first_copy(&edit, record, "n1");
  }
  commit(w, &edit);
  reconcile(w, "n1");
}

static const struct standby_set *set_of(struct world *w) {
  static struct standby_set set;
  assert_int_equal(standby_set_find(&w->api.cache, volume(w, "db"), &set, &err), 0);
  return &set;
}

/* The node, or why there is none. */
static const char *chosen(struct world *w) {
  static char node[64];
  return standby_choose_node(&w->api.cache, set_of(w), now, node, &err) < 0 ? err.msg : node;
}

static void begin_pass(struct world *w) {
  struct volume_edit edit = begin(w);
  const char *node = chosen(w);
  standby_begin_pass(&edit, set_of(w), "pass", node);
  commit(w, &edit);
  put_node(w, node, READY);
}

static void pass(struct world *w, const char *error, bool no_room) {
  begin_pass(w);
  struct volume_edit edit = begin(w);
  standby_end_pass(&edit, set_of(w), &(struct standby_result){.error = error, .no_room = no_room, .moment_ms = now, .mark = "1.1"});
  commit(w, &edit);
}

static const char *problem(struct world *w) {
  static char text[STANDBY_PROBLEM_MAX];
  return standby_problem(&w->api.cache, volume(w, "db"), now, text) ? text : "";
}

static int fail_over(struct world *w, bool allow_empty) {
  struct volume_edit edit = begin(w);
  int rc = volume_begin_failover(&edit, volume(w, "db"), "failover", allow_empty, &err);
  if (rc == 0) {
    commit(w, &edit);
  } else {
    volume_edit_end(&edit);
    storec_txn_free(edit.txn);
  }
  return rc;
}

static void no_pass_writes_to_the_standby_copy(void **state) {
  struct world *w = *state;
  put_cluster(w, true);
  pass(w, "", false);
  pass(w, "", false);
  uint32_t whole = volume_standby(volume(w, "db"))->number;
  assert_string_equal(standby_set_mark(set_of(w), "n2"), "1.1");
  assert_int_equal(standby_due_ms(set_of(w), "n2", now), now - 1 + INTERVAL_MS);
  assert_int_equal(volume_standby(volume(w, "db"))->moment_ms, volume_standby(volume(w, "files"))->moment_ms);
  begin_pass(w);
  Node__VolumeTasks *tasks = volume_tasks_of_node(&w->api.cache, "n2");
  assert_int_equal(tasks->n_tasks, 4);
  assert_int_equal(tasks->tasks[0]->kind, NODE__VOLUME_TASK_KIND__TASK_WRITE);
  assert_string_equal(tasks->tasks[0]->copy, volume_spare(volume(w, "db"))->name);
  assert_true(tasks->tasks[1]->basis && tasks->tasks[1]->kind == NODE__VOLUME_TASK_KIND__TASK_READ);
  pb_free(tasks);
  pass(w, "the power has failed", false);
  assert_int_equal(volume_standby(volume(w, "db"))->number, whole);
  assert_null(standby_set_mark(set_of(w), "n2"));
  assert_in_range(standby_due_ms(set_of(w), "n2", now), now + 1, now + 5000);
}

static void the_copy_leaves_its_node_only_for_a_reason(void **state) {
  struct world *w = *state;
  put_cluster(w, true);
  pass(w, "", false);
  put_node(w, "n2", GONE);
  assert_string_equal(chosen(w), "its node n2 is not responding");
  now += 2 * INTERVAL_MS;
  assert_string_equal(chosen(w), "n3");
  put_node(w, "n2", DRAINED);
  assert_int_equal(standby_due_ms(set_of(w), chosen(w), now), 0);
  put_node(w, "n3", NO_RSYNC);
  assert_non_null(strstr(problem(w), "`apt-get install rsync`"));
  put_node(w, "n3", EARLIER_RELEASE);
  assert_non_null(strstr(problem(w), "`orcactl update`"));
  put_node(w, "n2", READY);
  put_node(w, "n3", READY);
  pass(w, "it does not fit", true);
  assert_null(volume_spare(volume(w, "db")));
  begin_pass(w);
  assert_string_equal(volume_standby(volume(w, "db"))->node, "n2");
  pass(w, "", false);
  assert_string_equal(volume_standby(volume(w, "db"))->node, "n3");
}

static void age_and_failures_are_problems(void **state) {
  struct world *w = *state;
  put_cluster(w, true);
  pass(w, "", false);
  now += 3 * INTERVAL_MS;
  assert_string_equal(problem(w), "");
  now += 60000;
  assert_non_null(strstr(problem(w), "the standby copy of volume shop/db on n2 is 16 min old"));
  pass(w, "", false);
  for (int i = 0; i < 3; i++) {
    assert_string_equal(problem(w), "");
    pass(w, "no luck", false);
  }
  assert_non_null(strstr(problem(w), "no luck"));
}

static void a_failover_in_a_pass_takes_the_whole_copies(void **state) {
  struct world *w = *state;
  put_cluster(w, true);
  pass(w, "", false);
  uint32_t whole = volume_standby(volume(w, "files"))->number;
  begin_pass(w);
  assert_int_equal(fail_over(w, false), -1);
  assert_non_null(strstr(err.msg, "`orcactl volume move shop/db n2`"));
  put_node(w, "n1", GONE);
  assert_int_equal(fail_over(w, false), 0);
  assert_null(volume(w, "db")->standby->pass);
  reconcile(w, "n1"); /* it is back in time to let go of its copy, which is newer all the same */
  assert_int_equal(volume_current(volume(w, "files"))->number, whole);
  assert_string_equal(volume_home(volume(w, "db")), "n2");
  assert_true(volume_copy(volume(w, "db"), 1)->role == ROLE(OLD) && !volume_copy(volume(w, "db"), 1)->expires_ms);
  assert_true(!volume_standby(volume(w, "db")) && !volume_spare(volume(w, "db")));
}

static void no_volume_begins_empty_unasked(void **state) {
  struct world *w = *state;
  put_cluster(w, false);
  pass(w, "", false);
  put_node(w, "n1", GONE);
  assert_int_equal(fail_over(w, false), -1);
  assert_non_null(strstr(err.msg, "shop/files, which has no standby copy on n2"));
  assert_int_equal(fail_over(w, true), 0);
  reconcile(w, "n2");
  assert_string_equal(volume_home(volume(w, "files")), "n2");
}

static void a_reset_of_a_lost_volume_keeps_its_standby_copy_for_good(void **state) {
  struct world *w = *state;
  put_cluster(w, true);
  pass(w, "", false);
  uint32_t whole = volume_standby(volume(w, "db"))->number;
  put_node(w, "n1", GONE);
  struct volume_edit edit = begin(w);
  assert_int_equal(volume_begin_reset(&edit, volume(w, "db"), "reset", "n3", &err), 0);
  commit(w, &edit);
  reconcile(w, "n3");
  assert_null(volume_standby(volume(w, "db")));
  assert_true(volume_copy(volume(w, "db"), whole)->role == ROLE(OLD) && !volume_copy(volume(w, "db"), whole)->expires_ms);
}

static void a_move_fills_the_spare_copy(void **state) {
  struct world *w = *state;
  put_cluster(w, true);
  pass(w, "", false);
  pass(w, "", false);
  uint32_t spare = volume_spare(volume(w, "db"))->number;
  put_node(w, "n3", EARLIER_RELEASE);
  struct volume_edit edit = begin(w);
  assert_int_equal(volume_begin_move(&edit, volume(w, "db"), "move", "n3", &err), -1);
  assert_non_null(strstr(err.msg, "`orcactl update`"));
  assert_int_equal(volume_begin_move(&edit, volume(w, "db"), "move", "n2", &err), 0);
  commit(w, &edit);
  assert_int_equal(volume(w, "db")->operation->copy, spare);
  assert_non_null(volume_standby(volume(w, "db")));
}

static bool sees_all(void *arg, const char *project) {
  (void)arg;
  return *project;
}

static void expect_impact(struct world *w, const char *node, const char *kind, const char *loses) {
  struct buf out = BUF_INIT(65536);
  struct api_json json = {.out = &out};
  api_json_object(&json, NULL);
  node_impact_json(&w->api.cache, node, NULL, now, sees_all, NULL, &json);
  api_json_object_end(&json);
  json_t *answer = json_loads(buf_str(&out), 0, NULL), *first = json_array_get(json_object_get(answer, "impact"), 0);
  assert_string_equal(json_text(first, "kind"), kind);
  assert_string_equal(json_text(first, "loses"), loses);
  json_decref(answer);
  buf_free(&out);
}

static void put_backup(struct world *w, uint64_t number, const char *target) {
  char key[KEY_MAX], *names[] = {TEXT("db"), TEXT("files")};
  Model__BackupCopy copy = MODEL__BACKUP_COPY__INIT, *copies[] = {&copy};
  Model__Backup backup = MODEL__BACKUP__INIT;
  copy.target = TEXT(target);
  copy.snapshot = TEXT("1234");
  backup.project = TEXT("shop");
  backup.service = TEXT("app");
  backup.node = TEXT("n1");
  backup.volumes = names;
  backup.n_volumes = 2;
  backup.copies = copies;
  backup.n_copies = 1;
  PB_SET(&backup, number, number);
  PB_SET(&backup, requested_ms, now);
  PB_SET(&backup, ended_ms, now);
  backup_key(&backup, key);
  put(w, key, &backup.base);
  now += 3600000;
}

static void whatif_counts_only_what_outlives_the_node(void **state) {
  struct world *w = *state;
  put_cluster(w, true);
  expect_impact(w, "n1", "unprotected", "all of shop/db");
  expect_impact(w, "n2", "unaffected", "nothing");
  put_backup(w, 1, "/var/lib/orca/backups");
  expect_impact(w, "n1", "unprotected", "all of shop/db; the last 60 min if its backup directory is on another server");
  put_backup(w, 2, "https://s3.example.com/bucket");
  put_backup(w, 3, "/var/lib/orca/backups");
  expect_impact(w, "n1", "backup", "the last 2 h of shop/db");
  pass(w, "", false);
  now += 45000;
  expect_impact(w, "n1", "standby", "the last 45 s of shop/db");
  put_node(w, "n2", GONE);
  expect_impact(w, "n1", "backup", "the last 2 h of shop/db");
}

static void expect_options(struct world *w, const char *first, const char *second) {
  AUTO_BUF struct buf out = BUF_INIT(8192);
  struct api_json json = {.out = &out};
  struct health_summary summary = {0};
  volume_health(&w->api.cache, volume(w, "db"), now, &summary, &json);

  const char *found = strstr(buf_str(&out), first);
  assert_non_null(found);
  assert_non_null(strstr(found, second));
}

static void the_option_that_loses_least_comes_first(void **state) {
  struct world *w = *state;
  put_cluster(w, true);
  put_backup(w, 1, "https://s3.example.com/bucket");
  pass(w, "", false);
  put_node(w, "n1", GONE);
  expect_options(w, "volume failover", "backup restore shop.app.1");

  struct volume_edit edit = begin(w);
  Model__VolumeRecord *record = volume_edit_open(&edit, "shop", "db", "");
  volume_add_copy(&edit, record, "n3", NULL, ROLE(OLD), "move");
  commit(w, &edit);
  expect_options(w, "volume revert", "backup restore shop.app.1");

  now += INTERVAL_MS;
  put_backup(w, 2, "https://s3.example.com/bucket");
  expect_options(w, "backup restore shop.app.2", "volume revert");
  expect_options(w, "volume revert", "volume failover");
  expect_options(w, "volume failover", "volume reset");
}

#define IN_WORLD(test) cmocka_unit_test_setup_teardown(test, world_setup, world_teardown)
int main(void) {
  const struct CMUnitTest tests[] = {
      IN_WORLD(no_pass_writes_to_the_standby_copy),
      IN_WORLD(the_copy_leaves_its_node_only_for_a_reason),
      IN_WORLD(age_and_failures_are_problems),
      IN_WORLD(a_failover_in_a_pass_takes_the_whole_copies),
      IN_WORLD(no_volume_begins_empty_unasked),
      IN_WORLD(a_reset_of_a_lost_volume_keeps_its_standby_copy_for_good),
      IN_WORLD(a_move_fills_the_spare_copy),
      IN_WORLD(whatif_counts_only_what_outlives_the_node),
      IN_WORLD(the_option_that_loses_least_comes_first),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
