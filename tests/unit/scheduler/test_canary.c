/* A new revision beside the stable one, as canary or blue-green: how many instances run of each, which get requests, and how it ends. */
#include "tests/unit/scheduler/core_rig.h"

#include "common/spec/rollout/stable_history.h"

#define SERVICE "web"

static void put_revision(struct rig *r, uint64_t number, Model__DeployStrategy strategy) {
  static uint32_t steps[] = {20, 50};
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__DeployPolicy deploy = MODEL__DEPLOY_POLICY__INIT;
  PB_SET(&deploy, strategy, strategy);
  deploy.steps = steps;
  deploy.n_steps = 2;
  PB_SET(&deploy, min_ready_ms, 0);
  PB_SET(&deploy, timeout_ms, 60000);
  PB_SET(&spec, port, 80);
  spec.deploy = &deploy;
  rig_put_revision(r, SERVICE, number, &spec, NOW);
}

static void want(struct rig *r, uint64_t revision, uint64_t promoted, uint32_t replicas) {
  Model__Service m = MODEL__SERVICE__INIT;
  PB_SET(&m, revision, revision);
  PB_SET(&m, generation, 1);
  PB_SET(&m, replicas, replicas);
  PB_SET(&m, promoted_revision, promoted);
  rig_put_service(r, SERVICE, &m);
}

static void put_unready(struct rig *r, uint64_t number, bool drained) {
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  status.node = text("n1");
  PB_SET(&status, number, number);
  PB_SET(&status, epoch, 1);
  PB_SET(&status, phase, MODEL__PHASE__PHASE_RUNNING);
  PB_SET(&status, drained, drained);
  rig_put_instance_status(r, SERVICE, &status);
}

/* The node's agent: each instance does what it is told at once, except that those of `broken` never become ready. */
static void agent(struct rig *r, uint64_t broken) {
  Model__Instance *given[64];
  size_t count = 0;
  for (size_t i = 0; i < r->count && count < 64; i++)
    if (has_prefix(r->records[i].key, KEY_INSTANCES))
      given[count++] = rig_get(r, &model__instance__descriptor, r->records[i].key);
  for (size_t i = 0; i < count; i++) {
    char key[KEY_MAX];
    key_numbered(key, KEY_INSTANCE_STATUS, "shop", SERVICE, given[i]->number);
    if (given[i]->desired == MODEL__DESIRED__DESIRED_DRAIN)
      put_unready(r, given[i]->number, true);
    else if (given[i]->desired == MODEL__DESIRED__DESIRED_STOP)
      rig_delete(r, key);
    else if (given[i]->revision == broken && !rig_find(r, key))
      put_unready(r, given[i]->number, false);
    else if (!rig_find(r, key))
      rig_put_running(r, SERVICE, given[i]->number, "n1");
    free_message(given[i]);
  }
}

static void run_cluster(struct rig *r, uint64_t broken) {
  for (int i = 0; i < 30; i++) {
    rig_run(r);
    agent(r, broken);
  }
}

static void assert_running(const struct rig *r, size_t first, size_t second) {
  size_t count[3] = {0};
  for (size_t i = 0; i < r->count; i++)
    if (has_prefix(r->records[i].key, KEY_INSTANCES)) {
      Model__Instance *one = rig_get(r, &model__instance__descriptor, r->records[i].key);
      count[one->revision]++;
      free_message(one);
    }
  assert_int_equal(count[1], first);
  assert_int_equal(count[2], second);
}

static void assert_rollout(const struct rig *r, Model__RolloutState state, uint32_t weight) {
  Model__Rollout *record = rig_get(r, &model__rollout__descriptor, "/rollouts/shop/" SERVICE);
  assert_non_null(record);
  assert_int_equal(record->state, state);
  assert_int_equal(record->canary_ready, weight != 0);
  assert_int_equal(record->canary_weight, weight);
  free_message(record);
}

static void begin(struct rig *r, Model__DeployStrategy strategy, uint64_t broken) {
  rig_put_node(r, "n1", true, 1 << 30, 0);
  put_revision(r, 1, strategy);
  want(r, 1, 0, 6);
  run_cluster(r, 0);
  assert_running(r, 6, 0); /* the first revision has none to run beside */
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 0);
  put_revision(r, 2, strategy);
  want(r, 2, 0, 6);
  run_cluster(r, broken);
}

static void waits_to_be_promoted(void **state) {
  struct rig *r = *state;
  begin(r, MODEL__DEPLOY_STRATEGY__CANARY, 0);
  assert_running(r, 6, 2); /* 20 % of 6, rounded up */
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 20);
  r->now += 3600000;
  run_cluster(r, 0);
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 20);
  want(r, 2, 0, 3); /* scaled */
  run_cluster(r, 0);
  assert_running(r, 3, 1);
  want(r, 2, 2, 3);
  run_cluster(r, 0);
  assert_running(r, 0, 3);
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 0);
}

static void is_withdrawn_by_a_rollback(void **state) {
  struct rig *r = *state;
  begin(r, MODEL__DEPLOY_STRATEGY__CANARY, 0);
  want(r, 1, 1, 6);
  run_cluster(r, 0);
  assert_running(r, 6, 0);
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 0);
}

static void fails_when_it_never_serves(void **state) {
  struct rig *r = *state;
  begin(r, MODEL__DEPLOY_STRATEGY__CANARY, 2);
  assert_running(r, 6, 2);
  r->now += 60000;
  run_cluster(r, 2);
  assert_running(r, 6, 0);
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK, 0);
}

