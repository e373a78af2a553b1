/* The numbers of Compose replicas through replacements, rollouts and scaling. */
#include "common/cleanup.h"
#include "tests/unit/scheduler/core_rig.h"

static void deploy(struct rig *r, uint64_t revision, uint32_t replicas) {
  Model__ComposeRules compose = MODEL__COMPOSE_RULES__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.compose = &compose;
  rig_put_node(r, "n1", true, UINT64_C(64) << 30, 0);
  rig_put_revision(r, "web", revision, &spec, 0);

  Model__Service service = MODEL__SERVICE__INIT;
  PB_SET(&service, revision, revision);
  PB_SET(&service, replicas, replicas);
  rig_put_service(r, "web", &service);

  struct err err;
  assert_int_equal(rig_decide(r, 0, &err), 0);
  assert_null(rig_changed_twice(r));

  rig_begin(r, 0); /* a new scheduler has only the stored numbers */
  rig_run(r);
}

static void make_available(struct rig *r, uint64_t first, uint64_t last) {
  for (uint64_t number = first; number <= last; number++)
    rig_put_running(r, "web", number, "n1");
  rig_run(r);

  r->now += 10000;
  rig_run(r);
}

/* Returns 0 for a terminated instance. */
static uint32_t replica_of(const struct rig *r, uint64_t number) {
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCES, "shop", "web", number);
  AUTO_PB Model__Instance *stored = rig_get(r, &model__instance__descriptor, key);
  return stored && stored->desired == MODEL__DESIRED__DESIRED_RUN ? stored->replica : 0;
}

static void a_replacement_and_scaling_down_rename_no_replica(void **state) {
  struct rig *r = *state;
  deploy(r, 1, 3);
  make_available(r, 1, 3);

  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCES, "shop", "web", 1);
  rig_delete(r, key);
  rig_run(r);
  make_available(r, 4, 4);
  assert_int_equal(replica_of(r, 4), 1);
  assert_int_equal(replica_of(r, 3), 3);

  deploy(r, 1, 2);
  make_available(r, 4, 4);
  assert_int_equal(replica_of(r, 4), 1);
  assert_int_equal(replica_of(r, 2), 2);
  assert_int_equal(replica_of(r, 3), 0);
}

static void a_rollout_hands_over_one_number_at_a_time(void **state) {
  struct rig *r = *state;
  deploy(r, 1, 2);
  make_available(r, 1, 2);

  deploy(r, 2, 2);
  assert_int_equal(replica_of(r, 1), 1);
  assert_int_equal(replica_of(r, 3), 0);

  make_available(r, 3, 3);
  assert_int_equal(replica_of(r, 3), 1);
  assert_int_equal(replica_of(r, 2), 2);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_replacement_and_scaling_down_rename_no_replica, rig_setup, rig_teardown),
      cmocka_unit_test_setup_teardown(a_rollout_hands_over_one_number_at_a_time, rig_setup, rig_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
