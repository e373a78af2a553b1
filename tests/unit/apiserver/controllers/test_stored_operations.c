/* The admission, visibility and expiry of operations, and the decisions that need no running database. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/feature_level.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/deploy/checks/major_versions.h"
#include "orca-apiserver/state/operations/database_work.h"
#include "orca-apiserver/views/operation_view.h"

static void store(struct world *w, const Model__Operation *operation) {
  AUTO_FREE char *key = xasprintf(KEY_OPERATIONS "%s", operation->id);
  put(w, key, &operation->base);
}

static const Model__Operation *store_ended(struct world *w, const char *kind, const char *project, Model__OperationState state, int64_t ended_ms) {
  AUTO_PB Model__Operation *operation = operation_new(&w->api.cache, kind, "admin", T0);
  if (project)
    operation_add_project(operation, project);
  operation_end(operation, state, NULL, ended_ms);

  store(w, operation);
  return api_record(&w->api.cache, API_OPERATIONS, operation->id, NULL);
}

static int status_of(struct world *w, const char *method, const char *path, const char *token) {
  struct api_request *r = ask(w, method, path, token, NULL, NULL, NULL);
  int status = r->status;
  api_request_unref(r);
  return status;
}

static void put_master_of_level(struct world *w, enum feature_level level) {
  Model__Master master = MODEL__MASTER__INIT;
  master.name = TEXT("n1");
  put(w, KEY_MASTERS "n1", &master.base);

  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n1");
  status.version = TEXT("0.1.0");
  PB_SET(&status, feature_level, level);
  put(w, KEY_NODE_STATUS "n1", &status.base);
}

static void an_earlier_master_prevents_new_operations(void **state) {
  struct world *w = *state;
  put_token(w, "root", "secret-root", "admin", NULL, 0);
  put_node(w, "n1", true, NULL);
  put_master_of_level(w, FEATURE_LEVEL_SAFE_DEPLOYS);

  struct api_request *r = ask(w, "POST", "/api/v1/cluster/nodes/n1/drill", "secret-root", NULL, NULL, NULL);
  assert_int_equal(r->status, 409);
  assert_non_null(strstr(buf_str(&r->out), "master n1 runs an earlier release"));
  api_request_unref(r);

  put_master_of_level(w, FEATURE_LEVEL_OPERATIONS);
  assert_int_equal(status_of(w, "POST", "/api/v1/cluster/nodes/n1/drill", "secret-root"), 202);
  assert_int_equal(status_of(w, "POST", "/api/v1/cluster/nodes/n1/drill", "secret-root"), 202);
  assert_int_equal(api_records(&w->api.cache, API_OPERATIONS).count, 1);
}

static void one_sound_node_is_drilled_at_a_time(void **state) {
  struct world *w = *state;
  put_token(w, "root", "secret-root", "admin", NULL, 0);
  put_node(w, "n1", true, NULL);
  put_node(w, "n2", true, NULL);

  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n2");
  PB_SET(&status, docker_ok, false);
  put(w, KEY_NODE_STATUS "n2", &status.base);
  assert_int_equal(status_of(w, "POST", "/api/v1/cluster/nodes/n2/drill", "secret-root"), 409);

  put_node(w, "n2", true, NULL);
  assert_int_equal(status_of(w, "POST", "/api/v1/cluster/nodes/n1/drill", "secret-root"), 202);
  assert_int_equal(status_of(w, "POST", "/api/v1/cluster/nodes/n2/drill", "secret-root"), 409);
}

static void expect_access(struct world *w, const Model__Operation *operation, const char *token, int to_read, int to_cancel) {
  AUTO_FREE char *path = xasprintf("/api/v1/operations/%s", operation->id);
  AUTO_FREE char *cancel = xasprintf("%s/cancel", path);
  assert_int_equal(status_of(w, "GET", path, token), to_read);
  assert_int_equal(status_of(w, "POST", cancel, token), to_cancel);
}

static void access_follows_the_kind_and_all_projects(void **state) {
  struct world *w = *state;
  put_token(w, "deployer", "secret-deployer", "deployer", NULL, 0);
  put_token(w, "shop", "secret-shop", "admin", "shop", 0);

  const Model__Operation *recovery = store_ended(w, OPERATION_RESTORE_CLUSTER, NULL, OPERATION(FAILED), T0);
  expect_access(w, recovery, "secret-deployer", 404, 404);
  expect_access(w, recovery, "secret-shop", 404, 404);

  const Model__Operation *drill = store_ended(w, OPERATION_DRILL_NODE, NULL, OPERATION(FAILED), T0);
  expect_access(w, drill, "secret-deployer", 200, 403);
  expect_access(w, drill, "secret-shop", 404, 404);

  const Model__Operation *restore = store_ended(w, OPERATION_RESTORE_BACKUPS, "shop", OPERATION(FAILED), T0);
  expect_access(w, restore, "secret-deployer", 200, 403);
  expect_access(w, restore, "secret-shop", 200, 202);

  AUTO_PB Model__Operation *import = operation_new(&w->api.cache, OPERATION_DB_IMPORT, "admin", T0);
  database_work_init(import, "blog/db", "shop/db");
  store(w, import);
  expect_access(w, import, "secret-shop", 404, 404);
  expect_access(w, import, "secret-deployer", 200, 202);
}

static void old_records_expire_for_each_project(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  const Model__Operation *recovery = store_ended(w, OPERATION_RESTORE_CLUSTER, NULL, OPERATION(FAILED), T0);
  const Model__Operation *other = store_ended(w, OPERATION_DB_UPGRADE, "blog", OPERATION(FAILED), T0);
  const Model__Operation *oldest = store_ended(w, OPERATION_DB_UPGRADE, "shop", OPERATION(FAILED), T0);

  for (int64_t i = 1; i <= OPERATIONS_KEPT; i++) {
    assert_false(operation_has_expired(cache, oldest, T0 + i));
    store_ended(w, OPERATION_DB_UPGRADE, "shop", OPERATION(SUCCEEDED), T0 + i);
  }

  assert_true(operation_has_expired(cache, oldest, T0));
  assert_false(operation_has_expired(cache, other, T0 + OPERATION_KEPT_MS));
  assert_true(operation_has_expired(cache, other, T0 + OPERATION_KEPT_MS + 1));
  assert_false(operation_has_expired(cache, recovery, T0 + OPERATION_KEPT_MS + 1));
}

static void a_stuck_cleanup_is_not_healthy(void **state) {
  struct world *w = *state;
  const struct api_principal who = api_principal_of_cluster("admin");
  AUTO_PB Model__Operation *operation = operation_new(&w->api.cache, OPERATION_DB_UPGRADE, "admin", T0);
  database_work_init(operation, "shop/db", "shop/db-upgrade");
  operation_fail(operation, "the dump failed");
  store(w, operation);

  struct health_summary early = {0}, late = {0}, elsewhere = {.project = "blog"};
  operations_health_summary(&early, &w->api.cache, &who, T0 + 1000);
  operations_health_summary(&late, &w->api.cache, &who, T0 + 301000);
  operations_health_summary(&elsewhere, &w->api.cache, &who, T0 + 301000);
  assert_int_equal(early.wrong, 0);
  assert_int_equal(late.wrong, 1);
  assert_int_equal(elsewhere.count, 0);
}

static void parse(const char *volumes, struct spec_set *set) {
  AUTO_FREE char *text = xasprintf("[[service]]\nname = 'db'\nimage = 'postgres:latest'\nvolumes = [%s]\n", volumes);
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  assert_int_equal(spec_parse_services("service.toml", text, strlen(text), "shop", set, &faults), 0);
}

static void an_outdated_file_is_rejected_without_a_version_in_the_tag(void **state) {
  struct world *w = *state;
  AUTO(spec_set_free) struct spec_set upgraded = {0}, outdated = {0}, both = {0};
  parse("'data-17:/data'", &upgraded);
  parse("'data:/data'", &outdated);
  parse("'data-17:/data', 'data:/old'", &both);

  put_service(w, "shop", "db", 1, 1);
  put_spec(w, 1, upgraded.services[0]);
  Model__Service service = *api_cache_service(&w->api.cache, "shop", "db", NULL);
  service.outdated_volume = TEXT("data");
  put(w, KEY_SERVICES "shop/db", &service.base);

  struct err err;
  assert_int_equal(major_version_check(&w->api.cache, upgraded.services[0], &err), 0);
  assert_int_equal(major_version_check(&w->api.cache, both.services[0], &err), 0);
  assert_int_equal(major_version_check(&w->api.cache, outdated.services[0], &err), -1);
  assert_non_null(strstr(err.msg, "orcactl export shop/db"));
}

static void set_holder(struct world *w, bool holds) {
  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n2");
  status.shared_addresses = (char *[]){TEXT("192.0.2.50")};
  status.n_shared_addresses = holds;
  put(w, KEY_NODE_STATUS "n2", &status.base);
}

static void advance_address_drill(struct world *w, Model__Operation *operation, int64_t after_ms) {
  drill_address_kind.advance(&(struct operation_round){.cache = &w->api.cache, .now_ms = T0 + after_ms, .operation = operation});
}

static void an_address_drill_succeeds_only_after_a_takeover(void **state) {
  struct world *w = *state;
  put_node(w, "n2", true, NULL);
  AUTO_PB Model__Operation *taken = operation_new(&w->api.cache, OPERATION_DRILL_ADDRESS, "admin", T0);
  taken->subject = xstrdup("192.0.2.50");
  taken->drill = pb_new(&model__drill_work__descriptor);
  taken->drill->from = xstrdup("n1");
  operation_add_step(taken, "address", taken->subject);

  AUTO_PB Model__Operation *lost = api_copy_or_new(taken, &model__operation__descriptor);
  advance_address_drill(w, lost, 61000);
  assert_true(lost->failing);

  set_holder(w, true);
  advance_address_drill(w, taken, 2000);
  assert_int_equal(taken->state, OPERATION(RUNNING));
  advance_address_drill(w, taken, 13000);
  assert_int_equal(taken->state, OPERATION(SUCCEEDED));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(an_earlier_master_prevents_new_operations, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(one_sound_node_is_drilled_at_a_time, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(access_follows_the_kind_and_all_projects, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(old_records_expire_for_each_project, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_stuck_cleanup_is_not_healthy, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_outdated_file_is_rejected_without_a_version_in_the_tag, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_address_drill_succeeds_only_after_a_takeover, world_setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
