/* Servers that exit with code 0, and deploys that change a database's password. */
#include "common/json.h"
#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/deploy/checks/checkpoint_warnings.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "orca-apiserver/state/dependencies/service_startup.h"
#include "orca-apiserver/views/status_view.h"
#include "tests/unit/apiserver/deploys/deploy_world.h"

#define DB(image, more) "{'project':'shop','name':'db','restart':'on-failure','image':'" image "'" more "}"
#define ZEROS "00000000000000000000000000000000"
#define COMPOSE_CLIENT(key) "," SERVICE("web", "'compose':{'exclusive':true},'" key "':['db']")

static void expect_after_exit(const char *services, bool is_server) {
  void *state;
  setup(&state);
  struct world *w = state;
  deploy(w, "", services);
  end_rollout(w, "db", COMPLETE);
  assert_int_equal(deploy(w, "", services), 0);

  struct api_records all = api_records_of(&w->api.cache, API_INSTANCES, "shop", "db");
  Model__Instance instance = *(const Model__Instance *)api_next(&all);
  char key[KEY_MAX];
  PB_SET(&instance, completed, true);
  key_numbered(key, KEY_INSTANCES, "shop", "db", 1);
  put(w, key, &instance.base);
  put_status(w, "shop", "db", 1, "n1", MODEL__PHASE__PHASE_EXITED, false);

  struct api_view view;
  bool ok;
  api_view(&w->api.cache, &w->api.stats, api_cache_service(&w->api.cache, "shop", "db", NULL), &view);
  assert_string_equal(view.status, is_server ? "degraded" : "completed");
  assert_int_equal(strstr(view.last_error, "orcactl restart") != NULL, is_server);
  assert_int_equal(view.has_ended, is_server);
  assert_int_equal(api_view_settled(&view, &ok), !is_server);

  const Model__Service *service = api_cache_service(&w->api.cache, "shop", "db", NULL);
  assert_int_equal(service_startup(&w->api.cache, service, (struct startup_times){.now_ms = 60000, .monotonic_ms = 60000}).result == STARTUP_READY,
                   !is_server);

  assert_int_equal(deploy(w, "", services), is_server);
  assert_int_equal(deploy(w, "", services), 0);
  assert_int_equal(api_cache_service(&w->api.cache, "shop", "db", NULL)->generation, is_server ? 2 : 1);
  teardown(&state);
}

static void an_exited_server_is_degraded_and_a_deploy_starts_it(void **state) {
  (void)state;
  expect_after_exit(DB("postgres:16", ""), true);
  expect_after_exit(DB("mongo:7", ",'command':['sh','-c','mongod --repair && mongod']"), true);
  expect_after_exit(DB("x:1", ",'port':80,'domain':'m.test'"), true);
  expect_after_exit(DB("x:1", "") COMPOSE_CLIENT("depends_on"), true);
}

static void a_one_shot_service_stays_completed(void **state) {
  (void)state;
  expect_after_exit(DB("postgres:16", ",'command':['psql','-U','postgres']"), false);
  expect_after_exit(DB("mongo:7", ",'command':['mongod','--repair']"), false);
  expect_after_exit(DB("mongo:7", ",'command':['sh','-c','mongod --repair --quiet']"), false);
  expect_after_exit(DB("x:1", "") COMPOSE_CLIENT("starts_after"), false);
  expect_after_exit(DB("orca.internal/shop/db@sha256:" ZEROS ZEROS, "") COMPOSE_CLIENT("depends_on"), false);
  expect_after_exit(DB("x:1", "") "," SERVICE("web", "'depends_on':['db']"), false);
  expect_after_exit(DB("x:1", ",'command':['setup'],'readiness':{'exec':['sh','-c','[ -f ca.crt ]']}") COMPOSE_CLIENT("depends_on"), false);
}

static bool advises_host_paths;

static void count_warning(void *arg, const char *text) {
  assert_non_null(strstr(text, "shop/db has its data in the bind mount /srv/pg"));
  ++*(unsigned *)arg;
  advises_host_paths = strstr(text, "host_paths") != NULL;
}

