/* What a sandbox contains, what it may reach, and when a service counts as started. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "common/spec/rollout/sandbox_stop.h"
#include "common/spec/spec_reach.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/dependencies/service_startup.h"

#define SERVICE(name) "[[service]]\nname = '" name "'\nimage = 'app:1'\n"

static int setup(void **state) {
  *state = backup_world();
  put_node(*state, "n1", true, NULL);
  put_backup(*state, new_backup(1, T0, "aaaaaaaa"));
  return 0;
}

static struct spec_set parse(const char *text) {
  struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  struct err err;

  if (spec_parse_services("service.toml", text, strlen(text), "shop", &set, &faults) < 0 && spec_faults_err(&faults, &err) < 0)
    fail_msg("%s", err.msg);
  return set;
}

static struct sandbox_plan plan_of(struct world *w, const char *text) {
  AUTO(spec_set_free) struct spec_set set = parse(text);
  for (size_t i = 0; i < set.service_count; i++) {
    put_spec(w, 1, set.services[i]);
    put_service(w, "shop", set.services[i]->name, 1, 1);
  }

  struct sandbox_plan plan;
  struct err err;
  assert_int_equal(sandbox_plan_for_backup(&w->api.cache, &w->api.keyring, backup_number(w, 1), &plan, &err), 0);
  return plan;
}

static void expect_harmless(void *arg, const struct spec_value *value) {
  (void)arg;
  if (spec_reach_text(value->reaches) && value->reaches != REACH_IMAGE && strcmp(value->key, "oom_score_adj") != 0)
    fail_msg("the copy has %s", value->path);
}

static void a_copy_reaches_nothing(void **state) {
  (void)state;
  AUTO(spec_set_free)
  struct spec_set set = parse(SERVICE("db") "port = 80\ndomain = 'shop.test'\nnode_port = 30080\nextra_ports = ['25:25']\nprivileged = true\n"
                                            "caps = ['NET_ADMIN']\npid = 'host'\nnetworks = ['shared']\ninternal = true\ndepends_on = ['bank/db']\n"
                                            "mounts = ['/var/run/docker.sock:/docker.sock:ro']\negress = { allow = ['10.0.0.0/8'] }\n"
                                            "volumes = [{ source = 'data', target = '/data', driver = 'nfs', shared = true }]\n"
                                            "readiness = { path = '/' }\nrelease = { command = ['migrate'] }\n"
                                            "[[service.containers]]\nname = 'side'\nimage = 'app:1'\nmounts = ['/srv:/srv']\nprivileged = true\n");
  char limitation[SANDBOX_LIMITATION_MAX] = "";

  AUTO_PB Model__ServiceSpec *copy = sandbox_spec(set.services[0], SANDBOX_PREFIX "a", "n1", limitation);

  spec_walk(copy, expect_harmless, NULL);
  assert_true(copy->egress && !copy->egress->n_allow);
  assert_true(!copy->release && !copy->n_mounts && !copy->volumes[0]->shared);
  assert_string_equal(copy->placement->node, "n1");
  assert_string_equal(copy->readiness->headers[0]->value, "shop.test");
  assert_string_not_equal(limitation, "");
}

/* Agents refuse a spec that no service.toml could contain. */
static void copies_of_every_key_are_valid(void **state) {
  (void)state;
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  struct err err;
  assert_int_equal(spec_read_infra("examples/every-key", &set, &faults, &err), 0);
  assert_true(set.service_count > 5);

  unsigned invalid = 0;
  for (size_t i = 0; i < set.service_count; i++) {
    Model__ServiceSpec *spec = set.services[i];
    if (spec->job && spec->job->schedule)
      continue;
    if (spec->build || spec->inherit) /* as in a stored revision */
      api_set_text(&spec->image, "built:1");

    char limitation[SANDBOX_LIMITATION_MAX] = "";
    AUTO_PB Model__ServiceSpec *copy = sandbox_spec(spec, SANDBOX_PREFIX "a", "n1", limitation);
    sandbox_spec_add_deploy_steps(copy, spec, true);
    if (spec_check_all(copy, &(Model__ClusterSpec)MODEL__CLUSTER_SPEC__INIT, &err) < 0) {
      print_error("%s: %s\n", spec->name, err.msg);
      invalid++;
    }
  }
  assert_int_equal(invalid, 0);
}

