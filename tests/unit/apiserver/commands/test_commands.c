/* Entries of commands.toml, from the deploy that accepts them to their results. Steps keep no state, so each one could run on another master. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/controllers/commands/command_step.h"
#include "orca-apiserver/deploy/commands/deploy_commands.h"
#include "orca-apiserver/state/backups/backup_recovery.h"

#define RESTART "[[command]]\nid = 'r'\nrestart = 'shop/web'\n"
#define REBOOTS "[[command]]\nid = 'a'\nreboot = 'n1'\n[[command]]\nid = 'b'\nreboot = 'n2'\n"
#define SYNC "[[command]]\nid = 's'\nsync = true\n"

static int setup_new_cluster(void **state) {
  struct world *w = *state = world_new();
  put_token(w, "admin", "admin", "admin", NULL, 0);
  put_token(w, "deployer", "deployer", "deployer", NULL, 0);
  put_token(w, "blog", "blog", "admin", "blog", 0);
  put_node(w, "n1", true, NULL);
  put_node(w, "n2", true, NULL);
  put_service(w, "shop", "web", 1, 1);
  put_revision(w, "shop", "web", 1, "web:1", NULL);
  return 0;
}

static int setup(void **state) {
  setup_new_cluster(state);
  struct storec_txn *txn = storec_txn_new();
  command_file_put_known("", txn);
  commit(*state, txn);
  return 0;
}

/* Returns the code of the refusal, or ERR_NONE. */
static enum err_code deploy(struct world *w, const char *token, const char *text, const char *deploy_id) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  assert_int_equal(command_file_parse(text, strlen(text), &set.commands, &faults), 0);

  struct api_principal who = {0};
  struct err err;
  assert_true(api_auth_principal(api_record(&w->api.cache, API_TOKENS, token, NULL), T0, &who));
  if (deploy_commands_check(&w->api.cache, &set, &who, &err) < 0)
    return err.code;

  struct storec_txn *txn = storec_txn_new();
  deploy_commands_put(&w->api.cache, &set, &(struct command_origin){.who = &who, .deploy = deploy_id, .now_ms = T0}, txn);
  commit(w, txn);
  return ERR_NONE;
}

/* Steps all open entries until none changes. */
static void run_controller(struct world *w, int64_t now_ms) {
  for (bool changed = true; changed;) {
    struct storec_txn *txn = storec_txn_new();
    struct api_records all = api_records(&w->api.cache, API_COMMANDS);
    for (const Model__CommandRun *run; !storec_txn_ops(txn) && (run = api_next(&all));)
      if (command_run_is_open(run))
        command_step(&w->api.writer, run, now_ms, txn);

    changed = storec_txn_ops(txn) > 0;
    commit(w, txn);
  }
}

static const Model__CommandRun *run_of(struct world *w, const char *name) {
  return api_record(&w->api.cache, API_COMMANDS, name, NULL);
}

static uint64_t restarts(struct world *w) {
  return api_cache_service(&w->api.cache, "shop", "web", NULL)->generation - 1;
}

/* ended_ms 0: it is open. */
static void put_deploy(struct world *w, const char *id, Model__DeployResult result, int64_t ended_ms) {
  AUTO_FREE char *key = xasprintf(KEY_DEPLOYS "%s", id);
  Model__DeployedService service = MODEL__DEPLOYED_SERVICE__INIT, *services[] = {&service};
  service.project = TEXT("shop");
  service.name = TEXT("web");
  PB_SET(&service, result, result);

  Model__Deploy record = MODEL__DEPLOY__INIT;
  record.id = TEXT(id);
  record.services = services;
  record.n_services = 1;
  record.has_ended_ms = ended_ms != 0;
  record.ended_ms = ended_ms;
  put(w, key, &record.base);
}

static void end_reboot(struct world *w, const char *name, Model__RebootState state) {
  AUTO_FREE char *key = xasprintf(KEY_NODES "%s", name);
  AUTO_PB Model__Node *node = api_copy_or_new(api_cache_node(&w->api.cache, name, NULL), &model__node__descriptor);
  PB_SET(node->reboot, state, state);
  put(w, key, &node->base);
}

