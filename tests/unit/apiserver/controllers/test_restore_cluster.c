/* The recovery of an archived PostgreSQL cluster, and when a recovery counts as successful. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/controllers/builds/build_choice.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/state/backups/archived_databases.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_orders.h"
#include "orca-apiserver/state/volumes/volume_requests.h"
#include "orca-apiserver/views/member_view.h"
#include "orca-apiserver/views/volume_view.h"

static const char database[] = "[[service]]\nname = 'db'\nidentity = true\nreplicas = 3\nvolumes = ['pg:/var/lib/postgresql']\n"
                               "build = { in_infra = true, context = 'image', args = { MAJOR = '17' } }\n"
                               "[service.env]\nPOSTGRES_MEMBERS = '3'\nPGBACKREST_STANZA = 'db-17'\nPGBACKREST_REPO1_PATH = '/wal'\n"
                               "POSTGRES_RESTORE_STANZA = 'ancestor-17'\nPOSTGRES_RESTORE_TO = '2020-01-01'\n";

static const Model__Service *service_of(const struct world *w) {
  return api_cache_service(&w->api.cache, "shop", "db", NULL);
}

static const Model__VolumeRecord *member_volume(const struct world *w, uint32_t member) {
  return volume_of_member(&w->api.cache, "shop", "pg", member);
}

static void set_replicas_to(struct world *w, uint32_t count) {
  Model__Service service = *service_of(w);
  PB_SET(&service, replicas, count);
  put(w, KEY_SERVICES "shop/db", &service.base);
}

/* The members were on n2, n3 and n4. */
static struct world *lost_database(void) {
  struct world *w = backup_world();
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  assert_int_equal(spec_parse_services("service.toml", database, strlen(database), "shop", &set, &faults), 0);
  put_spec(w, 1, set.services[0]);
  spec_set_free(&set);
  spec_faults_free(&faults);
  set_replicas_to(w, 3);
  put_node(w, "n1", true, "shop.data");

  for (uint32_t member = 1; member <= 3; member++) {
    const char slot[] = {(char)('0' + member), 0}, node[] = {'n', (char)('1' + member), 0};
    put_node(w, node, false, NULL);
    put_volume(w, "pg", slot, node);

    AUTO_FREE char *key = xasprintf(KEY_VOLUMES "shop/pg@%s", slot);
    Model__VolumeRecord record = *volume_get(&w->api.cache, "shop", "pg", slot, NULL);
    PB_SET(&record, member, member);
    put(w, key, &record.base);
  }
  return w;
}

static void confirm_plan(struct world *w) {
  struct recovery_plan plan;
  struct storec_txn *txn = storec_txn_new();
  put_storage(w, T0);
  recovery_plan(&w->api.cache, &plan);

  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  recovery_release(&edit, &plan);
  volume_edit_end(&edit);
  recovery_plan_fini(&plan);
  commit(w, txn);
}

/* Runs a few rounds at this time after the operation's start. */
static const Model__Operation *advance(struct world *w, int64_t after_ms) {
  const struct api_cache *cache = &w->api.cache;

  for (int i = 0; i < 4 && !operation_newest(cache, OPERATION_RESTORE_CLUSTER)->ended_ms; i++) {
    AUTO_PB Model__Operation *operation = api_copy_or_new(operation_newest(cache, OPERATION_RESTORE_CLUSTER), &model__operation__descriptor);
    struct storec_txn *txn = storec_txn_new();
    restore_cluster_kind.advance(&(struct operation_round){.cache = cache,
                                                           .stats = &w->api.stats,
                                                           .writer = &w->api.writer,
                                                           .now_ms = operation->created_ms + after_ms,
                                                           .operation = operation,
                                                           .txn = txn});
    operation_put(cache, operation, txn);
    commit(w, txn);
  }
  return operation_newest(cache, OPERATION_RESTORE_CLUSTER);
}

