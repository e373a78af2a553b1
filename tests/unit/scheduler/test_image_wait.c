/* A rollout that stops first keeps its old instances until their nodes have the new images. */
#include "tests/unit/scheduler/core_rig.h"

#include "common/spec/feature_level.h"
#include "common/spec/rollout/image_wait.h"

#define ROLLOUT(name) MODEL__ROLLOUT_STATE__ROLLOUT_##name
#define RUN MODEL__DESIRED__DESIRED_RUN
#define DRAIN MODEL__DESIRED__DESIRED_DRAIN

enum kind { RECREATE, NO_SURGE, VOLUME, MEMBER, SURGE, RELEASE };

static void put_revision(struct rig *r, uint64_t number, enum kind kind) {
  Model__Volume data = MODEL__VOLUME__INIT, *volumes[] = {&data};
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__DeployPolicy deploy = MODEL__DEPLOY_POLICY__INIT;
  PB_SET(&deploy, min_ready_ms, 0);
  PB_SET(&deploy, timeout_ms, 60000);
  PB_SET(&deploy, auto_rollback, false);
  PB_SET(&deploy, strategy, kind == RECREATE ? MODEL__DEPLOY_STRATEGY__RECREATE : MODEL__DEPLOY_STRATEGY__ROLLING);
  PB_SET(&deploy, max_surge, kind != NO_SURGE);
  PB_SET(&deploy, max_unavailable, kind == NO_SURGE);
  PB_SET(&spec, identity, kind == MEMBER);

  char *command[] = {text("migrate")};
  Model__ReleaseStep release = MODEL__RELEASE_STEP__INIT;
  release.command = command;
  release.n_command = 1;
  spec.release = kind == RELEASE && number > 1 ? &release : NULL;

  data.source = text("data");
  data.target = text("/data");
  spec.volumes = volumes;
  spec.n_volumes = kind == VOLUME || kind == RELEASE;
  spec.deploy = &deploy;
  rig_put_revision(r, "db", number, &spec, NOW);
}

static Model__Service service_at(uint64_t revision) {
  Model__Service service = MODEL__SERVICE__INIT;
  PB_SET(&service, revision, revision);
  PB_SET(&service, generation, 1);
  PB_SET(&service, replicas, 1);
  return service;
}

static Model__Service withdrawn(Model__Service service) {
  PB_SET(&service, withdrawn_revision, service.revision);
  service.withdrawn_reason = text("no such tag");
  return service;
}

static void want(struct rig *r, Model__Service service) {
  rig_put_service(r, "db", &service);
  rig_run(r);
}

static void put_node(struct rig *r, bool ready, enum feature_level level) {
  rig_put_node(r, "n1", ready, UINT64_C(1) << 34, 0);
  Model__NodeStatus *status = rig_get(r, &model__node_status__descriptor, KEY_NODE_STATUS "n1");
  PB_SET(status, feature_level, level);
  rig_put(r, KEY_NODE_STATUS "n1", &status->base);
  free_message(status);
}

/* Revision 1 runs, and revision 2 is deployed. */
static void start_rollout(struct rig *r, enum kind kind, enum feature_level level) {
  put_node(r, true, level);
  rig_put_volume(r, "data", "n1", MODEL__VOLUME_STATE__VOLUME_READY);
  put_revision(r, 1, kind);
  put_revision(r, 2, kind);
  want(r, service_at(1));
  rig_put_running(r, "db", 1, "n1");
  rig_run(r);
  want(r, service_at(2));
}

static void assert_state(const struct rig *r, Model__RolloutState state, Model__Desired of_old_instance) {
  assert_int_equal(rig_service(r, "db")->rollout->state, state);
  assert_int_equal(rig_instance(r, "db", 1)->record->desired, of_old_instance);
}

static bool waits(const struct rig *r) {
  return image_wait_is_open(rig_service(r, "db")->record, rig_service(r, "db")->rollout);
}

static void the_old_instance_stays_until_the_image_is_there(void **state) {
  for (enum kind kind = RECREATE; kind <= MEMBER; kind++) {
    rig_teardown(state);
    rig_setup(state);
    struct rig *r = *state;
    start_rollout(r, kind, FEATURE_LEVEL_CURRENT);
    assert_true(waits(r));
    assert_state(r, ROLLOUT(PROGRESSING), RUN);
    assert_null(rig_instance(r, "db", 2));

    Model__Service service = service_at(2);
    PB_SET(&service, stepped_revision, 2);
    want(r, service);
    assert_state(r, ROLLOUT(PROGRESSING), DRAIN);
  }
}

static void a_crashed_instance_restarts_until_the_image_is_there(void **state) {
  for (enum kind kind = RECREATE; kind <= MEMBER; kind++) {
    rig_teardown(state);
    rig_setup(state);
    struct rig *r = *state;
    start_rollout(r, kind, FEATURE_LEVEL_CURRENT);

    Model__InstanceStatus crashed = *sched_instance_status(rig_instance(r, "db", 1));
    PB_SET(&crashed, phase, MODEL__PHASE__PHASE_BACKOFF);
    PB_SET(&crashed, ready, false);
    PB_SET(&crashed, restarts, 10);
    rig_put_instance_status(r, "db", &crashed);
    rig_run(r);
    r->now += 30000;
    rig_run(r);
    assert_true(waits(r));
    assert_state(r, ROLLOUT(PROGRESSING), RUN);

    Model__Service service = service_at(2);
    PB_SET(&service, stepped_revision, 2);
    want(r, service);
    assert_state(r, ROLLOUT(PROGRESSING), MODEL__DESIRED__DESIRED_STOP);
  }
}

