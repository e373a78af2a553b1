/* Checkpoints and rollbacks with data, from the request to the records, in place of the scheduler and the agents. */
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/spec/feature_level.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/checkpoints/rollback_plan.h"
#include "orca-apiserver/controllers/checkpoints/checkpoint_round.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/previews/reverted_masking.h"
#include "orca-apiserver/state/volumes/volume_orders.h"
#include "orca-apiserver/state/volumes/volume_snapshot.h"
#include "tests/lib/folder.h"
#include "tests/unit/apiserver/controllers/backup_world.h"
#include "tests/unit/apiserver/deploys/deploy_world.h"

#define APP_WITH(version, more)                                                                                                                      \
  SERVICE("web", more "'deploy':{'checkpoint':true},'volumes':['files:/f'],'env':{'V':'" version "','URL':'${secrets.URL}','KEY':'${secrets.KEY}'}")
#define APP(version) APP_WITH(version, "")
#define DATABASE DATABASE_NAMED("db")
#define DATABASE_NAMED(name)                                                                                                                         \
  "{'project':'shop','name':'" name "','image':'postgres:16','volumes':['data:/var/lib/postgresql/"                                                  \
  "data'],'env':{'POSTGRES_PASSWORD':'${secrets.DB}'}}"
#define WORKER(name, version) SERVICE(name, "'depends_on':['db'],'env':{'V':'" version "'}")
#define WIKI(version) SERVICE("wiki", "'deploy':{'checkpoint':true},'volumes':['pages:/p'],'env':{'V':'" version "'}")
#define ROLLBACK "/api/v1/services/web/data-rollback"

static char directory[FOLDER_MAX];

static const Model__Service *service(struct world *w, const char *name) {
  return api_cache_service(&w->api.cache, "shop", name, NULL);
}

static void call(struct world *w, const char *method, const char *path, int status) {
  json_decref(answer_to(w, method, path, "secret-admin", NULL, NULL, NULL, status));
}

static void set_secret(struct world *w, const char *name, const char *value) {
  AUTO_FREE char *path = xasprintf("/api/v1/secrets/%s?project=shop", name), *body = xasprintf("{\"value\":\"%s\"}", value);
  json_decref(answer_to(w, "PUT", path, "secret-admin", body, NULL, NULL, 200));
}

static bool secret_is(struct world *w, const char *name, const char *value) {
  return secrets_has_value(&w->api.keyring, secrets_find(&w->api.cache, "shop", name), value, strlen(value));
}

/* ---- the other daemons ---- */

static int by_name(const void *a, const void *b) {
  return strcmp((*(Model__FoundCopy *const *)a)->name, (*(Model__FoundCopy *const *)b)->name);
}

/* n1 has every recorded copy, and has finished all its tasks. */
static void report_volumes(struct world *w) {
  put_node(w, "n1", true, NULL);
  AUTO_PB Model__NodeStatus *status = api_copy_or_new(api_cache_node_status(&w->api.cache, "n1"), &model__node_status__descriptor);
  AUTO_PB Node__VolumeTasks *tasks = volume_tasks_of_node(&w->api.cache, "n1");
  Model__NodeVolumes *storage = status->storage;
  size_t results = 0, copies = 0;
  PB_SET(status, feature_level, FEATURE_LEVEL_CURRENT);

  for (size_t i = 0; i < tasks->n_tasks; i++) {
    Model__VolumeTaskResult *result = pb_new(&model__volume_task_result__descriptor);
    result->id = xstrdup(tasks->tasks[i]->id);
    ARRAY_PUSH(storage->results, storage->n_results, results) = result;
  }

  struct api_records all = api_records(&w->api.cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    for (size_t i = 0; i < record->n_copies; i++) {
      Model__FoundCopy *found = pb_new(&model__found_copy__descriptor);
      found->name = xstrdup(record->copies[i]->name);
      ARRAY_PUSH(storage->copies, storage->n_copies, copies) = found;
    }
  if (copies)
    qsort(storage->copies, storage->n_copies, sizeof(Model__FoundCopy *), by_name);
  put(w, KEY_NODE_STATUS "n1", &status->base);
}

static void run_rounds(struct world *w) {
  for (size_t rounds = 0, ops = 1; ops; rounds++) {
    struct storec_txn *txn = storec_txn_new();
    assert_true(rounds < 10);
    checkpoint_round(&w->api.writer, &w->api.keyring, txn);
    ops = storec_txn_ops(txn);
    world_commit(w, txn, api_ignore_commit, NULL);
  }
}

static void take_checkpoints(struct world *w) {
  run_rounds(w);
  struct volume_edit edit = volume_edit_begin(&w->api.writer, storec_txn_new(), "test");
  struct storec_txn *txn = edit.txn;
  struct api_records all = api_records(&w->api.cache, API_CHECKPOINTS);
  struct volume_group group;
  for (const Model__Checkpoint *checkpoint; (checkpoint = api_next(&all));)
    if (volume_group_find(&w->api.cache, "shop", checkpoint->snapshot, &group))
      volume_snapshot_complete(&edit, &group, &(struct volume_snapshot_status){.moment_ms = T0});

  volume_edit_end(&edit);
  world_commit(w, txn, api_ignore_commit, NULL);
  report_volumes(w);
  run_rounds(w);
}

static void roll_out(struct world *w, const char *spec, Model__RolloutState result) {
  deploy(w, "", spec);
  take_checkpoints(w);

  char key[KEY_MAX];
  Model__RevisionStatus status = MODEL__REVISION_STATUS__INIT;
  status.image = TEXT("x@sha256:0");
  key_numbered(key, KEY_REVISION_STATUS, "shop", "web", service(w, "web")->revision);
  put(w, key, &status.base);
  end_rollout(w, "web", result);
}

static void end_instance(struct world *w, const char *name) {
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCES, "shop", name, 1);
  api_cache_del(&w->api.cache, key);
}

