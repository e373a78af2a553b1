/* Rollbacks with data, from the request to the switch. */
#include "common/spec/spec_table.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "tests/unit/apiserver/deploys/checkpoint_world.h"

static void the_switch_waits_for_stateless_clients(void **state) {
  struct world *w = *state;
  roll_out(w, APP_WITH("2", "'domains':['a.test'],'proxy':{'auth':'team'},") "," WORKER("worker", "2") "," WORKER("added", "2"), COMPLETE);
  call(w, "POST", ROLLBACK, 400);
  start_rollback(w);
  assert_false(advance(w)->irreversible);
  assert_true(service(w, "worker")->stopped && service(w, "wiki")->stopped);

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

  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n2");
  PB_SET(&status, machine_answers, true);
  put(w, KEY_NODE_STATUS "n2", &status.base);
  expect_refusal(w, "agent or Docker is down on node n2");
}

static void an_agent_that_stops_during_the_copy_delays_the_stop(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  json_decref(answer_to(w, "POST", ROLLBACK, "secret-admin", NULL, "checkpoint", chosen(w)->id, 202));

  put_node(w, "n2", false, NULL);
  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n2");
  PB_SET(&status, machine_answers, true);
  put(w, KEY_NODE_STATUS "n2", &status.base);
  put_instance(w, "shop", "deleted", 1, 1, "n2", MODEL__DESIRED__DESIRED_STOP);

  assert_string_equal(advance(w)->phase, "copy");
  assert_false(service(w, "web")->stopped);

  AUTO_PB Model__Operation *overdue = api_copy_or_new(advance(w), &model__operation__descriptor);
  struct storec_txn *txn = storec_txn_new();
  overdue->steps[0]->started_ms -= HOUR;
  operation_put(&w->api.cache, overdue, txn);
  world_commit(w, txn, api_ignore_commit, NULL);

  assert_non_null(strstr(advance(w)->error, "agent or Docker is down on node n2"));
  assert_false(service(w, "web")->stopped);
}

static void the_plan_warns_of_unlogged_tables(void **state) {
  roll_out(*state, APP("2"), COMPLETE);
  expect_in_plan(*state, chosen(*state)->id, "db: any UNLOGGED tables will be empty");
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

static void the_plan_names_what_it_leaves_alone(void **state) {
  struct world *w = *state;
  add_cache(w);
  deploy(w, "", APP("2"));
  call(w, "DELETE", "/api/v1/services/worker?purge", 200);
  take_checkpoints(w);

  struct api_request *r = ask(w, "POST", ROLLBACK "?dry_run", "secret-admin", NULL, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), "worker has been deleted"));
  assert_non_null(strstr(buf_str(&r->out), "wiki may use the database"));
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
  AUTO(rollback_plan_fini)
  struct rollback_plan plan = rollback_plan_new(&w->api.cache, &w->api.keyring, checkpoint_get(&w->api.cache, "shop", id), NULL);
  assert_true(plan.count == 3 && plan.items[0].starts && plan.items[1].starts && plan.items[2].is_possible_client);

  call(w, "POST", earlier, 200); /* the oldest of four, with the deleted database as a member */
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

static void a_possible_client_restarts_with_its_own_revision_and_data(void **state) {
  struct world *w = *state;
  add_cache(w);
  roll_out(w, APP("2"), COMPLETE);
  expect_in_plan(w, chosen(w)->id, "volume pages");

  start_rollback(w);
  end_instance(w, "worker");
  put_instance(w, "shop", "wiki", 1, 1, "n1", MODEL__DESIRED__DESIRED_STOP);
  assert_false(advance(w)->irreversible || service(w, "cache")->stopped);

  end_instance(w, "wiki");
  const char *undo = advance(w)->data_rollback->undo;
  assert_false(service(w, "wiki")->stopped || service(w, "wiki")->restored);
  assert_int_equal(current_copy(w, "pages"), 1);
  assert_null(checkpoint_member(&w->api.cache, checkpoint_get(&w->api.cache, "shop", undo), "wiki"));
}

