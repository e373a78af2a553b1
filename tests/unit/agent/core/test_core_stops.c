/* Stops that Docker does not carry out. */
#include "tests/unit/agent/core/core_rig.h"

static void test_a_stop_that_hangs(void **state) {
  (void)state;
  rig_running();
  rig.want[API][0].stop = true;
  rig_assign_all();
  rig_hangs(AGENT_OP_STOP);
  rig_hangs(AGENT_OP_KILL);
  assert_int_equal(rig.pending[0]->act.op_kind, AGENT_OP_REMOVE);
  rig_run_for(5);
  assert_int_equal(rig.container_count, 0);
  assert_int_equal(rig.gone, 1);
  rig_finish();
}

/* Docker refuses to stop it, and says that it runs: asked again and again, but not at once. */
static void test_a_stop_that_is_refused(void **state) {
  (void)state;
  rig_running();
  rig.want[API][0].stop = true;
  rig_assign_all();
  unsigned asked = 0;
  for (; rig.container_count; asked++) {
    assert_true(asked < 20);
    for (unsigned n = 0; n < rig.pending_count; n++)
      if (rig.pending[n]->act.op_kind == AGENT_OP_STOP || rig.pending[n]->act.op_kind == AGENT_OP_KILL)
        rig_refuse(rig.pending[n], ERR_CONFLICT);
    assert_true(rig_advance(rig.now + NS_PER_SEC));
  }
  rig_run_for(5);
  assert_int_equal(rig.gone, 1);
  rig_finish();
}

/* The revisions of a deleted service are gone at once: its instances still have to finish their requests. */
static void test_an_instance_runs_on_without_its_revision(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  Node__Assignment *a = rig_assignment(API, 0);
  bool ready = i->ready;
  model__revision__free_unpacked(a->revision, NULL);
  a->revision = NULL;
  rig_assign(a);
  rig_run_for(5);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_RUNNING);
  assert_int_equal(i->ready, ready);
  node__assignment__free_unpacked(a, NULL);
  rig_finish();
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_a_stop_that_hangs),
      cmocka_unit_test(test_a_stop_that_is_refused),
      cmocka_unit_test(test_an_instance_runs_on_without_its_revision),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
