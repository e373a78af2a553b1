/* Who may create a preview with data, which volumes it gets, and when they are handed over. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/feature_level.h"
#include "common/spec/pairs.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/masking/masking.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/state/operations/preview_remains.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "orca-apiserver/state/volumes/volume_orders.h"
#include "orca-apiserver/team/team_policy.h"

#define SERVICE(name, image) "[[service]]\nname = '" name "'\nimage = '" image "'\n"
#define FILES SERVICE("db", "app:1") "volumes = ['data:/data']\n"
#define MASK "[service.preview]\nmask = ['mask']\n"
#define HOOK(path)                                                                                                                                   \
  SERVICE("db", "app:1")                                                                                                                             \
  "volumes = ['data:/data', 'dumps:/dumps']\nbackup.pre_hook = ['dump', '--to=" path "']\n" MASK "empty_volumes = "                                  \
  "['dumps']\n"
#define WISH "{\"name\": \"try\", \"from\": \"shop\", \"with_data\": true"

static void set_access(struct world *w, const char *token, const char *access, int status) {
  AUTO_FREE char *body = xasprintf("{\"access\": \"%s\"}", access);
  json_decref(answer_to(w, "PUT", "/api/v1/projects/shop/preview-data", token, body, NULL, NULL, status));
}

/* task: one that has succeeded; may be NULL. */
static void report_node(struct world *w, enum feature_level level, const char *boot, const char *task) {
  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n1");
  Model__NodeVolumes storage = *status.storage;
  Model__VolumeTaskResult result = MODEL__VOLUME_TASK_RESULT__INIT, *results[] = {&result};
  result.id = TEXT(task);
  storage.results = results;
  storage.n_results = task != NULL;
  status.storage = &storage;
  status.version = TEXT("0.1.0");
  status.boot = TEXT(boot);
  PB_SET(&status, feature_level, level);
  put(w, KEY_NODE_STATUS "n1", &status.base);
}

static int setup(void **state) {
  struct world *w = *state = backup_world();
  put_node(w, "n1", true, NULL);
  report_node(w, FEATURE_LEVEL_CURRENT, "first", NULL);
  put_token(w, "root", "secret-root", "admin", NULL, 0);
  put_token(w, "dev", "secret-dev", "deployer", "shop", 0);
  set_access(w, "secret-root", "team", 200);
  return 0;
}

static void back_up(struct world *w, const Model__ServiceSpec *spec) {
  Model__Backup *backup = new_backup(1, T0, "aaaaaaaa");
  api_set_text(&backup->service, spec->name);
  free_strings(backup->volumes, backup->n_volumes);
  backup->volumes = xcalloc(spec->n_volumes + 1, sizeof *backup->volumes);
  backup->n_volumes = spec->n_volumes;

  for (size_t i = 0; i < spec->n_volumes; i++) {
    backup->volumes[i] = xstrdup(spec->volumes[i]->source);
    put_volume(w, backup->volumes[i], "", "n1");
  }
  put_backup(w, backup);
}

static void deploy(struct world *w, const char *text) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  struct err err;
  if (spec_parse_services("service.toml", text, strlen(text), "shop", &set, &faults) < 0 && spec_faults_err(&faults, &err) < 0)
    fail_msg("%s", err.msg);

  for (size_t i = 0; i < set.service_count; i++) {
    put_spec(w, 1, set.services[i]);
    put_service(w, "shop", set.services[i]->name, 1, 1);
    back_up(w, set.services[i]);
  }
}

static const Model__Preview *preview(const struct world *w) {
  return preview_get(&w->api.cache, "try", NULL);
}

static const Model__Operation *operation(const struct world *w) {
  return operation_newest(&w->api.cache, OPERATION_PREVIEW_DATA);
}

static void create(struct world *w, const char *services) {
  deploy(w, services);
  json_decref(answer_to(w, "POST", "/api/v1/environments", "secret-dev", WISH "}", NULL, NULL, 200));
}