static uint32_t current_copy(struct world *w, const char *volume) {
  return volume_current(volume_get(&w->api.cache, "shop", volume, "", NULL))->number;
}

/* Advances the rollback as far as it goes. After each transaction, code and data have either all been switched, or none of them. */
static const Model__Operation *advance(struct world *w) {
  for (int i = 0; i < 8 && operation_running(&w->api.cache, OPERATION_DATA_ROLLBACK, "shop/web"); i++) {
    AUTO_PB Model__Operation *operation = api_copy_or_new(operation_newest(&w->api.cache, OPERATION_DATA_ROLLBACK), &model__operation__descriptor);
    const struct operation_round round = {.cache = &w->api.cache,
                                          .writer = &w->api.writer,
                                          .keyring = &w->api.keyring,
                                          .now_ms = api_now_ms(&w->api),
                                          .operation = operation,
                                          .txn = storec_txn_new()};
    (operation->failing ? data_rollback_kind.cancel : data_rollback_kind.advance)(&round);
    operation_put(&w->api.cache, operation, round.txn);
    world_commit(w, round.txn, api_ignore_commit, NULL);
    assert_int_equal(service(w, "web")->revision == 1, current_copy(w, "data") != 1);
    assert_int_equal(service(w, "web")->revision == 1, current_copy(w, "files") != 1);

    report_volumes(w);
    struct storec_txn *txn = storec_txn_new();
    struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "test");
    struct volume_group group;
    if (volume_group_find(&w->api.cache, "shop", operation->id, &group))
      volume_operation_step(&edit, &group, 0);
    volume_edit_end(&edit);
    world_commit(w, txn, api_ignore_commit, NULL);
  }
  return operation_newest(&w->api.cache, OPERATION_DATA_ROLLBACK);
}

static int setup_shop(void **state) {
  setup(state);
  struct world *w = *state;
  struct err err;
  folder_make(directory);
  folder_put_text(directory, "apiserver/master.key", "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff");
  AUTO_FREE char *key = xasprintf("%s/apiserver/master.key", directory);
  assert_int_equal(chmod(key, 0400), 0);
  assert_int_equal(keyring_open(&w->api.keyring, directory, &err), 0);
  set_secret(w, "DB", "first");
  set_secret(w, "URL", "postgres://app:first@db/app");
  set_secret(w, "KEY", "leaked");

  put_storage(w, 0);
  report_volumes(w);
  roll_out(w, APP("1") "," DATABASE "," WORKER("worker", "1") "," WIKI("1"), COMPLETE);
  end_rollout(w, "db", COMPLETE);
  end_rollout(w, "worker", COMPLETE);
  end_rollout(w, "wiki", COMPLETE);
  put_volume(w, "data", "", "n1");
  put_volume(w, "files", "", "n1");
  put_volume(w, "pages", "", "n1");
  return 0;
}

static int teardown_shop(void **state) {
  folder_remove(directory);
  return teardown(state);
}

static size_t checkpoint_count(struct world *w) {
  return api_records(&w->api.cache, API_CHECKPOINTS).count;
}