static void a_restart_runs_once(void **state) {
  struct world *w = *state;
  for (int i = 0; i < 3; i++) {
    assert_int_equal(deploy(w, "deployer", RESTART, ""), ERR_NONE);
    run_controller(w, T0);
  }
  assert_int_equal(restarts(w), 1);
  assert_int_equal(run_of(w, "shop/r")->state, COMMAND(RUNNING));

  put_deploy(w, run_of(w, "shop/r")->rollout, MODEL__DEPLOY_RESULT__DEPLOY_FAILED, T0);
  run_controller(w, T0);
  assert_int_equal(deploy(w, "deployer", RESTART, ""), ERR_NONE);
  run_controller(w, T0);
  assert_int_equal(run_of(w, "shop/r")->state, COMMAND(FAILED));
  assert_int_equal(restarts(w), 1);

  assert_int_equal(deploy(w, "deployer", "[[command]]\nid = 'r'\nrestart = 'shop/other'\n", ""), ERR_CONFLICT);
}

static void an_entry_of_a_failed_deploy_runs_with_the_next(void **state) {
  struct world *w = *state;
  put_deploy(w, "d1", MODEL__DEPLOY_RESULT__DEPLOY_FAILED, 0);
  assert_int_equal(deploy(w, "deployer", RESTART, "d1"), ERR_NONE);
  run_controller(w, T0);
  assert_int_equal(run_of(w, "shop/r")->state, COMMAND(PENDING));

  put_deploy(w, "d1", MODEL__DEPLOY_RESULT__DEPLOY_FAILED, T0);
  run_controller(w, T0);
  assert_int_equal(run_of(w, "shop/r")->state, COMMAND(SKIPPED));
  assert_int_equal(restarts(w), 0);

  put_deploy(w, "d2", MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED, T0);
  assert_int_equal(deploy(w, "deployer", RESTART, "d2"), ERR_NONE);
  run_controller(w, T0);
  assert_int_equal(restarts(w), 1);
}

static void entries_need_the_permissions_of_their_deployer(void **state) {
  struct world *w = *state;
  assert_int_equal(deploy(w, "deployer", REBOOTS, ""), ERR_DENIED);
  assert_int_equal(deploy(w, "blog", REBOOTS, ""), ERR_DENIED);
  assert_int_equal(deploy(w, "blog", RESTART, ""), ERR_DENIED);
  assert_int_equal(deploy(w, "blog", SYNC, ""), ERR_DENIED);

  assert_int_equal(deploy(w, "admin", REBOOTS RESTART, ""), ERR_NONE);
  assert_int_equal(deploy(w, "deployer", REBOOTS RESTART, ""), ERR_NONE);
  assert_int_equal(deploy(w, "blog", RESTART, ""), ERR_DENIED);
  AUTO_JSON json_t *listed = answer_to(w, "GET", "/api/v1/commands", "blog", NULL, NULL, NULL, 200);
  assert_int_equal(json_array_size(json_object_get(listed, "commands")), 0);

  put_token(w, "admin", "admin", "deployer", NULL, 0);
  run_controller(w, T0);
  assert_int_equal(run_of(w, "_/a")->state, COMMAND(SKIPPED));
  assert_null(api_cache_node(&w->api.cache, "n1", NULL)->reboot);
}

static void nodes_reboot_one_at_a_time(void **state) {
  struct world *w = *state;
  assert_int_equal(deploy(w, "admin", REBOOTS, ""), ERR_NONE);
  run_controller(w, T0);
  assert_true(api_cache_node(&w->api.cache, "n1", NULL)->drain);
  assert_null(api_cache_node(&w->api.cache, "n2", NULL)->reboot);

  end_reboot(w, "n1", MODEL__REBOOT_STATE__REBOOT_DONE);
  run_controller(w, T0);
  assert_int_equal(run_of(w, "_/a")->state, COMMAND(SUCCEEDED));
  assert_int_equal(run_of(w, "_/b")->state, COMMAND(RUNNING));
}

