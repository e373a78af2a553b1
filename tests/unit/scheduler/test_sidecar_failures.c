/* A sidecar that crashes keeps a new revision from completing, and affects no other revision. */
#include "tests/unit/scheduler/core_rig.h"

#define ROLLOUT(name) MODEL__ROLLOUT_STATE__ROLLOUT_##name
#define RUNNING MODEL__PHASE__PHASE_RUNNING
#define BACKOFF MODEL__PHASE__PHASE_BACKOFF
#define MIN_READY 5000

static void deploy(struct rig *r, uint64_t revision, uint64_t generation) {
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  if (generation == 1)
    rig_put_revision(r, "web", revision, &spec, NOW);

  Model__Service service = MODEL__SERVICE__INIT;
  PB_SET(&service, revision, revision);
  PB_SET(&service, generation, generation);
  PB_SET(&service, replicas, 1);
  rig_put_service(r, "web", &service);
  rig_run(r);
}

static void report(struct rig *r, uint64_t number, Model__Phase phase, uint32_t restarts, const char *ended_by) {
  Model__ContainerStatus sidecar = MODEL__CONTAINER_STATUS__INIT, *sidecars[] = {&sidecar};
  sidecar.name = text("worker");
  sidecar.ended_by = text(ended_by);
  PB_SET(&sidecar, phase, phase);
  PB_SET(&sidecar, restarts, restarts);

  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  status.node = text("n1");
  status.containers = sidecars;
  status.n_containers = 1;
  PB_SET(&status, number, number);
  PB_SET(&status, epoch, 1);
  PB_SET(&status, phase, RUNNING);
  PB_SET(&status, ready, true);
  PB_SET(&status, ready_since_ms, NOW);
  PB_SET(&status, restarts, restarts);
  rig_put_instance_status(r, "web", &status);
  rig_run(r);
}

static Model__RolloutState state_after(struct rig *r, int64_t ms) {
  r->now += ms;
  rig_run(r);
  return rig_service(r, "web")->rollout->state;
}

/* Instance 1 of revision 1 has just become ready. */
static struct rig *start(void **state) {
  struct rig *r = *state;
  rig_put_node(r, "n1", true, UINT64_C(1) << 34, 0);
  deploy(r, 1, 1);
  report(r, 1, RUNNING, 0, NULL);
  return r;
}

static void min_ready_starts_again_when_the_sidecar_runs(void **state) {
  struct rig *r = start(state);
  report(r, 1, BACKOFF, 0, "exit code 1");
  assert_int_equal(state_after(r, 2 * MIN_READY), ROLLOUT(PROGRESSING));

  report(r, 1, RUNNING, 1, "exit code 1");
  assert_int_equal(state_after(r, MIN_READY - 1), ROLLOUT(PROGRESSING));
  assert_int_equal(state_after(r, 1), ROLLOUT(COMPLETE));
}

static void a_crash_loop_fails_the_rollout(void **state) {
  struct rig *r = start(state);
  for (uint32_t restarts = 1; restarts <= ROLLOUT_CRASHES; restarts++) {
    assert_int_equal(state_after(r, MIN_READY / 2), ROLLOUT(PROGRESSING));
    report(r, 1, RUNNING, restarts, "exit code 1");
  }

  assert_int_equal(state_after(r, 0), ROLLOUT(FAILED));
  assert_non_null(strstr(rig_service(r, "web")->rollout->reason, "sidecar worker: exit code 1"));
}

static void a_sidecar_may_exit_successfully(void **state) {
  struct rig *r = start(state);
  report(r, 1, BACKOFF, 1, "exit code 0");
  assert_int_equal(state_after(r, MIN_READY), ROLLOUT(COMPLETE));
}

static void a_new_leader_keeps_the_old_instance_until_the_fix_is_available(void **state) {
  struct rig *r = start(state);
  assert_int_equal(state_after(r, MIN_READY), ROLLOUT(COMPLETE));
  report(r, 1, BACKOFF, 9, "exit code 1");
  deploy(r, 2, 1);

  rig_begin(r, 0);
  assert_int_equal(state_after(r, 1), ROLLOUT(PROGRESSING));
  assert_int_equal(rig_instance(r, "web", 1)->record->desired, MODEL__DESIRED__DESIRED_RUN);
}

static void a_new_leader_waits_for_min_ready_if_the_node_clock_is_behind(void **state) {
  struct rig *r = *state;
  r->now = NOW + 60000;
  rig_begin(r, 0);
  start(state);

  rig_begin(r, 0);
  assert_int_equal(state_after(r, MIN_READY - 1), ROLLOUT(PROGRESSING));
  assert_int_equal(state_after(r, 1), ROLLOUT(COMPLETE));
}

static void the_stable_revision_can_be_restarted(void **state) {
  struct rig *r = start(state);
  assert_int_equal(state_after(r, MIN_READY), ROLLOUT(COMPLETE));
  deploy(r, 1, 2);
  report(r, 2, BACKOFF, 1, "exit code 1");

  state_after(r, MIN_READY);
  assert_int_equal(rig_instance(r, "web", 1)->record->desired, MODEL__DESIRED__DESIRED_DRAIN);
}

#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      RIG_TEST(min_ready_starts_again_when_the_sidecar_runs),
      RIG_TEST(a_crash_loop_fails_the_rollout),
      RIG_TEST(a_sidecar_may_exit_successfully),
      RIG_TEST(a_new_leader_keeps_the_old_instance_until_the_fix_is_available),
      RIG_TEST(a_new_leader_waits_for_min_ready_if_the_node_clock_is_behind),
      RIG_TEST(the_stable_revision_can_be_restarted),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