static const Model__Checkpoint *chosen(struct world *w) {
  struct err err;
  return rollback_choose_checkpoint(&w->api.cache, service(w, "web"), NULL, &err);
}

static bool may_start(struct world *w, const char *name) {
  AUTO(workloads_fini) struct workloads all = workloads_of_project(&w->api.cache, "shop");
  return workloads_find(&all, name)->gate == CHECKPOINT_GATE_OPEN;
}

static void start_rollback(struct world *w) {
  json_decref(answer_to(w, "POST", ROLLBACK, "secret-admin", NULL, "checkpoint", chosen(w)->id, 202));
  assert_string_equal(advance(w)->phase, "stop");
  end_instance(w, "web");
  end_instance(w, "db");
}

static void expect_refusal(struct world *w, const char *cause) {
  struct api_request *r = ask(w, "POST", ROLLBACK "?dry_run", "secret-admin", NULL, NULL, NULL);
  assert_int_equal(r->status, 409);
  assert_non_null(strstr(buf_str(&r->out), cause));
  api_request_unref(r);
}

/* ---- deploys ---- */

static void the_whole_deploy_waits_and_separate_data_stays_separate(void **state) {
  struct world *w = *state;
  deploy(w, "", APP("2") "," WORKER("worker", "2") "," WIKI("2"));
  run_rounds(w);
  assert_false(may_start(w, "web") || may_start(w, "worker") || may_start(w, "wiki"));

  take_checkpoints(w);
  assert_true(may_start(w, "web") && may_start(w, "worker") && may_start(w, "wiki"));
  assert_int_equal(checkpoint_count(w), 2);
  assert_int_equal(chosen(w)->n_volumes, 2);
  assert_int_equal(checkpoint_member(&w->api.cache, chosen(w), "worker")->revision, 1);
  assert_null(checkpoint_member(&w->api.cache, chosen(w), "wiki"));
}

static void routing_changes_and_other_services_take_none(void **state) {
  struct world *w = *state;
  deploy(w, "", APP_WITH("1", "'domains':['a.test'],") "," WORKER("worker", "2"));
  run_rounds(w);
  assert_true(may_start(w, "web") && may_start(w, "worker"));
  assert_int_equal(checkpoint_count(w), 0);
}

static void redeploys_and_image_updates_wait_too(void **state) {
  struct world *w = *state;
  call(w, "POST", "/api/v1/services/web/redeploy", 200);
  run_rounds(w);
  assert_false(may_start(w, "web"));

  struct err err;
  uint64_t mod;
  struct storec_txn *txn = storec_txn_new();
  const Model__Service *web = api_cache_service(&w->api.cache, "shop", "web", &mod);
  assert_int_equal(api_deploy_image(&w->api.writer, web, mod, "x:2", (struct commit){"", ""}, "test", txn, &err), 0);
  world_commit(w, txn, api_ignore_commit, NULL);
  take_checkpoints(w);
  assert_int_equal(checkpoint_count(w), 1);
  assert_int_equal(checkpoint_member(&w->api.cache, chosen(w), "web")->target, 3);

  start_rollback(w);
  end_instance(w, "worker");
  advance(w);
  assert_true(checkpoints_rejected_image(&w->api.cache, service(w, "web"), "x:2"));
  assert_false(checkpoints_rejected_image(&w->api.cache, service(w, "web"), "x:3"));
}

static void fill_disk(struct world *w) {
  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n1");
  PB_SET(&status, disk_percent, 99);
  put(w, KEY_NODE_STATUS "n1", &status.base);
}

#define CACHE(tag, version)                                                                                                                          \
  "{'project':'shop','name':'cache','image':'redis:" tag "','deploy':{'checkpoint':true},'volumes':['keys:/data'],'env':{'V':'" version "'}}"

static void add_cache(struct world *w) {
  deploy(w, "", CACHE("7", "1"));
  run_rounds(w);
  end_rollout(w, "cache", COMPLETE);
  put_volume(w, "keys", "", "n1");
}

static void a_database_stays_repairable_but_is_not_upgraded_without_a_checkpoint(void **state) {
  struct world *w = *state;
  add_cache(w);
  deploy(w, "", CACHE("7", "2"));
  run_rounds(w);
  assert_false(may_start(w, "cache"));
  put_volume(w, "keys", "", "n1"); /* the copy is lost */
  run_rounds(w);
  assert_true(may_start(w, "cache"));

  fill_disk(w);
  deploy(w, "", CACHE("7", "3"));
  run_rounds(w);
  assert_true(may_start(w, "cache"));

  deploy(w, "", CACHE("8", "3"));
  run_rounds(w);
  assert_non_null(checkpoint_service_error(service(w, "cache")));

  deploy(w, "", CACHE("7", "4") "," WORKER("worker", "2"));
  run_rounds(w);
  assert_non_null(checkpoint_service_error(service(w, "worker")));
}

