/* The instance that runs restore_hook belongs to one restore. Loaders of other restores neither replace it nor keep it running. */
#include "tests/unit/scheduler/core_rig.h"

#define PHASE(name) MODEL__VOLUME_PHASE__VOLUME_PHASE_##name
#define RUN MODEL__DESIRED__DESIRED_RUN
#define MEMORY (UINT64_C(1) << 30)

enum kind { SINGLE, PER_NODE, MEMBERS };

struct volume {
  const char *slot, *home;
  uint32_t member;
};

static const struct volume plain = {"", "a", 0};

/* operation NULL: the volume is ready. */
static void put_volume(struct rig *r, const struct volume *volume, Model__VolumeOperation *operation) {
  Model__VolumeCopy copy = MODEL__VOLUME_COPY__INIT, *copies[] = {&copy};
  copy.node = text(volume->home);

  Model__VolumeRecord record = MODEL__VOLUME_RECORD__INIT;
  record.project = text("shop");
  record.name = text("data");
  record.copies = copies;
  record.n_copies = 1;
  record.operation = operation;
  PB_SET(&record, member, volume->member);
  PB_SET(&record, state, operation ? MODEL__VOLUME_STATE__VOLUME_RESTORING : MODEL__VOLUME_STATE__VOLUME_READY);

  char key[KEY_MAX];
  snprintf(key, sizeof key, KEY_VOLUMES "shop/data%s%s", *volume->slot ? "@" : "", volume->slot);
  rig_put(r, key, &record.base);
}

static void restore(struct rig *r, const struct volume *volume, const char *node, Model__VolumePhase phase) {
  Model__VolumeOperation operation = MODEL__VOLUME_OPERATION__INIT;
  operation.node = text(node);
  operation.loader = text("db");
  PB_SET(&operation, work, MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE);
  PB_SET(&operation, phase, phase);
  put_volume(r, volume, &operation);
}

static void deploy(struct rig *r, enum kind kind, uint32_t replicas, bool stopped) {
  Model__StorageState storage = MODEL__STORAGE_STATE__INIT;
  PB_SET(&storage, recorded_ms, 1);
  rig_put(r, KEY_STORAGE, &storage.base);
  for (const char *name = "abc"; *name; name++)
    rig_put_node(r, (char[]){*name, 0}, true, MEMORY, 0);

  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__Volume volume = MODEL__VOLUME__INIT, *volumes[] = {&volume};
  volume.source = text("data");
  spec.volumes = volumes;
  spec.n_volumes = 1;
  spec.has_identity = spec.identity = kind == MEMBERS;
  rig_put_revision(r, "db", 1, &spec, 0);

  Model__Service service = MODEL__SERVICE__INIT;
  PB_SET(&service, revision, 1);
  PB_SET(&service, replicas, replicas);
  PB_SET(&service, stopped, stopped);
  if (kind == PER_NODE)
    PB_SET(&service, replicas_mode, MODEL__REPLICAS_MODE__REPLICAS_PER_NODE);
  rig_put_service(r, "db", &service);
  rig_run(r);
}

/* The number of the loader that is to run on the node; 0: none. No other instance may run there. */
static uint64_t loader_on(struct rig *r, const char *node) {
  const struct sched_service *service = rig_service(r, "db");
  uint64_t number = 0;

  for (size_t i = 0; i < service->instance_count; i++) {
    const Model__Instance *instance = service->instances[i]->record;
    if (!instance || instance->desired != RUN || strcmp(instance->node, node) != 0)
      continue;

    assert_true(instance->loading);
    assert_int_equal(number, 0);
    number = instance->number;
  }
  return number;
}

static uint64_t start_loader(struct rig *r, const char *node) {
  uint64_t number = loader_on(r, node);
  assert_int_not_equal(number, 0);

  rig_put_running(r, "db", number, node);
  rig_run(r);
  return number;
}

static void set_reachable(struct rig *r, const char *node, bool reachable) {
  rig_put_node_status(r, node, reachable, MEMORY, r->now);
  rig_run(r);
}