static void a_lost_instance_fails_over_during_the_wait(void **state) {
  struct rig *r = *state;
  start_rollout(r, RECREATE, FEATURE_LEVEL_CURRENT);

  put_node(r, false, FEATURE_LEVEL_CURRENT);
  rig_run(r);
  assert_false(waits(r));
  assert_non_null(rig_instance(r, "db", 2));

  put_node(r, true, FEATURE_LEVEL_CURRENT); /* it returns before the replacement has a node */
  rig_run(r);
  assert_true(waits(r));
  assert_null(rig_instance(r, "db", 2));
}

static void a_failed_pull_leaves_the_old_instance(void **state) {
  struct rig *r = *state;
  start_rollout(r, VOLUME, FEATURE_LEVEL_CURRENT);

  want(r, withdrawn(service_at(2)));
  assert_state(r, ROLLOUT(ROLLED_BACK), RUN);
  assert_string_equal(rig_service(r, "db")->rollout->reason, "no such tag");
}

static void a_failed_pull_does_not_wait_for_the_release_command(void **state) {
  struct rig *r = *state;
  start_rollout(r, RELEASE, FEATURE_LEVEL_CURRENT);
  assert_false(waits(r));

  want(r, withdrawn(service_at(2)));
  assert_state(r, ROLLOUT(ROLLED_BACK), RUN);
  assert_string_equal(rig_service(r, "db")->rollout->reason, "no such tag");
}

static void a_failed_pull_does_not_wait_for_an_unready_old_instance(void **state) {
  struct rig *r = *state;
  start_rollout(r, VOLUME, FEATURE_LEVEL_CURRENT);

  Model__InstanceStatus unready = *sched_instance_status(rig_instance(r, "db", 1));
  PB_SET(&unready, ready, false);
  rig_put_instance_status(r, "db", &unready);

  want(r, withdrawn(service_at(2)));
  assert_state(r, ROLLOUT(ROLLED_BACK), RUN);
  assert_string_equal(rig_service(r, "db")->rollout->reason, "no such tag");
}

static void a_failed_pull_waits_until_new_instances_are_replaced(void **state) {
  struct rig *r = *state;
  start_rollout(r, NO_SURGE, FEATURE_LEVEL_CURRENT);

  Model__Service service = service_at(2);
  PB_SET(&service, replicas, 2);
  want(r, service);
  assert_int_equal(rig_instance(r, "db", 2)->record->revision, 2);

  want(r, withdrawn(service));
  assert_state(r, ROLLOUT(ROLLING_BACK), RUN);
}

static void a_timeout_leaves_the_old_instance(void **state) {
  struct rig *r = *state;
  start_rollout(r, VOLUME, FEATURE_LEVEL_CURRENT);

  r->now += 60000;
  rig_run(r);
  assert_state(r, ROLLOUT(ROLLED_BACK), RUN);
  assert_string_equal(rig_service(r, "db")->rollout->reason, "no progress for 60 s: " IMAGE_WAIT_PHASE);
}

static void a_first_build_does_not_time_out(void **state) {
  struct rig *r = *state;
  char key[KEY_MAX];
  start_rollout(r, VOLUME, FEATURE_LEVEL_CURRENT);

  key_numbered(key, KEY_REVISIONS, "shop", "db", 2);
  Model__Revision *revision = rig_get(r, &model__revision__descriptor, key);
  revision->spec->image[0] = 0;
  revision->spec->build = pb_new(&model__service_build__descriptor);
  PB_SET(revision, number, 3);
  key_numbered(key, KEY_REVISIONS, "shop", "db", 3);
  rig_put(r, key, &revision->base);
  free_message(revision);
  want(r, service_at(3));

  r->now += 600000;
  rig_run(r);
  assert_state(r, ROLLOUT(PROGRESSING), RUN);
  assert_true(rig_service(r, "db")->rollout->held);
}

static void an_earlier_agent_is_not_waited_for(void **state) {
  start_rollout(*state, VOLUME, FEATURE_LEVEL_NONE);
  assert_state(*state, ROLLOUT(PROGRESSING), DRAIN);
}

static void a_rollout_that_starts_first_does_not_wait(void **state) {
  start_rollout(*state, SURGE, FEATURE_LEVEL_CURRENT);
  assert_false(waits(*state));
  assert_non_null(rig_instance(*state, "db", 2));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(the_old_instance_stays_until_the_image_is_there),
      TEST(a_crashed_instance_restarts_until_the_image_is_there),
      TEST(a_lost_instance_fails_over_during_the_wait),
      TEST(a_failed_pull_leaves_the_old_instance),
      TEST(a_failed_pull_does_not_wait_for_the_release_command),
      TEST(a_failed_pull_does_not_wait_for_an_unready_old_instance),
      TEST(a_failed_pull_waits_until_new_instances_are_replaced),
      TEST(a_timeout_leaves_the_old_instance),
      TEST(a_first_build_does_not_time_out),
      TEST(an_earlier_agent_is_not_waited_for),
      TEST(a_rollout_that_starts_first_does_not_wait),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
