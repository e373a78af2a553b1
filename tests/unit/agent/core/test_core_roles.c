/* Roles and checks: what the agent reports of the keeper's verdicts. */
#include "orca-agent/core/roles.h"
#include "tests/unit/agent/core/core_rig.h"

static const struct agent_instance *instance;

static void assign(int64_t last_absence_ms, bool stop) {
  char db[] = "db", archive[] = "archive";
  Model__Probe role = MODEL__PROBE__INIT, check = MODEL__PROBE__INIT, *roles = &role, *checks = &check;
  role.name = db;
  check.name = archive;
  role.has_tcp = role.tcp = check.has_tcp = check.tcp = true;
  PB_SET(&role, port, 80);
  PB_SET(&check, port, 80);
  rig.want[API][0].stop = stop;
  Node__Assignment *a = rig_assignment(API, 0);
  Model__ServiceSpec *spec = a->revision->spec;
  PB_SET(a, last_absence_ms, last_absence_ms);
  spec->roles = &roles;
  spec->checks = &checks;
  spec->n_roles = spec->n_checks = 1;
  rig_assign(a);
  spec->roles = spec->checks = NULL;
  spec->n_roles = spec->n_checks = 0;
  pb_free(a);
}

static void verdict(const char *key, bool passes, int64_t last_absence_ms) {
  struct agent_event ev = {.kind = AGENT_EV_NAMED_VERDICT,
                           .instance = key,
                           .container_id = instance->c.id,
                           .started_ms = instance->c.started_ns / NS_PER_MS,
                           .text = passes ? "" : "no",
                           .named = {.passes = passes, .last_absence_ms = last_absence_ms}};
  rig_step(&ev);
}

/* "db" for the role, "db?" if that is unsure, and "!" for the failed check. */
static void assert_reported(const char *wanted) {
  char text[16];
  Model__InstanceStatus *status = report_instance(&rig.core, instance);
  snprintf(text, sizeof text, "%.8s%s%s", status->n_roles ? status->roles[0] : "", status->roles_unsure ? "?" : "",
           status->n_failed_checks ? "!" : "");
  assert_string_equal(text, wanted);
  pb_free(status);
}

static int64_t reported_absence(void) {
  Model__InstanceStatus *status = report_instance(&rig.core, instance);
  int64_t after_ms = status->roles_after_ms;
  pb_free(status);
  return after_ms;
}

static int begin(void **state) {
  (void)state;
  rig_begin(5, false);
  rig_come_up();
  rig_want(API, 1, 1);
  assign(0, false);
  instance = agent_core_find(&rig.core, "shop/api.1");
  for (int n = 0; n < 20 && instance->phase != MODEL__PHASE__PHASE_RUNNING; n++)
    rig_run_for(1);
  assert_reported("");
  verdict("shop/api.1#db", true, 0);
  assert_reported("db");
  return 0;
}

static int end(void **state) {
  (void)state;
  rig_finish();
  return 0;
}

static void test_verdicts_that_are_not_repeated_are_distrusted(void **state) {
  (void)state;
  verdict("shop/api.1?archive", true, 0);
  rig_run_for(10);
  assert_reported("db?");
  rig_run_for(50);
  assert_reported("db?!");
  verdict("shop/api.1#db", true, 0);
  verdict("shop/api.1?archive", true, 0);
  assert_reported("db");
  verdict("shop/api.1?archive", false, 0);
  assert_reported("db!");
}

static void test_a_check_that_never_has_a_verdict_fails(void **state) {
  (void)state;
  rig_run_for(60);
  assert_reported("db?!");
}

static void test_after_an_absence_a_role_is_probed_anew(void **state) {
  (void)state;
  assign(7, false);
  verdict("shop/api.1#db", true, 0);
  assert_reported("db");
  assert_int_equal(reported_absence(), 0);

  uint64_t seq = instance->status_seq;
  verdict("shop/api.1#db", true, 7);
  assert_reported("db");
  assert_int_equal(reported_absence(), 7);
  assert_true(instance->status_seq > seq);
}

static void test_a_role_lasts_while_its_container_stops(void **state) {
  (void)state;
  char key[65];
  verdict("shop/api.1?archive", false, 0);
  assign(0, true);
  assert_int_equal(instance->phase, MODEL__PHASE__PHASE_STOPPING);
  assert_reported("db");
  assert_non_null(agent_named_probe(instance, 0, key));
  assert_null(agent_named_probe(instance, 1, key));
}

static void test_a_restarted_container_has_none(void **state) {
  (void)state;
  rig_end(&rig.containers[0], 1);
  rig_run_for(3);
  assert_int_equal(instance->phase, MODEL__PHASE__PHASE_RUNNING);
  assert_reported("");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(test_verdicts_that_are_not_repeated_are_distrusted, begin, end),
      cmocka_unit_test_setup_teardown(test_a_check_that_never_has_a_verdict_fails, begin, end),
      cmocka_unit_test_setup_teardown(test_after_an_absence_a_role_is_probed_anew, begin, end),
      cmocka_unit_test_setup_teardown(test_a_role_lasts_while_its_container_stops, begin, end),
      cmocka_unit_test_setup_teardown(test_a_restarted_container_has_none, begin, end),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
