/* Tests the agent's guard against two recognized database servers on one data directory. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "tests/unit/agent/core/core_rig.h"

#define VOLUME "volumes = ['data:/var/lib/postgresql/data']\n"
#define HOST_PATH "mounts = ['/srv/pg:/var/lib/postgresql/data:rw']\n"
#define SIDECAR "[[service.containers]]\nname = 'side'\nimage = 'postgres:16'\n"
#define DUMP "command = ['pg_dump', '-U', 'postgres']\n"
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static int setup(void **state) {
  (void)state;
  rig_begin(3, false);
  rig_come_up();
  rig_assign_all();
  rig_run_for(1);
  return 0;
}

static int teardown(void **state) {
  (void)state;
  rig_finish();
  return 0;
}

static void set_text(char **field, const char *text) {
  free(*field);
  *field = xstrdup(text);
}

/* keys: NULL for a deleted service, which has no revision. */
static Node__Assignment *assignment(const char *project, unsigned service, const char *keys) {
  rig_want(service, 1, 1);
  Node__Assignment *a = rig_assignment(service, 0);
  set_text(&a->instance->project, project);
  set_text(&a->revision->project, project);
  if (!keys) {
    pb_free(TAKE(a->revision));
    return a;
  }

  AUTO_FREE char *text = xasprintf("[[service]]\nname = '%s'\nimage = 'postgres:16'\n%s", rig_services[service], keys);
  AUTO(spec_set_free) struct spec_set set = {0};
  struct spec_faults faults = {0};
  assert_int_equal(spec_parse_services("f", text, strlen(text), project, &set, &faults), 0);
  pb_free(a->revision->spec);
  a->revision->spec = (Model__ServiceSpec *)pb_clone(&set.services[0]->base);
  return a;
}

/* Frees the assignment. */
static void deliver(Node__Assignment *a) {
  char path[] = "/srv", *paths[] = {path};
  Model__Policy policy = MODEL__POLICY__INIT;
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  Node__DesiredState desired = NODE__DESIRED_STATE__INIT;
  policy.allow_host_paths = paths;
  policy.n_allow_host_paths = 1;
  cluster.policy = &policy;
  desired.cluster = &cluster;
  desired.assigned = &a;
  desired.n_assigned = 1;

  rig_step(&(struct agent_event){.kind = AGENT_EV_DESIRED, .desired = &desired});
  pb_free(a);
}

static void run(unsigned service, const char *keys) {
  deliver(assignment("shop", service, keys));
  rig_run_for(5);
}

static void expect_running(const char *id) {
  assert_int_equal(agent_core_find(&rig.core, id)->phase, MODEL__PHASE__PHASE_RUNNING);
}

static void expect_blocked(const char *id, const char *why) {
  const struct agent_instance *i = agent_core_find(&rig.core, id);
  assert_false(i->ready);
  if (!strstr(i->reason, why))
    fail_msg("%s: %s", id, i->reason);
}

static void a_second_server_waits_until_the_first_is_stopped(void **state) {
  (void)state;
  run(STORES, VOLUME);
  run(API, VOLUME);
  expect_blocked("shop/api.1", "shop/db.1");

  for (int crashes = 0; crashes < 8; crashes++) {
    rig_end(&rig.containers[0], 1);
    while (rig.containers[0].state != AGENT_C_RUNNING)
      assert_true(rig_advance(rig.now + 100 * NS_PER_SEC) && rig.creates == 1);
    rig_run_for(1);
  }

  rig.want[STORES][0].stop = true;
  run(STORES, VOLUME);
  expect_running("shop/api.1");
}

static void only_one_of_two_simultaneous_servers_starts_even_without_a_master(void **state) {
  (void)state;
  deliver(assignment("shop", STORES, HOST_PATH));
  run(API, HOST_PATH);
  assert_int_equal(rig.starts, 1);

  rig_end(&rig.containers[0], AGENT_EXIT_LOST);
  rig_replace_agent();
  rig_run_for(60);
  assert_int_equal(rig.starts, 2);
  assert_int_equal(rig.container_count, 1);
}

static void a_job_fails_and_a_sidecar_waits(void **state) {
  (void)state;
  run(API, VOLUME SIDECAR VOLUME);
  run(JOB, VOLUME);

  assert_int_equal(rig.starts, 1);
  expect_blocked("shop/api.1", "data directory");
  expect_blocked("shop/job.1", "shop/api.1");
  assert_int_equal(agent_core_find(&rig.core, "shop/job.1")->phase, MODEL__PHASE__PHASE_FAILED);
}

static void a_server_starts_after_a_job_has_finished(void **state) {
  (void)state;
  run(JOB, VOLUME "command = ['postgres', '--single']");
  run(STORES, VOLUME);
  expect_blocked("shop/db.1", "shop/job.1");

  rig_end(&rig.containers[0], 0);
  rig_run_for(5);
  expect_running("shop/db.1");
}

