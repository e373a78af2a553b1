/* Database servers on one data directory never run on two nodes, and are replaced stop-first. */
#include "tests/unit/scheduler/core_rig.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-scheduler/node_loss.h"

#define DATA "/var/lib/postgresql/data"
#define VOLUME "volumes = [{ source = 'data', target = '" DATA "', shared = true, driver = 'nfs' }]\n"
#define SHARED_PATH "mounts = [{ source = '/srv/pg', target = '" DATA "', read_only = false, shared = true }]\n"
#define HOST_PATH "mounts = ['/srv/pg:" DATA ":rw']\n"
#define CLIENT "command = ['pg_dump']\n"
#define SIDECAR "[[service.containers]]\nname = 'side'\nimage = 'postgres:16'\n"
#define ON_N2 "placement.node = 'n2'\n"
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

static int setup(void **state) {
  rig_setup(state);
  rig_put_node(*state, "n1", true, 1 << 30, 0);
  rig_put_node(*state, "n2", true, 1 << 30, 0);
  rig_put_node(*state, "n3", true, 1 << 30, 0);
  rig_put_volume(*state, "unused", "n1", MODEL__VOLUME_STATE__VOLUME_READY);
  rig_begin(*state, 0);
  return 0;
}

static struct rig *new_rig(void **state) {
  rig_teardown(state);
  setup(state);
  return *state;
}

static void put_revision(struct rig *r, const char *name, uint64_t number, const char *keys, Model__JobRules *job) {
  AUTO_FREE char *toml = xasprintf("[[service]]\nname = '%s'\nimage = 'postgres:16'\n%s", name, keys);
  AUTO(spec_set_free) struct spec_set set = {0};
  struct spec_faults faults = {0};
  assert_int_equal(spec_parse_services("f", toml, strlen(toml), "shop", &set, &faults), 0);

  Model__ServiceSpec spec = *set.services[0];
  spec.job = job;
  rig_put_revision(r, name, number, &spec, NOW);
}

static void want(struct rig *r, const char *name, uint64_t revision, uint64_t generation, uint32_t replicas) {
  Model__Service service = MODEL__SERVICE__INIT;
  PB_SET(&service, revision, revision);
  PB_SET(&service, stepped_revision, revision);
  PB_SET(&service, generation, generation);
  PB_SET(&service, replicas, replicas);
  rig_put_service(r, name, &service);
  rig_run(r);
}

static void deploy(struct rig *r, const char *name, const char *keys) {
  put_revision(r, name, 1, keys, NULL);
  want(r, name, 1, 1, 1);
}

static void run_job(struct rig *r, const char *keys) {
  Model__JobRules rules = MODEL__JOB_RULES__INIT;
  Model__Job job = MODEL__JOB__INIT;
  PB_SET(&job, revision, 1);
  PB_SET(&job, requested, 1);
  put_revision(r, "job", 1, keys, &rules);
  rig_put(r, KEY_JOBS "shop/job", &job.base);
  rig_run(r);
}

static void pass(struct rig *r, int64_t ms) {
  r->now += ms;
  rig_run(r);
}

static void expect_node(const struct rig *r, const char *name, uint64_t number, const char *node) {
  assert_string_equal(rig_instance(r, name, number)->record->node, node);
}

static void expect_waiting(const struct rig *r, const char *name, uint64_t number, const char *why) {
  expect_node(r, name, number, "");
  const char *reason = rig_instance(r, name, number)->record->reason;
  if (!strstr(reason, why))
    fail_msg("%s", reason);
}

static void start_on_n1(struct rig *r, const char *keys) {
  deploy(r, "db", keys);
  expect_node(r, "db", 1, "n1");
  rig_put_running(r, "db", 1, "n1");
  rig_run(r);
  pass(r, 5000);
}

/* The agent removes the first instance of db. */
static void finish_stop(struct rig *r) {
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCE_STATUS, "shop", "db", 1);
  rig_delete(r, key);
  rig_run(r);
  rig_begin(r, 0); /* the rig does not echo the scheduler's own writes */
  rig_run(r);
  pass(r, 20000);
  rig_begin(r, 0);
  rig_run(r);
}

static void lose_n1(struct rig *r) {
  rig_put_node_status(r, "n1", false, 1 << 30, r->now);
  rig_run(r);
  pass(r, NODE_LOSS_STOPPED_MS);
}

static void services_jobs_and_sidecars_go_to_the_node_of_the_server(void **state) {
  static const char *const cases[][2] = {{VOLUME, CLIENT VOLUME SIDECAR "volumes = ['data:" DATA "']"}, {SHARED_PATH, CLIENT SIDECAR SHARED_PATH}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct rig *r = new_rig(state);
    start_on_n1(r, cases[i][0]);
    deploy(r, "resumed", cases[i][0]);
    deploy(r, "with-sidecar", cases[i][1]);
    run_job(r, cases[i][0]);

    expect_node(r, "resumed", 1, "n1");
    expect_node(r, "with-sidecar", 1, "n1");
    expect_node(r, "job", 1, "n1");
  }
}

static void replicas_with_a_server_sidecar_stay_together(void **state) {
  put_revision(*state, "app", 1, CLIENT SIDECAR SHARED_PATH, NULL);
  want(*state, "app", 1, 1, 2);
  expect_node(*state, "app", 1, "n1");
  expect_node(*state, "app", 2, "n1");
}

static void a_server_on_another_node_waits_until_the_first_has_stopped(void **state) {
  struct rig *r = *state;
  start_on_n1(r, VOLUME);
  run_job(r, VOLUME ON_N2);
  expect_waiting(r, "job", 1, "volume");

  want(r, "db", 1, 1, 0);
  expect_waiting(r, "job", 1, "waiting for shop/db to stop on n1");
  finish_stop(r);
  expect_node(r, "job", 1, "n2");
}