#define MANAGED(name) SERVICE(name, "'identity':true,'replicas':3,'volumes':['pg:/var/lib/postgresql'],'env':{'POSTGRES_MEMBERS':'3'}")

static void add_managed_database(struct world *w) {
  put_node(w, "n2", true, NULL);
  put_node(w, "n3", true, NULL);
  deploy(w, "", MANAGED("old"));
  end_rollout(w, "old", COMPLETE);
  put_volume(w, "pg", "1", "n1");
  Model__VolumeRecord volume = *volume_get(&w->api.cache, "shop", "pg", "1", NULL);
  PB_SET(&volume, member, 1);
  put(w, KEY_VOLUMES "shop/pg@1", &volume.base);
}

static void a_stopped_database_blocks_only_its_declared_clients(void **state) {
  struct world *w = *state;
  add_managed_database(w);
  call(w, "POST", "/api/v1/services/old/stop", 200);

  roll_out(w, APP("postgres://db/old"), COMPLETE);
  assert_true(names_contain(chosen(w)->uncovered, chosen(w)->n_uncovered, "volume pg"));

  deploy(w, "", APP_WITH("3", "'depends_on':['old'],"));
  run_rounds(w);
  assert_non_null(checkpoint_service_error(service(w, "web")));
}

static void an_outdated_worker_does_not_refuse_the_key(void **state) {
  struct world *w = *state;
  put_node(w, "n2", true, NULL);
  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n2");
  status.version = TEXT("0.8.0");
  PB_SET(&status, feature_level, FEATURE_LEVEL_TEAMS);
  put(w, KEY_NODE_STATUS "n2", &status.base);
  assert_int_equal(deploy(w, "", CACHE("7", "1")), 1);

  Model__Master master = MODEL__MASTER__INIT;
  master.name = TEXT("n2");
  put(w, KEY_MASTERS "n2", &master.base);
  const char *body = "{\"services\":[{\"project\":\"shop\",\"name\":\"a\",\"image\":\"x:1\",\"deploy\":{\"checkpoint\":true}}]}";
  struct api_request *r = ask(w, "POST", "/api/v1/deploy", "secret-admin", body, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), "does not support `deploy.checkpoint`"));
  api_request_unref(r);
}

static void a_password_in_a_mounted_file_identifies_a_client(void **state) {
  struct world *w = *state;
  Model__Mount mount = MODEL__MOUNT__INIT, *mounts[] = {&mount};
  mount.source = TEXT("wiki.conf");
  mount.template_secrets = (char *[]){TEXT("DB")};
  mount.n_template_secrets = 1;
  Model__ServiceSpec spec = *api_spec(&w->api.cache, "shop", "wiki", 1);
  spec.mounts = mounts;
  spec.n_mounts = 1;
  put_spec(w, 1, &spec);

  roll_out(w, APP("2"), COMPLETE);
  assert_non_null(checkpoint_member(&w->api.cache, chosen(w), "wiki"));
}

static void a_full_disk_fails_the_deploy_until_it_is_repeated(void **state) {
  struct world *w = *state;
  fill_disk(w);
  deploy(w, "", APP("2") "," WORKER("worker", "2"));
  take_checkpoints(w);
  run_controller(w);
  expect_result(w, 0, "failed");
  assert_non_null(strstr(checkpoint_service_error(service(w, "worker")), "99% full"));
  assert_int_equal(checkpoint_count(w), 0);

  assert_int_equal(deploy(w, "", APP("2") "," WORKER("worker", "2")), 2);
  take_checkpoints(w);
  assert_true(may_start(w, "web") && may_start(w, "worker") && chosen(w));
}

static void a_failed_copy_cancels_the_restart_for_a_new_password(void **state) {
  struct world *w = *state;
  char body[] = "{'secrets':{'shop':{'DB':'second'}},'services':[" APP("${secrets.DB}") "," DATABASE "]}";
  for (char *c = body; (c = strchr(c, '\''));)
    *c = '"';
  json_decref(answer_to(w, "POST", "/api/v1/deploy", "secret-admin", body, NULL, NULL, 200));
  run_rounds(w);
  assert_int_equal(service(w, "db")->generation, 2);

  put_volume(w, "data", "", "n1"); /* the copies are lost */
  put_volume(w, "files", "", "n1");
  run_rounds(w);
  run_controller(w);
  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "failed");
  assert_int_equal(service(w, "db")->generation, 1);
  assert_true(secret_is(w, "DB", "first"));
}

