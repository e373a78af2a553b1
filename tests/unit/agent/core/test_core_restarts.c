/* The agent restarts a container that exits or fails its liveness probe, with exponential backoff. It reports a paused container as not ready. */
#include "tests/unit/agent/core/core_rig.h"

/* It ends; what Docker says of that is given to the core by the caller. */
static struct agent_event crash(const struct agent_instance *i) {
  rig_end(&rig.containers[0], 1);
  rig.event_count = 0;
  return (struct agent_event){.kind = AGENT_EV_CONTAINER, .what = AGENT_CE_DIE, .container_id = i->c.id, .time_ns = rig_wall_ns(), .exit_code = 1};
}

static void test_first_crash_restarts_immediately(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  struct agent_event ev = crash(i);
  agent_core_step(&rig.core, &ev, rig_now(), &rig.out);
  /* In the very step, without a look first. */
  bool started = false;
  for (size_t n = 0; n < rig.out.count; n++)
    started |=
        rig.out.list[n].kind == AGENT_ACT_INSTANCE && rig.out.list[n].op_kind == AGENT_OP_START && strcmp(rig.out.list[n].container, i->c.id) == 0;
  assert_true(started);
  rig_finish();
}

static void test_backoff_grows_and_resets(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  int64_t waits[6];
  for (unsigned n = 0; n < 6; n++) {
    struct agent_event ev = crash(i);
    rig_step(&ev);
    waits[n] = i->next_try ? i->next_try - rig.now : 0;
    while (rig.containers[0].state != AGENT_C_RUNNING || i->phase != MODEL__PHASE__PHASE_RUNNING)
      assert_true(rig_advance(rig.now + 100 * NS_PER_SEC));
    rig.now += NS_PER_MS;
  }
  assert_int_equal(waits[0], 0);
  assert_int_equal(waits[1], 100 * NS_PER_MS);
  assert_int_equal(waits[5], 1600 * NS_PER_MS);
  rig_run_for(61);
  assert_int_equal(i->restarts, 6);
  rig_end(&rig.containers[0], 1);
  rig_run_for(1);
  assert_int_equal(i->restarts, 7);
  assert_int_equal(i->crash.failures, 1);
  rig_finish();
}

static void test_liveness_restarts(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  rig_run_for(2);
  unsigned starts = rig.starts;
  struct agent_event ev = {
      .kind = AGENT_EV_VERDICT, .instance = i->id, .container_id = i->c.id, .started_ms = i->c.started_ns / NS_PER_MS - 1, .live = false};
  rig_step(&ev); /* of an earlier run */
  rig_run_for(2);
  assert_int_equal(rig.starts, starts);
  ev.started_ms++;
  rig_step(&ev);
  rig_run_for(2);
  assert_int_equal(rig.starts, starts + 1);
  assert_int_equal(i->restarts, 1);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_RUNNING);
  rig_finish();
}

/* Its probe has failed, its stop hangs, it is removed by force: the container that follows has done nothing wrong. */
static void test_an_old_liveness_failure_does_not_stop_a_new_container(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  rig_verdict_on(&rig.containers[0]);
  rig_hangs(AGENT_OP_STOP);
  rig_hangs(AGENT_OP_KILL);
  assert_int_equal(rig.pending[0]->act.op_kind, AGENT_OP_REMOVE);
  rig_remove(&rig.containers[0]);
  rig.event_count = 0; /* Docker's events are late, or lost */
  unsigned starts = rig.starts;
  rig_run_for(20);
  assert_int_equal(rig.creates, 2);
  assert_int_equal(rig.starts, starts + 1);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_RUNNING);
  rig_finish();
}

/* What ended, or began, in what is now the future makes nothing of today look old. */
static void test_clock_set_back(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  rig_end(&rig.containers[0], 1);
  rig_run_for(5);
  assert_int_equal(i->restarts, 1);
  rig.clock -= 3600 * NS_PER_SEC;
  rig_run_for(5);
  rig_end(&rig.containers[0], 1);
  rig_run_for(2);
  assert_int_equal(i->restarts, 2);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_RUNNING);
  rig.clock -= 3600 * NS_PER_SEC;
  rig_run_for(5);
  rig_verdict_on(&rig.containers[0]);
  rig_run_for(20);
  assert_int_equal(i->restarts, 3);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_RUNNING);
  rig_finish();
}

