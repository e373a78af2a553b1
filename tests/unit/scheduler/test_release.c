/* The release command of a new revision, from records to transactions: it runs once, before any instance of that revision, and its failure leaves
 * what runs as it is. */
#include "tests/unit/scheduler/core_rig.h"

#define SERVICE "web"

static void put_revision(struct rig *r, uint64_t number, bool auto_rollback) {
  char *command[] = {text("migrate")};
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__ReleaseStep release = MODEL__RELEASE_STEP__INIT;
  Model__DeployPolicy deploy = MODEL__DEPLOY_POLICY__INIT;
  release.command = command;
  release.n_command = 1;
  PB_SET(&deploy, min_ready_ms, 0);
  PB_SET(&deploy, timeout_ms, 60000);
  PB_SET(&deploy, auto_rollback, auto_rollback);
  PB_SET(&spec, host_port, 80); /* the release command does not bind it */
  PB_SET(&spec, port, 80);
  spec.release = &release;
  spec.deploy = &deploy;
  rig_put_revision(r, SERVICE, number, &spec, NOW);
}

static void want(struct rig *r, uint64_t revision, uint64_t generation) {
  Model__Service m = MODEL__SERVICE__INIT;
  PB_SET(&m, revision, revision);
  PB_SET(&m, generation, generation);
  PB_SET(&m, replicas, 1);
  PB_SET(&m, created_ms, NOW);
  rig_put_service(r, SERVICE, &m);
}

/* Instances that are to run, of the service or of its release command. */
static size_t instances(const struct rig *r, bool release, uint64_t revision, uint64_t *ret_number) {
  size_t found = 0;
  for (size_t i = 0; i < r->count; i++) {
    if (!has_prefix(r->records[i].key, KEY_INSTANCES))
      continue;
    Model__Instance *one = rig_get(r, &model__instance__descriptor, r->records[i].key);
    if (one->desired == MODEL__DESIRED__DESIRED_RUN && one->release == release && one->revision == revision) {
      assert_string_equal(PB_STR(one->node), "n1");
      assert_int_equal(one->job, release);
      found++;
      *ret_number = one->number;
    }
    free_message(one);
  }
  return found;
}

static void end_release(struct rig *r, uint64_t revision, int exit_code) {
  uint64_t number = 0;
  assert_int_equal(instances(r, true, revision, &number), 1);
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  status.node = text("n1");
  PB_SET(&status, epoch, 1);
  PB_SET(&status, number, number);
  PB_SET(&status, phase, MODEL__PHASE__PHASE_EXITED);
  PB_SET(&status, exit_code, exit_code);
  PB_SET(&status, ended_ms, r->now);
  rig_put_instance_status(r, SERVICE, &status);
  rig_run(r);
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCE_STATUS, "shop", SERVICE, number);
  rig_delete(r, key); /* its agent has removed the container */
  rig_run(r);
}

static Model__Rollout *rollout(const struct rig *r) {
  Model__Rollout *record = rig_get(r, &model__rollout__descriptor, "/rollouts/shop/" SERVICE);
  assert_non_null(record);
  return record;
}

static void assert_state(const struct rig *r, Model__RolloutState state, uint64_t revision, uint64_t stable) {
  Model__Rollout *record = rollout(r);
  assert_int_equal(record->state, state);
  assert_int_equal(record->revision, revision);
  assert_int_equal(record->stable_revision, stable);
  free_message(record);
}

/* Revision 1 serves, as instance *ret_number. */
static void serve_first(struct rig *r, bool auto_rollback, uint64_t *ret_number) {
  *ret_number = 0;
  rig_put_node(r, "n1", true, 1 << 30, 0);
  put_revision(r, 1, auto_rollback);
  want(r, 1, 1);
  rig_run(r);
  assert_int_equal(instances(r, false, 1, ret_number), 0);
  end_release(r, 1, 0);
  assert_int_equal(instances(r, false, 1, ret_number), 1);
  rig_put_running(r, SERVICE, *ret_number, "n1");
  rig_run(r);
  assert_state(r, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 1, 1);
}

