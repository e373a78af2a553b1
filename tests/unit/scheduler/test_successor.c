/* A rollout that stops first keeps its old instances while their successors could not start. */
#include "tests/unit/scheduler/core_rig.h"

#include "common/spec/feature_level.h"
#include "common/spec/rollout/image_wait.h"
#include "common/spec/spec.h"

#define STATE(name) MODEL__ROLLOUT_STATE__ROLLOUT_##name
#define TIMEOUT_MS 300000

#define VOLUME "volumes = [\"data:/data\"]\n"
#define RECREATE "deploy.strategy = \"recreate\"\n"
#define NEEDS_DB "depends_on = [\"db\"]\n"
#define MEMORY(size) "resources.memory = \"" size "\"\n"

static const char *const stop_first[] = {VOLUME, RECREATE, "host_port = 8080\nport = 80\n", "identity = true\n",
                                         "deploy = { max_surge = 0, max_unavailable = 1 }\n"};

/* Its images are on the node. */
static Model__Service service_at(uint64_t revision) {
  Model__Service service = MODEL__SERVICE__INIT;
  PB_SET(&service, revision, revision);
  PB_SET(&service, stepped_revision, revision);
  PB_SET(&service, generation, 1);
  PB_SET(&service, replicas, 1);
  return service;
}

static void put_revision(struct rig *r, const char *name, uint64_t revision, const char *keys, const char *more_keys) {
  char toml[400];
  struct spec_set set;
  struct spec_faults faults = {0};
  snprintf(toml, sizeof toml, "[[service]]\nname = \"%s\"\nimage = \"x\"\n%s%s", name, keys, more_keys);
  assert_int_equal(spec_parse_services("f", toml, strlen(toml), "shop", &set, &faults), 0);

  Model__ServiceSpec spec = *set.services[0];
  rig_put_revision(r, name, revision, &spec, NOW);
  spec_set_free(&set);
}

static void want(struct rig *r, const char *name, Model__Service service) {
  rig_put_service(r, name, &service);
  rig_run(r);
}

static void pass(struct rig *r, int64_t ms) {
  r->now += ms;
  rig_run(r);
}

static void serve(struct rig *r, const char *name, uint64_t number) {
  assert_non_null(rig_instance(r, name, number)->counted);
  rig_put_running(r, name, number, "n1");
  rig_run(r);
  pass(r, 5000);
}

static void start(struct rig *r, const char *name, const char *keys, const char *more_keys) {
  put_revision(r, name, 1, keys, more_keys);
  want(r, name, service_at(1));
  serve(r, name, 1);
}

static void update(struct rig *r, const char *name, const char *keys, const char *more_keys) {
  put_revision(r, name, 2, keys, more_keys);
  want(r, name, service_at(2));
}

static bool runs(const struct rig *r, const char *name, uint64_t number) {
  return rig_instance(r, name, number)->record->desired == MODEL__DESIRED__DESIRED_RUN;
}

/* The agent removes the first instance. */
static void finish_stop(struct rig *r, const char *name) {
  char key[KEY_MAX];
  assert_false(runs(r, name, 1));
  key_numbered(key, KEY_INSTANCE_STATUS, "shop", name, 1);
  rig_delete(r, key);
  rig_run(r);
  want(r, name, *rig_service(r, name)->record); /* causes the next step, as the echo of the scheduler's own write would */
}

static const Model__Rollout *rollout_of(const struct rig *r, const char *name) {
  return rig_service(r, name)->rollout;
}

static void stop_db(struct rig *r) {
  Model__Service db = service_at(1);
  PB_SET(&db, stopped, true);
  want(r, "db", db);
}

static void put_node(struct rig *r, uint64_t memory) {
  rig_put_node(r, "n1", true, memory, 0);
  Model__NodeStatus *status = rig_get(r, &model__node_status__descriptor, KEY_NODE_STATUS "n1");
  PB_SET(status, feature_level, FEATURE_LEVEL_CURRENT);
  rig_put(r, KEY_NODE_STATUS "n1", &status->base);
  free_message(status);
}

static int setup(void **state) {
  rig_setup(state);
  put_node(*state, 1 << 30);
  rig_put_volume(*state, "data", "n1", MODEL__VOLUME_STATE__VOLUME_READY);
  return 0;
}

static struct rig *new_rig(void **state) {
  rig_teardown(state);
  setup(state);
  return *state;
}

/* ---- placement ---- */

static void a_revision_that_fits_nowhere_is_rolled_back_without_a_stop(void **state) {
  static const char *const mistakes[] = {MEMORY("512GiB"), "placement.node = \"n9\"\n"};
  for (size_t i = 0; i < sizeof stop_first / sizeof *stop_first; i++)
    for (size_t k = 0; k < 2; k++) {
      struct rig *r = new_rig(state);
      start(r, "web", stop_first[i], "");
      update(r, "web", stop_first[i], mistakes[k]);
      assert_true(runs(r, "web", 1));
      assert_true(has_prefix(rollout_of(r, "web")->phase, "no node fits: n1: "));

      pass(r, TIMEOUT_MS);
      assert_true(runs(r, "web", 1));
      assert_int_equal(rollout_of(r, "web")->state, STATE(ROLLED_BACK));
      assert_true(has_prefix(rollout_of(r, "web")->reason, "no progress for 300 s: no node fits"));
    }
}