static void no_node_reboots_while_another_is_down(void **state) {
  struct world *w = *state;
  assert_int_equal(deploy(w, "admin", REBOOTS, ""), ERR_NONE);
  run_controller(w, T0);
  end_reboot(w, "n1", MODEL__REBOOT_STATE__REBOOT_FAILED);
  run_controller(w, T0);
  assert_int_equal(run_of(w, "_/a")->state, COMMAND(FAILED));
  assert_int_equal(run_of(w, "_/b")->state, COMMAND(SKIPPED));

  put_node(w, "n1", false, NULL);
  assert_int_equal(deploy(w, "admin", REBOOTS, ""), ERR_NONE);
  run_controller(w, T0);
  assert_int_equal(run_of(w, "_/b")->state, COMMAND(PENDING));
  run_controller(w, T0 + COMMAND_NODE_WAIT_MS);
  assert_int_equal(run_of(w, "_/b")->state, COMMAND(SKIPPED));
  assert_null(api_cache_node(&w->api.cache, "n2", NULL)->reboot);
}

static void an_unknown_target_is_refused(void **state) {
  struct world *w = *state;
  assert_int_equal(deploy(w, "admin", "[[command]]\nid = 'a'\nreboot = 'n9'\n", ""), ERR_UNPROCESSABLE);
  assert_int_equal(deploy(w, "admin", "[[command]]\nid = 'a'\nrestart = 'shop/wbe'\n", ""), ERR_UNPROCESSABLE);
}

static bool would_sync(struct world *w) {
  AUTO_PB Model__CommandFile *file = NULL;
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  assert_int_equal(command_file_parse(SYNC, strlen(SYNC), &file, &faults), 0);
  return command_sync_is_due(&w->api.cache, file);
}

static void a_new_cluster_runs_no_old_entries(void **state) {
  struct world *w = *state;
  assert_false(would_sync(w));

  /* The deploy of one project says nothing about the rest of the file. */
  assert_int_equal(deploy(w, "deployer", RESTART, ""), ERR_NONE);
  assert_false(would_sync(w));
  assert_int_equal(deploy(w, "blog", REBOOTS, ""), ERR_DENIED);

  for (int i = 0; i < 2; i++) {
    assert_int_equal(deploy(w, "deployer", RESTART REBOOTS SYNC "[[command]]\nid = 'c'\nreboot = 'retired'\n", ""), ERR_NONE);
    run_controller(w, T0);
  }
  assert_false(would_sync(w));
  assert_int_equal(restarts(w), 0);
  assert_null(api_cache_node(&w->api.cache, "n1", NULL)->reboot);
  assert_int_equal(run_of(w, "_/a")->state, COMMAND(SKIPPED));

  AUTO_JSON json_t *listed = answer_to(w, "GET", "/api/v1/commands", "admin", NULL, NULL, NULL, 200);
  assert_int_equal(json_array_size(json_object_get(listed, "commands")), 5);

  assert_int_equal(deploy(w, "deployer", REBOOTS "[[command]]\nid = 'r2'\nrestart = 'shop/web'\n", ""), ERR_NONE);
  run_controller(w, T0);
  assert_int_equal(restarts(w), 1);
}

static void a_restored_cluster_runs_no_entries_that_its_backup_lacks(void **state) {
  struct world *w = *state;
  put_deploy(w, "d1", MODEL__DEPLOY_RESULT__DEPLOY_FAILED, T0);
  assert_int_equal(deploy(w, "deployer", RESTART, "d1"), ERR_NONE);
  run_controller(w, T0);
  assert_true(would_sync(w));

  put_storage(w, T0);
  assert_false(would_sync(w));

  struct recovery_plan plan;
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  recovery_plan(&w->api.cache, &plan);
  recovery_release(&edit, &plan);
  volume_edit_end(&edit);
  recovery_plan_fini(&plan);
  commit(w, txn);

  for (int i = 0; i < 2; i++) {
    assert_int_equal(deploy(w, "admin", RESTART REBOOTS, ""), ERR_NONE);
    run_controller(w, T0);
  }
  assert_int_equal(restarts(w), 0);
  assert_null(api_cache_node(&w->api.cache, "n1", NULL)->reboot);
  assert_true(would_sync(w));
}

#define T(test) cmocka_unit_test_setup_teardown(test, setup, world_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      T(a_restart_runs_once),
      T(an_entry_of_a_failed_deploy_runs_with_the_next),
      T(entries_need_the_permissions_of_their_deployer),
      T(nodes_reboot_one_at_a_time),
      T(no_node_reboots_while_another_is_down),
      T(an_unknown_target_is_refused),
      T(a_restored_cluster_runs_no_entries_that_its_backup_lacks),
      cmocka_unit_test_setup_teardown(a_new_cluster_runs_no_old_entries, setup_new_cluster, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