static unsigned warnings_about_checkpoints(const char *db_keys, const char *web_keys) {
  AUTO_FREE char *toml =
      xasprintf("[[service]]\nname = 'db'\nimage = 'postgres:16'\n%s\n[[service]]\nname = 'web'\nimage = 'x:1'\n%s\n", db_keys, web_keys);
  AUTO(spec_set_free) struct spec_set set = {0};
  struct spec_faults faults = {0};
  assert_int_equal(spec_parse_services("f", toml, strlen(toml), "shop", &set, &faults), 0);

  unsigned count = 0;
  checkpoint_warnings(&set, count_warning, &count);
  return count;
}

#define BIND_MOUNT "mounts = ['/srv/pg:/var/lib/postgresql/data:rw']\n"
#define SHARED_MOUNT "mounts = [{ source = '/srv/pg', target = '/var/lib/postgresql/data', read_only = false, shared = true }]\n"
#define CHECKPOINT "deploy.checkpoint = true"

static void a_database_that_checkpoints_omit_gets_a_warning(void **state) {
  (void)state;
  assert_int_equal(warnings_about_checkpoints(BIND_MOUNT, CHECKPOINT), 1);
  assert_true(advises_host_paths);
  assert_int_equal(warnings_about_checkpoints(SHARED_MOUNT, CHECKPOINT), 1);
  assert_false(advises_host_paths);

  assert_int_equal(warnings_about_checkpoints(BIND_MOUNT, ""), 0);
  assert_int_equal(warnings_about_checkpoints(BIND_MOUNT "backup.host_paths = ['/srv/pg']", CHECKPOINT), 0);
  assert_int_equal(warnings_about_checkpoints("volumes = ['data:/var/lib/postgresql/data']", CHECKPOINT), 0);
}

static bool warns_of_password(const char *services) {
  void *state;
  setup(&state);
  struct world *w = state;
  deploy(w, "", services);

  struct spec_set set = {0};
  deploy_secrets_note_databases(&w->api.cache, &set, "other", "PW");
  assert_null(set.notes);

  deploy_secrets_note_databases(&w->api.cache, &set, "shop", "PW");
  bool warns = strstr(json_text(json_array_get(set.notes, 0), "advice"), "orcactl db shell shop/db") != NULL;
  json_decref(set.notes);
  teardown(&state);
  return warns;
}

static void only_a_stored_password_gets_a_warning(void **state) {
  (void)state;
  assert_true(warns_of_password(DB("postgres:16", ",'env':{'POSTGRES_PASSWORD':'${secrets.PW}'}")));
  assert_true(warns_of_password(DB("mysql:8", ",'env':{'MYSQL_ROOT_PASSWORD_FILE':'/run/secrets/PW'},'secret_files':['PW']")));
  assert_true(warns_of_password(DB("postgis:16", ",'env':{'POSTGRES_PASS':'${secrets.PW}'}")));
  assert_false(warns_of_password(DB("mysql:8", ",'env':{'MYSQL_ROOT_PASSWORD_FILE':'/run/secrets/ROOT'},'secret_files':['ROOT','PW']")));
  assert_false(warns_of_password(DB("postgres:16", ",'env':{'PGBACKREST_REPO1_CIPHER_PASS':'${secrets.PW}'}")));
  assert_false(warns_of_password(DB("postgres:16", ",'env':{'POSTGRES_PASSWORD':'${secrets.PW2}','TOKEN':'${secrets.PW}'}")));
  assert_false(warns_of_password(DB("postgres:16", ",'command':['psql'],'env':{'PGPASSWORD':'${secrets.PW}'}")));
  assert_false(warns_of_password(DB("redis:7", ",'env':{'REDIS_PASSWORD':'${secrets.PW}'}")));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(an_exited_server_is_degraded_and_a_deploy_starts_it),
      cmocka_unit_test(a_one_shot_service_stays_completed),
      cmocka_unit_test(a_database_that_checkpoints_omit_gets_a_warning),
      cmocka_unit_test(only_a_stored_password_gets_a_warning),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
