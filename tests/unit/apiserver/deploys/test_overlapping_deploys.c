/* Deploys that are open at the same time. */
#include "tests/unit/apiserver/deploys/deploy_world.h"

#define DB(version) SERVICE("db", "'env':{'V':'" version "'}")
#define JOBS(version) SERVICE("jobs", "'env':{'V':'" version "'}")

static void run_three_services(struct world *w) {
  deploy(w, "", DB("1") "," WEB("1") "," JOBS("1"));
  end_rollout(w, "db", COMPLETE);
  end_rollout(w, "web", COMPLETE);
  end_rollout(w, "jobs", COMPLETE);
}

static const Model__DeployedService *newest_entry(struct world *w, const char *name) {
  size_t count;
  AUTO_FREE const Model__Deploy **all = deploys_by_age(&w->api.cache, &count);
  return deploy_find_service(all[0], "shop", name);
}

static void a_deploy_fails_if_an_earlier_one_reverts_its_unchanged_service(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "?atomic", DB("2") "," WEB("2"));
  deploy(w, "", DB("2") "," JOBS("2"));

  end_rollout(w, "web", ROLLED_BACK);
  end_rollout(w, "db", COMPLETE);
  end_rollout(w, "jobs", COMPLETE);
  expect_result(w, 0, "failed");
  assert_non_null(strstr(newest_entry(w, "db")->reason, "reverted revision 2"));
}

static void a_settled_service_that_is_reverted_reverts_the_later_deploy(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "?atomic", DB("2") "," WEB("2"));
  end_rollout(w, "db", COMPLETE);
  deploy(w, "?atomic", DB("2") "," JOBS("2"));

  end_rollout(w, "web", ROLLED_BACK);
  end_rollout(w, "jobs", COMPLETE);
  expect_result(w, 0, "failed");
  assert_int_equal(service_by_id(&w->api.cache, "shop/jobs")->revision, 1);
}

static void a_deploy_waits_for_the_atomic_deploy_that_can_revert_its_service(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "?atomic", DB("2") "," WEB("2"));
  end_rollout(w, "db", COMPLETE);

  deploy(w, "", DB("2") "," JOBS("2"));
  end_rollout(w, "jobs", COMPLETE);
  expect_result(w, 0, "running");

  end_rollout(w, "web", COMPLETE);
  expect_result(w, 0, "succeeded");
}

#define PROXIED_DB(more) SERVICE("db", "'env':{'V':'1'},'domain':'db.test','proxy':{" more "}")

static void change_db_in_place(struct world *w) {
  run_three_services(w);
  deploy(w, "", PROXIED_DB(""));
  end_rollout(w, "db", COMPLETE);
  deploy(w, "?atomic", PROXIED_DB("'sticky':true") "," WEB("2"));
  assert_false(newest_entry(w, "db")->rolls);
}

static void a_deploy_fails_if_an_earlier_one_reverts_its_settings(void **state) {
  struct world *w = *state;
  change_db_in_place(w);
  deploy(w, "", PROXIED_DB("'sticky':true") "," JOBS("2"));
  end_rollout(w, "jobs", COMPLETE);
  expect_result(w, 0, "running");

  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "failed");
  assert_non_null(strstr(newest_entry(w, "db")->reason, "reverted the settings"));
}

static void a_deploy_fails_if_an_earlier_one_overwrites_its_settings(void **state) {
  struct world *w = *state;
  change_db_in_place(w);
  deploy(w, "", PROXIED_DB("'sticky':true,'allow':['10.0.0.0/8']"));
  expect_result(w, 0, "running");

  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "failed");
}

/* The earlier deploy has nothing to wait for after its revert, so it can end before the later one is judged. */
static void two_reverts_restore_the_settings_from_before_both(void **state) {
  struct world *w = *state;
  static const char guarded[] = PROXIED_DB("'allow':['10.0.0.0/8']");
  deploy(w, "", guarded);
  end_rollout(w, "db", COMPLETE);
  deploy(w, "?atomic", PROXIED_DB("") "," WEB("1"));
  deploy(w, "?atomic", PROXIED_DB("'sticky':true"));

  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "failed");
  expect_result(w, 1, "failed");
  assert_int_equal(deploy(w, "", guarded), 0);
}

static void two_reverts_restore_both_replicas_and_rules(void **state) {
  struct world *w = *state;
  static const char guarded[] = PROXIED_DB("'allow':['10.0.0.0/8']");
  deploy(w, "", guarded);
  end_rollout(w, "db", COMPLETE);
  deploy(w, "?atomic", SERVICE("db", "'env':{'V':'1'},'domain':'db.test','replicas':2,'proxy':{'allow':['10.0.0.0/8']}") "," WEB("1"));
  deploy(w, "?atomic", SERVICE("db", "'env':{'V':'1'},'domain':'db.test','replicas':2,'proxy':{}"));

  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "failed");
  assert_int_equal(deploy(w, "", guarded), 0);
}

static void a_deploy_without_changes_notices_a_revert_in_flight(void **state) {
  struct world *w = *state;
  change_db_in_place(w);
  put_rollout(w, "shop", "web", ROLLED_BACK, 2, 1);
  struct storec_txn *revert = storec_txn_new();
  deploy_round(&w->api.writer, &w->api.keyring, &w->api.stats, &memory, clock_ms, revert);

  put_token(w, "other", "secret-other", "viewer", NULL, 0);
  AUTO_PB Model__Deploy *unchanged = deploy_new(&w->api.writer, "deploy", "admin");
  const Model__DeployedService *entry = deploy_add_service(unchanged, &w->api.cache, "none", service_by_id(&w->api.cache, "shop/db"), NULL);

  world_commit(w, revert, api_ignore_commit, NULL);
  assert_non_null(deploy_find_revert_in_place(&w->api.cache, unchanged, entry));
}