static void a_worker_that_is_ready_before_the_build_gets_the_checkpoint(void **state) {
  struct world *w = *state;
  deploy(w, "",
         "{'project':'shop','name':'web','build':{'repo':'https://git.invalid/a.git'},'deploy':{'checkpoint':true},'volumes':['files:/f']}," WORKER(
             "worker", "2"));
  take_checkpoints(w);
  end_rollout(w, "worker", COMPLETE);

  roll_out(w, APP("2"), COMPLETE);
  assert_int_equal(checkpoint_count(w), 2);
  assert_int_equal(checkpoint_member(&w->api.cache, chosen(w), "worker")->revision, 1);
}

static void failed_attempts_and_plain_rollbacks_keep_the_first_checkpoint(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  AUTO_FREE char *first = xstrdup(chosen(w)->id), *path = xasprintf("/api/v1/checkpoints/%s", first);
  call(w, "POST", "/api/v1/services/web/rollback?to=1", 200);
  end_rollout(w, "web", COMPLETE);

  for (unsigned i = 0; i < API_KEEP_REVISIONS; i++)
    roll_out(w, i % 2 ? APP("3") : APP("4"), ROLLED_BACK);
  roll_out(w, APP("5"), COMPLETE);
  roll_out(w, APP_WITH("5", "'domains':['a.test'],"), COMPLETE);
  assert_string_equal(chosen(w)->id, first);
  assert_int_equal(checkpoint_count(w), 2);
  assert_non_null(api_spec(&w->api.cache, "shop", "web", 1));
  assert_null(api_spec(&w->api.cache, "shop", "web", 2));

  call(w, "DELETE", path, 200);
  expect_refusal(w, "after a failed deploy");
}

static void retention_is_bounded_and_ends_with_the_service(void **state) {
  struct world *w = *state;
  for (int i = 0; i < 5; i++)
    roll_out(w, i % 2 ? APP("2") : APP("3"), COMPLETE);
  assert_int_equal(checkpoint_count(w), CHECKPOINTS_KEPT);
  assert_int_equal(checkpoint_member(&w->api.cache, chosen(w), "web")->revision, 5);
  assert_true(checkpoint_is_obsolete(&w->api.cache, chosen(w), api_now_ms(&w->api) + CHECKPOINT_KEPT_DAYS * DAY));

  call(w, "DELETE", "/api/v1/services/web?purge", 200);
  deploy(w, "?undelete", APP("3"));
  assert_null(chosen(w));
  take_checkpoints(w);
  assert_int_equal(checkpoint_count(w), 1);
  expect_refusal(w, "first deploy");
}

static void a_renamed_service_takes_a_checkpoint_and_keeps_the_earlier_ones(void **state) {
  struct world *w = *state;
  roll_out(w, WIKI("2"), COMPLETE);
  end_rollout(w, "wiki", COMPLETE);
  AUTO_FREE char *path = xasprintf("/api/v1/services/site/data-rollback?dry_run&checkpoint=%s", checkpoint_latest(&w->api.cache, "shop", "wiki")->id);

  call(w, "DELETE", "/api/v1/services/wiki?purge", 200);
  deploy(w, "", SERVICE("site", "'deploy':{'checkpoint':true},'volumes':['pages:/p']"));
  run_rounds(w);
  assert_false(may_start(w, "site"));

  take_checkpoints(w);
  assert_int_equal(checkpoint_count(w), 2);
  call(w, "POST", path, 200);

  call(w, "DELETE", "/api/v1/services/site?purge", 200);
  run_rounds(w);
  assert_int_equal(checkpoint_count(w), 0);
}

/* ---- rollbacks ---- */

