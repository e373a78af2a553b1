/* Sidecars: the order in which an instance's containers start and stop, and what a crash of one means for the others. */
#include "tests/unit/agent/core/core_rig.h"

#include "common/cleanup.h"
#include "orca-agent/report.h"

enum { MAIN, PROXY, CACHE, CONTAINERS };
static const char *const ids[CONTAINERS] = {"shop/api.1", "shop/api.1/proxy", "shop/api.1/cache"};

static struct agent_container *container(unsigned which) {
  const struct agent_instance *i = agent_core_find(&rig.core, ids[which]);
  for (unsigned n = 0; i && n < rig.container_count; n++)
    if (strcmp(rig.containers[n].id, i->c.id) == 0)
      return &rig.containers[n];
  fail_msg("%s has no container", ids[which]);
  return NULL;
}

static void assign_pod(bool stop) {
  Model__Sidecar sidecars[2] = {MODEL__SIDECAR__INIT, MODEL__SIDECAR__INIT}, *list[2] = {&sidecars[0], &sidecars[1]};
  char proxy[] = "proxy", cache[] = "cache", image[] = "app:7";
  sidecars[0].name = proxy;
  sidecars[1].name = cache;
  sidecars[0].image = sidecars[1].image = image;
  rig.want[API][0].stop = stop;
  Node__Assignment *a = rig_assignment(API, 0);
  a->revision->spec->containers = list;
  a->revision->spec->n_containers = 2;
  rig_assign(a);
  a->revision->spec->containers = NULL;
  a->revision->spec->n_containers = 0;
  node__assignment__free_unpacked(a, NULL);
}

static void begin_pod(void) {
  rig_begin(5, false);
  rig_come_up();
  rig_want(API, 1, 1);
  assign_pod(false);
  rig_run_for(20);
  for (unsigned n = 0; n < CONTAINERS; n++)
    assert_int_equal(container(n)->state, AGENT_C_RUNNING);
}

static void test_containers_start_in_the_order_of_the_spec(void **state) {
  (void)state;
  begin_pod();
  assert_int_equal(rig.creates, CONTAINERS);
  assert_true(container(MAIN)->started_ns < container(PROXY)->started_ns);
  assert_true(container(PROXY)->started_ns < container(CACHE)->started_ns);
  assert_string_equal(container(CACHE)->joined, container(MAIN)->id);
  rig_finish();
}

static void test_crash_of_a_sidecar_restarts_it_alone(void **state) {
  (void)state;
  begin_pod();
  int64_t started[CONTAINERS];
  for (unsigned n = 0; n < CONTAINERS; n++)
    started[n] = container(n)->started_ns;
  rig_end(container(PROXY), 1);
  rig_run_for(30);
  assert_int_equal(container(PROXY)->state, AGENT_C_RUNNING);
  assert_true(container(PROXY)->started_ns > started[PROXY]);
  assert_int_equal(container(MAIN)->started_ns, started[MAIN]);
  assert_int_equal(container(CACHE)->started_ns, started[CACHE]);
  assert_int_equal(rig.creates, CONTAINERS);
  rig_finish();
}

static bool sidecar_check_fails(void) {
  AUTO_PB Model__InstanceStatus *status = report_instance(&rig.core, agent_core_find(&rig.core, ids[MAIN]));
  return status->n_failed_checks == 1 && strcmp(status->failed_checks[0]->name, "sidecar-proxy") == 0;
}

static void exit_three_times(int32_t code) {
  for (unsigned n = 0; n < 3; n++) {
    assert_false(sidecar_check_fails());
    rig_end(container(PROXY), code);
    rig_run_for(20);
  }
}