static void a_deploy_fails_if_an_earlier_one_stops_its_service_again(void **state) {
  struct world *w = *state;
  run_three_services(w);
  json_decref(answer_to(w, "POST", "/api/v1/services/db/stop?project=shop", "secret-admin", NULL, NULL, NULL, 200));
  deploy(w, "?atomic", DB("1") "," WEB("2"));
  deploy(w, "", DB("1") "," JOBS("2"));
  end_rollout(w, "jobs", COMPLETE);

  end_rollout(w, "web", ROLLED_BACK);
  assert_true(service_by_id(&w->api.cache, "shop/db")->stopped);
  expect_result(w, 0, "failed");
}

static void settings_that_are_deployed_during_a_revert_stay(void **state) {
  struct world *w = *state;
  change_db_in_place(w);
  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "returning");

  deploy(w, "", PROXIED_DB("'sticky':true") "," JOBS("2"));
  end_rollout(w, "web", COMPLETE);
  end_rollout(w, "jobs", COMPLETE);
  expect_result(w, 0, "succeeded");
}

static void waiting_for_an_earlier_deploy_does_not_time_out_as_a_success(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "?atomic", DB("2") "," SERVICE("web", "'deploy':{'timeout':'1h'}"));
  end_rollout(w, "db", COMPLETE);
  deploy(w, "", DB("2") "," JOBS("2"));
  end_rollout(w, "jobs", COMPLETE);

  clock_ms += 700000;
  run_controller(w);
  expect_result(w, 0, "running");
}

static void an_unfinished_rollout_belongs_to_a_later_atomic_deploy(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "", WEB("2"));
  deploy(w, "?atomic", DB("2") "," WEB("2"));
  assert_non_null(atomic_pulls_member(&w->api.cache, newest_entry(w, "web")));

  end_rollout(w, "web", ROLLED_BACK);
  assert_int_equal(service_by_id(&w->api.cache, "shop/db")->revision, 1);
}

static void the_failed_rollout_of_a_removed_service_holds_no_pull(void **state) {
  struct world *w = *state;
  start_second_revision(w, "");
  end_rollout(w, "web", ROLLED_BACK);

  deploy(w, "?atomic&prune", DB("1"));
  assert_null(atomic_pulls_member(&w->api.cache, newest_entry(w, "web")));
}

static void an_unhealthy_unchanged_service_reverts_nothing(void **state) {
  struct world *w = *state;
  run_three_services(w);
  put_status(w, "shop", "web", 1, "n1", MODEL__PHASE__PHASE_RUNNING, false);
  deploy(w, "?atomic", DB("2") "," WEB("1"));
  end_rollout(w, "db", COMPLETE);

  clock_ms += 700000;
  run_controller(w);
  expect_result(w, 0, "failed");
  assert_int_equal(service_by_id(&w->api.cache, "shop/db")->revision, 2);
  assert_int_equal(newest_entry(w, "web")->n_notes, 1);
}

static void an_unchanged_service_can_be_superseded(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "", WEB("2"));
  deploy(w, "", DB("2") "," WEB("2"));

  deploy(w, "", WEB("3"));
  end_rollout(w, "web", COMPLETE);
  end_rollout(w, "db", COMPLETE);
  expect_result(w, 1, "superseded");
}

static void a_deploy_follows_the_restart_of_an_unchanged_service(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "", WEB("2"));
  deploy(w, "", DB("2") "," WEB("2"));

  json_decref(answer_to(w, "POST", "/api/v1/services/web/restart", "secret-admin", NULL, NULL, NULL, 200));
  end_rollout(w, "db", COMPLETE);
  expect_result(w, 1, "running");
}

static void a_completed_service_that_is_replaced_is_not_a_success(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "", DB("2") "," WEB("2"));
  end_rollout(w, "db", COMPLETE);

  json_decref(answer_to(w, "POST", "/api/v1/services/db/rollback", "secret-admin", NULL, NULL, NULL, 200));
  end_rollout(w, "web", COMPLETE);
  expect_result(w, 1, "superseded");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_deploy_fails_if_an_earlier_one_reverts_its_unchanged_service),
      TEST(a_settled_service_that_is_reverted_reverts_the_later_deploy),
      TEST(a_deploy_waits_for_the_atomic_deploy_that_can_revert_its_service),
      TEST(a_deploy_fails_if_an_earlier_one_reverts_its_settings),
      TEST(a_deploy_fails_if_an_earlier_one_overwrites_its_settings),
      TEST(two_reverts_restore_the_settings_from_before_both),
      TEST(two_reverts_restore_both_replicas_and_rules),
      TEST(a_deploy_without_changes_notices_a_revert_in_flight),
      TEST(a_deploy_fails_if_an_earlier_one_stops_its_service_again),
      TEST(settings_that_are_deployed_during_a_revert_stay),
      TEST(waiting_for_an_earlier_deploy_does_not_time_out_as_a_success),
      TEST(an_unfinished_rollout_belongs_to_a_later_atomic_deploy),
      TEST(the_failed_rollout_of_a_removed_service_holds_no_pull),
      TEST(an_unhealthy_unchanged_service_reverts_nothing),
      TEST(an_unchanged_service_can_be_superseded),
      TEST(a_deploy_follows_the_restart_of_an_unchanged_service),
      TEST(a_completed_service_that_is_replaced_is_not_a_success),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