static void the_old_resources_count_as_free(void **state) {
  for (size_t i = 0; i < sizeof stop_first / sizeof *stop_first; i++) {
    struct rig *r = new_rig(state);
    start(r, "web", stop_first[i], MEMORY("800MiB"));
    update(r, "web", stop_first[i], MEMORY("900MiB"));
    assert_false(runs(r, "web", 1));
  }
}

static void the_rollout_continues_once_a_node_fits(void **state) {
  struct rig *r = *state;
  start(r, "web", VOLUME, "");
  update(r, "web", VOLUME, MEMORY("2GiB"));
  assert_true(runs(r, "web", 1));

  put_node(r, UINT64_C(4) << 30);
  rig_run(r);
  assert_false(runs(r, "web", 1));
}

static void two_services_can_swap_their_ports(void **state) {
  struct rig *r = *state;
  start(r, "db", "port = 80\n", "host_port = 8080\n");
  start(r, "web", "port = 80\n", "host_port = 8081\n");
  update(r, "db", "port = 80\n", "host_port = 8081\n");
  assert_true(runs(r, "db", 1));

  update(r, "web", "port = 80\n", "host_port = 8080\n");
  assert_false(runs(r, "db", 1) || runs(r, "web", 1));
}

static void a_drain_a_stop_and_a_scale_down_are_not_delayed(void **state) {
  struct rig *r = *state;
  Model__Service web = service_at(1);
  PB_SET(&web, replicas, 2);
  start(r, "web", RECREATE, "");
  want(r, "web", web);
  serve(r, "web", 2);
  update(r, "web", RECREATE, MEMORY("512GiB"));
  assert_true(runs(r, "web", 1) && !runs(r, "web", 2));

  web = service_at(2);
  PB_SET(&web, stopped, true);
  want(r, "web", web);
  assert_false(runs(r, "web", 1));

  r = new_rig(state);
  start(r, "web", RECREATE, "");
  update(r, "web", RECREATE, MEMORY("512GiB"));
  Model__Node node = MODEL__NODE__INIT;
  PB_SET(&node, drain, true);
  rig_put(r, KEY_NODES "n1", &node.base);
  rig_run(r);
  assert_false(runs(r, "web", 1));
}

/* ---- dependencies ---- */

static void the_old_instance_serves_until_the_dependency_is_ready(void **state) {
  for (size_t i = 0; i < sizeof stop_first / sizeof *stop_first; i++) {
    struct rig *r = new_rig(state);
    start(r, "db", "", "");
    start(r, "web", stop_first[i], NEEDS_DB);
    stop_db(r);
    finish_stop(r, "db");
    update(r, "web", stop_first[i], NEEDS_DB);
    assert_true(runs(r, "web", 1));
    assert_string_equal(rollout_of(r, "web")->phase, "waiting for db");

    want(r, "db", service_at(1));
    serve(r, "db", 2);
    assert_false(runs(r, "web", 1));
  }
}

static void a_failed_restart_keeps_the_old_instance(void **state) {
  struct rig *r = *state;
  start(r, "db", "", "");
  start(r, "web", VOLUME, NEEDS_DB);
  stop_db(r);

  Model__Service web = service_at(1);
  PB_SET(&web, generation, 2);
  want(r, "web", web);
  pass(r, TIMEOUT_MS);
  assert_int_equal(rollout_of(r, "web")->state, STATE(FAILED));
  assert_true(runs(r, "web", 1));
}

static void a_client_does_not_overtake_the_image_wait_of_its_dependency(void **state) {
  struct rig *r = *state;
  start(r, "db", RECREATE, "");
  start(r, "web", VOLUME, NEEDS_DB);

  Model__Service db = service_at(2);
  PB_SET(&db, stepped_revision, 1);
  put_revision(r, "db", 2, RECREATE, "deploy.timeout = \"1h\"\n");
  want(r, "db", db);

  Model__Service web = db;
  put_revision(r, "web", 2, VOLUME, NEEDS_DB);
  want(r, "web", web);
  assert_string_equal(rollout_of(r, "web")->phase, IMAGE_WAIT_PHASE); /* an atomic deploy needs this pull before db continues */

  want(r, "web", service_at(2));
  pass(r, 2 * TIMEOUT_MS);
  assert_int_equal(rollout_of(r, "web")->state, STATE(PROGRESSING));

  want(r, "db", service_at(2));
  finish_stop(r, "db");
  assert_true(runs(r, "web", 1));

  serve(r, "db", 2);
  assert_false(runs(r, "web", 1));
}

static void a_client_stops_if_its_dependency_needs_the_room(void **state) {
  struct rig *r = *state;
  start(r, "db", RECREATE, MEMORY("200MiB"));
  start(r, "web", VOLUME NEEDS_DB, MEMORY("700MiB"));
  update(r, "db", RECREATE, MEMORY("700MiB"));
  update(r, "web", VOLUME NEEDS_DB, MEMORY("200MiB"));

  finish_stop(r, "db");
  finish_stop(r, "web");
  serve(r, "db", 2);
  serve(r, "web", 2);
}