/* What the store had of it when the agent was replaced. */
static void test_a_crash_loop_survives_the_agent(void **state) {
  (void)state;
  rig_begin(12, false);
  rig_come_up();
  rig_want(API, 1, 1);
  Node__Assignment *a = rig_assignment(API, 0);
  Model__InstanceStatus past = MODEL__INSTANCE_STATUS__INIT;
  char by[] = "exit code 3";
  uint8_t lines[] = "it broke\n";
  past.node = rig.core.node;
  past.ended_by = by;
  past.has_last_lines = 1;
  past.last_lines = (ProtobufCBinaryData){.data = lines, .len = sizeof lines - 1};
  PB_SET(&past, epoch, 1);
  PB_SET(&past, phase, MODEL__PHASE__PHASE_BACKOFF);
  PB_SET(&past, restarts, 7);
  PB_SET(&past, exit_code, 3);
  PB_SET(&past, ended_ms, rig_now().wall_ms - 100);
  PB_SET(&past, next_try_ms, rig_now().wall_ms + 5000);
  a->status = &past;
  rig_assign(a);
  const struct agent_instance *i = agent_core_find(&rig.core, "shop/api.1");
  assert_int_equal(i->restarts, 7);
  assert_int_equal(i->crash.failures, 7);
  assert_string_equal(i->ended_by, "exit code 3");
  assert_int_equal(i->last_lines_len, sizeof lines - 1);
  assert_true(i->next_try > rig.now);
  /* Said again by a master that has just come: counted once. */
  rig_assign(a);
  assert_int_equal(i->restarts, 7);
  a->status = NULL;
  node__assignment__free_unpacked(a, NULL);
  rig_finish();
}

/* The delay of the next start does not keep a new agent from finding out how the container is. */
static void test_a_crashed_container_is_inspected_at_once(void **state) {
  (void)state;
  rig_running();
  rig_end(&rig.containers[0], 3);
  agent_core_fini(&rig.core);
  rig.event_count = rig.pending_count = 0;
  rig_new_core();
  Node__Assignment *a = rig_assignment(API, 0);
  Model__InstanceStatus past = MODEL__INSTANCE_STATUS__INIT;
  past.node = rig.core.node;
  PB_SET(&past, epoch, 1);
  PB_SET(&past, phase, MODEL__PHASE__PHASE_BACKOFF);
  PB_SET(&past, restarts, 7);
  PB_SET(&past, next_try_ms, rig_now().wall_ms + 5000);
  a->status = &past;
  rig_assign(a);
  rig_come_up();
  rig_run_for(1);
  assert_true(agent_core_all_inspected(&rig.core));
  assert_int_equal(rig.containers[0].state, AGENT_C_EXITED);
  rig_run_for(10);
  assert_int_equal(rig.containers[0].state, AGENT_C_RUNNING);
  a->status = NULL;
  node__assignment__free_unpacked(a, NULL);
  rig_finish();
}

/* Docker's oom event comes before the end, after it, or not at all. */
static void test_out_of_memory_is_reported(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  struct agent_event ev = crash(i);
  ev.exit_code = 137;
  rig.containers[0].exit_code = 137;
  rig.containers[0].oom_killed = true;
  rig_step(&ev);
  rig_run_for(2);
  assert_int_equal(i->restarts, 1);
  assert_true(i->last_oom);
  assert_string_equal(i->ended_by, "exit code 137, out of memory");
  /* Docker keeps saying so of the runs that follow. */
  rig_run_for(10);
  ev = crash(i);
  rig_step(&ev);
  rig_run_for(10);
  assert_string_equal(i->ended_by, "exit code 1");
  /* Known only after it was started again. */
  ev = crash(i);
  ev.exit_code = 137;
  rig.containers[0].exit_code = 137;
  rig.containers[0].oom_killed = false;
  rig_step(&ev);
  while (i->c.state != AGENT_C_RUNNING)
    assert_true(rig_advance(rig.now + NS_PER_SEC));
  assert_false(i->last_oom);
  rig_step(&(struct agent_event){.kind = AGENT_EV_CONTAINER, .what = AGENT_CE_OOM, .container_id = i->c.id, .time_ns = rig_wall_ns()});
  assert_true(i->last_oom);
  assert_false(i->c.oom_killed); /* not the run that began since */
  assert_string_equal(i->ended_by, "exit code 137, out of memory");
  rig_finish();
}

/* The keeper gets its targets, and the masters a report, once all containers are known. */
static void test_what_cannot_start_delays_no_others(void **state) {
  (void)state;
  rig_wanted(7, API);
  rig_until(AGENT_OP_START);
  rig_refuse(rig.pending[0], ERR_INTERNAL);
  const struct agent_instance *i = agent_core_find(&rig.core, "shop/api.1");
  while (i->phase != MODEL__PHASE__PHASE_FAILED)
    assert_true(rig_advance(rig.now + NS_PER_SEC));
  assert_int_equal(i->c.state, AGENT_C_UNKNOWN);
  assert_true(agent_core_all_inspected(&rig.core));
  rig_finish();
}

/* The restart request times out, and Docker carries it out a minute later. */
static void delay_restart(const struct agent_instance *i) {
  struct agent_event ev = crash(i);
  rig_step(&ev);
  struct rig_call *start = rig.pending[rig.pending_count - 1];
  assert_int_equal(start->act.op_kind, AGENT_OP_START);

  start->late = true;
  start->due = rig.now + 60 * NS_PER_SEC;
  rig_step(&(struct agent_event){.kind = AGENT_EV_DONE, .op = start->act.op, .instance = i->id, .code = ERR_TIMEOUT, .text = "no response"});
  rig_run_for(10);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_RUNNING);
}