static void the_switch_waits_for_stateless_clients(void **state) {
  struct world *w = *state;
  roll_out(w, APP_WITH("2", "'domains':['a.test'],'proxy':{'auth':'team'},") "," WORKER("worker", "2") "," WORKER("added", "2"), COMPLETE);
  call(w, "POST", ROLLBACK, 400);
  start_rollback(w);
  assert_false(advance(w)->irreversible);
  assert_true(service(w, "worker")->stopped && !service(w, "wiki")->stopped);

  AUTO_FREE char *path = xasprintf("/api/v1/checkpoints/%s", chosen(w)->id);
  call(w, "DELETE", path, 409);
  end_instance(w, "worker");
  const Model__Operation *operation = advance(w);
  assert_string_equal(operation->phase, "start");
  assert_int_equal(operation->state, OPERATION(RUNNING));
  assert_int_equal(service(w, "worker")->revision, 1);
  assert_true(service(w, "added")->stopped && !service(w, "worker")->stopped);
  assert_true(api_cache_revision(&w->api.cache, "shop", "web", 1)->login_inherited);
  assert_int_equal(checkpoint_member(&w->api.cache, checkpoint_get(&w->api.cache, "shop", operation->data_rollback->undo), "web")->revision, 2);

  run_controller(w);
  clock_ms += HOUR;
  run_controller(w);
  assert_non_null(strstr(advance(w)->error, "not ready"));
}

static void a_concurrent_deploy_aborts_the_rollback(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  start_rollback(w);
  end_instance(w, "worker");
  deploy(w, "", WORKER("worker", "2"));

  assert_int_equal(advance(w)->state, OPERATION(FAILED));
  assert_int_equal(service(w, "web")->revision, 2);
  assert_false(service(w, "web")->stopped || service(w, "db")->stopped);
  assert_null(volume_get(&w->api.cache, "shop", "data", "", NULL)->operation);
}

static void clients_that_cannot_be_stopped_prevent_it(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  deploy(w, "", "{'project':'blog','name':'reader','image':'x:1','depends_on':['shop/db']}");
  expect_refusal(w, "orcactl stop blog/reader");

  call(w, "POST", "/api/v1/services/reader/stop", 200);
  put_node(w, "n2", false, NULL);
  put_instance(w, "shop", "worker", 2, 1, "n2", MODEL__DESIRED__DESIRED_STOP);
  expect_refusal(w, "unreachable node n2");
}

static void expect_in_plan(struct world *w, const char *checkpoint, const char *text) {
  struct api_request *r = ask(w, "POST", ROLLBACK "?dry_run", "secret-admin", NULL, "checkpoint", checkpoint);
  if (!strstr(buf_str(&r->out), text))
    fail_msg("expected '%s' in %s", text, buf_str(&r->out));
  api_request_unref(r);
}

static void a_rollback_and_its_undo_name_the_unfinished_revision(void **state) {
  struct world *w = *state;
  const char *removed = "web: revision 2 (a canary or incomplete rollout) is removed";
  deploy(w, "", APP("2"));
  take_checkpoints(w);
  expect_in_plan(w, chosen(w)->id, removed);

  start_rollback(w);
  end_instance(w, "worker");
  advance(w);
  run_controller(w);
  clock_ms += HOUR;
  run_controller(w);

  const Model__Operation *operation = advance(w);
  assert_non_null(strstr(operation->steps[operation->n_steps - 1]->detail, removed));
  expect_in_plan(w, operation->data_rollback->undo, "web: revision 2 (a canary or incomplete rollout) is not restored");
}

static void a_retry_names_the_default_checkpoint(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), ROLLED_BACK);
  roll_out(w, APP("3"), COMPLETE);
  AUTO_FREE char *text = xasprintf("older checkpoint %s: to select this deploy's, add `--checkpoint %s`", chosen(w)->id,
                                   checkpoint_latest(&w->api.cache, "shop", "web")->id);

  size_t found = 0;
  struct api_records all = api_records(&w->api.cache, API_DEPLOYS);
  for (const Model__Deploy *record; (record = api_next(&all));)
    for (size_t i = 0; i < record->services[0]->n_notes; i++)
      found += strstr(record->services[0]->notes[i], text) != NULL;
  assert_int_equal(found, 1);
}

static void the_plan_names_what_it_leaves_alone(void **state) {
  struct world *w = *state;
  add_cache(w);
  deploy(w, "", APP("2"));
  call(w, "DELETE", "/api/v1/services/worker?purge", 200);
  take_checkpoints(w);

  struct api_request *r = ask(w, "POST", ROLLBACK "?dry_run", "secret-admin", NULL, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), "worker has been deleted"));
  assert_non_null(strstr(buf_str(&r->out), "wiki keeps running"));
  assert_non_null(strstr(buf_str(&r->out), "volume keys"));
  api_request_unref(r);
}

static void put_path_user(struct world *w, const char *project, const char *name, const char *path) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  AUTO_FREE char *text = xasprintf("[[service]]\nname = '%s'\nimage = 'x:1'\nmounts = [{ source = '%s', target = '/d', read_only = false }]\n"
                                   "backup.host_paths = ['%s']\n",
                                   name, path, path);
  assert_int_equal(spec_parse_services("test", text, strlen(text), project, &set, &faults), 0);

  put_spec(w, 1, set.services[0]);
  put_instance(w, project, name, 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  spec_faults_free(&faults);
  spec_set_free(&set);
}