static void a_new_leader_waits_for_a_deleted_server(void **state) {
  struct rig *r = *state;
  char key[KEY_MAX];
  start_on_n1(r, VOLUME);
  key_numbered(key, KEY_REVISIONS, "shop", "db", 1);
  rig_delete(r, key);
  rig_delete(r, KEY_SERVICES "shop/db");
  rig_begin(r, 0);

  run_job(r, VOLUME ON_N2);
  expect_waiting(r, "job", 1, "waiting for shop/db to stop on n1");
  finish_stop(r);
  expect_node(r, "job", 1, "n2");
}

static void a_server_on_a_lost_node_is_replaced_only_after_the_node_is_removed(void **state) {
  struct rig *r = *state;
  start_on_n1(r, VOLUME);
  lose_n1(r);
  expect_waiting(r, "db", 2, "orcactl node rm n1");

  rig_delete(r, KEY_NODES "n1");
  rig_run(r);
  expect_node(r, "db", 2, "n2");
}

static void a_fenced_server_is_replaced(void **state) {
  start_on_n1(*state, VOLUME "on_partition = 'stop'\n");
  lose_n1(*state);
  expect_node(*state, "db", 2, "n2");
}

static void clients_other_directories_and_stored_replicas_use_any_node(void **state) {
  struct rig *r = *state;
  start_on_n1(r, VOLUME);
  run_job(r, VOLUME CLIENT ON_N2);
  deploy(r, "other", VOLUME ON_N2 "env.PGDATA = '" DATA "/b'\n");
  expect_node(r, "job", 1, "n2");
  expect_node(r, "other", 1, "n2");

  put_revision(r, "cache", 1, SHARED_PATH, NULL);
  want(r, "cache", 1, 1, 2);
  assert_non_null(rig_instance(r, "cache", 2)->counted);
  assert_ptr_not_equal(rig_instance(r, "cache", 1)->counted, rig_instance(r, "cache", 2)->counted);
}

static void stored_replicas_on_a_shared_volume_use_any_node(void **state) {
  struct rig *r = *state;
  put_revision(r, "db", 1, VOLUME, NULL);
  want(r, "db", 1, 1, 2);

  assert_non_null(rig_instance(r, "db", 2)->counted);
  assert_ptr_not_equal(rig_instance(r, "db", 1)->counted, rig_instance(r, "db", 2)->counted);
}

static void a_rollout_keeps_a_server_whose_successor_would_wait_for_a_lost_node(void **state) {
  struct rig *r = *state;
  run_job(r, VOLUME);
  rig_put_running(r, "job", 1, "n1");
  lose_n1(r);

  /* The new directory of db is the one that the job uses. */
  deploy(r, "db", VOLUME "env.PGDATA = '" DATA "/b'\n");
  rig_put_running(r, "db", 1, rig_instance(r, "db", 1)->record->node);
  pass(r, 0);
  pass(r, 5000);
  put_revision(r, "db", 2, VOLUME, NULL);
  want(r, "db", 2, 1, 1);

  assert_int_equal(rig_instance(r, "db", 1)->record->desired, MODEL__DESIRED__DESIRED_RUN);
  assert_non_null(strstr(rig_service(r, "db")->rollout->phase, "orcactl node rm n1"));
}

static void a_canary_or_blue_green_server_is_replaced_stop_first(void **state) {
  static const char *const cases[] = {
      HOST_PATH "deploy.strategy = 'blue-green'\n",
      HOST_PATH "deploy.strategy = 'canary'\nport = 80\ndomain = 'db.test'\n",
      CLIENT "deploy.strategy = 'blue-green'\n" SIDECAR HOST_PATH,
  };
  for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
    struct rig *r = new_rig(state);
    bool is_restart = i % 2;
    start_on_n1(r, cases[i / 2]);
    put_revision(r, "db", 2, cases[i / 2], NULL);
    want(r, "db", is_restart ? 1 : 2, 2, 1);

    assert_null(rig_instance(r, "db", 2));
    assert_int_equal(rig_instance(r, "db", 1)->record->desired, MODEL__DESIRED__DESIRED_DRAIN);
  }
}

static void a_bind_mount_without_the_data_keeps_blue_green(void **state) {
  const char *keys = "mounts = ['/srv/logs:/logs:rw']\ndeploy.strategy = 'blue-green'\n";
  start_on_n1(*state, keys);
  put_revision(*state, "db", 2, keys, NULL);
  want(*state, "db", 2, 1, 1);

  expect_node(*state, "db", 2, "n1");
  assert_int_equal(rig_instance(*state, "db", 1)->record->desired, MODEL__DESIRED__DESIRED_RUN);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(services_jobs_and_sidecars_go_to_the_node_of_the_server),
      TEST(replicas_with_a_server_sidecar_stay_together),
      TEST(a_server_on_another_node_waits_until_the_first_has_stopped),
      TEST(a_new_leader_waits_for_a_deleted_server),
      TEST(a_server_on_a_lost_node_is_replaced_only_after_the_node_is_removed),
      TEST(a_fenced_server_is_replaced),
      TEST(clients_other_directories_and_stored_replicas_use_any_node),
      TEST(stored_replicas_on_a_shared_volume_use_any_node),
      TEST(a_rollout_keeps_a_server_whose_successor_would_wait_for_a_lost_node),
      TEST(a_canary_or_blue_green_server_is_replaced_stop_first),
      TEST(a_bind_mount_without_the_data_keeps_blue_green),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