static void test_a_late_restart_does_not_repeat_a_completed_run(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  PB_SET(i->assigned->revision->spec, restart, MODEL__RESTART_POLICY__RESTART_ON_FAILURE);
  delay_restart(i);

  rig_end(&rig.containers[0], 0);
  rig_run_for(120);
  assert_int_equal(rig.starts, 2);
  assert_true(i->completed);
  rig_finish();
}

static void test_a_graceful_stop_is_not_a_completed_run(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  rig.want[API][0].stop = true;
  rig_assign_all();
  PB_SET(i->assigned->revision->spec, restart, MODEL__RESTART_POLICY__RESTART_ON_FAILURE);

  rig_end(&rig.containers[0], 0);
  while (!i->exit_handled_ns)
    assert_true(rig_advance(rig.now + NS_PER_SEC));
  assert_int_equal(i->last_exit, 0);
  assert_false(i->completed);
  rig_finish();
}

static void test_a_late_restart_keeps_a_long_running_container(void **state) {
  (void)state;
  delay_restart(rig_running());
  assert_int_equal(rig.creates, 1);
  rig_finish();
}

static void set_paused(const struct agent_instance *i, bool paused) {
  rig.containers[0].paused = paused;
  enum agent_container_event what = paused ? AGENT_CE_PAUSE : AGENT_CE_UNPAUSE;
  rig_step(&(struct agent_event){.kind = AGENT_EV_CONTAINER, .what = what, .container_id = i->c.id, .time_ns = rig_wall_ns()});
}

static void test_a_paused_container_is_not_ready_and_is_not_restarted(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  assert_true(i->ready);

  set_paused(i, true);
  rig_run_for(3);
  assert_false(i->ready);
  assert_non_null(strstr(i->reason, "docker unpause"));

  rig_run_for(100);
  assert_false(i->ready);

  set_paused(i, false);
  rig_run_for(2);
  assert_true(i->ready);
  assert_string_equal(i->reason, "");
  assert_int_equal(rig.starts, 1);
  rig_finish();
}

static void test_a_pause_in_a_single_list_is_ignored(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  int64_t ready_since_ms = i->ready_since_ms;

  rig.containers[0].paused = true;
  while (!i->pause_reports)
    assert_true(rig_advance(rig.now + 2 * AGENT_COMPARE_EVERY));
  rig.containers[0].paused = false;

  rig_run_for(100);
  assert_true(i->ready);
  assert_int_equal(i->ready_since_ms, ready_since_ms);
  rig_finish();
}

static void test_a_pause_for_a_copy_does_not_change_readiness(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();

  rig.containers[0].paused = rig.containers[0].paused_for_copy = true;
  rig_run_for(100);
  assert_true(i->ready);

  rig.containers[0].paused_for_copy = false;
  rig_run_for(40);
  assert_false(i->ready);

  rig.containers[0].paused_for_copy = true;
  rig_run_for(100);
  assert_false(i->ready);
  rig_finish();
}

static void test_a_new_agent_never_reports_a_paused_container_as_ready(void **state) {
  (void)state;
  set_paused(rig_running(), true);
  rig_run_for(3);

  rig_replace_agent();
  rig_assign_all();
  const struct agent_instance *i = agent_core_find(&rig.core, "shop/api.1");
  for (int64_t until = rig.now + 5 * NS_PER_SEC; rig_advance(until);)
    assert_false(i->ready);

  assert_non_null(strstr(i->reason, "docker unpause"));
  rig_finish();
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_first_crash_restarts_immediately),
      cmocka_unit_test(test_backoff_grows_and_resets),
      cmocka_unit_test(test_liveness_restarts),
      cmocka_unit_test(test_an_old_liveness_failure_does_not_stop_a_new_container),
      cmocka_unit_test(test_clock_set_back),
      cmocka_unit_test(test_a_crash_loop_survives_the_agent),
      cmocka_unit_test(test_a_crashed_container_is_inspected_at_once),
      cmocka_unit_test(test_out_of_memory_is_reported),
      cmocka_unit_test(test_what_cannot_start_delays_no_others),
      cmocka_unit_test(test_a_late_restart_does_not_repeat_a_completed_run),
      cmocka_unit_test(test_a_graceful_stop_is_not_a_completed_run),
      cmocka_unit_test(test_a_late_restart_keeps_a_long_running_container),
      cmocka_unit_test(test_a_paused_container_is_not_ready_and_is_not_restarted),
      cmocka_unit_test(test_a_pause_in_a_single_list_is_ignored),
      cmocka_unit_test(test_a_pause_for_a_copy_does_not_change_readiness),
      cmocka_unit_test(test_a_new_agent_never_reports_a_paused_container_as_ready),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