static void another_writer_of_a_host_path_prevents_it(void **state) {
  struct world *w = *state;
  const char *body = "{\"cluster\":{\"cluster\":{\"name\":\"test\"},\"policy\":{\"allow_host_paths\":[\"/srv\"]}},\"services\":[]}";
  json_decref(answer_to(w, "POST", "/api/v1/deploy", "secret-admin", body, NULL, NULL, 200));
  put_path_user(w, "shop", "wiki", "/srv");
  put_volume(w, ":srv", "", "n1");
  roll_out(w, APP_WITH("2", "'depends_on':['wiki'],"), COMPLETE);

  put_path_user(w, "blog", "files", "/srv2");
  call(w, "POST", ROLLBACK "?dry_run", 200);
  put_path_user(w, "blog", "files", "/srv/blog");
  expect_refusal(w, "blog/files also writes to /srv");
}

static void access_restrictions_stay_and_lost_domains_are_listed(void **state) {
  struct world *w = *state;
  roll_out(w, APP_WITH("2", "'domains':['a.test'],"), COMPLETE);
  deploy(w, "", APP_WITH("2", "'domains':['a.test'],'proxy':{'allow':['10.0.0.0/8']},"));

  start_rollback(w);
  end_instance(w, "worker");
  const Model__DataRollbackWork *work = advance(w)->data_rollback;
  assert_true(names_contain(work->notes, work->n_notes, "web stops serving a.test, which was added after the checkpoint"));
  assert_string_equal(api_spec(&w->api.cache, "shop", "web", 1)->proxy->allow[0], "10.0.0.0/8");
}

static void a_renamed_database_is_covered_and_must_return_first(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  AUTO_FREE char *earlier = xasprintf(ROLLBACK "?dry_run&checkpoint=%s", chosen(w)->id);
  roll_out(w, APP("postgres://db/app"), COMPLETE);

  call(w, "DELETE", "/api/v1/services/worker?purge", 200);
  call(w, "DELETE", "/api/v1/services/db?purge", 200);
  call(w, "POST", earlier, 409);
  roll_out(w, APP("postgres://pg/app") "," DATABASE_NAMED("pg"), COMPLETE);
  end_rollout(w, "pg", COMPLETE);
  assert_true(names_contain(chosen(w)->volumes, chosen(w)->n_volumes, "data"));
  assert_int_equal(chosen(w)->n_uncovered, 0);
  expect_refusal(w, "web needs db");

  AUTO_FREE char *id = xstrdup(chosen(w)->id);
  call(w, "DELETE", "/api/v1/services/pg?purge", 200);
  roll_out(w, APP("postgres://db/app") "," DATABASE, ROLLED_BACK);
  AUTO(rollback_plan_fini) struct rollback_plan plan = rollback_plan_new(&w->api.cache, &w->api.keyring, checkpoint_get(&w->api.cache, "shop", id));
  assert_true(plan.count == 2 && plan.items[0].starts && plan.items[1].starts);

  call(w, "POST", earlier, 200); /* the oldest of four, with the deleted database as a member */
}

static void renaming_managed_postgres_fails_the_checkpoint(void **state) {
  struct world *w = *state;
  add_managed_database(w);
  char body[] = "{'services':[" APP("postgres://new/app") "," MANAGED("new") "]}";
  for (char *quote = body; (quote = strchr(quote, '\''));)
    *quote = '"';
  json_decref(answer_to(w, "POST", "/api/v1/deploy?prune", "secret-admin", body, NULL, NULL, 422));
  assert_non_null(service(w, "old"));

  call(w, "DELETE", "/api/v1/services/old?purge", 200);
  deploy(w, "", APP("postgres://new/app") "," MANAGED("new"));
  run_rounds(w);
  assert_non_null(strstr(PB_STR(checkpoint_service_error(service(w, "web"))), "during a rename"));
}

static bool masking_is_refused(struct world *w, const char *name) {
  struct err err;
  return reverted_masking_check(&w->api.cache, service(w, name), &err) < 0;
}

