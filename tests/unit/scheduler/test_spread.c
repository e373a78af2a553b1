/* Where services without reservations go, and that they stay there: the scheduler's core with instantly ready instances. */
#include "tests/unit/scheduler/core_rig.h"

#define GIB (UINT64_C(1) << 30)
#define NODES 3
#define SERVICES 30

static const char *const nodes[NODES] = {"n1", "n2", "n3"};

static int setup(void **state) {
  struct rig *r = malloc(sizeof *r);
  rig_init(r, NOW, 4096);
  rig_begin(r, 0);
  for (int i = 0; i < NODES; i++)
    rig_put_node(r, nodes[i], true, 4 * GIB, 0);
  rig_put_volume(r, "unused", "n1", MODEL__VOLUME_STATE__VOLUME_READY);
  *state = r;
  return 0;
}

static void set_usage(struct rig *r, const char *node, uint32_t memory_percent, uint32_t cpu_percent) {
  char key[KEY_MAX];
  key_named(key, KEY_NODE_STATUS, node);
  Model__NodeStatus *status = rig_get(r, &model__node_status__descriptor, key);
  PB_SET(status, memory_percent, memory_percent);
  PB_SET(status, cpu_percent, cpu_percent);
  PB_SET(status, memory_high_since_ms, memory_percent > 85 ? NOW : 0);
  rig_put(r, key, &status->base);
  free_message(status);
}

static const char *name_of(int service) {
  static char name[16];
  snprintf(name, sizeof name, "s%02d", service);
  return name;
}

static void put_service(struct rig *r, const char *name, uint64_t revision, uint64_t generation, uint32_t replicas) {
  Model__Service service = MODEL__SERVICE__INIT;
  service.project = text("shop");
  service.name = text(name);
  PB_SET(&service, revision, revision);
  PB_SET(&service, generation, generation);
  PB_SET(&service, replicas, replicas);
  rig_put_service(r, name, &service);
}

static void deploy(struct rig *r, const char *name, uint64_t revision, Model__ServiceSpec spec) {
  rig_put_revision(r, name, revision, &spec, 0);
  put_service(r, name, revision, 1, 1);
}

static void deploy_plain(struct rig *r, int from, int to) {
  for (int i = from; i < to; i++)
    deploy(r, name_of(i), 1, (Model__ServiceSpec)MODEL__SERVICE_SPEC__INIT);
}

/* Plays agents and proxies for one instance. */
static void follow(struct rig *r, const Model__Instance *instance) {
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCE_STATUS, "shop", instance->service, instance->number);
  if (instance->desired == MODEL__DESIRED__DESIRED_STOP)
    rig_delete(r, key);
  else if (*PB_STR(instance->node) && !rig_find(r, key))
    rig_put_running(r, instance->service, instance->number, instance->node);
}

/* Runs for ten minutes. A new scheduler takes over after each step, so it can rely only on what is stored. */
static void run_to_rest(struct rig *r, bool restarts) {
  for (int step = 0; step < 30; step++, r->now += 20000) {
    rig_run(r);
    for (size_t i = 0; i < r->count; i++) {
      if (!has_prefix(r->records[i].key, KEY_INSTANCES))
        continue;
      Model__Instance *instance = rig_get(r, &model__instance__descriptor, r->records[i].key);
      follow(r, instance);
      free_message(instance);
    }

    rig_run(r);
    if (restarts)
      rig_begin(r, 0);
  }
}

static uint32_t count_on(const struct rig *r, const char *node) {
  return place_node_find(&sched_core_state(r->core)->nodes, node)->instances;
}

static const struct sched_instance *only_instance(const struct rig *r, const char *name) {
  const struct sched_service *service = rig_service(r, name);
  assert_int_equal(service->instance_count, 1);
  return service->instances[0];
}

static void assert_counts(const struct rig *r, uint32_t n1, uint32_t n2, uint32_t n3) {
  assert_int_equal(count_on(r, "n1"), n1);
  assert_int_equal(count_on(r, "n2"), n2);
  assert_int_equal(count_on(r, "n3"), n3);
}

static void a_burst_is_spread_evenly_despite_small_differences(void **state) {
  struct rig *r = *state;
  set_usage(r, "n1", 24, 15);
  set_usage(r, "n2", 15, 0);
  deploy_plain(r, 0, SERVICES);
  rig_run(r);
  assert_counts(r, 10, 10, 10);
  assert_string_equal(only_instance(r, "s00")->record->verdicts[0]->reason, "most headroom: 0 instances, 24% memory and 15% CPU in use");
}

static void volumes_are_spread_when_every_third_service_has_one(void **state) {
  struct rig *r = *state;
  uint32_t volumes[NODES] = {0};
  for (int i = 0; i < SERVICES; i++) {
    Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
    Model__Volume volume = MODEL__VOLUME__INIT;
    volume.source = text(name_of(i));
    volume.target = text("/data");
    spec.volumes = (Model__Volume *[]){&volume};
    spec.n_volumes = i % 3 == 0;
    deploy(r, name_of(i), 1, spec);
  }

  rig_run(r);
  for (int i = 0; i < SERVICES; i += 3)
    volumes[only_instance(r, name_of(i))->counted->index]++;
  for (int i = 0; i < NODES; i++) {
    assert_in_range(volumes[i], 3, 4);
    assert_in_range(count_on(r, nodes[i]), 9, 11);
  }
}