static void a_newer_possible_client_must_be_stopped_first(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2") "," WIKI("2"), COMPLETE);
  expect_refusal(w, "shop/wiki is newer than checkpoint");

  call(w, "POST", "/api/v1/services/wiki/stop", 200);
  start_rollback(w);
  end_instance(w, "worker");
  assert_true(advance(w)->irreversible);
  assert_true(service(w, "wiki")->stopped);
}

#define RECOVERED_MS (T0 + 2 * HOUR)

/* Loses n1, and recovers the state of the `stop` phase with volume backups from this long after the start of that phase. */
static const Model__Operation *recover_during_stop(struct world *w, int64_t after_ms) {
  roll_out(w, APP("2"), COMPLETE);
  call(w, "POST", "/api/v1/services/wiki/stop", 200);
  start_rollback(w);

  int64_t time_ms = advance(w)->phase_ms + after_ms;
  Model__Backup *files = new_backup(1, time_ms, "bbbbbbbb");
  api_set_text(&files->service, "web");
  api_set_text(&files->volumes[0], "files");
  put_backup(w, files);
  put_backup(w, new_backup(1, time_ms, "aaaaaaaa"));
  put_node(w, "n1", false, NULL);
  put_storage(w, T0);

  AUTO(recovery_plan_fini) struct recovery_plan plan = {0};
  recovery_plan(&w->api.cache, &plan);
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  edit.now_ms = RECOVERED_MS;
  recovery_release(&edit, &plan);
  volume_edit_end(&edit);
  world_commit(w, txn, api_ignore_commit, NULL);
  return operation_newest(&w->api.cache, OPERATION_RESTORE_CLUSTER);
}

static void a_recovery_starts_what_the_rollback_had_stopped(void **state) {
  struct world *w = *state;
  const char *body = "{\"jobs\":[{\"project\":\"shop\",\"name\":\"nightly\",\"image\":\"x:1\",\"schedule\":\"0 3 * * *\",\"depends_on\":[\"db\"]}]}";
  json_decref(answer_to(w, "POST", "/api/v1/deploy", "secret-admin", body, NULL, NULL, 200));
  recover_during_stop(w, -HOUR);

  const Model__Job *job = api_cache_job(&w->api.cache, "shop", "nightly", NULL);
  assert_false(job->suspended);
  assert_int_equal(job->updated_ms, RECOVERED_MS);
  assert_false(service(w, "web")->stopped || service(w, "db")->stopped || service(w, "worker")->stopped);
  assert_true(service(w, "wiki")->stopped);
}

static void a_recovery_starts_no_newer_code_on_data_that_may_be_rolled_back(void **state) {
  struct world *w = *state;
  assert_non_null(operation_find_step(recover_during_stop(w, HOUR), RECOVERY_STEP_ROLLBACK, "shop/web"));
  assert_true(service(w, "web")->stopped);
  assert_false(service(w, "db")->stopped || service(w, "worker")->stopped);
}

static void report_failing_archive(struct world *w, bool ready) {
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCE_STATUS, "shop", "db", 1);
  Model__InstanceStatus status = *(const Model__InstanceStatus *)api_record_at(&w->api.cache, API_INSTANCE_STATUS, key, NULL);
  Model__FailedCheck check = MODEL__FAILED_CHECK__INIT, *checks[] = {&check};
  check.name = TEXT("archive");
  check.reason = TEXT("permission denied");
  status.failed_checks = checks;
  status.n_failed_checks = 1;
  PB_SET(&status, ready, ready);
  put(w, key, &status.base);
}

/* Runs the database with the spec of revision 1 and one more variable. */
static void run_database_with(struct world *w, uint64_t revision, const char *variable) {
  AUTO_PB Model__ServiceSpec *spec = api_copy_or_new(api_spec(&w->api.cache, "shop", "db", 1), &model__service_spec__descriptor);
  spec_pairs_add(&spec->base, "env", variable, "1");
  put_spec(w, revision, spec);
  put_instance(w, "shop", "db", 1, revision, "n1", MODEL__DESIRED__DESIRED_RUN);
}