static void rollbacks_without_data_do_not_weaken_masking(void **state) {
  struct world *w = *state;
  roll_out(w, APP_WITH("2", "'preview':{'mask':['mask']},"), COMPLETE);
  call(w, "POST", "/api/v1/services/web/rollback", 200);
  assert_true(masking_is_refused(w, "web"));

  uint64_t mod;
  struct err err;
  struct storec_txn *txn = storec_txn_new();
  const Model__Service *web = api_cache_service(&w->api.cache, "shop", "web", &mod);
  assert_int_equal(api_deploy_image(&w->api.writer, web, mod, "x:2", (struct commit){"", ""}, "test", txn, &err), 0);
  world_commit(w, txn, api_ignore_commit, NULL);
  assert_int_equal(api_deployed_spec(&w->api.cache, "shop", "web")->preview->n_mask, 1);
  assert_false(masking_is_refused(w, "web"));

  end_rollout(w, "web", ROLLED_BACK);
  assert_true(masking_is_refused(w, "web"));

  deploy(w, "?atomic", APP("4") "," SERVICE("worker", "'depends_on':['db'],'env':{'V':'1'},'preview':{'mask':['mask']}"));
  take_checkpoints(w);
  end_rollout(w, "web", ROLLED_BACK);
  assert_true(masking_is_refused(w, "worker"));
}

static void reverted_masking_rules_are_distrusted_until_the_next_deploy(void **state) {
  struct world *w = *state;
  roll_out(w, APP_WITH("2", "'preview':{'mask':['mask']},"), COMPLETE);
  start_rollback(w);
  end_instance(w, "worker");
  advance(w);
  assert_true(masking_is_refused(w, "web"));
  assert_false(masking_is_refused(w, "db"));

  deploy(w, "", APP_WITH("1", "'preview':{'mask':['mask']},"));
  assert_false(masking_is_refused(w, "web"));
}

static void of_rotated_secrets_only_database_passwords_return(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  set_secret(w, "DB", "second");
  set_secret(w, "URL", "postgres://app:second@db/app");
  set_secret(w, "KEY", "fresh");
  assert_true(checkpoints_keep_secret(&w->api.cache, "shop", "DB", 1));

  start_rollback(w);
  end_instance(w, "worker");
  advance(w);
  assert_true(secret_is(w, "DB", "first") && secret_is(w, "URL", "postgres://app:first@db/app") && secret_is(w, "KEY", "fresh"));
}

#define SHOP_TEST(name) cmocka_unit_test_setup_teardown(name, setup_shop, teardown_shop)

int main(void) {
  const struct CMUnitTest tests[] = {
      SHOP_TEST(the_whole_deploy_waits_and_separate_data_stays_separate),
      SHOP_TEST(routing_changes_and_other_services_take_none),
      SHOP_TEST(redeploys_and_image_updates_wait_too),
      SHOP_TEST(a_full_disk_fails_the_deploy_until_it_is_repeated),
      SHOP_TEST(a_failed_copy_cancels_the_restart_for_a_new_password),
      SHOP_TEST(a_worker_that_is_ready_before_the_build_gets_the_checkpoint),
      SHOP_TEST(failed_attempts_and_plain_rollbacks_keep_the_first_checkpoint),
      SHOP_TEST(retention_is_bounded_and_ends_with_the_service),
      SHOP_TEST(a_renamed_service_takes_a_checkpoint_and_keeps_the_earlier_ones),
      SHOP_TEST(the_switch_waits_for_stateless_clients),
      SHOP_TEST(a_concurrent_deploy_aborts_the_rollback),
      SHOP_TEST(clients_that_cannot_be_stopped_prevent_it),
      SHOP_TEST(access_restrictions_stay_and_lost_domains_are_listed),
      SHOP_TEST(reverted_masking_rules_are_distrusted_until_the_next_deploy),
      SHOP_TEST(a_renamed_database_is_covered_and_must_return_first),
      SHOP_TEST(renaming_managed_postgres_fails_the_checkpoint),
      SHOP_TEST(rollbacks_without_data_do_not_weaken_masking),
      SHOP_TEST(of_rotated_secrets_only_database_passwords_return),
      SHOP_TEST(a_database_stays_repairable_but_is_not_upgraded_without_a_checkpoint),
      SHOP_TEST(a_stopped_database_blocks_only_its_declared_clients),
      SHOP_TEST(an_outdated_worker_does_not_refuse_the_key),
      SHOP_TEST(a_password_in_a_mounted_file_identifies_a_client),
      SHOP_TEST(a_rollback_and_its_undo_name_the_unfinished_revision),
      SHOP_TEST(a_retry_names_the_default_checkpoint),
      SHOP_TEST(the_plan_names_what_it_leaves_alone),
      SHOP_TEST(another_writer_of_a_host_path_prevents_it),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
