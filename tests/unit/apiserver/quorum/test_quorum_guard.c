/* Reboots, updates and whatif while a voter of the store is disconnected. */
#include "tests/unit/apiserver/access.h"
#include "tests/unit/apiserver/quorum/voters.h"

#include "orca-apiserver/controllers/maintenance/node_reboot.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/views/node_impact.h"

#define ROUND_MS 10100
#define STATE(name) MODEL__REBOOT_STATE__REBOOT_##name
#define REBOOT_M1 "/api/v1/cluster/nodes/m1/reboot"
#define UPDATE "/api/v1/cluster/update"
#define VERSION "{\"version\":\"2.0.0-1\"}"

static bool yes(void *host) {
  (void)host;
  return true;
}

static int setup(void **state) {
  static struct controller_nodes nodes;
  clock_setup(state);
  struct world *w = *state;
  nodes = *w->context.nodes;
  nodes.can_connect = yes;
  w->context.nodes = &nodes;

  Model__Leader leader = MODEL__LEADER__INIT;
  leader.node = w->config.name;
  put(w, KEY_SCHEDULER_LEADER, &leader.base);
  put_voters(w);
  put_token(w, "admin", "secret", "admin", NULL, 0);
  start_controller(w, &maintenance_controller);
  return 0;
}

static void post(struct world *w, const char *path, const char *body, int status) {
  json_t *answer = answer_to(w, "POST", path, "secret", body, NULL, NULL, status);
  if (status == 409)
    assert_non_null(strstr(json_string_value(json_object_get(answer, "error")), "would lose quorum"));
  json_decref(answer);
}

static const Model__NodeReboot *after_round(struct world *w) {
  run_for(w, ROUND_MS);
  return api_cache_node(&w->api.cache, "m1", NULL)->reboot;
}

static void requests_are_refused_while_a_voter_is_lost(void **state) {
  struct world *w = *state;
  observe_past_grace(w, "VvV");
  post(w, REBOOT_M1, NULL, 409);
  post(w, UPDATE, VERSION, 409);
  assert_null(after_round(w));

  post(w, "/api/v1/cluster/nodes/m2/reboot", NULL, 202); /* its vote is missing already */
}

static void a_reboot_is_refused_while_another_master_is_down(void **state) {
  struct world *w = *state;
  put_master_state(w, "m2", MODEL__NODE_STATE__NODE_UNREACHABLE);
  observe_past_grace(w, "VvV");
  post(w, REBOOT_M1, NULL, 409);
  assert_null(after_round(w));
  assert_false(api_cache_node(&w->api.cache, "m1", NULL)->drain);

  observe(w, "VVV", VOTER_GRACE_MS); /* only its agent is down */
  post(w, REBOOT_M1, NULL, 202);
}

static void undrain_cancels_a_reboot_that_waits_for_another_master(void **state) {
  struct world *w = *state;
  put_master_state(w, "m2", MODEL__NODE_STATE__NODE_UNREACHABLE);
  observe(w, "VVV", 0);
  post(w, REBOOT_M1, NULL, 202);
  assert_string_equal(PB_STR(after_round(w)->waits_for), "waiting for the other masters to be ready");

  post(w, "/api/v1/cluster/nodes/m1/undrain", NULL, 200);
  assert_int_equal(after_round(w)->state, STATE(FAILED));
}

/* m2 reboots at orca's request, and is offline. */
static void reboot_m2(struct world *w) {
  post(w, "/api/v1/cluster/nodes/m2/reboot", NULL, 202);
  run_for(w, ROUND_MS);
  put_master_state(w, "m2", MODEL__NODE_STATE__NODE_UNREACHABLE);
  observe_past_grace(w, "VvV");
}

static void a_reboot_waits_for_a_rebooting_master(void **state) {
  struct world *w = *state;
  reboot_m2(w);
  post(w, REBOOT_M1, NULL, 202);
  assert_non_null(strstr(PB_STR(after_round(w)->waits_for), "the store on m2"));

  put_master_state(w, "m2", MODEL__NODE_STATE__NODE_READY);
  observe(w, "VVV", VOTER_GRACE_MS);
  assert_int_equal(after_round(w)->state, STATE(REBOOTING));
}