static void runs_before_the_first_instance(void **state) {
  struct rig *r = *state;
  uint64_t old, number;
  serve_first(r, true, &old);
  put_revision(r, 2, true);
  want(r, 2, 1);
  rig_run(r);
  assert_int_equal(instances(r, false, 2, &number), 0);
  assert_int_equal(instances(r, false, 1, &number), 1);
  assert_int_equal(number, old);
  r->now += 300000; /* its own time limit applies, not the rollout's */
  rig_run(r);
  assert_state(r, MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 2, 1);
  end_release(r, 2, 0);
  want(r, 2, 2); /* a restart doesn't run it again */
  rig_run(r);
  assert_int_equal(instances(r, true, 2, &number), 0);
}

static void a_failure_changes_nothing_that_runs(void **state) {
  struct rig *r = *state;
  for (int auto_rollback = 0; auto_rollback < 2; auto_rollback++) {
    uint64_t old, number;
    serve_first(r, auto_rollback, &old);
    put_revision(r, 2, auto_rollback);
    want(r, 2, 1);
    rig_run(r);
    end_release(r, 2, 3);
    assert_state(r, auto_rollback ? MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK : MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, 2, 1);
    Model__Rollout *record = rollout(r);
    assert_string_equal(record->reason, "the release command failed: exit code 3");
    free_message(record);
    assert_int_equal(instances(r, false, 2, &number), 0);
    assert_int_equal(instances(r, false, 1, &number), 1);
    assert_int_equal(number, old);
    assert_int_equal(instances(r, true, 2, &number), 0);
    want(r, 2, 2); /* the next deploy tries again */
    rig_run(r);
    end_release(r, 2, 0);
    assert_state(r, MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 2, 1);
    rig_teardown(state);
    rig_setup(state);
    r = *state;
  }
}

static void waits_for_an_earlier_one(void **state) {
  struct rig *r = *state;
  uint64_t old, number;
  serve_first(r, true, &old);
  put_revision(r, 2, true);
  want(r, 2, 1);
  rig_run(r);
  put_revision(r, 3, true);
  want(r, 3, 1);
  rig_run(r);
  r->now += 300000; /* longer than the rollout's timeout */
  rig_run(r);
  assert_int_equal(instances(r, true, 3, &number), 0);
  assert_state(r, MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 3, 1);
  end_release(r, 2, 0);
  assert_int_equal(instances(r, false, 2, &number), 0);
  assert_int_equal(instances(r, false, 1, &number), 1);
  end_release(r, 3, 0);
  assert_int_equal(instances(r, false, 1, &number), 0); /* its port is free for revision 3 first */
}

static void one_that_fits_nowhere_fails_the_rollout(void **state) {
  struct rig *r = *state;
  uint64_t old;
  serve_first(r, true, &old);
  rig_put_node(r, "n1", false, 1 << 30, r->now);
  put_revision(r, 2, true);
  want(r, 2, 1);
  rig_run(r);
  r->now += 60000;
  rig_run(r);
  assert_state(r, MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK, 2, 1);
  Model__Rollout *record = rollout(r);
  assert_non_null(strstr(record->reason, "the release command did not start within 60 s"));
  free_message(record);
  Model__JobRun *run = rig_get(r, &model__job_run__descriptor, "/job-runs/shop/" SERVICE "/0000000002");
  assert_non_null(run);
  assert_int_equal(run->state, MODEL__RUN_STATE__RUN_STOPPED); /* it must not run later */
  free_message(run);
}

static void a_long_cause_keeps_its_remedy(void **state) {
  struct rig *r = *state;
  uint64_t old, number = 0;
  serve_first(r, false, &old);
  put_revision(r, 2, false);
  want(r, 2, 1);
  rig_run(r);
  assert_int_equal(instances(r, true, 2, &number), 1);

  char cause[500];
  snprintf(cause, sizeof cause, "image %0400d is private: log in to the registry", 0);
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  status.node = text("n1");
  status.reason = cause;
  PB_SET(&status, epoch, 1);
  PB_SET(&status, number, number);
  PB_SET(&status, phase, MODEL__PHASE__PHASE_FAILED);
  PB_SET(&status, restarts, 5);
  rig_put_instance_status(r, SERVICE, &status);
  rig_run(r);

  Model__Rollout *record = rollout(r);
  assert_true(has_prefix(record->reason, "the release command failed: cannot be started: image 000"));
  assert_non_null(strstr(record->reason, "is private: log in to the registry"));
  free_message(record);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(runs_before_the_first_instance, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(a_failure_changes_nothing_that_runs, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(waits_for_an_earlier_one, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(one_that_fits_nowhere_fails_the_rollout, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(a_long_cause_keeps_its_remedy, rig_setup, rig_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