static void expect_refusal(struct world *w, const char *services, const char *body, int status, const char *reason) {
  deploy(w, services);
  AUTO_JSON json_t *answer = answer_to(w, "POST", "/api/v1/environments", "secret-dev", body, NULL, NULL, status);
  if (!strstr(json_text(answer, "error"), reason))
    fail_msg("%s", json_text(answer, "error"));
  assert_true(!preview(w) && !operation(w));
}

static void unsafe_requests_are_refused(void **state) {
  struct world *w = *state;
  expect_refusal(w, FILES, WISH "}", 422, "no masking command");
  expect_refusal(w, FILES MASK, WISH ", \"branch\": \"refs/pull/7/head\"}", 403, "fork");
  expect_refusal(w, FILES MASK "empty_volumes = ['typo']\n", WISH "}", 422, "no volume typo (its volumes: data)");
  expect_refusal(w, FILES MASK "empty_volumes = ['data']\n", WISH "}", 422, "reach no backed-up volume");
  expect_refusal(w, FILES "mounts = ['/srv/uploads:/uploads']\n" MASK, WISH "}", 422, "would read unmasked");
  expect_refusal(w, FILES "backup = { pre_hook = ['dump'] }\n" MASK, WISH "}", 422, "unmasked dump");
  expect_refusal(w, HOOK("/data/dumps/all"), WISH "}", 422, "unmasked dump");
  expect_refusal(w, SERVICE("db", "custom:1") "volumes = ['data:/var/lib/mysql']\n" MASK, WISH "}", 422, "set `engine`");
  expect_refusal(w, FILES "identity = true\n" MASK, WISH "}", 422, "only as a database");

  report_node(w, FEATURE_LEVEL_TEAMS, "first", NULL);
  expect_refusal(w, FILES MASK, WISH "}", 409, "earlier release");

  set_access(w, "secret-root", "off", 200);
  set_access(w, "secret-dev", "team", 403);
  expect_refusal(w, FILES MASK, WISH "}", 403, "an admin can enable");
}

static void expect_access(struct world *w, const char *access) {
  AUTO_JSON json_t *answer = answer_to(w, "GET", "/api/v1/projects/shop/preview-data", "secret-root", NULL, NULL, NULL, 200);
  assert_string_equal(json_text(answer, "access"), access);
}

static void delete_record(struct world *w, const char *key) {
  struct storec_txn *txn = storec_txn_new();
  storec_delete(txn, key);
  commit(w, txn);
}

static void consent_ends_with_the_last_service_and_volume(void **state) {
  struct world *w = *state;
  deploy(w, FILES);
  set_access(w, "secret-root", "public", 200);
  delete_record(w, KEY_SERVICES "shop/db");
  expect_access(w, "public");

  struct api_records volumes = api_records_of_project(&w->api.cache, API_VOLUMES, "shop");
  assert_non_null(api_next(&volumes));
  delete_record(w, volumes.key);
  expect_access(w, "off");
  set_access(w, "secret-root", "team", 409);

  const char *body = "{\"services\":[{\"name\":\"new\",\"project\":\"shop\",\"image\":\"app:1\"}]}";
  json_decref(answer_to(w, "POST", "/api/v1/deploy", "secret-dev", body, NULL, NULL, 200));
  expect_access(w, "off");
}

static void a_hook_may_dump_to_an_empty_volume(void **state) {
  create(*state, HOOK("/dumps/all"));
  assert_int_equal(preview(*state)->data->n_volumes, 1);
}

static void read_only_bind_mounts_are_refused_too(void **state) {
  struct world *w = *state;
  expect_refusal(w, FILES "mounts = ['/srv/files:/files:ro']\n" MASK, WISH "}", 422, "db mounts the host path /srv/files");
  expect_refusal(w, FILES "mounts = ['/run/postgresql:/sockets:ro']\n" MASK, WISH "}", 422, "would read unmasked");
  create(w, FILES "mounts = ['/etc/localtime:/etc/localtime:ro']\n" MASK);
}

static void record_deploy(struct world *w, int64_t ended_ms) {
  Model__DeployedService entry = MODEL__DEPLOYED_SERVICE__INIT, *entries[] = {&entry};
  entry.project = TEXT("shop");
  entry.name = TEXT("db");

  Model__Deploy record = MODEL__DEPLOY__INIT;
  record.id = TEXT("last");
  record.services = entries;
  record.n_services = 1;
  PB_SET(&record, ended_ms, ended_ms);
  put(w, KEY_DEPLOYS "last", &record.base);
}