static void a_reboot_is_refused_after_another_master_failed_to_return(void **state) {
  struct world *w = *state;
  reboot_m2(w);
  run_for(w, 16 * 60 * 1000);
  post(w, REBOOT_M1, NULL, 409);
}

static void a_reboot_waits_for_a_disconnected_voter(void **state) {
  struct world *w = *state;
  observe(w, "VVv", 0);
  post(w, REBOOT_M1, NULL, 202);
  assert_int_equal(after_round(w)->state, STATE(DRAINING));

  unsigned commits = w->commits;
  assert_non_null(strstr(after_round(w)->waits_for, "the store on w1"));
  assert_int_equal(w->commits, commits);

  observe(w, "VVV", 1);
  assert_int_equal(after_round(w)->state, STATE(REBOOTING));
}

static void a_reboot_waits_for_the_first_member_list(void **state) {
  struct world *w = *state;
  w->api.cache.voters.awaited = true;
  post(w, REBOOT_M1, NULL, 202);
  assert_int_equal(after_round(w)->state, STATE(DRAINING));

  observe(w, "VVV", 0);
  assert_int_equal(after_round(w)->state, STATE(REBOOTING));
}

static void undraining_cancels_a_waiting_reboot(void **state) {
  struct world *w = *state;
  observe(w, "VVv", 0);
  post(w, REBOOT_M1, NULL, 202);
  post(w, "/api/v1/cluster/nodes/m1/undrain", NULL, 200);
  assert_string_equal(after_round(w)->error, "not begun because the node was undrained");
}

static void an_update_waits_until_the_list_is_stale(void **state) {
  struct world *w = *state;
  observe(w, "VVv", 0);
  post(w, UPDATE, VERSION, 202);
  assert_int_equal(after_round(w)->state, STATE(WAITING));
  assert_null(after_round(w)->waits_for);

  observe_past_grace(w, "VVv");
  assert_non_null(strstr(PB_STR(after_round(w)->waits_for), "the store on w1"));

  for (unsigned i = 0; i < VOTERS_FAILURES_MAX; i++)
    voters_poll_failed(&w->api.cache.voters);
  assert_int_equal(after_round(w)->state, STATE(INSTALLING));
}

static void a_window_does_not_drain_a_needed_master(void **state) {
  struct world *w = *state;
  Model__MaintenancePolicy policy = MODEL__MAINTENANCE_POLICY__INIT;
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  policy.window = TEXT("0 0 * * * *");
  PB_SET(&policy, packages, true);
  cluster.maintenance = &policy;
  put(w, KEY_CLUSTER, &cluster.base);

  observe(w, "VVv", 0);
  assert_null(after_round(w));
  observe(w, "VVV", 1);
  assert_non_null(after_round(w));
}

static void the_reboot_after_a_package_update_waits(void **state) {
  (void)state;
  char why[400];
  Model__PackageWork work = MODEL__PACKAGE_WORK__INIT;
  work.state = MODEL__PACKAGE_STATE__PACKAGES_DONE;
  struct reboot_facts f = {.state = STATE(INSTALLING), .since_ms = T0, .ready = true, .packages = &work, .must_reboot = true, .holds_quorum = true};
  assert_int_equal(reboot_next(&f, T0 + 3599999, why), STATE(INSTALLING));
  assert_int_equal(reboot_next(&f, T0 + 3600000, why), STATE(FAILED));
  assert_non_null(strstr(why, "would lose quorum"));

  f.holds_quorum = false;
  assert_int_equal(reboot_next(&f, T0, why), STATE(REBOOTING));
}

static bool sees_all(void *arg, const char *project) {
  (void)arg;
  return *project;
}

