/* Instances go only to nodes on which their images run. */
#include "tests/unit/scheduler/core_rig.h"

static void put_node(struct rig *r, const char *name, const char *machine) {
  char key[KEY_MAX];
  rig_put_node(r, name, true, UINT64_C(8) << 30, 0);
  key_named(key, KEY_NODE_STATUS, name);
  Model__NodeStatus *status = rig_get(r, &model__node_status__descriptor, key);
  status->arch = strdup(machine);
  rig_put(r, key, &status->base);
  free_message(status);
}

static void put_service(struct rig *r, const char *name, uint32_t replicas, bool with_volume) {
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__Service service = MODEL__SERVICE__INIT;
  Model__Volume volume = MODEL__VOLUME__INIT, *volumes = &volume;
  Model__StorageState storage = MODEL__STORAGE_STATE__INIT;
  PB_SET(&storage, recorded_ms, NOW);
  rig_put(r, KEY_STORAGE, &storage.base);
  volume.source = text("data");
  volume.target = text("/data");
  spec.volumes = &volumes;
  spec.n_volumes = with_volume;
  rig_put_revision(r, name, 1, &spec, 0);
  PB_SET(&service, revision, 1);
  PB_SET(&service, replicas, replicas);
  rig_put_service(r, name, &service);
}

/* architecture NULL: any. */
static void look_up(struct rig *r, const char *name, const char *architecture, const char *error) {
  char key[KEY_MAX], *list = text(architecture);
  Model__ImagePlatforms platforms = MODEL__IMAGE_PLATFORMS__INIT;
  key_numbered(key, KEY_REVISIONS, "shop", name, 1);
  Model__Revision *stored = rig_get(r, &model__revision__descriptor, key), revision = *stored;
  PB_SET(&platforms, known, architecture != NULL);
  platforms.architectures = &list;
  platforms.n_architectures = platforms.known;
  platforms.error = text(error);
  revision.platforms = &platforms;
  rig_put(r, key, &revision.base);
  free_message(stored);
  rig_run(r);
}

static const Model__Instance *instance(const struct rig *r, const char *service, uint64_t number) {
  const struct sched_instance *i = rig_instance(r, service, number);
  assert_non_null(i);
  return i->record;
}

static int mixed(void **state) {
  int rc = rig_setup(state);
  put_node(*state, "a", "aarch64");
  put_node(*state, "x", "x86_64");
  return rc;
}

static void instances_wait_for_the_lookup_and_follow_it(void **state) {
  struct rig *r = *state;
  put_service(r, "web", 2, false);
  rig_run(r);
  assert_string_equal(instance(r, "web", 1)->reason, "waiting for image architecture detection");
  look_up(r, "web", "amd64", NULL);
  assert_string_equal(instance(r, "web", 1)->node, "x");
  assert_string_equal(instance(r, "web", 2)->node, "x");
  assert_string_equal(instance(r, "web", 1)->verdicts[1]->reason, "architecture: the image is for amd64, the node is arm64");
}

static void it_is_pending_until_a_node_fits(void **state) {
  struct rig *r = *state;
  put_service(r, "web", 1, false);
  look_up(r, "web", "riscv64", NULL);
  assert_string_equal(instance(r, "web", 1)->reason, "none of 2 nodes fits: architecture (2)");
  put_node(r, "r", "riscv64");
  rig_run(r);
  assert_string_equal(instance(r, "web", 1)->node, "r");
}

static void one_architecture_needs_no_lookup(void **state) {
  struct rig *r = *state;
  put_service(r, "web", 1, false);
  rig_run(r);
  rig_delete(r, KEY_NODES "a");
  rig_delete(r, KEY_NODE_STATUS "a");
  rig_run(r);
  assert_string_equal(instance(r, "web", 1)->node, "x");
}

static void after_a_failed_lookup_only_a_new_volume_waits(void **state) {
  struct rig *r = *state;
  put_service(r, "web", 1, false);
  put_service(r, "db", 1, true);
  look_up(r, "web", NULL, "no answer");
  look_up(r, "db", NULL, "no answer");
  assert_string_equal(instance(r, "web", 1)->node, "a");
  assert_non_null(strstr(instance(r, "db", 1)->reason, "unknown: no answer"));
  Model__InstanceStatus failed = MODEL__INSTANCE_STATUS__INIT;
  failed.node = text("a");
  PB_SET(&failed, number, 1);
  PB_SET(&failed, epoch, 1);
  PB_SET(&failed, phase, MODEL__PHASE__PHASE_FAILED);
  rig_put_instance_status(r, "web", &failed);
  look_up(r, "web", "amd64", NULL);
  assert_string_equal(instance(r, "web", 2)->node, "x");
}

static void a_new_volume_goes_where_all_its_users_run(void **state) {
  struct rig *r = *state;
  put_service(r, "any", 1, true);
  put_service(r, "only", 1, true);
  look_up(r, "any", NULL, NULL);
  assert_string_equal(PB_STR(instance(r, "any", 1)->node), "");
  look_up(r, "only", "amd64", NULL);
  assert_string_equal(instance(r, "any", 1)->node, "x");
  assert_string_equal(instance(r, "only", 1)->node, "x");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(instances_wait_for_the_lookup_and_follow_it, mixed, rig_teardown),
      cmocka_unit_test_setup_teardown(it_is_pending_until_a_node_fits, mixed, rig_teardown),
      cmocka_unit_test_setup_teardown(one_architecture_needs_no_lookup, mixed, rig_teardown),
      cmocka_unit_test_setup_teardown(after_a_failed_lookup_only_a_new_volume_waits, mixed, rig_teardown),
      cmocka_unit_test_setup_teardown(a_new_volume_goes_where_all_its_users_run, mixed, rig_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