static void a_backup_from_before_a_deploy_is_refused(void **state) {
  struct world *w = *state;
  deploy(w, FILES MASK);
  Model__Service updated = *api_cache_service(&w->api.cache, "shop", "db", NULL);
  PB_SET(&updated, updated_ms, T0 + 1);
  put(w, KEY_SERVICES "shop/db", &updated.base);
  expect_refusal(w, SERVICE("other", "app:1"), WISH "}", 422, "predates the last deploy");

  record_deploy(w, T0 + 1);
  expect_refusal(w, SERVICE("other", "app:1"), WISH "}", 422, "predates the last deploy");

  record_deploy(w, T0 - 1); /* it was only scaled since */
  create(w, SERVICE("other", "app:1"));
}

static void the_cleanup_of_a_database_needs_disk_space(void **state) {
  struct world *w = *state;
  deploy(w, SERVICE("db", "postgres:17") "volumes = ['data:/var/lib/postgresql/data']\n" MASK);
  Model__Backup *backup = new_backup(1, T0, "aaaaaaaa");
  PB_SET(backup, size, 400);
  put_backup(w, backup);

  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n1");
  PB_SET(&status, docker_disk_size, 1000);
  put(w, KEY_NODE_STATUS "n1", &status.base);
  expect_refusal(w, SERVICE("other", "app:1"), WISH "}", 507, "of the disk");
}

static void only_volumes_that_a_mask_reaches_are_copied(void **state) {
  create(*state, SERVICE("db", "postgres:17") "volumes = ['data:/var/lib/postgresql/data', 'dumps:/dumps']\n" //
         SERVICE("cache", "redis:7") "volumes = ['sessions:/data']\n"                                         //
         SERVICE("crm", "mariadb:11") "volumes = ['crm:/var/lib/mysql']\n"                                    //
         SERVICE("search", "app:1") "volumes = ['index:/index']\ndepends_on = ['crm']\n"                      //
         SERVICE("web", "app:1") "volumes = ['uploads:/a', 'dumps:/b', 'scans:/c:ro', 'exports:/d']\n"
                                 "depends_on = ['cache', 'search']\nenv = { PGHOST = 'db' }\n" MASK "empty_volumes = ['exports']\n");

  const Model__PreviewData *data = preview(*state)->data;
  assert_int_equal(data->n_volumes, 2);
  assert_true(names_contain(data->volumes, 2, "data") && names_contain(data->volumes, 2, "uploads"));
  assert_int_equal(data->n_empty_volumes, 6);
  assert_string_equal(pairs_value(data->empty_volumes, 6, "sessions"), "its database has no masking command");
}

static void only_an_admin_opens_the_preview_to_others(void **state) {
  struct world *w = *state;
  create(w, FILES MASK);
  assert_true(team_protects_preview(&w->api.cache, preview(w), "new"));
  set_access(w, "secret-root", "public", 200);
  assert_false(team_protects_preview(&w->api.cache, preview(w), "new"));
  set_access(w, "secret-root", "off", 200);
  assert_true(team_protects_preview(&w->api.cache, preview(w), "new"));

  const struct preview_wish fork = {.name = "try", .from = "shop", .by = "pull request 7", .number = 7, .fork = true};
  struct storec_txn *txn = storec_txn_new();
  struct err err;
  assert_int_equal(preview_request(&w->api.writer, &fork, txn, &err), -1);
  assert_int_equal(err.code, ERR_CONFLICT);
  storec_txn_free(txn);
}

/* ---- the hand-over ---- */

static void run_round(struct world *w, bool took_over) {
  AUTO_PB Model__Operation *changed = api_copy_or_new(operation(w), &model__operation__descriptor);
  struct storec_txn *txn = storec_txn_new();

  (changed->failing ? preview_data_kind.cancel : preview_data_kind.advance)(&(struct operation_round){
      .cache = &w->api.cache, .writer = &w->api.writer, .now_ms = T0, .operation = changed, .txn = txn, .took_over = took_over});
  operation_put(&w->api.cache, changed, txn);
  commit(w, txn);
}

