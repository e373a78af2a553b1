/* A run is begun once, whoever takes its container away, whatever Docker says, and however many agents it outlives. */
#include "tests/unit/agent/core/core_rig.h"

/* Once is once: whatever the spec says of restarting, and whoever takes the container away. */
static void test_a_job_is_never_started_again(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  PB_SET(i->assigned->instance, job, 1);
  rig_run_for(31); /* a comparison has seen it */
  unsigned starts = rig.starts;
  rig_end(&rig.containers[0], 3);
  rig_run_for(120);
  assert_int_equal(rig.starts, starts);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_EXITED);
  assert_int_equal(i->last_exit, 3);
  assert_int_equal(i->restarts, 0);
  rig_remove(&rig.containers[0]);
  rig_run_for(120);
  assert_int_equal(rig.starts, starts);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_EXITED);
  assert_string_equal(i->reason, "the container no longer exists");
  rig_finish();
}

static void run_that_ended(void) {
  rig_wanted(5, JOB);
  rig_run_for(5);
  rig_end(&rig.containers[0], 3);
}

/* Docker's user tidied up between two agents. What is left of the run is what the store has. */
static void test_a_reported_run_is_not_started_again(void **state) {
  (void)state;
  run_that_ended();
  rig_run_for(5);
  rig_report_all();
  rig_remove(&rig.containers[0]);
  for (unsigned agents = 0; agents < 2; agents++) {
    rig_replace_agent();
    rig_assign_all();
    rig_run_for(40);
    const struct agent_instance *i = agent_core_find(&rig.core, "shop/job.1");
    assert_int_equal(i->phase, MODEL__PHASE__PHASE_EXITED);
    rig_report_all();
    assert_true(rig.want[JOB][0].told->has_exit_code);
    assert_int_equal(rig.want[JOB][0].told->exit_code, 3);
  }
  assert_int_equal(rig.starts, 1);
  rig_finish();
}

/* What was told once is not taken back while its last words are read anew. */
static void test_a_reported_exit_is_kept(void **state) {
  (void)state;
  run_that_ended();
  rig_run_for(5);
  rig_report_all();
  rig_replace_agent();
  const struct agent_instance *i = NULL;
  while (!i || !i->log_tail_ns) { /* as the container's label says */
    assert_true(rig_advance(rig.now + NS_PER_SEC));
    i = agent_core_find(&rig.core, "shop/job.1");
  }
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_STOPPING);
  rig_assign_all();
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_EXITED);
  assert_true(i->log_tail_ns);
  rig_run_for(5);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_EXITED);
  rig_finish();
}

/* Docker says that it could not start it, and has. */
static void test_a_job_that_started_despite_an_error(void **state) {
  (void)state;
  rig_wanted(5, JOB);
  rig_until(AGENT_OP_START);
  rig_run_effect(rig.pending[0]);
  rig_end(&rig.containers[0], 3);
  rig.event_count = 0;
  rig.pending[0]->outcome = ERR_INTERNAL;
  rig_run_for(60);
  const struct agent_instance *i = agent_core_find(&rig.core, "shop/job.1");
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_EXITED);
  assert_int_equal(i->last_exit, 3);
  assert_int_equal(rig.container_count, 1);
  assert_int_equal(rig.starts, 1);
  rig_finish();
}

/* It has ended, and somebody's removal of it came half the way. */
static void test_a_job_with_a_broken_container(void **state) {
  (void)state;
  run_that_ended();
  rig.containers[0].state = AGENT_C_BROKEN;
  rig_replace_agent();
  rig_assign_all();
  rig_run_for(40);
  assert_int_equal(agent_core_find(&rig.core, "shop/job.1")->phase, MODEL__PHASE__PHASE_EXITED);
  assert_int_equal(rig.container_count, 0);
  assert_int_equal(rig.starts, 1);
  rig_finish();
}

