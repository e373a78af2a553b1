/* An attached one-off container runs only while it has a client, and an exclusive one never runs beside its database. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-agent/exec/attach_step.h"
#include "tests/unit/agent/core/core_rig.h"

#define TASK "shop/job.1"

static Node__Assignment *one_off_assignment(bool exclusive) {
  Node__Assignment *assignment = rig_assignment(JOB, 0);
  Model__OneOff *one_off = assignment->revision->one_off = pb_new(&model__one_off__descriptor);
  one_off->source = xstrdup(rig_services[API]);
  PB_SET(one_off, attached, !exclusive);
  PB_SET(one_off, exclusive, exclusive);
  return assignment;
}

static const struct agent_instance *assign_attached(void) {
  AUTO_PB Node__Assignment *assignment = one_off_assignment(false);
  rig_assign(assignment);
  rig_run_for(40);
  return agent_core_find(&rig.core, TASK);
}

static void attach_to(const char *container) {
  rig_step(&(struct agent_event){.kind = AGENT_EV_ATTACHED, .instance = TASK, .container_id = container});
  rig_run_for(40);
}

static void begin(void) {
  rig_begin(5, false);
  rig_come_up();
  rig_want(JOB, 1, 1);
}

static void test_it_runs_only_while_attached(void **state) {
  (void)state;
  struct err err;
  begin();
  const struct agent_instance *i = assign_attached();
  assert_int_equal(rig.starts, 0);
  assert_int_equal(attach_step(i, "", &err), ATTACH_CONNECT);
  assert_int_equal(attach_step(i, i->c.id, &err), ATTACH_WAIT);

  attach_to("a-replaced-container");
  assert_int_equal(rig.starts, 0);

  attach_to(i->c.id);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_RUNNING);
  assert_int_equal(attach_step(i, i->c.id, &err), ATTACH_STARTED);
  assert_int_equal(attach_step(i, "", &err), ATTACH_FAILED);

  attach_to("");
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_EXITED);
  assert_int_equal(rig.starts, 1);
  rig_finish();
}

static void test_the_next_agent_stops_it(void **state) {
  (void)state;
  begin();
  attach_to(assign_attached()->c.id);
  assert_int_equal(rig.containers[0].state, AGENT_C_RUNNING);

  rig_replace_agent();
  assert_int_equal(assign_attached()->phase, MODEL__PHASE__PHASE_EXITED);
  assert_int_equal(rig.starts, 1);
  rig_finish();
}

static void test_a_database_waits_for_an_exclusive_one_off(void **state) {
  (void)state;
  begin();
  AUTO_PB Node__Assignment *one_off = one_off_assignment(true);
  rig_assign(one_off);
  rig_run_for(5);
  assert_int_equal(rig.starts, 1);

  rig_want(API, 1, 1);
  AUTO_PB Node__Assignment *database = rig_assignment(API, 0);
  Node__DesiredState change = NODE__DESIRED_STATE__INIT;
  change.assigned = &database;
  change.n_assigned = 1;
  rig_step(&(struct agent_event){.kind = AGENT_EV_DESIRED, .desired = &change});
  rig_run_for(40);
  assert_int_equal(rig.starts, 1);

  rig_end(&rig.containers[0], 0);
  rig_run_for(40);
  assert_int_equal(rig.starts, 2);
  rig_finish();
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_it_runs_only_while_attached),
      cmocka_unit_test(test_the_next_agent_stops_it),
      cmocka_unit_test(test_a_database_waits_for_an_exclusive_one_off),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