static const Model__VolumeRecord *sandbox_volume(const struct world *w) {
  return volume_get(&w->api.cache, operation(w)->masking->sandbox, "data", "", NULL);
}

/* The restore has left an old copy. */
static void start_sandbox(struct world *w, const char *services) {
  create(w, services);
  const Model__Project *project = sandbox_get(&w->api.cache, operation(w)->masking->sandbox);
  put_service(w, project->name, "db", 1, 1);
  put_instance(w, project->name, "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, project->name, "db", 1, "n1", MODEL__PHASE__PHASE_RUNNING, true);

  Model__Preview with_secrets = *preview(w);
  PB_SET(&with_secrets, has_secrets, true);
  put(w, KEY_PREVIEWS "try", &with_secrets.base);

  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "test");
  Model__VolumeRecord *volume = volume_edit_open(&edit, project->name, "data", "");
  volume_create(&edit, volume, MODEL__VOLUME_STORAGE__STORAGE_DOCKER, MODEL__VOLUME_STATE__VOLUME_READY);
  volume_add_copy(&edit, volume, "n1", "masked", MODEL__COPY_ROLE__COPY_CURRENT, NULL);
  volume_add_copy(&edit, volume, "n1", "unmasked", MODEL__COPY_ROLE__COPY_OLD, NULL);
  volume_edit_end(&edit);

  Model__Sandbox running = *project->sandbox;
  PB_SET(&running, phase, MODEL__SANDBOX_PHASE__SANDBOX_RUNNING);
  sandbox_put(&w->api.cache, project, &running, txn);
  commit(w, txn);

  spec_repeated_add(&operation(w)->steps[0]->base, "items", xstrdup("db")); /* if it is a database, it accepts connections */
  run_round(w, false);
  assert_string_equal(operation(w)->phase, MASKING_STOP);
}

static void start_masking(struct world *w) {
  start_sandbox(w, FILES MASK);
  for (int i = 0; i < 3; i++)
    run_round(w, false);
  assert_string_equal(operation(w)->phase, MASKING_STOP);

  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCES, operation(w)->masking->sandbox, "db", 1);
  api_cache_del(&w->api.cache, key);
  run_round(w, false);
  assert_string_equal(operation(w)->phase, MASKING_MASK);
}

static void only_possible_writers_stop_before_masking(void **state) {
  struct world *w = *state;
  create(w, SERVICE("db", "postgres:17") "volumes = ['data:/var/lib/postgresql/data']\n" //
         SERVICE("broker", "app:1") "volumes = ['queues:/queues']\n"                     //
         SERVICE("api", "app:1") "depends_on = ['db']\n"                                 //
         SERVICE("pool", "edoburu/pgbouncer:1") "depends_on = ['db']\n"                  //
         SERVICE("scaler", "app:1") "volumes = ['uploads:/a']\n"                         //
         SERVICE("web", "app:1") "volumes = ['uploads:/a']\ndepends_on = ['db', 'broker', 'api', 'pool', 'scaler']\n" MASK);

  assert_true(operation_find_step(operation(w), MASKING_STOP, "web") && operation_find_step(operation(w), MASKING_STOP, "api"));
  assert_non_null(operation_find_step(operation(w), MASKING_STOP, "scaler"));
  assert_false(operation_find_step(operation(w), MASKING_STOP, "db") || operation_find_step(operation(w), MASKING_STOP, "broker"));
  assert_null(operation_find_step(operation(w), MASKING_STOP, "pool"));
}