static void dependencies_come_first_and_cycles_end(void **state) {
  struct sandbox_plan plan = plan_of(*state, SERVICE("db") "volumes = ['data:/data']\ndepends_on = ['shop/cache']\nenv = { A = 'search:9200' }\n" //
                                     SERVICE("cache") "env = { B = 'db' }\n"                                                                      //
                                     SERVICE("search") "volumes = ['index:/index']\n"                                                             //
                                     SERVICE("unrelated") "volumes = ['other:/other']\n");

  assert_int_equal(plan.count, 3);
  assert_string_equal(plan.entries[0].revision->name, "cache");
  assert_string_equal(plan.entries[1].revision->name, "search");
  assert_string_equal(plan.entries[2].revision->name, "db");
  assert_string_equal(plan.limitation, "the dependency search has no complete backup");
}

static void a_backup_without_a_current_volume_is_not_started(void **state) {
  struct world *w = *state;
  AUTO(spec_set_free) struct spec_set set = parse(SERVICE("db") "volumes = ['data:/data', 'added:/added']\n");
  put_spec(w, 1, set.services[0]);

  struct sandbox_plan plan;
  struct err err;
  assert_int_equal(sandbox_plan_for_backup(&w->api.cache, &w->api.keyring, backup_number(w, 1), &plan, &err), -1);
  assert_non_null(strstr(err.msg, "volume added"));
}

static void a_sandbox_must_fit_on_the_disk(void **state) {
  struct world *w = *state;
  Model__Backup *large = new_backup(1, T0, "aaaaaaaa");
  PB_SET(large, size, UINT64_C(45) << 30);
  put_backup(w, large);

  AUTO_PB Model__NodeStatus *node = api_copy_or_new(api_cache_node_status(&w->api.cache, "n1"), &model__node_status__descriptor);
  PB_SET(node, docker_disk_size, UINT64_C(100) << 30);
  PB_SET(node, disk_percent, 50);
  put(w, KEY_NODE_STATUS "n1", &node->base);

  struct sandbox_plan plan = plan_of(w, SERVICE("db") "volumes = ['data:/data']\n");
  struct storec_txn *txn = storec_txn_new();
  char name[64];
  struct err err;
  assert_int_equal(sandbox_create(&w->api.writer, &plan, "test", "n1", txn, name, &err), -1);
  assert_int_equal(err.code, ERR_NO_SPACE);
  storec_txn_free(txn);
}