static void expect_advice(const struct world *w, const char *command) {
  AUTO_BUF struct buf text = BUF_INIT(8192);
  struct api_json json = {.out = &text};
  struct health_summary summary = {0};
  member_health(&w->api.cache, service_of(w), &summary, &json);
  volume_health(&w->api.cache, member_volume(w, 2), T0, &summary, &json);

  assert_non_null(strstr(buf_str(&text), "/wal (stanza db-17)"));
  assert_non_null(strstr(buf_str(&text), command));
  assert_null(strstr(buf_str(&text), "empty"));
}

static void finish_volume_switch(struct world *w) {
  AUTO_PB Model__VolumeRecord *record = api_copy_or_new(member_volume(w, 1), &model__volume_record__descriptor);
  PB_SET(record->copies[0], role, MODEL__COPY_ROLE__COPY_OLD);
  PB_SET(record->copies[1], role, MODEL__COPY_ROLE__COPY_CURRENT);
  PB_SET(record, state, MODEL__VOLUME_STATE__VOLUME_READY);
  pb_free(TAKE(record->operation));
  put(w, KEY_VOLUMES "shop/pg@1", &record->base);
}

static void test_an_assigned_member_is_not_advised_to_start_empty(void **state) {
  (void)state;
  struct world *w = lost_database();
  Model__VolumeRecord record = *member_volume(w, 3);
  PB_SET(&record, state, MODEL__VOLUME_STATE__VOLUME_LOST);
  put(w, KEY_VOLUMES "shop/pg@3", &record.base);

  Model__Instance instance = MODEL__INSTANCE__INIT;
  instance.project = TEXT("shop");
  instance.service = TEXT("db");
  instance.node = TEXT("n4");
  PB_SET(&instance, member, 3);

  AUTO_PB Node__Assignment *assignment = pb_new(&node__assignment__descriptor);
  volume_bindings(&w->api.cache, &instance, api_spec(&w->api.cache, "shop", "db", 1), assignment);
  assert_string_equal(assignment->volumes[0]->wait, "its volume pg is lost: `orcactl status` shows how to recover the database");
  world_free(w);
}

static void test_members_get_volumes_as_servers_join(void **state) {
  (void)state;
  struct world *w = lost_database();
  struct err err;
  expect_advice(w, "orcactl db restore shop/db");
  assert_int_equal(volumes_check_node_removal(&w->api.cache, "n3", &err), -1);

  confirm_plan(w);
  advance(w, 0);
  finish_volume_switch(w);
  assert_non_null(strstr(advance(w, 0)->steps[0]->detail, "add a server for member 2"));
  assert_true(operation_step_is_blocked(advance(w, 0)->steps[0]));
  expect_advice(w, "orcactl operations follow restore-cluster-");
  assert_int_equal(volumes_check_node_removal(&w->api.cache, "n3", &err), 0);

  put_node(w, "n5", true, NULL);
  advance(w, 0);
  assert_string_equal(member_volume(w, 2)->operation->node, "n5");
  assert_int_equal(advance(w, 2 * DAY)->state, OPERATION(FAILED));
  world_free(w);
}

static void test_a_new_member_restores_the_end_of_its_own_archive(void **state) {
  (void)state;
  struct world *w = lost_database();
  const Model__Instance instance = {.member = 1};
  const Model__Revision *stored = api_cache_revision(&w->api.cache, "shop", "db", 1);
  assert_null(archived_database_revision(&w->api.cache, &instance, stored));

  confirm_plan(w);
  advance(w, 0);
  finish_volume_switch(w);
  AUTO_PB Model__Revision *revision = archived_database_revision(&w->api.cache, &instance, stored);
  AUTO_JSON json_t *spec = spec_service_to_json(revision->spec);
  const json_t *env = json_object_get(spec, "env");
  assert_string_equal(json_string_value(json_object_get(env, "POSTGRES_RESTORE_STANZA")), "db-17");
  assert_string_equal(json_string_value(json_object_get(env, "POSTGRES_RESTORE_TO")), "latest");
  world_free(w);
}