static void an_application_is_masked_in_an_isolated_container(void **state) {
  struct world *w = *state;
  start_masking(w);
  run_round(w, false);
  run_round(w, false);

  struct api_records jobs = api_records_of_project(&w->api.cache, API_JOBS, operation(w)->masking->sandbox);
  assert_int_equal(jobs.count, 1);
  const Model__Job *job = api_next(&jobs);
  const Model__ServiceSpec *spec = sandbox_spec_of(&w->api.cache, job->project, job->name);
  assert_string_equal(spec->entrypoint[0], "mask");
  assert_true(spec->egress && !spec->volumes[0]->read_only && !spec->job->reschedule && !spec->job->retries);

  operation_find_step(operation(w), MASKING_MASK, "db")->started_ms -= HOUR;
  run_round(w, false);
  assert_non_null(strstr(operation(w)->error, "could not be started"));
}

static void start_scrub(struct world *w) {
  start_masking(w);
  operation_set_step(operation_find_step(operation(w), MASKING_MASK, "db"), OPERATION(SUCCEEDED), "done");
  for (int i = 0; i < 3; i++)
    run_round(w, false);
  assert_true(sandbox_volume(w)->scrub_ms);
}

static void report_scrub(void *w, const char *node, const Node__VolumeTask *task) {
  (void)node;
  if (task->kind == NODE__VOLUME_TASK_KIND__TASK_SCRUB)
    report_node(w, FEATURE_LEVEL_CURRENT, "first", task->id);
}

static void delete_old_copy(struct world *w) {
  assert_int_equal(volume_copy(sandbox_volume(w), 2)->role, MODEL__COPY_ROLE__COPY_DISCARDED);

  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "test");
  volume_drop_copy(volume_edit_record(&edit, sandbox_volume(w)), 2);
  volume_edit_end(&edit);
  commit(w, txn);
}

static void expect_no_hand_over(struct world *w, bool took_over) {
  run_round(w, took_over);
  assert_true(!preview(w)->data->ready && !volumes_of_project(&w->api.cache, "try").count);
}

static void the_preview_gets_only_the_scrubbed_copy(void **state) {
  struct world *w = *state;
  start_scrub(w);
  volume_each_task(&w->api.cache, sandbox_volume(w), report_scrub, w);
  expect_no_hand_over(w, false);

  delete_old_copy(w);
  report_node(w, FEATURE_LEVEL_CURRENT, "first", NULL);
  expect_no_hand_over(w, false);

  volume_each_task(&w->api.cache, sandbox_volume(w), report_scrub, w);
  run_round(w, true);
  const Model__VolumeRecord *volume = volume_get(&w->api.cache, "try", "data", "", NULL);
  assert_true(preview(w)->data->ready && operation(w)->state == OPERATION(SUCCEEDED));
  assert_true(volume->n_copies == 1 && !volume->scrub_ms && !sandbox_volume(w)->n_copies);
  assert_string_equal(volume_current(volume)->name, "masked");
}

static void a_reboot_before_the_flush_fails(void **state) {
  start_scrub(*state);
  report_node(*state, FEATURE_LEVEL_CURRENT, "second", NULL);
  expect_no_hand_over(*state, false);
  assert_non_null(strstr(operation(*state)->error, "rebooted"));
}

static void a_new_leader_does_not_repeat_a_mask(void **state) {
  start_masking(*state);
  expect_no_hand_over(*state, true);
  assert_non_null(strstr(operation(*state)->error, "leading master"));
}

static void a_restarted_database_fails(void **state) {
  struct world *w = *state;
  start_sandbox(w, SERVICE("db", "app:1") "volumes = ['data:/data']\nbackup.engine = 'redis'\n" MASK);

  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCE_STATUS, operation(w)->masking->sandbox, "db", 1);
  Model__InstanceStatus status = *(const Model__InstanceStatus *)api_record_at(&w->api.cache, API_INSTANCE_STATUS, key, NULL);
  PB_SET(&status, restarts, 1);
  put(w, key, &status.base);

  expect_no_hand_over(w, false);
  assert_non_null(strstr(operation(w)->error, "db exited or restarted"));
}

static void an_expired_preview_gets_nothing(void **state) {
  struct world *w = *state;
  start_scrub(w);
  delete_old_copy(w);
  volume_each_task(&w->api.cache, sandbox_volume(w), report_scrub, w);

  Model__Preview expired = *preview(w);
  PB_SET(&expired, expires_ms, T0 - 1);
  put(w, KEY_PREVIEWS "try", &expired.base);

  expect_no_hand_over(w, false);
  assert_true(operation(w)->cancel_requested);
}