static void two_clients_stop_if_either_could_make_room(void **state) {
  struct rig *r = *state;
  start(r, "db", RECREATE, MEMORY("200MiB"));
  start(r, "web", RECREATE NEEDS_DB, MEMORY("400MiB"));
  start(r, "worker", RECREATE NEEDS_DB, MEMORY("400MiB"));
  update(r, "db", RECREATE, MEMORY("500MiB"));
  update(r, "web", RECREATE NEEDS_DB, MEMORY("200MiB"));
  update(r, "worker", RECREATE NEEDS_DB, MEMORY("200MiB"));

  finish_stop(r, "db");
  assert_false(runs(r, "web", 1) && runs(r, "worker", 1));
}

static void a_spared_instance_gets_no_waiting_successor(void **state) {
  struct rig *r = *state;
  start(r, "db", "", "");
  start(r, "web", VOLUME, NEEDS_DB);
  stop_db(r);
  update(r, "web", VOLUME, NEEDS_DB);

  Model__Service web = service_at(2);
  PB_SET(&web, replicas, 2);
  want(r, "web", web);
  assert_non_null(rig_instance(r, "web", 2));

  want(r, "web", service_at(2));
  assert_true(runs(r, "web", 1));
  assert_true(!rig_instance(r, "web", 2) || !rig_instance(r, "web", 2)->record);
}

static void a_restored_service_starts_without_its_deleted_job(void **state) {
  struct rig *r = *state;
  Model__Service web = service_at(1);
  PB_SET(&web, promoted_revision, 1);
  put_revision(r, "web", 1, VOLUME, "depends_on = [\"migrate\"]\n");
  want(r, "web", web);
  serve(r, "web", 1);
}

/* ---- secrets ---- */

static void a_missing_secret_does_not_delay_a_scale_down(void **state) {
  struct rig *r = *state;
  Model__Service web = service_at(1);
  PB_SET(&web, replicas, 2);
  start(r, "web", RECREATE, "");
  want(r, "web", web);
  serve(r, "web", 2);

  PB_SET(&web, revision, 2);
  PB_SET(&web, replicas, 1);
  web.withdrawn_reason = text("secret shop/KEY is missing");
  put_revision(r, "web", 2, RECREATE, "");
  want(r, "web", web);
  assert_true(runs(r, "web", 1) && !runs(r, "web", 2));
}

static void a_scale_down_keeps_the_instance_that_has_its_secrets(void **state) {
  struct rig *r = *state;
  start(r, "web", VOLUME, "");

  Model__Service web = service_at(2);
  PB_SET(&web, stepped_revision, 1);
  PB_SET(&web, replicas, 2);
  web.withdrawn_reason = text("secret shop/KEY is missing");
  put_revision(r, "web", 2, VOLUME, "");
  want(r, "web", web);
  assert_non_null(rig_instance(r, "web", 2)->counted);

  PB_SET(&web, replicas, 1);
  want(r, "web", web);
  assert_true(runs(r, "web", 1) && !runs(r, "web", 2));
}

static void a_missing_secret_suspends_the_timeout(void **state) {
  struct rig *r = *state;
  start(r, "web", VOLUME, "");

  Model__Service web = service_at(2);
  PB_SET(&web, stepped_revision, 1);
  web.withdrawn_reason = text("secret shop/KEY is missing");
  put_revision(r, "web", 2, VOLUME, "");
  want(r, "web", web);
  pass(r, 10 * TIMEOUT_MS);
  assert_true(runs(r, "web", 1));
  assert_string_equal(rollout_of(r, "web")->phase, web.withdrawn_reason);
  assert_true(image_wait_is_open(&web, rollout_of(r, "web")));

  web.withdrawn_reason = NULL;
  want(r, "web", web);
  pass(r, TIMEOUT_MS - 1);
  assert_string_equal(rollout_of(r, "web")->phase, IMAGE_WAIT_PHASE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_revision_that_fits_nowhere_is_rolled_back_without_a_stop),
      TEST(the_old_resources_count_as_free),
      TEST(the_rollout_continues_once_a_node_fits),
      TEST(two_services_can_swap_their_ports),
      TEST(a_drain_a_stop_and_a_scale_down_are_not_delayed),
      TEST(the_old_instance_serves_until_the_dependency_is_ready),
      TEST(a_failed_restart_keeps_the_old_instance),
      TEST(a_client_does_not_overtake_the_image_wait_of_its_dependency),
      TEST(a_client_stops_if_its_dependency_needs_the_room),
      TEST(two_clients_stop_if_either_could_make_room),
      TEST(a_spared_instance_gets_no_waiting_successor),
      TEST(a_restored_service_starts_without_its_deleted_job),
      TEST(a_missing_secret_does_not_delay_a_scale_down),
      TEST(a_scale_down_keeps_the_instance_that_has_its_secrets),
      TEST(a_missing_secret_suspends_the_timeout),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
