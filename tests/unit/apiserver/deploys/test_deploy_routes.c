/* Routes that move between services during a deploy. */
#include "tests/unit/apiserver/deploys/deploy_world.h"

static void one_of_several_paths_moves(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domains':['a.test','b.test'],'routes':['/x/*','/y/*']"));
  deploy(w, "", SERVICE("old", "'domains':['a.test'],'routes':['/x/*','/y/*']") "," SERVICE("new", "'domains':['b.test'],'routes':['/x/*','/z']"));
  end_rollout(w, "old", COMPLETE);
  expect_routes(w, "old", "a.test/x/* a.test/y/* b.test/x/*");
  expect_routes(w, "new", "b.test/z");
  end_rollout(w, "new", COMPLETE);
  expect_routes(w, "old", "a.test/x/* a.test/y/*");
  expect_routes(w, "new", "b.test/x/* b.test/z");
  assert_int_equal(stored_handovers(&w->api.cache, NULL)->n_list, 0);
}

static void a_narrower_route_waits_for_its_service(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domains':['a.test','*.wild.test']"));
  deploy(w, "", SERVICE("new", "'domains':['a.test','x.y.wild.test','own.test'],'routes':['/api/*']"));
  expect_routes(w, "new", "own.test/api/*");
  end_rollout(w, "new", COMPLETE);
  expect_routes(w, "new", "a.test/api/* x.y.wild.test/api/* own.test/api/*");
  expect_routes(w, "old", "a.test/* *.wild.test/*");
}

static void a_path_stays_until_a_wider_one_is_served(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'a.test','routes':['/api/*']"));
  deploy(w, "?prune", SERVICE("new", "'domain':'a.test'"));
  expect_routes(w, "old", "a.test/api/*");
  end_rollout(w, "new", COMPLETE);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

static void a_former_service_that_is_rolled_back_does_not_take_its_domain_back(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domains':['m.test','old.test']"));
  deploy(w, "", SERVICE("old", "'domain':'old.test'") "," SERVICE("new", "'domain':'m.test'"));
  end_rollout(w, "old", ROLLED_BACK);
  end_rollout(w, "new", COMPLETE);
  expect_routes(w, "old", "old.test/*");
  expect_routes(w, "new", "m.test/*");
  expect_result(w, 0, "failed");
}

static void a_domain_that_is_called_back_has_one_service(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?prune", SERVICE("new", "'domain':'m.test'"));
  deploy(w, "?prune&atomic", SERVICE("old", "'domain':'m.test','env':{'A':'1'}"));
  expect_routes(w, "old", "m.test/*");
  expect_routes(w, "new", "");
}

static void run_unfinished_handover(struct world *w) {
  run_old(w, SERVICE("old", "'domains':['m.test','old.test']"));
  deploy(w, "", SERVICE("old", "'domain':'old.test'") "," SERVICE("new", "'domains':['m.test','new.test']"));
}

static void a_late_rollout_does_not_drop_a_domain_that_was_called_back(void **state) {
  struct world *w = *state;
  run_unfinished_handover(w);
  deploy(w, "", SERVICE("old", "'domains':['m.test','old.test'],'env':{'A':'1'}") "," SERVICE("new", "'domain':'new.test'"));
  complete_superseded(w, "old", 2);
  expect_routes(w, "old", "m.test/* old.test/*");

  end_rollout(w, "old", COMPLETE);
  end_rollout(w, "new", COMPLETE);
  expect_routes(w, "old", "m.test/* old.test/*");
  assert_int_equal(stored_handovers(&w->api.cache, NULL)->n_list, 0);
}

static void a_late_rollout_does_not_claim_a_domain_that_was_called_back(void **state) {
  struct world *w = *state;
  run_unfinished_handover(w);
  deploy(w, "", SERVICE("old", "'domains':['m.test','old.test'],'env':{'A':'1'}") "," SERVICE("new", "'domain':'new.test'"));
  complete_superseded(w, "new", 1);
  expect_routes(w, "new", "new.test/*");
}

static void a_former_service_without_an_endpoint_gives_way(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?prune", SERVICE("new", "'domain':'m.test'"));
  put_instance(w, "shop", "new", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", "new", 1, "n1", MODEL__PHASE__PHASE_RUNNING, true);
  expect_routes(w, "new", "");
  put_status(w, "shop", "old", 1, "n1", MODEL__PHASE__PHASE_BACKOFF, false);
  expect_routes(w, "new", "m.test/*");
  expect_routes(w, "old", "");
}

static void a_domain_does_not_stay_without_its_access_rule(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domains':['admin.test','old.test'],'proxy':{'allow':['192.0.2.0/24']}"));
  deploy(w, "", SERVICE("old", "'domain':'old.test'") "," SERVICE("new", "'domain':'admin.test','proxy':{'allow':['192.0.2.0/24']}"));
  end_rollout(w, "old", COMPLETE);
  expect_routes(w, "old", "old.test/*");
}

static void what_its_successor_needs_stops_first(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test','volumes':['data:/data']"));
  deploy(w, "?prune", SERVICE("new", "'domain':'m.test','volumes':['data:/data']"));
  assert_null(service_by_id(&w->api.cache, "shop/old"));
  expect_routes(w, "new", "m.test/*");
}

static void a_leaving_service_stays_when_its_successor_is_deleted(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?prune", SERVICE("new", "'domain':'m.test'"));
  json_decref(answer_to(w, "DELETE", "/api/v1/services/new?purge", "secret-admin", NULL, NULL, NULL, 200));
  run_controller(w);
  expect_routes(w, "old", "m.test/*");
  assert_false(service_by_id(&w->api.cache, "shop/old")->leaving);
  expect_result(w, 0, "superseded");
  expect_removal(w, 0, "superseded");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(one_of_several_paths_moves),
      TEST(a_narrower_route_waits_for_its_service),
      TEST(a_path_stays_until_a_wider_one_is_served),
      TEST(a_former_service_that_is_rolled_back_does_not_take_its_domain_back),
      TEST(a_domain_that_is_called_back_has_one_service),
      TEST(a_late_rollout_does_not_drop_a_domain_that_was_called_back),
      TEST(a_late_rollout_does_not_claim_a_domain_that_was_called_back),
      TEST(a_former_service_without_an_endpoint_gives_way),
      TEST(a_domain_does_not_stay_without_its_access_rule),
      TEST(what_its_successor_needs_stops_first),
      TEST(a_leaving_service_stays_when_its_successor_is_deleted),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