/* The agent restarts while it removes the container of the previous epoch, which has exited before or after the new assignment. */
static void test_an_earlier_epochs_exit_does_not_end_the_run(void **state) {
  (void)state;
  for (int exits_first = 0; exits_first < 2; exits_first++) {
    rig_wanted(5, JOB);
    rig_run_for(5);
    if (exits_first)
      rig_end(&rig.containers[0], 3);
    rig_run_for(5);

    rig_want(JOB, 2, 1);
    rig_assign_all();
    rig_until(AGENT_OP_REMOVE);
    rig_report_all();
    rig.pending[0]->late = true;
    rig_replace_agent();
    rig_assign_all();
    rig_run_for(40);
    assert_int_equal(rig.runs[0][2], 1);
    rig_finish();
  }
}

/* Docker carries out the pending start request only after this time, and the agent gets no response. */
static void delay_start(int64_t seconds) {
  rig_wanted(5, JOB);
  rig_until(AGENT_OP_START);
  rig.pending[0]->late = true;
  rig.pending[0]->due = rig.now + seconds * NS_PER_SEC;
}

static void finish_and_expect_one_run(void) {
  rig_run_for(10);
  assert_int_equal(rig.containers[0].state, AGENT_C_RUNNING);

  rig_end(&rig.containers[0], 0);
  rig_run_for(120);
  assert_int_equal(rig.starts, 1);
  assert_int_equal(agent_core_find(&rig.core, "shop/job.1")->phase, MODEL__PHASE__PHASE_EXITED);
  rig_finish();
}

static void test_a_late_start_of_an_earlier_agent(void **state) {
  (void)state;
  delay_start(60);
  rig_replace_agent();
  rig_run_for(5); /* without a master */
  assert_int_equal(rig.container_count, 1);

  rig_assign_all();
  finish_and_expect_one_run();
}

static void test_a_late_start_after_a_timeout_or_a_lost_connection(void **state) {
  (void)state;
  static const enum err_code codes[] = {ERR_TIMEOUT, ERR_UNAVAILABLE};
  for (size_t n = 0; n < sizeof codes / sizeof *codes; n++) {
    delay_start(60);
    const struct agent_action *start = &rig.pending[0]->act;
    rig_step(&(struct agent_event){.kind = AGENT_EV_DONE, .op = start->op, .instance = start->instance, .code = codes[n], .text = "no response"});
    finish_and_expect_one_run();
  }
}

static void test_a_late_start_overtakes_the_replacement(void **state) {
  (void)state;
  delay_start(60);
  struct rig_call *start = rig.pending[0];
  rig_replace_agent();
  rig_assign_all();
  const struct agent_instance *i = agent_core_find(&rig.core, "shop/job.1");
  while (i->op != AGENT_OP_REMOVE)
    assert_true(rig_advance(rig.now + NS_PER_SEC));

  rig_run_effect(start);
  finish_and_expect_one_run();
}

static void deliver_events(void) {
  for (unsigned n = 0; n < rig.event_count; n++) {
    rig.events[n].ev.container_id = rig.events[n].id;
    rig_step(&rig.events[n].ev);
  }
  rig.event_count = 0;
}

/* The job starts and ends between the removal's inspection and its DELETE request. */
static void test_a_whole_run_during_the_replacement(void **state) {
  (void)state;
  for (int32_t code = 0; code < 2; code++) {
    delay_start(60);
    struct rig_call *start = rig.pending[0];
    rig_replace_agent();
    rig_assign_all();
    const struct agent_instance *i = agent_core_find(&rig.core, "shop/job.1");
    while (i->op != AGENT_OP_REMOVE)
      assert_true(rig_advance(rig.now + NS_PER_SEC));

    rig_run_effect(start);
    rig_end(&rig.containers[0], code);
    rig_remove(&rig.containers[0]);
    deliver_events();
    rig_run_for(120);
    assert_int_equal(rig.starts, 1);

    rig_report_all();
    const Model__InstanceStatus *status = rig.want[JOB][0].told;
    assert_int_equal(status->phase, MODEL__PHASE__PHASE_EXITED);
    assert_true(status->has_exit_code && !status->interrupted);
    assert_int_equal(status->exit_code, code);
    rig_finish();
  }
}