/* A restore loses its node while it loads, and fails. */
static void lose_loader(struct rig *r, const struct volume *volume, const char *node) {
  restore(r, volume, node, PHASE(LOAD));
  deploy(r, volume->member ? MEMBERS : SINGLE, 1, false);
  start_loader(r, node);

  set_reachable(r, node, false);
  put_volume(r, volume, NULL);
  rig_run(r);
}

static void restore_on_c_without_a(struct rig *r, const struct volume *volume) {
  lose_loader(r, volume, "a");

  restore(r, volume, "c", PHASE(STOP));
  rig_run(r);
  assert_int_equal(loader_on(r, "c"), 0);

  restore(r, volume, "c", PHASE(LOAD));
  rig_run(r);
  assert_int_not_equal(loader_on(r, "c"), 0);
}

static void a_loader_on_a_lost_node_does_not_block_the_next_restore(void **state) {
  restore_on_c_without_a(*state, &plain);
}

static void a_loader_on_a_lost_node_does_not_block_its_member(void **state) {
  restore_on_c_without_a(*state, &(struct volume){"1", "a", 1});
}

static void an_earlier_loader_stops_when_its_node_returns(void **state) {
  struct rig *r = *state;
  restore(r, &plain, "b", PHASE(LOAD));
  deploy(r, SINGLE, 1, false);
  start_loader(r, "b");

  /* The scheduler does not run between the two restores. */
  rig_put_node_status(r, "b", false, MEMORY, r->now);
  restore(r, &plain, "c", PHASE(LOAD));
  rig_run(r);
  uint64_t loader = loader_on(r, "c");
  assert_int_not_equal(loader, 0);

  set_reachable(r, "b", true);
  assert_int_equal(loader_on(r, "b"), 0);
  assert_int_equal(loader_on(r, "c"), loader);
}

static void a_restore_has_only_one_loader(void **state) {
  struct rig *r = *state;
  restore(r, &plain, "a", PHASE(LOAD));
  deploy(r, SINGLE, 2, false);

  uint64_t loader = start_loader(r, "a");
  assert_int_equal(loader_on(r, "a"), loader);
}

/* The restore on b loads first, although the slot on a sorts before it. */
static void load_in_turn(struct rig *r, enum kind kind, bool stopped) {
  const struct volume on_a = kind == MEMBERS ? (struct volume){"1", "a", 1} : (struct volume){"a", "a", 0};
  const struct volume on_b = kind == MEMBERS ? (struct volume){"2", "b", 2} : (struct volume){"b", "b", 0};
  restore(r, &on_a, "a", PHASE(FINISH));
  restore(r, &on_b, "b", PHASE(LOAD));
  deploy(r, kind, kind == MEMBERS ? 2 : 3, stopped);
  uint64_t first = start_loader(r, "b");

  restore(r, &on_a, "a", PHASE(LOAD));
  rig_run(r);
  assert_int_equal(loader_on(r, "b"), first);
  assert_int_equal(loader_on(r, "a"), 0);

  restore(r, &on_b, "b", PHASE(UNLOAD));
  rig_run(r);
  assert_int_equal(loader_on(r, "b"), 0);
  assert_int_not_equal(loader_on(r, "a"), 0);
}

static void members_load_in_turn(void **state) {
  load_in_turn(*state, MEMBERS, false);
}

static void members_of_a_stopped_service_load_in_turn(void **state) {
  load_in_turn(*state, MEMBERS, true);
}

static void nodes_of_a_per_node_service_load_in_turn(void **state) {
  load_in_turn(*state, PER_NODE, false);
}

#define IN_RIG(test) cmocka_unit_test_setup_teardown(test, rig_setup, rig_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      IN_RIG(a_loader_on_a_lost_node_does_not_block_the_next_restore),
      IN_RIG(a_loader_on_a_lost_node_does_not_block_its_member),
      IN_RIG(an_earlier_loader_stops_when_its_node_returns),
      IN_RIG(a_restore_has_only_one_loader),
      IN_RIG(members_load_in_turn),
      IN_RIG(members_of_a_stopped_service_load_in_turn),
      IN_RIG(nodes_of_a_per_node_service_load_in_turn),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