static void a_failing_archive_protects_only_a_serving_database(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  run_database_with(w, 1, "POSTGRES_MEMBERS");
  report_failing_archive(w, false);
  expect_in_plan(w, chosen(w)->id, "starts only when its archive is reachable");
  report_failing_archive(w, true);
  expect_refusal(w, "archiving of shop/db is failing (permission denied)");

  run_database_with(w, 2, "PGBACKREST_REPO1_PATH");
  call(w, "POST", ROLLBACK "?dry_run", 200);
  run_database_with(w, 3, "PGBACKREST_REPO1_RETENTION_FULL");
  expect_refusal(w, "orcactl stop shop/db");

  call(w, "POST", "/api/v1/services/db/stop", 200);
  start_rollback(w);
  end_instance(w, "worker");
  assert_true(advance(w)->irreversible && !service(w, "db")->stopped);
}

static void the_archive_is_checked_again_before_the_stop(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  run_database_with(w, 1, "POSTGRES_MEMBERS");
  json_decref(answer_to(w, "POST", ROLLBACK, "secret-admin", NULL, "checkpoint", chosen(w)->id, 202));
  report_failing_archive(w, true);

  const Model__Operation *operation = advance(w);
  assert_non_null(strstr(operation->error, "archiving of shop/db"));
  assert_false(operation->data_rollback->stopped);
}

static void notes_omit_failed_revisions_and_later_services(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), ROLLED_BACK);
  deploy(w, "", WORKER("later", "1"));
  Model__Service later = *service(w, "later");
  PB_SET(&later, created_ms, later.created_ms + 1);
  put(w, KEY_SERVICES "shop/later", &later.base);
  call(w, "DELETE", "/api/v1/services/later?purge", 200);

  start_rollback(w);
  end_instance(w, "worker");
  const Model__DataRollbackWork *work = advance(w)->data_rollback;
  assert_int_equal(work->n_notes, 1);
  assert_non_null(strstr(work->notes[0], "UNLOGGED"));
  assert_non_null(work->undo);
}

static void a_checkpoint_on_an_unreachable_node_is_unavailable(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  put_node(w, "n1", false, NULL);

  AUTO_JSON json_t *list = answer_to(w, "GET", "/api/v1/checkpoints", "secret-admin", NULL, NULL, NULL, 200);
  const json_t *checkpoint = json_array_get(json_object_get(list, "checkpoints"), 0);
  assert_string_equal(json_text(checkpoint, "state"), "unavailable");
  assert_non_null(strstr(json_text(checkpoint, "error"), "unreachable node n1"));
}

static void a_held_cluster_does_not_trust_its_saved_checkpoints(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  put_storage(w, T0);
  put_node(w, "n1", true, NULL);

  AUTO_JSON json_t *list = answer_to(w, "GET", "/api/v1/checkpoints", "secret-admin", NULL, NULL, NULL, 200);
  assert_string_equal(json_text(json_array_get(json_object_get(list, "checkpoints"), 0), "state"), "unavailable");
}

static void put_undo_checkpoints(struct world *w, const char *snapshot) {
  for (unsigned i = 0; i < CHECKPOINT_UNDOS_MAX; i++) {
    AUTO_FREE char *key = xasprintf(KEY_CHECKPOINTS "shop/undo%u", i);
    Model__Checkpoint undo = *chosen(w);
    undo.restored = undo.id;
    undo.id = strrchr(key, '/') + 1;
    undo.snapshot = TEXT(snapshot);
    put(w, key, &undo.base);
  }
}

static void lost_undo_checkpoints_do_not_count_toward_the_limit(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  put_undo_checkpoints(w, chosen(w)->snapshot);
  json_decref(answer_to(w, "POST", ROLLBACK, "secret-admin", NULL, "checkpoint", chosen(w)->id, 409));

  put_undo_checkpoints(w, "lost");
  start_rollback(w);
}

static void the_start_phase_reports_causes_and_the_undo(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  start_rollback(w);
  end_instance(w, "worker");
  advance(w);
  put_node(w, "n2", false, NULL);
  put_instance(w, "shop", "db", 2, 1, "n2", MODEL__DESIRED__DESIRED_RUN);

  const Model__Operation *operation = advance(w);
  const char *detail = operation_find_step(operation, "start", "shop/web")->detail;
  if (!strstr(detail, "waiting for db (") || !strstr(detail, "n2") || !strstr(detail, operation->data_rollback->undo))
    fail_msg("%s", detail);
}