static void goes_from_step_to_step(void **state) {
  struct rig *r = *state;
  begin(r, MODEL__DEPLOY_STRATEGY__CANARY, 0);
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 20);
  Model__Service m = MODEL__SERVICE__INIT;
  PB_SET(&m, revision, 2);
  PB_SET(&m, generation, 1);
  PB_SET(&m, replicas, 6);
  PB_SET(&m, stepped_revision, 2);
  PB_SET(&m, canary_step, 1);
  rig_put_service(r, SERVICE, &m);
  run_cluster(r, 0);
  assert_running(r, 6, 3);
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 50);
  PB_SET(&m, withdrawn_revision, 2);
  m.withdrawn_reason = text("12 % of its requests failed");
  rig_put_service(r, SERVICE, &m);
  run_cluster(r, 0);
  assert_running(r, 6, 0);
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK, 0);
}

static void assert_idle(const struct rig *r, uint64_t revision, bool kept) {
  Model__Rollout *record = rig_get(r, &model__rollout__descriptor, "/rollouts/shop/" SERVICE);
  assert_non_null(record);
  assert_int_equal(record->idle_revision, revision);
  assert_int_equal(record->kept_until_ms != 0, kept);
  free_message(record);
}

static void switches_at_once_and_back(void **state) {
  struct rig *r = *state;
  begin(r, MODEL__DEPLOY_STRATEGY__BLUE_GREEN, 2);
  assert_running(r, 6, 6);
  assert_idle(r, 2, false); /* it is not ready */
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 0);
  for (uint64_t number = 7; number <= 12; number++)
    rig_put_running(r, SERVICE, number, "n1");
  run_cluster(r, 0);
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 0);
  assert_running(r, 6, 6);
  assert_idle(r, 1, true);
  want(r, 1, 1, 6); /* a rollback: the old instances take over in the step that ends the new ones */
  rig_run(r);
  assert_idle(r, 2, true);
  run_cluster(r, 0);
  assert_running(r, 6, 0);
  assert_idle(r, 0, false);
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 0);
}

static void ends_the_old_revision_when_its_time_is_over(void **state) {
  struct rig *r = *state;
  begin(r, MODEL__DEPLOY_STRATEGY__BLUE_GREEN, 0);
  assert_running(r, 6, 6);
  assert_idle(r, 1, true);
  r->now += 600000;
  run_cluster(r, 0);
  assert_running(r, 0, 6);
  assert_idle(r, 0, false);
}

static void goes_back_when_the_other_colour_never_serves(void **state) {
  struct rig *r = *state;
  begin(r, MODEL__DEPLOY_STRATEGY__BLUE_GREEN, 2);
  r->now += 60000;
  run_cluster(r, 2);
  assert_running(r, 6, 0);
  assert_rollout(r, MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK, 0);
}

static void assert_stable_history(const struct rig *r, const uint64_t *revisions, size_t count) {
  Model__Rollout *record = rig_get(r, &model__rollout__descriptor, "/rollouts/shop/" SERVICE);
  assert_int_equal(record->n_stable_history, count);
  for (size_t i = 0; i < count; i++)
    assert_int_equal(record->stable_history[i], revisions[i]);
  free_message(record);
}

static void complete(struct rig *r, uint64_t revision) {
  put_revision(r, revision, MODEL__DEPLOY_STRATEGY__CANARY);
  want(r, revision, revision, 1);
  run_cluster(r, 0);
}

static void records_only_good_revisions_for_a_rollback(void **state) {
  struct rig *r = *state;
  begin(r, MODEL__DEPLOY_STRATEGY__CANARY, 0); /* revision 2 is never promoted */
  complete(r, 3);
  complete(r, 4);
  assert_stable_history(r, (uint64_t[]){1, 3, 4}, 3);

  complete(r, 3);
  assert_stable_history(r, (uint64_t[]){1, 3}, 2);

  complete(r, 5);
  assert_stable_history(r, (uint64_t[]){1, 3, 5}, 3);
}

static void keeps_the_latest_good_revisions(void **state) {
  (void)state;
  Model__Rollout record = MODEL__ROLLOUT__INIT;
  for (uint64_t revision = 1; revision <= 100; revision++)
    stable_history_set(&record, revision);

  assert_int_equal(record.n_stable_history, STABLE_HISTORY_MAX);
  assert_int_equal(record.stable_history[0], 101 - STABLE_HISTORY_MAX);

  PB_SET(&record, stable_revision, 200); /* as an earlier release does */
  stable_history_set(&record, 201);
  assert_int_equal(record.n_stable_history, 2);
  assert_int_equal(record.stable_history[0], 200);

  stable_history_set(&record, 0); /* a new service of the same name */
  assert_int_equal(record.n_stable_history, 0);
  free(record.stable_history);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(waits_to_be_promoted, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(is_withdrawn_by_a_rollback, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(goes_from_step_to_step, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(switches_at_once_and_back, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(ends_the_old_revision_when_its_time_is_over, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(goes_back_when_the_other_colour_never_serves, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(fails_when_it_never_serves, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(records_only_good_revisions_for_a_rollback, rig_setup, rig_teardown),
      cmocka_unit_test(keeps_the_latest_good_revisions),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