static void busy_nodes_get_less_and_full_ones_nothing(void **state) {
  struct rig *r = *state;
  set_usage(r, "n1", 92, 0);
  set_usage(r, "n2", 20, 90);
  set_usage(r, "n3", 20, 0);
  deploy_plain(r, 0, SERVICES);
  rig_run(r);
  assert_counts(r, 0, 7, 23);
}

static void a_lost_nodes_instances_go_to_all_others(void **state) {
  struct rig *r = *state;
  deploy_plain(r, 0, SERVICES);
  run_to_rest(r, false);
  rig_put_node_status(r, "n1", false, 4 * GIB, r->now);
  run_to_rest(r, false);
  assert_int_equal(count_on(r, "n2"), 15);
  assert_int_equal(count_on(r, "n3"), 15);
}

static void reservations_are_still_packed(void **state) {
  struct rig *r = *state;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__Resources resources = MODEL__RESOURCES__INIT;
  PB_SET(&resources, memory, GIB);
  spec.resources = &resources;
  for (int i = 0; i < 6; i++)
    deploy(r, name_of(i), 1, spec);
  rig_run(r);
  assert_counts(r, 4, 2, 0);
}

/* Leaves n2 with three instances, "web" among them, and the other nodes empty. */
static void crowd_n2(struct rig *r, Model__ServiceSpec web) {
  set_usage(r, "n1", 95, 0);
  set_usage(r, "n2", 20, 0);
  set_usage(r, "n3", 95, 0);
  deploy_plain(r, 0, 2);
  deploy(r, "web", 1, web);
  run_to_rest(r, false);

  set_usage(r, "n1", 10, 0);
  set_usage(r, "n3", 10, 0);
  assert_counts(r, 0, 3, 0);
}

static void a_new_scheduler_and_new_usage_write_nothing(void **state) {
  struct rig *r = *state;
  crowd_n2(r, (Model__ServiceSpec)MODEL__SERVICE_SPEC__INIT);
  rig_begin(r, 0);
  set_usage(r, "n2", 95, 100);
  assert_int_equal(rig_decide(r, 0, NULL), 0);
  assert_int_equal(r->actions.count, 0);
}

static void stays_through_rollout_restart_and_pause(struct rig *r, Model__ServiceSpec spec) {
  crowd_n2(r, spec);

  deploy(r, "web", 2, spec);
  run_to_rest(r, true);
  assert_int_equal(only_instance(r, "web")->record->revision, 2);
  assert_counts(r, 0, 3, 0);

  put_service(r, "web", 2, 2, 1);
  run_to_rest(r, true);
  assert_int_equal(only_instance(r, "web")->record->generation, 2);
  assert_counts(r, 0, 3, 0);

  put_service(r, "web", 2, 2, 0);
  run_to_rest(r, true);
  assert_counts(r, 0, 2, 0);
  put_service(r, "web", 2, 2, 1);
  run_to_rest(r, true);
  assert_counts(r, 0, 3, 0);
  assert_int_equal(rig_service(r, "web")->rollout->n_vacated_nodes, 0);
}

static void a_start_first_service_stays_on_its_node(void **state) {
  stays_through_rollout_restart_and_pause(*state, (Model__ServiceSpec)MODEL__SERVICE_SPEC__INIT);
}

static void a_stop_first_service_stays_on_its_node(void **state) {
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  PB_SET(&spec, port, 80);
  PB_SET(&spec, host_port, 8080);
  stays_through_rollout_restart_and_pause(*state, spec);
}

static void a_rollout_leaves_a_node_under_memory_pressure(void **state) {
  struct rig *r = *state;
  const Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  crowd_n2(r, spec);
  set_usage(r, "n2", 88, 0);
  deploy(r, "web", 2, spec);
  run_to_rest(r, false);
  assert_counts(r, 1, 2, 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_burst_is_spread_evenly_despite_small_differences, setup, rig_teardown),
      cmocka_unit_test_setup_teardown(volumes_are_spread_when_every_third_service_has_one, setup, rig_teardown),
      cmocka_unit_test_setup_teardown(busy_nodes_get_less_and_full_ones_nothing, setup, rig_teardown),
      cmocka_unit_test_setup_teardown(a_lost_nodes_instances_go_to_all_others, setup, rig_teardown),
      cmocka_unit_test_setup_teardown(reservations_are_still_packed, setup, rig_teardown),
      cmocka_unit_test_setup_teardown(a_new_scheduler_and_new_usage_write_nothing, setup, rig_teardown),
      cmocka_unit_test_setup_teardown(a_start_first_service_stays_on_its_node, setup, rig_teardown),
      cmocka_unit_test_setup_teardown(a_stop_first_service_stays_on_its_node, setup, rig_teardown),
      cmocka_unit_test_setup_teardown(a_rollout_leaves_a_node_under_memory_pressure, setup, rig_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
