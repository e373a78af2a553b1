/* Instances with on_partition = "stop", on a node that no master reaches. */
#include "tests/unit/agent/core/core_rig.h"

static void masters(bool live) {
  rig_step(&(struct agent_event){.kind = AGENT_EV_MASTERS, .live = live, .time_ns = rig.now});
}

static bool runs(void) {
  return rig.container_count == 1 && rig.containers[0].state == AGENT_C_RUNNING;
}

static void mark(void) {
  struct agent_instance *i = agent_core_find(&rig.core, "shop/api.1");
  assert_non_null(i);
  PB_SET(i->assigned->revision->spec, on_partition, MODEL__ON_PARTITION__ON_PARTITION_STOP);
}

static void test_it_ends_and_comes_back_with_a_master(void **state) {
  (void)state;
  rig_running();
  mark();
  masters(false);
  rig_run_for(9);
  assert_true(runs());
  rig_run_for(5);
  assert_false(runs());
  masters(true); /* connected, and nothing said yet */
  rig_run_for(5);
  assert_false(runs());
  Node__Assignment *a = rig_assignment(API, 0);
  PB_SET(a->revision->spec, on_partition, MODEL__ON_PARTITION__ON_PARTITION_STOP);
  rig_assign(a); /* it may have been replaced in this moment */
  rig_run_for(5);
  assert_false(runs());
  rig_step(&(struct agent_event){.kind = AGENT_EV_REPORTED});
  rig_run_for(5);
  assert_true(runs());
  node__assignment__free_unpacked(a, NULL);
  rig_finish();
}

static void test_a_short_loss_changes_nothing(void **state) {
  (void)state;
  rig_running();
  mark();
  unsigned starts = rig.starts;
  masters(false);
  rig_run_for(8);
  masters(true);
  rig_run_for(30);
  assert_true(runs());
  assert_int_equal(rig.starts, starts);
  rig_finish();
}

static void test_others_go_on(void **state) {
  (void)state;
  rig_running();
  masters(false);
  rig_run_for(60);
  assert_true(runs());
  rig_finish();
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_it_ends_and_comes_back_with_a_master),
      cmocka_unit_test(test_a_short_loss_changes_nothing),
      cmocka_unit_test(test_others_go_on),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
