/* The decisions that keep an operation from deleting data that clients have written, or from reporting a false success. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/controllers/operations/database_phases.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/views/operation_adapters.h"
#include "orca-apiserver/views/operation_view.h"

#define MINUTE INT64_C(60000)

/* Runs one round, and returns the number of changes to other records. */
static size_t run(struct world *w, void (*step)(const struct operation_round *round), Model__Operation *operation, int64_t after_ms, bool took_over) {
  struct controller controller = {.ctx = &w->context};
  struct operation_tasks tasks = {.controller = &controller};
  struct storec_txn *txn = storec_txn_new();

  step(&(struct operation_round){.cache = &w->api.cache,
                                 .stats = &w->api.stats,
                                 .writer = &w->api.writer,
                                 .now_ms = T0 + after_ms,
                                 .operation = operation,
                                 .txn = txn,
                                 .tasks = &tasks,
                                 .took_over = took_over});

  size_t changes = storec_txn_ops(txn);
  storec_txn_free(txn);
  tasks_clear(&tasks);
  return changes;
}

static Model__Operation *new_operation(struct world *w, const char *kind, const char *source, const char *target, const char *phase) {
  Model__Operation *operation = operation_new(&w->api.cache, kind, "admin", T0);
  database_work_init(operation, source, target);
  operation_set_phase(operation, phase, T0);
  return operation;
}

/* The revision of shop/db becomes the current one. */
static void put_database(struct world *w, uint64_t revision, const char *volume, const char *more) {
  AUTO_FREE char *text = xasprintf("[[service]]\nname = 'db'\nimage = 'postgres:17'\nvolumes = ['%s:/data']\n%s\n", volume, more);
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  AUTO(spec_set_free) struct spec_set set = {0};
  assert_int_equal(spec_parse_services("service.toml", text, strlen(text), "shop", &set, &faults), 0);

  put_spec(w, revision, set.services[0]);
  put_service(w, "shop", "db", revision, 1);
}

