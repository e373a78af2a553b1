/* Failed deploys: what is reverted, restored and removed. */
#include "tests/unit/apiserver/deploys/deploy_world.h"
#include "common/json.h"

/* ---- returns ---- */

static void rules_and_numbers_return(void **state) {
  struct world *w = *state;
  static const char old[] = SERVICE("old", "'domain':'m.test','proxy':{'sticky':true}");
  run_old(w, old);
  deploy(w, "?atomic", SERVICE("old", "'domain':'m.test','replicas':3") "," SERVICE("new", "'domain':'new.test'"));
  end_rollout(w, "new", ROLLED_BACK);
  expect_result(w, 0, "failed");
  assert_null(service_by_id(&w->api.cache, "shop/new"));
  assert_int_equal(deploy(w, "", old), 0);
}

static void a_release_command_is_named(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?atomic", SERVICE("old", "'domain':'m.test','release':{'command':['migrate']}"));
  Model__JobRun run = MODEL__JOB_RUN__INIT;
  run.project = TEXT("shop");
  run.name = TEXT("old");
  PB_SET(&run, number, 1);
  PB_SET(&run, revision, 2);
  PB_SET(&run, generation, 1);
  PB_SET(&run, state, MODEL__RUN_STATE__RUN_SUCCEEDED);
  put(w, KEY_JOB_RUNS "shop/old/0000000001", &run.base);
  end_rollout(w, "old", ROLLED_BACK);
  struct api_request *r = ask(w, "GET", "/api/v1/deploys", "secret-admin", NULL, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), "changes made by the release command of revision 2 are not reverted"));
  api_request_unref(r);
}

static void the_output_of_a_failed_dependency_is_awaited(void **state) {
  struct world *w = *state;
  Model__JobState handled = MODEL__JOB_STATE__INIT;
  PB_SET(&handled, created_ms, 1);
  PB_SET(&handled, handled, 1);
  put_job(w, "shop", "migrate", 1, "x:1");
  put(w, KEY_JOB_STATE "shop/migrate", &handled.base);

  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "", SERVICE("old", "'domain':'m.test','depends_on':['migrate']"));
  end_rollout(w, "old", ROLLED_BACK);

  Model__JobRun run = MODEL__JOB_RUN__INIT;
  run.project = TEXT("shop");
  run.name = TEXT("migrate");
  PB_SET(&run, number, 1);
  PB_SET(&run, revision, 1);
  PB_SET(&run, instance, 1);
  PB_SET(&run, state, MODEL__RUN_STATE__RUN_FAILED);
  put(w, KEY_JOB_RUNS "shop/migrate/0000000001", &run.base);
  put_instance(w, "shop", "migrate", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  assert_true(api_failed_output_is_due(&w->api.cache, "shop", "old"));

  uint8_t line[] = "no such table";
  PB_SET(&run, last_lines, ((ProtobufCBinaryData){.len = sizeof line - 1, .data = line}));
  put(w, KEY_JOB_RUNS "shop/migrate/0000000001", &run.base);
  assert_false(api_failed_output_is_due(&w->api.cache, "shop", "old"));
}

#define DATA "'domain':'m.test','volumes':['data:/data']"
#define BAD SERVICE("bad", "'domain':'bad.test'")
#define PINNED "x@sha256:1111111111111111111111111111111111111111111111111111111111111111"

static void expect_note(struct world *w, const char *text) {
  struct api_request *r = ask(w, "GET", "/api/v1/deploys", "secret-admin", NULL, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), text));
  api_request_unref(r);
}

static void pin_old_image(struct world *w) {
  Model__RevisionStatus status = MODEL__REVISION_STATUS__INIT;
  status.image = TEXT(PINNED);
  put(w, KEY_REVISION_STATUS "shop/old/0000000001", &status.base);
}