static bool impact_contains(const struct world *w, const char *node, const char *text) {
  struct buf out = BUF_INIT(65536);
  struct api_json json = {.out = &out};
  api_json_object(&json, NULL);
  node_impact_json(&w->api.cache, node, NULL, T0, sees_all, NULL, &json);
  api_json_object_end(&json);

  bool found = strstr(buf_str(&out), text);
  buf_free(&out);
  return found;
}

static bool loses_quorum(const struct world *w, const char *node) {
  return impact_contains(w, node, "lose quorum");
}

static void whatif_does_not_count_lost_voters(void **state) {
  struct world *w = *state;
  observe(w, "VVv", 0);
  assert_false(loses_quorum(w, "m1"));

  observe_past_grace(w, "VVv");
  assert_true(loses_quorum(w, "m1"));

  observe_past_grace(w, "VvV");
  assert_true(loses_quorum(w, "m1"));
  assert_false(loses_quorum(w, "m2"));
}

static void whatif_does_not_count_learners(void **state) {
  struct world *w = *state;
  observe(w, "VLL", 0);
  assert_true(loses_quorum(w, "m1"));
  assert_false(loses_quorum(w, "m2"));

  api_cache_del(&w->api.cache, KEY_WITNESSES "w1");
  observe(w, "VL", 0);
  assert_true(loses_quorum(w, "m1"));
  assert_false(loses_quorum(w, "m2"));

  observe(w, "VV", 0);
  assert_true(loses_quorum(w, "m2"));

  observe(w, "", 0); /* the voters are unknown */
  assert_true(loses_quorum(w, "m2"));
}

static void whatif_does_not_count_a_stopped_store_on_a_responding_machine(void **state) {
  struct world *w = *state;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  status.name = TEXT("m2");
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_UNREACHABLE);
  PB_SET(&status, machine_answers, true);
  put(w, KEY_NODE_STATUS "m2", &status.base);

  observe(w, "VVV", 0);
  assert_false(loses_quorum(w, "m1"));

  observe_past_grace(w, "VvV");
  assert_true(loses_quorum(w, "m1"));
}

static void whatif_notes_that_its_steps_require_quorum(void **state) {
  struct world *w = *state;
  observe(w, "VLL", 0);
  assert_true(impact_contains(w, "m1", "steps are not carried out"));
  assert_false(impact_contains(w, "m2", "steps are not carried out"));
}

static void whatif_reports_a_service_that_is_already_down(void **state) {
  struct world *w = *state;
  put_revision(w, "shop", "web", 1, "web:1", NULL);
  put_service(w, "shop", "web", 1, 1);
  assert_true(impact_contains(w, "m1", "\"no\"")); /* no instance should run */

  put_instance(w, "shop", "web", 1, 1, "m2", MODEL__DESIRED__DESIRED_RUN);
  assert_true(impact_contains(w, "m1", "already unavailable"));

  put_status(w, "shop", "web", 1, "m2", MODEL__PHASE__PHASE_RUNNING, true);
  assert_true(impact_contains(w, "m1", "\"no\""));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(requests_are_refused_while_a_voter_is_lost),
      TEST(a_reboot_is_refused_while_another_master_is_down),
      TEST(undrain_cancels_a_reboot_that_waits_for_another_master),
      TEST(a_reboot_waits_for_a_rebooting_master),
      TEST(a_reboot_is_refused_after_another_master_failed_to_return),
      TEST(a_reboot_waits_for_a_disconnected_voter),
      TEST(a_reboot_waits_for_the_first_member_list),
      TEST(undraining_cancels_a_waiting_reboot),
      TEST(an_update_waits_until_the_list_is_stale),
      TEST(a_window_does_not_drain_a_needed_master),
      cmocka_unit_test(the_reboot_after_a_package_update_waits),
      TEST(whatif_does_not_count_lost_voters),
      TEST(whatif_does_not_count_learners),
      TEST(whatif_does_not_count_a_stopped_store_on_a_responding_machine),
      TEST(whatif_notes_that_its_steps_require_quorum),
      TEST(whatif_reports_a_service_that_is_already_down),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