static void deploy_migration(struct world *w, int version) {
  AUTO_FREE char *body = xasprintf("{\"jobs\":[{\"project\":\"shop\",\"name\":\"migrate\",\"image\":\"x:%d\",\"depends_on\":[\"db\"]}]}", version);
  json_decref(answer_to(w, "POST", "/api/v1/deploy", "secret-admin", body, NULL, NULL, 200));
}

static void the_plan_has_the_revision_of_an_unfinished_job(void **state) {
  struct world *w = *state;
  deploy_migration(w, 1);

  Model__JobState job = MODEL__JOB_STATE__INIT;
  PB_SET(&job, created_ms, api_cache_job(&w->api.cache, "shop", "migrate", NULL)->created_ms);
  PB_SET(&job, handled, 1);
  PB_SET(&job, succeeded_revision, 1);
  char key[KEY_MAX];
  key_service(key, KEY_JOB_STATE, "shop", "migrate");
  put(w, key, &job.base);

  deploy_migration(w, 2);
  deploy(w, "", APP("2"));
  take_checkpoints(w);
  expect_in_plan(w, chosen(w)->id, "\"shop/migrate\",\"job\":true,\"from\":2,\"to\":1");
}

static bool last_deploy_advises_rollback(struct world *w) {
  size_t count;
  AUTO_FREE const Model__Deploy **all = deploys_by_age(&w->api.cache, &count);
  assert_false(deploy_is_open(all[0]));

  const Model__DeployedService *entry = deploy_find_service(all[0], "shop", "web");
  assert_non_null(entry->checkpoint);
  for (size_t i = 0; i < entry->n_notes; i++)
    if (strstr(entry->notes[i], "to restore it, run"))
      return true;
  return false;
}

static void a_failed_deploy_advises_a_rollback(void **state) {
  roll_out(*state, APP("2"), ROLLED_BACK);
  assert_true(last_deploy_advises_rollback(*state));
}

static void a_deploy_that_a_rollback_ends_does_not_advise_one(void **state) {
  struct world *w = *state;
  deploy(w, "", APP("2"));
  take_checkpoints(w);
  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, 2, 1);

  start_rollback(w);
  run_controller(w);
  assert_false(last_deploy_advises_rollback(w));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      SHOP_TEST(the_plan_has_the_revision_of_an_unfinished_job),
      SHOP_TEST(a_failed_deploy_advises_a_rollback),
      SHOP_TEST(a_deploy_that_a_rollback_ends_does_not_advise_one),
      SHOP_TEST(the_switch_waits_for_stateless_clients),
      SHOP_TEST(a_concurrent_deploy_aborts_the_rollback),
      SHOP_TEST(clients_that_cannot_be_stopped_prevent_it),
      SHOP_TEST(an_agent_that_stops_during_the_copy_delays_the_stop),
      SHOP_TEST(the_plan_warns_of_unlogged_tables),
      SHOP_TEST(a_rollback_and_its_undo_name_the_unfinished_revision),
      SHOP_TEST(the_plan_names_what_it_leaves_alone),
      SHOP_TEST(another_writer_of_a_host_path_prevents_it),
      SHOP_TEST(access_restrictions_stay_and_lost_domains_are_listed),
      SHOP_TEST(a_renamed_database_is_covered_and_must_return_first),
      SHOP_TEST(of_rotated_secrets_only_database_passwords_return),
      SHOP_TEST(a_possible_client_restarts_with_its_own_revision_and_data),
      SHOP_TEST(a_newer_possible_client_must_be_stopped_first),
      SHOP_TEST(a_recovery_starts_what_the_rollback_had_stopped),
      SHOP_TEST(a_recovery_starts_no_newer_code_on_data_that_may_be_rolled_back),
      SHOP_TEST(a_failing_archive_protects_only_a_serving_database),
      SHOP_TEST(the_archive_is_checked_again_before_the_stop),
      SHOP_TEST(notes_omit_failed_revisions_and_later_services),
      SHOP_TEST(a_checkpoint_on_an_unreachable_node_is_unavailable),
      SHOP_TEST(a_held_cluster_does_not_trust_its_saved_checkpoints),
      SHOP_TEST(lost_undo_checkpoints_do_not_count_toward_the_limit),
      SHOP_TEST(the_start_phase_reports_causes_and_the_undo),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
