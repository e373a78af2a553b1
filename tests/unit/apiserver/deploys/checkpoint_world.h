/* A project with checkpoints. Runs deploys and rollbacks with data in place of the scheduler and the agents. */
#ifndef ORCA_TESTS_UNIT_APISERVER_DEPLOYS_CHECKPOINT_WORLD_H
#define ORCA_TESTS_UNIT_APISERVER_DEPLOYS_CHECKPOINT_WORLD_H

#include <sys/stat.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/spec/feature_level.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/checkpoints/rollback_plan.h"
#include "orca-apiserver/controllers/checkpoints/checkpoint_round.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/deploy/garbage_collection.h"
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
#define SHOP_TEST(name) cmocka_unit_test_setup_teardown(name, setup_shop, teardown_shop)

static char directory[FOLDER_MAX];

static inline const Model__Service *service(struct world *w, const char *name) {
  return api_cache_service(&w->api.cache, "shop", name, NULL);
}

static inline void call(struct world *w, const char *method, const char *path, int status) {
  json_decref(answer_to(w, method, path, "secret-admin", NULL, NULL, NULL, status));
}

static inline void set_secret(struct world *w, const char *name, const char *value) {
  AUTO_FREE char *path = xasprintf("/api/v1/secrets/%s?project=shop", name), *body = xasprintf("{\"value\":\"%s\"}", value);
  json_decref(answer_to(w, "PUT", path, "secret-admin", body, NULL, NULL, 200));
}

static inline bool secret_is(struct world *w, const char *name, const char *value) {
  return secrets_has_value(&w->api.keyring, secrets_find(&w->api.cache, "shop", name), value, strlen(value));
}

/* ---- the other daemons ---- */

static inline int by_name(const void *a, const void *b) {
  return strcmp((*(Model__FoundCopy *const *)a)->name, (*(Model__FoundCopy *const *)b)->name);
}

/* n1 has every recorded copy, and has finished all its tasks. */
static inline void report_volumes(struct world *w) {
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

static inline void run_rounds(struct world *w) {
  for (size_t rounds = 0, ops = 1; ops; rounds++) {
    struct storec_txn *txn = storec_txn_new();
    assert_true(rounds < 10);
    checkpoint_round(&w->api.writer, &w->api.keyring, txn);
    ops = storec_txn_ops(txn);
    world_commit(w, txn, api_ignore_commit, NULL);
  }
}

static inline void take_checkpoints(struct world *w) {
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

static inline void resolve_image(struct world *w, const char *name) {
  char key[KEY_MAX];
  Model__RevisionStatus status = MODEL__REVISION_STATUS__INIT;
  status.image = TEXT("x@sha256:0");
  key_numbered(key, KEY_REVISION_STATUS, "shop", name, service(w, name)->revision);
  put(w, key, &status.base);
}

static inline void roll_out(struct world *w, const char *spec, Model__RolloutState result) {
  deploy(w, "", spec);
  take_checkpoints(w);
  resolve_image(w, "web");
  end_rollout(w, "web", result);
}

static inline void end_instance(struct world *w, const char *name) {
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCES, "shop", name, 1);
  api_cache_del(&w->api.cache, key);
}

static inline uint32_t current_copy(struct world *w, const char *volume) {
  return volume_current(volume_get(&w->api.cache, "shop", volume, "", NULL))->number;
}

/* Advances the rollback as far as it goes. After each transaction, code and data have either all been switched, or none of them. */
static inline const Model__Operation *advance(struct world *w) {
  for (int i = 0; i < 8 && operation_running(&w->api.cache, OPERATION_DATA_ROLLBACK, "shop/web"); i++) {
    AUTO_PB Model__Operation *operation = api_copy_or_new(operation_newest(&w->api.cache, OPERATION_DATA_ROLLBACK), &model__operation__descriptor);
    const struct operation_round round = {.cache = &w->api.cache,
                                          .stats = &w->api.stats,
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

static inline int setup_shop(void **state) {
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

  /* Backdates the wiki's revision, which could otherwise have the same timestamp as the test's first deploy. */
  char revision_key[KEY_MAX];
  Model__Revision wiki = *api_cache_revision(&w->api.cache, "shop", "wiki", 1);
  PB_SET(&wiki, created_ms, wiki.created_ms - HOUR);
  key_numbered(revision_key, KEY_REVISIONS, "shop", "wiki", 1);
  put(w, revision_key, &wiki.base);
  return 0;
}

static inline int teardown_shop(void **state) {
  folder_remove(directory);
  return teardown(state);
}

static inline size_t checkpoint_count(struct world *w) {
  return api_records(&w->api.cache, API_CHECKPOINTS).count;
}

static inline const Model__Checkpoint *chosen(struct world *w) {
  struct err err;
  return rollback_choose_checkpoint(&w->api.cache, service(w, "web"), NULL, &err);
}

static inline bool may_start(struct world *w, const char *name) {
  AUTO(workloads_fini) struct workloads all = workloads_of_project(&w->api.cache, "shop");
  return workloads_find(&all, name)->gate == CHECKPOINT_GATE_OPEN;
}

static inline void start_rollback(struct world *w) {
  json_decref(answer_to(w, "POST", ROLLBACK, "secret-admin", NULL, "checkpoint", chosen(w)->id, 202));
  assert_string_equal(advance(w)->phase, "stop");
  end_instance(w, "web");
  end_instance(w, "db");
  end_instance(w, "wiki");
}

static inline void expect_refusal(struct world *w, const char *cause) {
  struct api_request *r = ask(w, "POST", ROLLBACK "?dry_run", "secret-admin", NULL, NULL, NULL);
  assert_int_equal(r->status, 409);
  assert_non_null(strstr(buf_str(&r->out), cause));
  api_request_unref(r);
}

#define CACHE(tag, version)                                                                                                                          \
  "{'project':'shop','name':'cache','image':'redis:" tag "','deploy':{'checkpoint':true},'volumes':['keys:/data'],'env':{'V':'" version "'}}"

static inline void add_cache(struct world *w) {
  deploy(w, "", CACHE("7", "1"));
  run_rounds(w);
  end_rollout(w, "cache", COMPLETE);
  put_volume(w, "keys", "", "n1");
}

static inline void expect_in_plan(struct world *w, const char *checkpoint, const char *text) {
  struct api_request *r = ask(w, "POST", ROLLBACK "?dry_run", "secret-admin", NULL, "checkpoint", checkpoint);
  if (!strstr(buf_str(&r->out), text))
    fail_msg("expected '%s' in %s", text, buf_str(&r->out));
  api_request_unref(r);
}

static inline void deploy_image(struct world *w, const char *image) {
  struct err err;
  uint64_t mod;
  struct storec_txn *txn = storec_txn_new();
  const Model__Service *web = api_cache_service(&w->api.cache, "shop", "web", &mod);
  assert_int_equal(api_deploy_image(&w->api.writer, web, mod, image, (struct commit){"", ""}, "test", txn, &err), 0);
  world_commit(w, txn, api_ignore_commit, NULL);
}

#endif