static void clients_and_servers_on_other_data_start(void **state) {
  (void)state;
  run(API, VOLUME SIDECAR VOLUME DUMP);
  run(JOB, VOLUME "command = ['postgres', '--version']");
  run(STORES, VOLUME "env = { PGDATA = '/var/lib/postgresql/data/b' }");
  deliver(assignment("other", API, VOLUME));

  Node__Assignment *member = assignment("shop", API, VOLUME);
  Node__VolumeBinding *binding = pb_new(&node__volume_binding__descriptor);
  binding->source = xstrdup("data");
  binding->copy = xstrdup("shop.data.2");
  size_t capacity = 0;
  ARRAY_PUSH(member->volumes, member->n_volumes, capacity) = binding;
  member->instance->number = 2;
  deliver(member);

  rig_run_for(5);
  assert_int_equal(rig.starts, 6);
}

static void a_deleted_server_keeps_its_host_path_until_it_exits(void **state) {
  (void)state;
  run(STORES, HOST_PATH);
  deliver(assignment("other", API, HOST_PATH));
  rig_run_for(5);
  run(STORES, NULL);
  run(API, HOST_PATH);
  expect_blocked("shop/api.1", "shop/db.1");
  expect_blocked("other/api.1", "another project");

  rig.want[STORES][0].stop = true;
  run(STORES, NULL);
  assert_int_equal(rig.starts, 2);
}

static void servers_of_an_earlier_release_keep_running_but_do_not_restart_together(void **state) {
  (void)state;
  run(STORES, VOLUME);
  run(API, VOLUME DUMP);
  rig_replace_agent();
  run(STORES, VOLUME);
  run(API, VOLUME);
  expect_running("shop/db.1");
  expect_running("shop/api.1");

  rig_end(&rig.containers[0], 1);
  rig_end(&rig.containers[1], 1);
  rig_run_for(60);
  assert_int_equal(rig.starts, 3);
}

static void a_server_sidecar_on_a_host_path_is_replaced_stop_first(void **state) {
  (void)state;
  AUTO_PB Node__Assignment *server = assignment("shop", API, DUMP SIDECAR HOST_PATH);
  AUTO_PB Node__Assignment *client = assignment("shop", API, DUMP SIDECAR HOST_PATH DUMP);
  assert_true(spec_binds_node_resource(server->revision->spec));
  assert_false(spec_binds_node_resource(client->revision->spec));
}

static void a_blue_green_server_with_a_host_path_stays_valid(void **state) {
  (void)state;
  run(STORES, "mounts = ['/srv/logs:/logs:rw']\ndeploy.strategy = 'blue-green'\n");
  expect_running("shop/db.1");
}

/* resolved: the mount's source without symbolic links, as the preparation reports it. */
static void prepare_through_link(unsigned service, const char *keys, const char *target, const char *resolved) {
  deliver(assignment("shop", service, keys));
  rig_until(AGENT_OP_PREPARE);
  agent_binds_add(&rig.pending[0]->seen.binds, target, resolved);
  rig_run_for(5);
}

static void a_symbolic_link_does_not_hide_a_data_directory(void **state) {
  (void)state;
  prepare_through_link(STORES, "mounts = ['/srv/link:/data:rw']\nenv.PGDATA = '/data/a'", "/data", "/srv/pg");
  prepare_through_link(API, "mounts = ['/srv/alias/:/pg/:rw']\nenv.PGDATA = '/pg'", "/pg/", "/srv/pg/a");
  expect_blocked("shop/api.1", "shop/db.1");
  assert_int_equal(rig.creates, 1);

  prepare_through_link(JOB, "mounts = ['/srv/pg:/data:rw']\nenv.PGDATA = '/data/b'", "/data", "/srv/pg");
  expect_running("shop/job.1");
}

static void a_new_agent_gets_resolved_paths_from_docker(void **state) {
  (void)state;
  const char *linked = "mounts = ['/srv/link:/var/lib/postgresql/data:rw']";
  run(STORES, linked);
  agent_binds_add(&rig.containers[0].binds, "/var/lib/postgresql/data", "/srv/pg");

  rig_replace_agent();
  run(STORES, linked);
  run(API, HOST_PATH);
  expect_blocked("shop/api.1", "shop/db.1");
}

static void servers_with_one_configuration_file_have_one_data_directory(void **state) {
  (void)state;
  run(STORES, "volumes = ['data:/pg']\ncommand = ['-c', 'config_file=/pg/a.conf']");
  run(API, "volumes = ['data:/pg']\ncommand = ['postgres', '--config-file=/pg/a.conf']");
  run(JOB, "volumes = ['data:/pg']\ncommand = ['-c', 'config_file=/pg/b.conf']");
  expect_blocked("shop/api.1", "shop/db.1");
  expect_running("shop/job.1");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_second_server_waits_until_the_first_is_stopped),
      TEST(only_one_of_two_simultaneous_servers_starts_even_without_a_master),
      TEST(a_job_fails_and_a_sidecar_waits),
      TEST(a_server_starts_after_a_job_has_finished),
      TEST(clients_and_servers_on_other_data_start),
      TEST(a_deleted_server_keeps_its_host_path_until_it_exits),
      TEST(servers_of_an_earlier_release_keep_running_but_do_not_restart_together),
      TEST(a_server_sidecar_on_a_host_path_is_replaced_stop_first),
      TEST(a_blue_green_server_with_a_host_path_stays_valid),
      TEST(a_symbolic_link_does_not_hide_a_data_directory),
      TEST(a_new_agent_gets_resolved_paths_from_docker),
      TEST(servers_with_one_configuration_file_have_one_data_directory),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