static void an_agent_can_stop_a_sandbox(void **state) {
  struct world *w = *state;
  const char *name = SANDBOX_PREFIX "a";
  struct err err;
  put_instance(w, name, "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, name, "db", 1, "n1", MODEL__PHASE__PHASE_WAITING, false);
  assert_int_equal(sandbox_check_not_stopped(&w->api.cache, name, &err), 0);

  char key[KEY_MAX];
  struct api_records instances = api_records_of_project(&w->api.cache, API_INSTANCES, name);
  Model__InstanceStatus status = *api_cache_instance_status(&w->api.cache, api_next(&instances));
  status.reason = TEXT(SANDBOX_STOPPED "no space");
  key_numbered(key, KEY_INSTANCE_STATUS, name, "db", 1);
  put(w, key, &status.base);

  assert_int_equal(sandbox_check_not_stopped(&w->api.cache, name, &err), -1);
  assert_string_equal(err.msg, "on node n1, the sandbox was stopped: no space");
}

static void put_verified(struct world *w, uint64_t number, Model__VerifyDepth depth, const char *error) {
  Model__Backup *backup = new_backup(number, T0, "aaaaaaaa");
  backup->verify = pb_new(&model__backup_use__descriptor);
  backup->verify->error = xstrdup(error);
  PB_SET(backup->verify, files_ms, T0);
  PB_SET(backup->verify, ended_ms, T0 + (int64_t)number * DAY);
  PB_SET(backup->verify, depth, depth);
  put_backup(w, backup);
}

static void only_a_test_of_the_service_clears_its_failure(void **state) {
  struct world *w = *state;
  struct backup_summary summary;
  const Model__Backup *next;

  put_verified(w, 1, MODEL__VERIFY_DEPTH__DEPTH_FILES, "db crashes");
  put_verified(w, 2, MODEL__VERIFY_DEPTH__DEPTH_FILES, NULL);
  backup_summary(&w->api.cache, "shop", "db", &summary);
  assert_non_null(summary.unproven);
  assert_int_equal(backup_proof_due_ms(&w->api.cache, "shop", "db", "", &next), T0 + 3 * DAY);

  put_verified(w, 3, MODEL__VERIFY_DEPTH__DEPTH_APPLICATION, NULL);
  backup_summary(&w->api.cache, "shop", "db", &summary);
  assert_null(summary.unproven);
}

static void hostnames_are_whole_words(void **state) {
  (void)state;
  assert_true(text_has_hostname("postgres://user@DB.shop:5432/app", "db"));
  assert_true(text_has_hostname("redis://redis", "redis"));
  assert_false(text_has_hostname("redis://cache", "redis"));
  assert_false(text_has_hostname("mariadb db-2 /data/app.db", "db"));
}

static void a_sandbox_is_hidden_and_its_name_reserved(void **state) {
  struct world *w = *state;
  struct sandbox_plan plan = plan_of(w, SERVICE("db") "volumes = ['data:/data']\n");
  struct storec_txn *txn = storec_txn_new();
  char name[64];
  struct err err;
  assert_int_equal(sandbox_create(&w->api.writer, &plan, "test", "n1", txn, name, &err), 0);
  commit(w, txn);

  struct api_records visible = api_records(&w->api.cache, API_SERVICES);
  assert_ptr_equal(api_next(&visible), api_cache_service(&w->api.cache, "shop", "db", NULL));
  assert_null(api_next(&visible));
  assert_non_null(api_cache_service(&w->api.cache, name, "db", NULL));

  put_token(w, "admin", "secret", "admin", NULL, 0);
  AUTO_FREE char *body = xasprintf("{\"services\":[{\"name\":\"thief\",\"project\":\"%s\",\"image\":\"i:1\"}]}", name);
  struct api_request *r = ask(w, "POST", "/api/v1/deploy", "secret", body, NULL, NULL);
  assert_in_range(r->status, 403, 404);
  api_request_unref(r);
}

static enum startup_result startup_after(struct world *w, int64_t seconds) {
  const Model__Service *service = api_cache_service(&w->api.cache, "shop", "db", NULL);
  return service_startup(&w->api.cache, service, (struct startup_times){.now_ms = seconds * 1000, .monotonic_ms = seconds * 1000}).result;
}

static void only_a_service_that_ran_can_fail(void **state) {
  struct world *w = *state;
  put_instance(w, "shop", "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  assert_int_equal(startup_after(w, 1), STARTUP_PENDING);
  assert_int_equal(startup_after(w, 301), STARTUP_BLOCKED);

  put_status(w, "shop", "db", 1, "n1", MODEL__PHASE__PHASE_PULLING, false);
  assert_int_equal(startup_after(w, 299), STARTUP_PENDING);
  assert_int_equal(startup_after(w, 301), STARTUP_BLOCKED);

  put_status(w, "shop", "db", 1, "n1", MODEL__PHASE__PHASE_RUNNING, false);
  assert_int_equal(startup_after(w, 299), STARTUP_PENDING);
  assert_int_equal(startup_after(w, 301), STARTUP_FAILED);

  put_status(w, "shop", "db", 1, "n1", MODEL__PHASE__PHASE_RUNNING, true);
  assert_int_equal(startup_after(w, 4), STARTUP_PENDING);
  assert_int_equal(startup_after(w, 5), STARTUP_READY);
}

static void a_new_key_needs_every_node_updated(void **state) {
  struct world *w = *state;
  Model__NodeStatus old = MODEL__NODE_STATUS__INIT;
  old.name = TEXT("n2");
  old.version = TEXT("0.1.0");
  put(w, KEY_NODE_STATUS "n2", &old.base);
  AUTO(spec_set_free) struct spec_set set = parse(SERVICE("web") SERVICE("db") "volumes = ['data:/data']\nbackup = { verify = 'files' }\n");
  AUTO(spec_faults_free) struct spec_faults faults = {0};

  feature_levels_check_deploy(&w->api.cache, &set, &faults);

  struct err err;
  assert_int_equal(faults.count, 1);
  assert_int_equal(spec_faults_err(&faults, &err), -1);
  assert_non_null(strstr(err.msg, "n2 runs an earlier release, which does not support `backup.verify`"));
  assert_null(feature_level_blocker(&w->api.cache, FEATURE_LEVEL_RECOVERY)); /* it is unreachable */
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_copy_reaches_nothing),
      cmocka_unit_test(copies_of_every_key_are_valid),
      cmocka_unit_test(hostnames_are_whole_words),
      cmocka_unit_test_setup_teardown(a_backup_without_a_current_volume_is_not_started, setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_agent_can_stop_a_sandbox, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_sandbox_must_fit_on_the_disk, setup, world_teardown),
      cmocka_unit_test_setup_teardown(only_a_test_of_the_service_clears_its_failure, setup, world_teardown),
      cmocka_unit_test_setup_teardown(dependencies_come_first_and_cycles_end, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_sandbox_is_hidden_and_its_name_reserved, setup, world_teardown),
      cmocka_unit_test_setup_teardown(only_a_service_that_ran_can_fail, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_new_key_needs_every_node_updated, setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