static void test_a_crash_loop_is_a_failed_check_until_the_sidecar_is_stable(void **state) {
  (void)state;
  begin_pod();
  exit_three_times(1);
  assert_true(sidecar_check_fails());

  uint64_t reported = agent_core_find(&rig.core, ids[MAIN])->status_seq;
  rig_run_for(180);
  assert_false(sidecar_check_fails());
  assert_true(agent_core_find(&rig.core, ids[MAIN])->status_seq > reported);

  exit_three_times(0);
  rig_end(container(PROXY), 1);
  rig_run_for(20);
  assert_false(sidecar_check_fails());
  rig_finish();
}

static void test_a_pause_outside_orca_is_a_failed_check(void **state) {
  (void)state;
  begin_pod();
  const struct agent_instance *i = agent_core_find(&rig.core, ids[MAIN]);

  container(PROXY)->paused = container(PROXY)->paused_for_copy = true;
  rig_run_for(100);
  assert_false(sidecar_check_fails());

  uint64_t reported = i->status_seq;
  container(PROXY)->paused_for_copy = false;
  rig_run_for(40);
  assert_true(sidecar_check_fails());
  assert_true(i->status_seq > reported);
  assert_true(i->ready);

  reported = i->status_seq;
  container(PROXY)->paused = false;
  rig_run_for(40);
  assert_false(sidecar_check_fails());
  assert_true(i->status_seq > reported);
  rig_finish();
}

static void test_a_sidecar_starts_once_after_the_clock_was_set_back(void **state) {
  (void)state;
  begin_pod();
  rig.clock -= 3600 * NS_PER_SEC;
  unsigned starts = rig.starts;
  rig_end(container(PROXY), 1);
  rig_run_for(60);
  assert_int_equal(container(PROXY)->state, AGENT_C_RUNNING);
  assert_int_equal(rig.starts, starts + 1);
  rig_finish();
}

static void test_sidecars_restart_after_the_main_container(void **state) {
  (void)state;
  begin_pod();
  int64_t before = rig_wall_ns();
  rig_end(container(MAIN), 1);
  rig_run_for(60);
  assert_true(container(MAIN)->started_ns > before);
  for (unsigned n = PROXY; n < CONTAINERS; n++) {
    assert_int_equal(container(n)->state, AGENT_C_RUNNING);
    assert_true(container(n)->started_ns > container(MAIN)->started_ns);
  }
  assert_int_equal(rig.creates, CONTAINERS);
  rig_finish();
}

static void test_sidecars_are_created_again_with_a_new_main_container(void **state) {
  (void)state;
  begin_pod();
  char old[AGENT_CONTAINER_ID];
  snprintf(old, sizeof old, "%s", container(MAIN)->id);
  rig_remove(container(MAIN)); /* by hand */
  rig_run_for(60);
  assert_string_not_equal(container(MAIN)->id, old);
  for (unsigned n = PROXY; n < CONTAINERS; n++) {
    assert_int_equal(container(n)->state, AGENT_C_RUNNING);
    assert_string_equal(container(n)->joined, container(MAIN)->id);
  }
  assert_int_equal(rig.container_count, CONTAINERS);
  rig_finish();
}

static void test_stop_ends_all_containers(void **state) {
  (void)state;
  begin_pod();
  assign_pod(true);
  rig_run_for(60);
  for (unsigned n = 0; n < rig.container_count; n++)
    assert_int_not_equal(rig.containers[n].state, AGENT_C_RUNNING);
  rig_finish();
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_containers_start_in_the_order_of_the_spec),
      cmocka_unit_test(test_crash_of_a_sidecar_restarts_it_alone),
      cmocka_unit_test(test_a_crash_loop_is_a_failed_check_until_the_sidecar_is_stable),
      cmocka_unit_test(test_a_pause_outside_orca_is_a_failed_check),
      cmocka_unit_test(test_a_sidecar_starts_once_after_the_clock_was_set_back),
      cmocka_unit_test(test_sidecars_restart_after_the_main_container),
      cmocka_unit_test(test_sidecars_are_created_again_with_a_new_main_container),
      cmocka_unit_test(test_stop_ends_all_containers),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