static void test_the_archive_never_replaces_a_surviving_member(void **state) {
  (void)state;
  for (int returns_late = 0; returns_late < 2; returns_late++) {
    struct world *w = lost_database();
    put_node(w, "n3", !returns_late, "shop.pg");
    confirm_plan(w);
    put_node(w, "n3", true, "shop.pg");

    assert_int_equal(advance(w, 0)->state, OPERATION(FAILED));
    for (uint32_t member = 1; member <= 3; member++)
      assert_int_equal(member_volume(w, member)->n_copies, 1);
    world_free(w);
  }
}

/* Fails the recovery, gives the volume a newer copy on a node that is down, and retries. */
static void retry_after_reset(struct world *w, const char *key) {
  AUTO_PB Model__Operation *operation = api_copy_or_new(recovery_unfinished(&w->api.cache), &model__operation__descriptor);
  operation_end(operation, OPERATION(FAILED), "failed", operation->created_ms);

  AUTO_PB Model__VolumeRecord *volume = api_copy_or_new(api_record_at(&w->api.cache, API_VOLUMES, key, NULL), &model__volume_record__descriptor);
  PB_SET(volume->copies[0], since_ms, operation->created_ms + 1);
  put(w, key, &volume->base);

  struct storec_txn *txn = storec_txn_new();
  operation_retry(operation, operation->created_ms + HOUR);
  operation_put(&w->api.cache, operation, txn);
  commit(w, txn);
}

static void test_a_retry_keeps_a_reset_volume_whose_node_is_down(void **state) {
  (void)state;
  struct world *w = backup_world();
  put_node(w, "n1", false, NULL);
  put_node(w, "n2", true, NULL);
  put_backup(w, new_backup(1, T0, "aaaaaaaa"));
  confirm_plan(w);
  put_backup(w, new_backup(1, T0, "aaaaaaaa")); /* drops the plan's request */

  retry_after_reset(w, KEY_VOLUMES "shop/data");
  assert_non_null(strstr(PB_STR(advance(w, HOUR)->error), "restored or reset since the recovery began"));
  assert_null(backup_number(w, 1)->restore);
  world_free(w);
}

static void test_a_retry_keeps_a_reset_member_whose_node_is_down(void **state) {
  (void)state;
  struct world *w = lost_database();
  struct err err;
  confirm_plan(w);

  retry_after_reset(w, KEY_VOLUMES "shop/pg@1");
  advance(w, HOUR);
  assert_int_equal(member_volume(w, 1)->n_copies, 1);
  assert_int_equal(volumes_check_node_removal(&w->api.cache, "n2", &err), -1);
  world_free(w);
}

static void test_readiness_from_before_the_loss_does_not_count(void **state) {
  (void)state;
  struct world *w = backup_world();
  Model__Instance instance = MODEL__INSTANCE__INIT;
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  instance.project = status.project = TEXT("shop");
  instance.service = status.service = TEXT("db");
  instance.node = status.node = TEXT("n1");
  PB_SET(&status, phase, MODEL__PHASE__PHASE_RUNNING);
  PB_SET(&status, ready, true);
  put(w, KEY_INSTANCES "shop/db/0000000000", &instance.base);
  put(w, KEY_INSTANCE_STATUS "shop/db/0000000000", &status.base);
  put_node(w, "n1", true, "shop.data");
  set_replicas_to(w, 1);

  confirm_plan(w);
  advance(w, 0);
  assert_int_equal(advance(w, 60000)->state, OPERATION(RUNNING));

  put(w, KEY_INSTANCE_STATUS "shop/db/0000000000", &status.base);
  assert_int_equal(advance(w, 61000)->state, OPERATION(RUNNING));
  assert_int_equal(advance(w, 70000)->state, OPERATION(SUCCEEDED));
  world_free(w);
}