static void expect_listed(struct world *w, const char *field, const char *text) {
  AUTO_JSON json_t *list = answer_to(w, "GET", "/api/v1/environments", "secret-dev", NULL, NULL, NULL, 200);
  const char *value = json_text(json_array_get(json_object_get(list, "environments"), 0), field);
  if (!strstr(value, text))
    fail_msg("expected '%s' in '%s'", text, value);
}

static void a_lost_node_is_reported_at_once(void **state) {
  struct world *w = *state;
  start_scrub(w);
  put_node(w, "n1", false, NULL);
  expect_no_hand_over(w, false);
  run_round(w, false);
  assert_int_equal(operation(w)->state, OPERATION(FAILED));
  assert_int_equal(sandbox_get(&w->api.cache, operation(w)->masking->sandbox)->sandbox->phase, MODEL__SANDBOX_PHASE__SANDBOX_REMOVING);
  expect_listed(w, "message", "node n1 is unreachable, and keeps the unmasked copy");

  json_decref(answer_to(w, "DELETE", "/api/v1/environments/try", "secret-dev", NULL, NULL, NULL, 200));
  expect_listed(w, "unreachable_node", "n1");

  put_node(w, "n1", true, NULL);
  const struct preview_remains remains = preview_remains_of_masking(&w->api.cache, operation(w));
  assert_true(remains.exist && !remains.unreachable_node);
  assert_false(operation_has_expired(&w->api.cache, operation(w), INT64_MAX));

  api_cache_del(&w->api.cache, KEY_NODES "n1");
  assert_false(preview_remains_of_masking(&w->api.cache, operation(w)).exist);
}

static void a_failed_release_command_refers_to_its_log(void **state) {
  struct world *w = *state;
  create(w, FILES MASK);
  Model__Preview deployed = *preview(w);
  PB_SET(&deployed, state, MODEL__PREVIEW_STATE__PREVIEW_DEPLOYED);
  put(w, KEY_PREVIEWS "try", &deployed.base);
  put_service(w, "try", "web", 1, 1);
  put_rollout(w, "try", "web", MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, 1, 0);
  expect_listed(w, "message", "`orcactl logs try/web`");

  char key[KEY_MAX];
  Model__JobRun run = MODEL__JOB_RUN__INIT;
  run.project = TEXT("try");
  run.name = TEXT("web");
  PB_SET(&run, number, 1);
  PB_SET(&run, revision, 1);
  PB_SET(&run, generation, 1);
  PB_SET(&run, state, MODEL__RUN_STATE__RUN_FAILED);
  key_numbered(key, KEY_JOB_RUNS, "try", "web", 1);
  put(w, key, &run.base);
  expect_listed(w, "message", "`orcactl logs try/web --release`");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(consent_ends_with_the_last_service_and_volume, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_hook_may_dump_to_an_empty_volume, setup, world_teardown),
      cmocka_unit_test_setup_teardown(read_only_bind_mounts_are_refused_too, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_backup_from_before_a_deploy_is_refused, setup, world_teardown),
      cmocka_unit_test_setup_teardown(the_cleanup_of_a_database_needs_disk_space, setup, world_teardown),
      cmocka_unit_test_setup_teardown(unsafe_requests_are_refused, setup, world_teardown),
      cmocka_unit_test_setup_teardown(only_volumes_that_a_mask_reaches_are_copied, setup, world_teardown),
      cmocka_unit_test_setup_teardown(only_an_admin_opens_the_preview_to_others, setup, world_teardown),
      cmocka_unit_test_setup_teardown(the_preview_gets_only_the_scrubbed_copy, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_reboot_before_the_flush_fails, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_new_leader_does_not_repeat_a_mask, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_restarted_database_fails, setup, world_teardown),
      cmocka_unit_test_setup_teardown(only_possible_writers_stop_before_masking, setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_application_is_masked_in_an_isolated_container, setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_expired_preview_gets_nothing, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_lost_node_is_reported_at_once, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_failed_release_command_refers_to_its_log, setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