static void put_running(struct world *w, const char *name, uint64_t revision, bool ready) {
  put_instance(w, "shop", name, 1, revision, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", name, 1, "n1", MODEL__PHASE__PHASE_RUNNING, ready);
}

static void expect_cleanup(const Model__Operation *operation, Model__OperationState state, const char *text) {
  const Model__OperationStep *cleanup = operation_find_step(operation, OPERATION_PHASE_CLEANUP, operation->subject);
  assert_int_equal(operation->state, state);
  assert_non_null(strstr(cleanup->detail, text));
}

/* ---- upgrades and restores ---- */

static Model__Operation *failed_switch(struct world *w) {
  put_database(w, 1, "data", "");
  put_database(w, 2, "data-17", "");
  put_running(w, "db", 2, false);

  Model__Operation *operation = new_operation(w, OPERATION_DB_UPGRADE, "shop/db", "shop/db-upgrade", DB_PHASE_SWITCH);
  PB_SET(operation, irreversible, true);
  PB_SET(operation->database, revision, 1);
  operation->database->old_volume = xstrdup("data");
  operation->database->new_volume = xstrdup("data-17");
  operation_fail(operation, "did not become ready");

  assert_int_equal(run(w, db_upgrade_kind.cancel, operation, 0, false), 0);
  return operation;
}

static void an_upgrade_that_never_became_ready_is_rolled_back(void **state) {
  AUTO_PB Model__Operation *operation = failed_switch(*state);
  assert_true(run(*state, db_upgrade_kind.cancel, operation, 0, false) > 0);
  assert_int_equal(operation->state, OPERATION(RUNNING));
}

static void a_new_version_that_becomes_ready_during_the_cleanup_is_kept(void **state) {
  AUTO_PB Model__Operation *operation = failed_switch(*state);
  put_running(*state, "db", 2, true);

  assert_int_equal(run(*state, db_upgrade_kind.cancel, operation, 0, false), 0);
  expect_cleanup(operation, OPERATION(FAILED), "are both kept");
}

static void a_new_version_that_was_reverted_without_a_leader_is_kept(void **state) {
  AUTO_PB Model__Operation *operation = failed_switch(*state);
  put_rollout(*state, "shop", "db", MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK, 2, 1);

  assert_int_equal(run(*state, db_upgrade_kind.cancel, operation, 0, true), 0);
  expect_cleanup(operation, OPERATION(FAILED), "are both kept");
}

static void an_upgrade_does_not_switch_to_a_deleted_volume(void **state) {
  struct world *w = *state;
  put_database(w, 1, "data", "");
  AUTO_PB Model__Operation *operation = new_operation(w, OPERATION_DB_UPGRADE, "shop/db", "shop/db-upgrade", DB_PHASE_SWITCH);
  PB_SET(operation->database, revision, 1);
  PB_SET(operation->database, generation, 1);
  operation->database->new_volume = xstrdup("data-17");

  run(w, db_upgrade_kind.advance, operation, 0, false);
  assert_string_equal(operation->error, "the new volume data-17 was deleted");
}

static void a_restored_database_that_was_ready_is_kept(void **state) {
  struct world *w = *state;
  put_database(w, 1, "data", "env = { POSTGRES_RESTORE_TO = 'latest' }");
  put_running(w, "db", 1, true);
  AUTO_PB Model__Operation *operation = new_operation(w, OPERATION_DB_RESTORE, "shop/old", "shop/db", DB_PHASE_START);
  operation->database->restore_to = xstrdup("latest");
  operation->database->new_volume = xstrdup("data");

  assert_int_equal(run(w, db_restore_kind.cancel, operation, 0, false), 0);
  assert_int_equal(run(w, db_restore_kind.cancel, operation, 0, false), 0);
  expect_cleanup(operation, OPERATION(FAILED), "so it is kept");
}

static void a_deploy_fails_once_its_token_is_gone(void **state) {
  struct world *w = *state;
  AUTO_PB Model__Operation *operation = new_operation(w, OPERATION_DB_RESTORE, "shop/old", "shop/db", DB_PHASE_START);
  operation->database->new_volume = xstrdup("data");
  operation->database->spec = xstrdup("{}");

  run(w, db_restore_kind.advance, operation, 0, false);
  assert_non_null(strstr(PB_STR(operation->error), "token was deleted"));
}

/* ---- imports ---- */

/* shop/old has been copied into instance 1 of shop/db, at least in part. */
static Model__Operation *written_import(struct world *w, const char *phase) {
  put_service(w, "shop", "old", 1, 1);
  put_database(w, 1, "data", "");

  Model__Operation *operation = new_operation(w, OPERATION_DB_IMPORT, "shop/old", "shop/db", phase);
  PB_SET(operation->database, revision, 1);
  PB_SET(operation->database, generation, 1);
  PB_SET(operation->database, target_instance, 1);
  PB_SET(operation->database, target_written, true);
  PB_SET(operation->database, attempts, 1);
  operation->database->last_role = xstrdup("16383");
  return operation;
}

static void an_import_keeps_the_data_of_a_replaced_destination(void **state) {
  struct world *w = *state;
  AUTO_PB Model__Operation *operation = written_import(w, DB_PHASE_COPY);
  put_running(w, "old", 1, true);

  run(w, db_import_kind.advance, operation, 0, true);
  assert_string_equal(operation->phase, DB_PHASE_RESERVE);
  run(w, db_import_kind.advance, operation, 0, false);
  assert_true(operation->failing);

  for (int round = 0; round < 3 && !operation->ended_ms; round++)
    run(w, db_import_kind.cancel, operation, 0, false);
  expect_cleanup(operation, OPERATION(FAILED), "give it a new volume");
}

static void an_import_keeps_the_copy_while_its_source_is_not_running(void **state) {
  struct world *w = *state;
  AUTO_PB Model__Operation *operation = written_import(w, DB_PHASE_STOP);
  put_running(w, "db", 1, true);
  put_running(w, "old", 1, false); /* it is crash-looping */
  operation_fail(operation, "timed out");

  for (int round = 0; round < 3; round++)
    run(w, db_import_kind.cancel, operation, 0, false);
  assert_non_null(strstr(operation_find_step(operation, OPERATION_PHASE_CLEANUP, operation->subject)->detail, "waiting for the source"));

  run(w, db_import_kind.cancel, operation, 6 * MINUTE, false);
  assert_true(operation->database->target_written && !operation->database->last_role);

  operation->database->has_target_instance = false; /* it has been unlocked */
  put_status(w, "shop", "old", 1, "n1", MODEL__PHASE__PHASE_BACKOFF, false);
  run(w, db_import_kind.cancel, operation, 6 * MINUTE, false);
  expect_cleanup(operation, OPERATION(FAILED), "may be the only copy");
}

static void an_import_releases_its_destination_if_the_locked_source_is_lost(void **state) {
  struct world *w = *state;
  AUTO_PB Model__Operation *operation = written_import(w, DB_PHASE_COPY);
  PB_SET(operation->database, locked_instance, 1);
  put_running(w, "old", 1, true);
  put_node(w, "n1", false, NULL);
  operation_fail(operation, "timed out");

  for (int round = 0; round < 3; round++)
    run(w, db_import_kind.cancel, operation, 0, false);
  assert_true(operation->database->target_written && operation->database->has_locked_instance);
  assert_false(operation->database->has_target_instance || operation->database->last_role);
}

static void an_import_releases_the_successor_of_a_lost_destination(void **state) {
  struct world *w = *state;
  AUTO_PB Model__Operation *operation = written_import(w, DB_PHASE_RELEASE);
  put_running(w, "db", 1, false);
  put_node(w, "n1", false, NULL);
  put_instance(w, "shop", "db", 2, 1, "n2", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", "db", 2, "n2", MODEL__PHASE__PHASE_RUNNING, true);

  run(w, db_import_kind.advance, operation, 0, false);
  assert_int_equal(operation->database->target_instance, 2);
}

static void an_import_fails_if_its_destination_is_gone_after_the_copy(void **state) {
  struct world *w = *state;
  AUTO_PB Model__Operation *lost = written_import(w, DB_PHASE_STOP);
  run(w, db_import_kind.advance, lost, 0, false);
  assert_true(lost->failing);

  put_running(w, "db", 1, true);
  AUTO_PB Model__Operation *complete = written_import(w, DB_PHASE_STOP);
  run(w, db_import_kind.advance, complete, 0, false);
  assert_string_equal(complete->phase, DB_PHASE_RELEASE);
  assert_false(operation_is_cancellable(complete));
}

static void an_import_runs_until_its_destination_is_unlocked(void **state) {
  struct world *w = *state;
  AUTO_PB Model__Operation *operation = written_import(w, DB_PHASE_RELEASE);
  put_running(w, "db", 1, true);

  run(w, db_import_kind.advance, operation, 60 * MINUTE, false); /* the agent is not connected */
  assert_true(operation->state == OPERATION(RUNNING) && !operation->failing);

  const struct api_principal who = api_principal_of_cluster("admin");
  struct health_summary summary = {0};
  put(w, KEY_OPERATIONS "import", &operation->base);
  operations_health_summary(&summary, &w->api.cache, &who, T0);
  assert_int_equal(summary.wrong, 1);
  assert_non_null(strstr(summary.reasons[0].text, "shop/db is unavailable"));
}

static void an_import_does_not_start_if_its_source_may_still_run_on_a_lost_node(void **state) {
  struct world *w = *state;
  AUTO_PB Model__Operation *operation = written_import(w, DB_PHASE_CHECK);
  put_running(w, "old", 1, true);
  put_node(w, "n1", true, NULL);
  put_node(w, "n2", false, NULL);
  put_instance(w, "shop", "old", 2, 1, "n2", MODEL__DESIRED__DESIRED_STOP);

  run(w, db_import_kind.advance, operation, 0, false);
  assert_true(operation->failing);
  assert_non_null(strstr(operation->error, "shop/old may still run on the unreachable node n2"));
}

static void an_import_does_not_stop_its_source_after_a_node_was_lost_during_the_copy(void **state) {
  struct world *w = *state;
  AUTO_PB Model__Operation *operation = written_import(w, DB_PHASE_VERIFY);
  put_running(w, "old", 1, true);
  put_node(w, "n1", true, NULL);
  put_node(w, "n2", false, NULL);
  put_instance(w, "shop", "old", 2, 1, "n2", MODEL__DESIRED__DESIRED_RUN); /* a member is not replaced */

  assert_int_equal(run(w, db_import_kind.advance, operation, 0, false), 0);
  assert_false(operation->failing);

  assert_int_equal(run(w, db_import_kind.advance, operation, 6 * 60 * 1000, false), 0);
  assert_true(operation->failing);
  assert_non_null(strstr(operation->error, "shop/old may still run on the unreachable node n2"));
}

/* ---- failovers ---- */

static void wait_for_primary(const struct operation_round *round) {
  phase_wait(round, "no primary");
}

static void time_without_a_leader_does_not_count(void **state) {
  AUTO_PB Model__Operation *operation = new_operation(*state, OPERATION_DB_IMPORT, "shop/old", "shop/db", DB_PHASE_LOCK);
  run(*state, wait_for_primary, operation, 10 * MINUTE, true);
  run(*state, wait_for_primary, operation, 14 * MINUTE, false);
  assert_false(operation->failing);

  run(*state, wait_for_primary, operation, 16 * MINUTE, false);
  assert_true(operation->failing);
}

static void put_n1(struct world *w, bool drained) {
  Model__Node node = MODEL__NODE__INIT;
  node.name = TEXT("n1");
  PB_SET(&node, drain, drained);
  put(w, KEY_NODES "n1", &node.base);
}

static Model__Operation *begin_drill(struct world *w) {
  Model__Operation *operation = operation_new(&w->api.cache, OPERATION_DRILL_NODE, "admin", T0);
  operation->subject = xstrdup("n1");

  put_n1(w, false);
  run(w, drill_node_kind.advance, operation, 0, false);
  put_n1(w, true);
  return operation;
}

static void a_node_drill_that_was_not_observed_fails(void **state) {
  AUTO_PB Model__Operation *operation = begin_drill(*state);
  run(*state, drill_node_kind.advance, operation, 1000, true);
  assert_int_equal(operation->state, OPERATION(FAILED));
}

static void a_node_drill_succeeds_only_once_its_services_have_recovered(void **state) {
  struct world *w = *state;
  put_node(w, "n1", true, NULL);
  put_node(w, "n2", true, NULL);
  put_database(w, 1, "data", "");
  put_service(w, "shop", "db", 1, 2);
  put_running(w, "db", 1, true);
  put_instance(w, "shop", "db", 2, 1, "n2", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", "db", 2, "n2", MODEL__PHASE__PHASE_RUNNING, true);

  AUTO_PB Model__Operation *operation = begin_drill(w);
  put_instance(w, "shop", "db", 1, 1, "", MODEL__DESIRED__DESIRED_RUN); /* it has left the node */
  run(w, drill_node_kind.advance, operation, 1000, false);
  put_n1(w, false);
  put_running(w, "db", 1, false);
  run(w, drill_node_kind.advance, operation, 2000, false);
  assert_int_equal(operation->state, OPERATION(RUNNING));

  AUTO_PB Model__Operation *late = api_copy_or_new(operation, &model__operation__descriptor);
  run(w, drill_node_kind.advance, late, 6 * MINUTE, false);
  assert_int_equal(late->state, OPERATION(FAILED));

  put_running(w, "db", 1, true);
  run(w, drill_node_kind.advance, operation, 3000, false);
  assert_int_equal(operation->state, OPERATION(SUCCEEDED));
}

/* ---- restores of backups ---- */

static void put_restore(struct world *w, const char *error) {
  Model__Backup *backup = new_backup(1, T0, "11111111");
  backup->restore = pb_new(&model__backup_use__descriptor);
  backup->restore->operation = xstrdup("restore-1");
  backup->restore->error = xstrdup(error);
  PB_SET(backup->restore, requested_ms, T0);
  PB_SET(backup->restore, ended_ms, error ? T0 + 1 : 0);
  put_backup(w, backup);
}

static bool has_no_progress(void *arg, const Model__Backup *backup, struct backup_progress *ret) {
  (void)arg;
  (void)backup;
  (void)ret;
  return false;
}

static bool restore_is_cancellable(struct world *w) {
  const struct operation_sources sources = {.cache = &w->api.cache, .backup_progress = has_no_progress};
  AUTO_PB Model__Operation *operation = operation_find(&sources, "restore.shop.db.1");
  return operation_is_cancellable(operation);
}

static void hold_volume(struct world *w, Model__VolumePhase phase) {
  Model__VolumeOperation hold = MODEL__VOLUME_OPERATION__INIT;
  hold.id = TEXT("restore-1");
  PB_SET(&hold, work, MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE);
  PB_SET(&hold, phase, phase);

  Model__VolumeRecord volume = *volume_get(&w->api.cache, "shop", "data", "", NULL);
  volume.operation = &hold;
  put(w, KEY_VOLUMES "shop/data", &volume.base);
}

static void a_restore_is_cancellable_until_it_replaces_data(void **state) {
  struct world *w = *state;
  put_volume(w, "data", "", "n1");
  put_restore(w, NULL);
  assert_false(restore_is_cancellable(w));

  hold_volume(w, MODEL__VOLUME_PHASE__VOLUME_PHASE_LOAD);
  assert_true(restore_is_cancellable(w));
  hold_volume(w, MODEL__VOLUME_PHASE__VOLUME_PHASE_WRITE_BACK);
  assert_false(restore_is_cancellable(w));
}

static void a_cancelled_restore_says_nothing_about_its_repository(void **state) {
  struct world *w = *state;
  put_restore(w, "a pack file is damaged");
  assert_true(backup_repository_is_suspect(&w->api.cache, "shop", "db"));

  put_restore(w, OPERATION_CANCELLED_BY "admin");
  assert_false(backup_repository_is_suspect(&w->api.cache, "shop", "db"));
}

static void a_restore_of_all_backups_shows_each_warning(void **state) {
  struct world *w = *state;
  Model__Backup *backup = new_backup(1, T0, "11111111");
  backup->restore = pb_new(&model__backup_use__descriptor);
  backup->restore->done_on = xstrdup("n1");
  backup->restore->note = xstrdup("the password is stale");
  PB_SET(backup->restore, ended_ms, T0);
  put_backup(w, backup);

  AUTO_PB Model__Operation *operation = operation_new(&w->api.cache, OPERATION_RESTORE_BACKUPS, "admin", T0);
  Model__OperationStep *step = operation_add_step(operation, "backup", "shop.db.1");
  PB_SET(step, started_ms, T0);

  run(w, restore_backups_kind.advance, operation, 0, false);
  assert_string_equal(step->detail, "restored on n1, with a warning: the password is stale");
}

/* ---- messages that name an operation ---- */

static void store_operation(struct world *w, const Model__Operation *operation) {
  struct storec_txn *txn = storec_txn_new();
  operation_put(&w->api.cache, operation, txn);
  world_commit(w, txn, api_ignore_commit, NULL);
}

static bool response_contains(struct world *w, const char *method, const char *path, const char *text) {
  struct api_request *r = ask(w, method, path, "a", NULL, NULL, NULL);
  assert_int_equal(r->status, 200);
  bool found = strstr(buf_str(&r->out), text) != NULL;
  api_request_unref(r);
  return found;
}

static void status_names_the_drill_that_drained_a_node(void **state) {
  struct world *w = *state;
  put_token(w, "a", "a", "admin", NULL, 0);
  put_database(w, 1, "data", "");
  put_instance(w, "shop", "db", 1, 1, "", MODEL__DESIRED__DESIRED_RUN);
  AUTO_PB Model__Instance *member = api_copy_or_new(api_cache_instance(&w->api.cache, "shop", "db", 1), &model__instance__descriptor);
  PB_SET(member, member, 1);
  api_set_text(&member->reason, "its volume is on n2, which is drained: run `orcactl node undrain n2`");
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCES, "shop", "db", 1);
  put(w, key, &member->base);
  assert_true(response_contains(w, "GET", "/api/v1/status", "undrain n2"));

  AUTO_PB Model__Operation *drill = operation_new(&w->api.cache, OPERATION_DRILL_NODE, "admin", T0);
  drill->subject = xstrdup("n2");
  drill->drill = pb_new(&model__drill_work__descriptor);
  store_operation(w, drill);
  AUTO_FREE char *advice = xasprintf("which is drained for a drill: see `orcactl operations follow %s`", drill->id);
  assert_true(response_contains(w, "GET", "/api/v1/status", advice));
  assert_false(response_contains(w, "GET", "/api/v1/status", "undrain"));
  assert_false(response_contains(w, "GET", "/api/v1/services/db", "undrain"));

  PB_SET(drill->drill, was_drained, true); /* the node stays drained after the drill */
  store_operation(w, drill);
  assert_true(response_contains(w, "GET", "/api/v1/status", "undrain n2"));
}

static void removing_a_database_names_its_operation(void **state) {
  struct world *w = *state;
  put_token(w, "a", "a", "admin", NULL, 0);
  put_database(w, 1, "data", "");
  assert_false(response_contains(w, "DELETE", "/api/v1/services/db", "operation"));

  AUTO_PB Model__Operation *import = new_operation(w, OPERATION_DB_IMPORT, "shop/db", "shop/new", DB_PHASE_COPY);
  store_operation(w, import);
  assert_true(response_contains(w, "DELETE", "/api/v1/services/db", import->id));
  assert_true(response_contains(w, "DELETE", "/api/v1/services/db?purge=true", import->id));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(an_upgrade_that_never_became_ready_is_rolled_back, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_new_version_that_becomes_ready_during_the_cleanup_is_kept, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_new_version_that_was_reverted_without_a_leader_is_kept, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_upgrade_does_not_switch_to_a_deleted_volume, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_restored_database_that_was_ready_is_kept, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_deploy_fails_once_its_token_is_gone, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_import_keeps_the_data_of_a_replaced_destination, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_import_keeps_the_copy_while_its_source_is_not_running, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_import_releases_its_destination_if_the_locked_source_is_lost, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_import_releases_the_successor_of_a_lost_destination, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_import_fails_if_its_destination_is_gone_after_the_copy, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_import_runs_until_its_destination_is_unlocked, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_import_does_not_start_if_its_source_may_still_run_on_a_lost_node, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_import_does_not_stop_its_source_after_a_node_was_lost_during_the_copy, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(time_without_a_leader_does_not_count, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_node_drill_that_was_not_observed_fails, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_node_drill_succeeds_only_once_its_services_have_recovered, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_restore_is_cancellable_until_it_replaces_data, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_cancelled_restore_says_nothing_about_its_repository, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_restore_of_all_backups_shows_each_warning, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(status_names_the_drill_that_drained_a_node, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(removing_a_database_names_its_operation, world_setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