static void test_a_deploy_makes_a_backup_of_the_state_due(void **state) {
  (void)state;
  struct world *w = backup_world();
  const int64_t saved = MIDNIGHT + DAY + 3 * HOUR;
  Model__Backup *backup = new_backup(1, saved, "aaaaaaaa");
  api_set_text(&backup->project, BACKUP_CLUSTER_PROJECT);
  api_set_text(&backup->service, BACKUP_CLUSTER_NAME);
  put_backup(w, backup);

  const int64_t deployed_and_due[][2] = {{-1, DAY}, {1, HOUR / 4}, {HOUR, HOUR + 60000}};
  for (size_t i = 0; i < sizeof deployed_and_due / sizeof *deployed_and_due; i++) {
    Model__Revision revision = *api_cache_revision(&w->api.cache, "shop", "db", 1);
    PB_SET(&revision, created_ms, saved + deployed_and_due[i][0]);
    put(w, KEY_REVISIONS "shop/db/0000000001", &revision.base);
    assert_int_equal(backup_cluster_due_ms(&w->api.cache), saved + deployed_and_due[i][1]);
  }

  put_backup(w, new_backup(1, saved + HOUR + 1000, "bbbbbbbb"));
  assert_int_equal(backup_cluster_due_ms(&w->api.cache), saved + HOUR + 1000);
  world_free(w);
}

static void test_a_new_user_makes_a_backup_of_the_state_due(void **state) {
  (void)state;
  struct world *w = backup_world();
  const int64_t saved = MIDNIGHT + DAY + 3 * HOUR;
  Model__Backup *backup = new_backup(1, saved, "aaaaaaaa");
  api_set_text(&backup->project, BACKUP_CLUSTER_PROJECT);
  api_set_text(&backup->service, BACKUP_CLUSTER_NAME);
  put_backup(w, backup);

  put_token(w, "root", "root", "admin", NULL, 0);
  json_decref(answer_to(w, "POST", "/api/v1/users", "root", "{\"name\":\"anna\",\"role\":\"viewer\"}", NULL, NULL, 200));
  assert_non_null(api_record_at(&w->api.cache, API_USERS_CHANGED, KEY_USERS_CHANGED, NULL));

  Model__Wanted changed = MODEL__WANTED__INIT;
  PB_SET(&changed, changed_ms, saved + HOUR);
  put(w, KEY_USERS_CHANGED, &changed.base);
  assert_int_equal(backup_cluster_due_ms(&w->api.cache), saved + HOUR + 60000);
  world_free(w);
}

static void test_a_data_rollback_makes_a_backup_of_the_state_due(void **state) {
  (void)state;
  struct world *w = backup_world();
  const int64_t saved = MIDNIGHT + DAY + 3 * HOUR;
  Model__Backup *backup = new_backup(1, saved, "aaaaaaaa");
  api_set_text(&backup->project, BACKUP_CLUSTER_PROJECT);
  api_set_text(&backup->service, BACKUP_CLUSTER_NAME);
  put_backup(w, backup);

  Model__Checkpoint undo = MODEL__CHECKPOINT__INIT;
  undo.restored = TEXT("a");
  PB_SET(&undo, created_ms, saved + HOUR);
  put(w, KEY_CHECKPOINTS "shop/b", &undo.base);
  assert_int_equal(backup_cluster_due_ms(&w->api.cache), saved + HOUR);
  world_free(w);
}

static void test_pushes_wait_until_the_data_is_restored(void **state) {
  (void)state;
  struct world *w = lost_database();
  const Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  const Model__Build pushed = {.by = TEXT("webhook")}, manual = {.by = TEXT("admin")};

  confirm_plan(w);
  advance(w, 0);
  assert_true(build_awaits_recovery(&w->api.cache, &pushed, &spec));
  assert_false(build_awaits_recovery(&w->api.cache, &manual, &spec));

  assert_int_equal(advance(w, 2 * DAY)->state, OPERATION(FAILED));
  assert_true(recovery_delays_deploys(&w->api.cache));
  world_free(w);
}

static const Model__VolumeRecord *data_volume(const struct world *w) {
  return volume_get(&w->api.cache, "shop", "data", "", NULL);
}

/* The recovery has begun, and a run is assigned to the node that lost shop/data. */
static struct world *lost_volume_with_job(void) {
  struct world *w = backup_world();
  put_node(w, "n1", true, NULL);
  put_backup(w, new_backup(1, T0, "aaaaaaaa"));
  confirm_plan(w);