static void fail_rename(struct world *w, const char *services) {
  deploy(w, "?atomic&prune", services);
  assert_null(service_by_id(&w->api.cache, "shop/old"));

  end_rollout(w, "new", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/new"));
  assert_non_null(service_by_id(&w->api.cache, "shop/old"));
  expect_result(w, 0, "returning");

  end_rollout(w, "old", COMPLETE);
  expect_removal(w, 0, "returned");
  expect_routes(w, "old", "m.test/*");
}

static void a_failed_rename_restores_the_last_good_revision_and_image(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", DATA));
  pin_old_image(w);
  deploy(w, "", SERVICE("old", DATA ",'env':{'BROKEN':'1'}"));
  end_rollout(w, "old", ROLLED_BACK);

  fail_rename(w, SERVICE("new", DATA));
  assert_string_equal(api_cache_revision_status(&w->api.cache, "shop", "old", 3)->image, PINNED);
  assert_null(api_cache_revision_status(&w->api.cache, "shop", "old", 1));
  assert_int_equal(deploy(w, "?prune", SERVICE("old", DATA)), 0);
}

static void a_failed_rename_restores_a_service_with_a_host_port(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test','host_ports':['8000:80']"));
  fail_rename(w, SERVICE("new", "'domain':'m.test','host_ports':['8000:80']"));
}

static void a_restored_service_does_not_run_beside_its_successor(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test','deploy':{'strategy':'recreate'}"));
  fail_rename(w, SERVICE("new", "'domain':'m.test'"));
}

static void a_successful_rename_returns_with_its_deploy(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", DATA));
  deploy(w, "?atomic&prune", SERVICE("new", DATA) "," BAD);
  end_rollout(w, "new", COMPLETE);

  end_rollout(w, "bad", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/new"));
  expect_routes(w, "old", "m.test/*");
}

static void a_completed_rename_leaves_no_image_pins(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", DATA));
  pin_old_image(w);

  deploy(w, "?atomic&prune", SERVICE("new", DATA));
  end_rollout(w, "new", COMPLETE);
  assert_null(api_cache_revision_status(&w->api.cache, "shop", "old", 1));
}

static void the_successor_of_a_service_that_stays_deleted_does_not_return(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", DATA));
  deploy(w, "?atomic&prune", SERVICE("new", DATA) "," BAD);
  end_rollout(w, "new", COMPLETE);
  deploy(w, "", SERVICE("later", "'volumes':['data:/data']"));

  end_rollout(w, "bad", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
  expect_note(w, "another service has taken over its volume or port");
  expect_routes(w, "new", "m.test/*");
  assert_false(service_by_id(&w->api.cache, "shop/new")->leaving);
}

static void a_volume_that_was_shared_before_does_not_prevent_a_restore(void **state) {
  struct world *w = *state;
  deploy(w, "", SERVICE("reader", "'volumes':['data:/data']"));
  end_rollout(w, "reader", COMPLETE);
  run_old(w, SERVICE("old", DATA));
  fail_rename(w, SERVICE("new", DATA) "," SERVICE("reader", "'volumes':['data:/data']"));
}

static void a_restore_does_not_race_with_the_rollback_of_a_writer(void **state) {
  struct world *w = *state;
  deploy(w, "", SERVICE("web", "'domain':'web.test'"));
  end_rollout(w, "web", COMPLETE);
  run_old(w, SERVICE("old", DATA));
  deploy(w, "?atomic&prune", SERVICE("web", "'domain':'web.test','volumes':['data:/data']") "," BAD);
  end_rollout(w, "web", COMPLETE);

  end_rollout(w, "bad", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
  expect_note(w, "another service has taken over its volume or port");
}

static void a_restore_does_not_race_with_a_manual_rollback(void **state) {
  struct world *w = *state;
  deploy(w, "", SERVICE("web", "'domain':'web.test'"));
  end_rollout(w, "web", COMPLETE);
  run_old(w, SERVICE("old", DATA));
  deploy(w, "?atomic&prune", SERVICE("web", "'domain':'web.test','volumes':['data:/data']") "," BAD);
  end_rollout(w, "web", COMPLETE);
  json_decref(answer_to(w, "POST", "/api/v1/services/web/rollback", "secret-admin", NULL, NULL, NULL, 200));

  end_rollout(w, "bad", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

static void a_service_that_was_deleted_by_hand_is_not_restored(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?atomic&prune", BAD);
  json_decref(answer_to(w, "DELETE", "/api/v1/services/old?purge", "secret-admin", NULL, NULL, NULL, 200));

  end_rollout(w, "bad", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

static void a_failed_plain_rename_says_how_to_restore(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", DATA));
  deploy(w, "?prune", SERVICE("new", DATA));
  end_rollout(w, "new", ROLLED_BACK);
  expect_note(w, "deploy the previous files with `orcactl deploy --prune`");
}

static void a_deleted_job_is_named(void **state) {
  struct world *w = *state;
  put_job(w, "shop", "cron", 1, "x:1");
  deploy(w, "?atomic&prune", BAD);
  end_rollout(w, "bad", ROLLED_BACK);
  expect_note(w, "this job was deleted");
}

static void a_service_that_an_earlier_deploy_has_removed_is_not_brought_back(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?prune", SERVICE("new", "'domain':'m.test'"));
  deploy(w, "?atomic&prune", SERVICE("new", "'domain':'m.test'") "," SERVICE("bad", "'domain':'bad.test'"));
  end_rollout(w, "bad", ROLLED_BACK);
  end_rollout(w, "new", COMPLETE);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

/* ---- removals ---- */

#define SLOW(version) "{'project':'blog','name':'slow','image':'x:" version "'}"

/* Leaves an atomic deploy open that removes `old`, and waits for `web`. */
static void start_atomic_removal(struct world *w) {
  run_old(w, SERVICE("old", "'env':{'V':'1'}"));
  deploy(w, "", WEB("1"));
  end_rollout(w, "web", COMPLETE);
  deploy(w, "?atomic&prune", WEB("2"));
}

static void a_returning_deploy_does_not_delay_a_later_removal(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'env':{'V':'1'}"));
  deploy(w, "", SLOW("1"));
  put_rollout(w, "blog", "slow", COMPLETE, 1, 1);
  deploy(w, "?atomic&prune", WEB("1") "," SLOW("2"));
  put_rollout(w, "blog", "slow", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 2, 1);
  end_rollout(w, "web", ROLLED_BACK);

  deploy(w, "?atomic&prune", WEB("2"));
  end_rollout(w, "web", COMPLETE);
  expect_result(w, 1, "returning");
  expect_removal(w, 0, "removed");
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

static void a_second_removal_does_not_delay_the_first(void **state) {
  struct world *w = *state;
  start_atomic_removal(w);
  deploy(w, "?atomic&prune", WEB("2") "," SERVICE("new", "'env':{'V':'1'}"));
  end_rollout(w, "web", COMPLETE);
  expect_removal(w, 1, "removed");
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

static void a_service_that_another_deploy_keeps_is_reported_as_leaving(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'env':{'V':'1'}"));
  deploy(w, "", WEB("1"));
  end_rollout(w, "web", COMPLETE);
  deploy(w, "?atomic&prune", WEB("1") "," SLOW("1"));

  deploy(w, "?atomic&prune", WEB("1"));
  expect_removal(w, 0, "leaving");
}

static void a_service_that_is_deployed_again_is_not_reported_as_removed(void **state) {
  struct world *w = *state;
  start_atomic_removal(w);
  deploy(w, "", SERVICE("old", "'env':{'V':'1'}"));
  end_rollout(w, "web", COMPLETE);
  expect_removal(w, 1, "superseded");
  expect_result(w, 1, "superseded");
}

static void a_failed_restore_is_not_reported_as_superseded(void **state) {
  struct world *w = *state;
  start_atomic_removal(w);
  put_status(w, "shop", "old", 1, "n1", MODEL__PHASE__PHASE_RUNNING, false);
  end_rollout(w, "web", ROLLED_BACK);

  clock_ms += 700000;
  run_controller(w);
  expect_removal(w, 0, "timeout");
}

static void the_answer_lists_services_that_keep_running(void **state) {
  struct world *w = *state;
  static const char body[] = "{\"services\":[{\"project\":\"shop\",\"name\":\"new\",\"image\":\"x:1\"}]}";
  run_old(w, SERVICE("old", "'env':{'V':'1'}"));

  json_t *plan = answer_to(w, "POST", "/api/v1/deploy?atomic&prune", "secret-admin", body, NULL, NULL, 200);
  assert_string_equal(json_string_value(json_array_get(json_object_get(plan, "leaving"), 0)), "shop/old");
  json_decref(plan);
}

/* ---- a revision that is rolled out again ---- */

static void put_verdicts(struct world *w, uint64_t revision) {
  Model__Service service = *service_by_id(&w->api.cache, "shop/web");
  PB_SET(&service, stepped_revision, revision);
  PB_SET(&service, canary_step, 2);
  PB_SET(&service, withdrawn_revision, revision);
  put(w, KEY_SERVICES "shop/web", &service.base);
}

static void expect_no_verdicts(struct world *w, uint64_t revision) {
  const Model__Service *service = service_by_id(&w->api.cache, "shop/web");
  assert_int_equal(service->revision, revision);
  assert_int_equal(service->withdrawn_revision, 0);
  assert_int_equal(service->stepped_revision, 0);
}

static void a_revert_does_not_wait_for_an_untouched_instance(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'volumes':['data:/data']"));
  put_status(w, "shop", "old", 1, "n1", MODEL__PHASE__PHASE_RUNNING, false);
  deploy(w, "?atomic", SERVICE("old", "'volumes':['data:/data'],'env':{'V':'2'}"));

  put_rollout(w, "shop", "old", ROLLED_BACK, 2, 1);
  run_controller(w);
  put_rollout(w, "shop", "old", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 1, 1);
  run_controller(w);
  expect_result(w, 0, "failed");

  size_t count;
  AUTO_FREE const Model__Deploy **all = deploys_by_age(&w->api.cache, &count);
  assert_true(all[0]->services[0]->returned);
  assert_int_equal(all[0]->services[0]->n_notes, 0); /* no new container wrote to the volume */
}

static void wait_for_image(struct world *w) {
  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, service_by_id(&w->api.cache, "shop/web")->revision, 1);
  Model__Rollout rollout = *api_cache_rollout(&w->api.cache, "shop", "web");
  rollout.phase = PB_BORROW(IMAGE_WAIT_PHASE);
  PB_SET(&rollout, stable_generation, 1);
  put(w, KEY_ROLLOUTS "shop/web", &rollout.base);
}

static void the_previous_configuration_cancels_a_waiting_rollout(void **state) {
  struct world *w = *state;
  start_second_revision(w, "");
  wait_for_image(w);

  deploy(w, "", WEB("1"));
  assert_int_equal(api_cache_revision(&w->api.cache, "shop", "web", 3)->containers_of, 1);
}

static void a_routing_change_does_not_cancel_a_waiting_redeploy(void **state) {
  struct world *w = *state;
  deploy(w, "", WEB("1"));
  end_rollout(w, "web", COMPLETE);
  json_decref(answer_to(w, "POST", "/api/v1/services/web/redeploy", "secret-admin", NULL, NULL, NULL, 200));
  wait_for_image(w);

  deploy(w, "", SERVICE("web", "'env':{'V':'1'},'domains':['a.test']"));
  assert_int_equal(api_cache_revision(&w->api.cache, "shop", "web", 3)->containers_of, 0);
}

static void a_retry_clears_steps_and_withdrawals(void **state) {
  struct world *w = *state;
  start_second_revision(w, "");
  put_verdicts(w, 2);
  end_rollout(w, "web", ROLLED_BACK);

  deploy(w, "", WEB("2"));
  expect_no_verdicts(w, 2);
}

static void roll_back(struct world *w) {
  json_decref(answer_to(w, "POST", "/api/v1/services/web/rollback", "secret-admin", NULL, NULL, NULL, 200));
}

static void a_revert_does_not_undo_an_unfinished_rollback(void **state) {
  struct world *w = *state;
  start_second_revision(w, "");
  end_rollout(w, "web", COMPLETE);
  roll_back(w);

  deploy(w, "?atomic", WEB("3"));
  end_rollout(w, "web", ROLLED_BACK);
  assert_int_equal(api_cache_service(&w->api.cache, "shop", "web", NULL)->revision, 1);
}

static void a_rollback_names_the_volumes_that_it_unmounts(void **state) {
  struct world *w = *state;
  deploy(w, "", SERVICE("web", "'volumes':['data:/data']"));
  end_rollout(w, "web", COMPLETE);
  deploy(w, "", SERVICE("web", "'volumes':['data:/data','uploads:/uploads']"));
  end_rollout(w, "web", COMPLETE);

  AUTO_JSON json_t *history = answer_to(w, "GET", "/api/v1/services/web/history?revision=1&compare=2", "secret-admin", NULL, NULL, NULL, 200);
  assert_int_equal(json_int(json_object_get(history, "revision"), "compared_with"), 2);
  assert_non_null(strstr(json_text(json_object_get(history, "revision"), "diff"), "uploads"));

  AUTO_JSON json_t *answer = answer_to(w, "POST", "/api/v1/services/web/rollback", "secret-admin", NULL, NULL, NULL, 200);
  assert_string_equal(json_text(answer, "note"), "volume uploads keeps its data, but is no longer mounted: new files in /uploads are not saved");
}

static void a_rollback_clears_steps_and_withdrawals(void **state) {
  struct world *w = *state;
  start_second_revision(w, "");
  put_verdicts(w, 1);
  end_rollout(w, "web", COMPLETE);

  roll_back(w);
  expect_no_verdicts(w, 1);
}

static void a_return_clears_steps_and_withdrawals(void **state) {
  struct world *w = *state;
  start_second_revision(w, "?atomic");
  put_verdicts(w, 1);

  end_rollout(w, "web", ROLLED_BACK);
  expect_no_verdicts(w, 1);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(rules_and_numbers_return),
      TEST(a_release_command_is_named),
      TEST(the_output_of_a_failed_dependency_is_awaited),
      TEST(a_failed_rename_restores_the_last_good_revision_and_image),
      TEST(a_failed_rename_restores_a_service_with_a_host_port),
      TEST(a_restored_service_does_not_run_beside_its_successor),
      TEST(a_successful_rename_returns_with_its_deploy),
      TEST(a_completed_rename_leaves_no_image_pins),
      TEST(the_successor_of_a_service_that_stays_deleted_does_not_return),
      TEST(a_volume_that_was_shared_before_does_not_prevent_a_restore),
      TEST(a_restore_does_not_race_with_the_rollback_of_a_writer),
      TEST(a_restore_does_not_race_with_a_manual_rollback),
      TEST(a_service_that_was_deleted_by_hand_is_not_restored),
      TEST(a_failed_plain_rename_says_how_to_restore),
      TEST(a_deleted_job_is_named),
      TEST(a_service_that_an_earlier_deploy_has_removed_is_not_brought_back),
      TEST(a_returning_deploy_does_not_delay_a_later_removal),
      TEST(a_second_removal_does_not_delay_the_first),
      TEST(a_service_that_another_deploy_keeps_is_reported_as_leaving),
      TEST(a_service_that_is_deployed_again_is_not_reported_as_removed),
      TEST(a_failed_restore_is_not_reported_as_superseded),
      TEST(the_answer_lists_services_that_keep_running),
      TEST(a_revert_does_not_wait_for_an_untouched_instance),
      TEST(the_previous_configuration_cancels_a_waiting_rollout),
      TEST(a_routing_change_does_not_cancel_a_waiting_redeploy),
      TEST(a_retry_clears_steps_and_withdrawals),
      TEST(a_revert_does_not_undo_an_unfinished_rollback),
      TEST(a_rollback_names_the_volumes_that_it_unmounts),
      TEST(a_rollback_clears_steps_and_withdrawals),
      TEST(a_return_clears_steps_and_withdrawals),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