static void test_a_short_run_is_pruned_before_its_inspection(void **state) {
  (void)state;
  rig_wanted(5, JOB);
  rig_until(AGENT_OP_START);
  rig_run_effect(rig.pending[0]);
  rig_end(&rig.containers[0], 0);
  deliver_events();

  rig_until(AGENT_OP_INSPECT);
  rig_remove(&rig.containers[0]);
  rig_run_for(120);
  assert_int_equal(rig.starts, 1);
  rig_finish();
}

static void test_a_power_cut_interrupts_a_run(void **state) {
  (void)state;
  for (int power_cut = 0; power_cut < 2; power_cut++) {
    rig_wanted(5, JOB);
    rig_run_for(5);
    rig_report_all();
    rig_end(&rig.containers[0], AGENT_EXIT_LOST);
    rig.containers[0].interrupted = power_cut;

    for (int agents = 0; agents < 2; agents++) {
      rig_replace_agent();
      rig_run_for(agents ? 0 : 5);
      if (power_cut && !agents)
        assert_int_equal(agent_core_find(&rig.core, "shop/job.1")->phase, MODEL__PHASE__PHASE_WAITING);

      rig_assign_all();
      rig_run_for(5);
      rig_report_all();
      assert_int_equal(rig.want[JOB][0].told->phase, MODEL__PHASE__PHASE_EXITED);
      assert_int_equal(rig.want[JOB][0].told->interrupted, power_cut);
    }

    assert_int_equal(rig.starts, 1);
    rig_finish();
  }
}

static void test_an_exit_reported_before_its_log_lines_is_not_an_interruption(void **state) {
  (void)state;
  for (int32_t code = 0; code <= AGENT_EXIT_LOST; code += AGENT_EXIT_LOST) {
    rig_wanted(5, JOB);
    rig_run_for(5);
    rig_end(&rig.containers[0], code);
    rig_run_for(5);
    rig_report_all();
    rig.want[JOB][0].told->phase = MODEL__PHASE__PHASE_STOPPING;

    rig_replace_agent();
    rig_assign_all();
    rig_run_for(5);
    rig_report_all();
    assert_int_equal(rig.want[JOB][0].told->phase, MODEL__PHASE__PHASE_EXITED);
    assert_false(rig.want[JOB][0].told->interrupted);
    rig_finish();
  }
}

/* A reboot ends a container with SIGTERM, so its exit code looks like a failure of the program. */
static void test_a_stopped_run_with_retries_has_not_failed(void **state) {
  (void)state;
  for (int stopped = 0; stopped < 2; stopped++) {
    rig_wanted(5, JOB);
    rig_run_for(5);
    Model__JobRules *rules = pb_new(&model__job_rules__descriptor);
    PB_SET(rules, retries, 3);
    PB_SET(rules, reschedule, false);
    agent_core_find(&rig.core, "shop/job.1")->assigned->revision->spec->job = rules;

    rig_end(&rig.containers[0], 143);
    rig.containers[0].interrupted = stopped;
    rig_run_for(5);
    rig_report_all();

    assert_int_equal(rig.want[JOB][0].told->phase, MODEL__PHASE__PHASE_EXITED);
    assert_int_equal(rig.want[JOB][0].told->interrupted, stopped);
    rig_finish();
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_a_job_is_never_started_again),
      cmocka_unit_test(test_a_reported_run_is_not_started_again),
      cmocka_unit_test(test_a_reported_exit_is_kept),
      cmocka_unit_test(test_a_job_that_started_despite_an_error),
      cmocka_unit_test(test_a_job_with_a_broken_container),
      cmocka_unit_test(test_an_earlier_epochs_exit_does_not_end_the_run),
      cmocka_unit_test(test_a_late_start_of_an_earlier_agent),
      cmocka_unit_test(test_a_late_start_after_a_timeout_or_a_lost_connection),
      cmocka_unit_test(test_a_late_start_overtakes_the_replacement),
      cmocka_unit_test(test_a_whole_run_during_the_replacement),
      cmocka_unit_test(test_a_short_run_is_pruned_before_its_inspection),
      cmocka_unit_test(test_a_power_cut_interrupts_a_run),
      cmocka_unit_test(test_an_exit_reported_before_its_log_lines_is_not_an_interruption),
      cmocka_unit_test(test_a_stopped_run_with_retries_has_not_failed),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