  char key[KEY_MAX];
  put_instance(w, "shop", "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  Model__Instance job = *api_cache_instance(&w->api.cache, "shop", "db", 1);
  PB_SET(&job, job, true);
  key_numbered(key, KEY_INSTANCES, "shop", "db", 1);
  put(w, key, &job.base);
  return w;
}

static void replace_data(struct world *w, const char *origin) {
  AUTO_PB Model__VolumeRecord *record = api_copy_or_new(data_volume(w), &model__volume_record__descriptor);
  PB_SET(record, state, MODEL__VOLUME_STATE__VOLUME_READY);
  PB_SET(record->copies[0], since_ms, backup_number(w, 1)->restore->requested_ms + 1);
  api_set_text(&record->copies[0]->origin, origin);
  put(w, KEY_VOLUMES "shop/data", &record->base);
}

static bool job_blocks_reset(struct world *w, Model__Phase phase) {
  struct err err;
  put_status(w, "shop", "db", 1, "n1", phase, false);

  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  int rc = volume_begin_reset(&edit, data_volume(w), "reset-1", "", &err);
  volume_edit_end(&edit);
  storec_txn_free(txn);

  assert_true(rc == 0 || strstr(err.msg, "is using volume"));
  return rc < 0;
}

static void test_only_a_run_that_may_write_blocks_a_replacement(void **state) {
  (void)state;
  struct world *w = lost_volume_with_job();
  assert_true(job_blocks_reset(w, MODEL__PHASE__PHASE_RUNNING));
  assert_false(job_blocks_reset(w, MODEL__PHASE__PHASE_WAITING));

  replace_data(w, VOLUME_ORIGIN_PLACEHOLDER);
  assert_false(job_blocks_reset(w, MODEL__PHASE__PHASE_WAITING));

  replace_data(w, "backup shop.db.1");
  assert_true(job_blocks_reset(w, MODEL__PHASE__PHASE_WAITING));
  world_free(w);
}

static void expect_waiting(const struct api_cache *cache, bool waiting) {
  struct backup_subject subject;
  struct backup_part part = {0};
  assert_true(backup_subject_find(cache, "shop", "db", &subject) && backup_next_part(cache, &subject, &part));
  assert_int_equal(recovery_delays_backup(cache, &subject, &part), waiting);

  AUTO_PB Node__Assignment *assignment = pb_new(&node__assignment__descriptor);
  volume_bindings(cache, api_cache_instance(cache, "shop", "db", 1), subject.spec, assignment);
  assert_int_equal(assignment->volumes[0]->wait != NULL, waiting);
}

static void test_runs_and_backups_wait_only_for_their_own_data(void **state) {
  (void)state;
  struct world *w = lost_volume_with_job();
  expect_waiting(&w->api.cache, true);

  replace_data(w, VOLUME_ORIGIN_PLACEHOLDER);
  expect_waiting(&w->api.cache, true);

  replace_data(w, "backup shop.db.1");
  assert_non_null(recovery_unfinished(&w->api.cache));
  expect_waiting(&w->api.cache, false);
  world_free(w);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_only_a_run_that_may_write_blocks_a_replacement),
      cmocka_unit_test(test_runs_and_backups_wait_only_for_their_own_data),
      cmocka_unit_test(test_pushes_wait_until_the_data_is_restored),
      cmocka_unit_test(test_a_new_user_makes_a_backup_of_the_state_due),
      cmocka_unit_test(test_a_data_rollback_makes_a_backup_of_the_state_due),
      cmocka_unit_test(test_an_assigned_member_is_not_advised_to_start_empty),
      cmocka_unit_test(test_members_get_volumes_as_servers_join),
      cmocka_unit_test(test_a_new_member_restores_the_end_of_its_own_archive),
      cmocka_unit_test(test_the_archive_never_replaces_a_surviving_member),
      cmocka_unit_test(test_readiness_from_before_the_loss_does_not_count),
      cmocka_unit_test(test_a_deploy_makes_a_backup_of_the_state_due),
      cmocka_unit_test(test_a_retry_keeps_a_reset_volume_whose_node_is_down),
      cmocka_unit_test(test_a_retry_keeps_a_reset_member_whose_node_is_down),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
