/* Records of projects: what those of earlier versions keep, what previews get, and how long former values of secrets stay. */
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/gateway/desired_state.h"
#include "tests/unit/apiserver/access.h"

#define REPO "git@example.com:acme/shop.git"

static void put_secret(struct world *w, const char *project, const char *name, int64_t updated_ms) {
  char key[KEY_MAX];
  Model__Secret *secret = secrets_new(project, name, "admin");
  PB_SET(secret, version, 1);
  PB_SET(secret, updated_ms, updated_ms);
  key_secret(key, project, name);
  put(w, key, &secret->base);
  pb_free(secret);
}

static void put_settings(struct world *w) {
  static const char text[] = "[git]\nrepo = \"" REPO "\"\nhost = \"gitea\"\nstatus_token = \"${secrets.KEY}\"\nenv = { TOKEN = \"private-value\" }\n"
                             "[observability.alerts]\nwebhook = \"https://example.com/private-path\"\n[policy]\nallow_privileged = true\n";
  Model__ClusterSpec *cluster;
  struct spec_faults faults = {0};
  assert_int_equal(spec_parse_cluster("cluster.toml", text, strlen(text), &cluster, &faults), 0);
  put(w, KEY_CLUSTER, &cluster->base);
  pb_free(cluster);
  put_secret(w, "", "KEY", 0);
  put_secret(w, "", "COMMON", 0);
}

static void put_preview(struct world *w, const char *name, bool fork) {
  char key[KEY_MAX];
  Model__Preview preview = MODEL__PREVIEW__INIT;
  preview.name = TEXT(name);
  preview.from = TEXT("shop");
  PB_SET(&preview, state, MODEL__PREVIEW_STATE__PREVIEW_DEPLOYED);
  PB_SET(&preview, fork, fork);
  key_named(key, KEY_PREVIEWS, name);
  put(w, key, &preview.base);
}

static void commit(struct world *w, struct storec_txn *txn) {
  api_commit(&w->api, txn, api_ignore_commit, NULL);
}

static void an_earlier_project_keeps_what_it_uses(void **state) {
  static const char text[] = "[[service]]\nname = \"web\"\nsecret_files = [\"KEY\"]\nbuild.repo = \"" REPO "\"\n";
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  put_settings(w);
  assert_int_equal(spec_parse_services("service.toml", text, strlen(text), "shop", &set, &faults), 0);
  put_spec(w, 1, set.services[0]);
  spec_set_free(&set);
  put_revision(w, "blog", "web", 1, "x:1", NULL);
  assert_true(secrets_find(cache, "shop", "KEY") && project_gets_repository(cache, "shop", REPO));

  struct project_edit edit = {.cache = cache, .by = "ci"};
  struct storec_txn *txn = storec_txn_new();
  project_edit_add_name(&edit, "shop");
  project_edit_add_name(&edit, "blog");
  assert_true(project_edit_end(&edit, txn));
  commit(w, txn);
  assert_true(secrets_find(cache, "shop", "KEY") && project_gets_repository(cache, "shop", REPO));
  assert_false(secrets_find(cache, "blog", "KEY") || project_gets_repository(cache, "blog", REPO));
  assert_non_null(secrets_find(cache, "blog", "COMMON"));

  put_preview(w, "try", false);
  put_preview(w, "stranger", true);
  assert_non_null(secrets_find(cache, "try", "KEY"));
  assert_false(secrets_find(cache, "stranger", "KEY") || secrets_find(cache, "stranger", "COMMON"));
}

static void an_earlier_preview_that_was_deployed_into_becomes_a_project(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  static const char *const projects[] = {"shop", "try", "staging"};
  Model__Leader leader = MODEL__LEADER__INIT;
  leader.node = w->config.name;
  put(w, KEY_SCHEDULER_LEADER, &leader.base);
  for (size_t i = 0; i < 3; i++) {
    put_service(w, projects[i], "web", 1, 1);
    put_revision(w, projects[i], "web", 1, "x:1", NULL);
  }
  put_revision(w, "staging", "web", 2, "x:2", NULL);
  put_preview(w, "try", false);
  put_preview(w, "staging", false);
  start_controller(w, &previews_controller);
  controllers_changed(&w->api.controllers, API_PREVIEWS, KEY_PREVIEWS "try", NULL, api_record(cache, API_PREVIEWS, "try", NULL));
  for (unsigned waited = 0; waited < 500 && !project_get(cache, "try", NULL); waited++)
    run_for(w, 10);
  assert_string_equal(project_get(cache, "try", NULL)->preview_of, "shop");
  assert_non_null(api_record(cache, API_PREVIEWS, "try", NULL));
  assert_null(api_record(cache, API_PREVIEWS, "staging", NULL));
  assert_non_null(api_cache_service(cache, "staging", "web", NULL));
}

static void the_removal_of_a_preview_does_not_wait_for_a_removed_node(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  Model__Leader leader = MODEL__LEADER__INIT;
  Model__Node node = MODEL__NODE__INIT;
  leader.node = w->config.name;
  node.name = TEXT("n2");
  put(w, KEY_SCHEDULER_LEADER, &leader.base);
  put(w, KEY_NODES "n2", &node.base);
  put_status(w, "try", "web", 1, "n2", MODEL__PHASE__PHASE_RUNNING, true);

  put_preview(w, "try", false);
  Model__Preview preview = *(const Model__Preview *)api_record(cache, API_PREVIEWS, "try", NULL);
  PB_SET(&preview, state, MODEL__PREVIEW_STATE__PREVIEW_REMOVING);
  put(w, KEY_PREVIEWS "try", &preview.base);
  controller_run_within(start_controller(w, &previews_controller), 0);
  run_for(w, 200);
  assert_non_null(api_record(cache, API_PREVIEWS, "try", NULL));

  api_cache_del(&w->api.cache, KEY_NODES "n2");
  for (unsigned waited = 0; waited < 500 && api_record(cache, API_PREVIEWS, "try", NULL); waited++)
    run_for(w, 10);
  assert_null(api_record(cache, API_PREVIEWS, "try", NULL));
}

static void trim(struct world *w, int64_t now_ms, size_t more_bytes) {
  struct secrets_room room = secrets_room_used(&w->api.cache);
  struct storec_txn *txn = storec_txn_new();
  room.bytes += more_bytes;
  former_secrets_trim(&w->api.cache, now_ms, &room, txn);
  commit(w, txn);
}

static void former_values_stay_while_something_may_hold_them(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  Model__SecretVersion version = MODEL__SECRET_VERSION__INIT, *versions[] = {&version};
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  Model__JobRun run = MODEL__JOB_RUN__INIT;
  version.name = TEXT("RUNS");
  PB_SET(&version, version, 1);
  status.secrets = versions;
  status.n_secrets = 1;
  put(w, KEY_INSTANCE_STATUS "shop/web/0000000001", &status.base);
  PB_SET(&run, last_lines, ((ProtobufCBinaryData){1, (uint8_t[]){'x'}}));
  PB_SET(&run, started_ms, 3600000); /* its node's clock is ahead */
  put(w, KEY_JOB_RUNS "blog/mail/0000000001", &run.base);
  put_secret(w, SECRETS_FORMER, "shop@RUNS@1", 1000);
  put_secret(w, SECRETS_FORMER, "shop@GONE@2", 1000);
  put_secret(w, SECRETS_FORMER, "blog@PRINTED@3", 1000);
  trim(w, FORMER_SECRETS_KEPT_MS, 0);
  assert_int_equal(secrets_room_used(cache).count, 3);
  trim(w, 2 * FORMER_SECRETS_KEPT_MS, 0);
  assert_int_equal(secrets_room_used(cache).count, 2);
  assert_null(secrets_get(cache, SECRETS_FORMER, "shop@GONE@2", NULL));
  trim(w, 0, SECRETS_BYTES_MAX);
  assert_int_equal(secrets_room_used(cache).count, 1);
  assert_non_null(secrets_get(cache, SECRETS_FORMER, "shop@RUNS@1", NULL));
}

static void a_node_gets_only_its_settings(void **state) {
  struct world *w = *state;
  struct api_desired desired;
  struct buf packed = BUF_INIT(1 << 16);
  put_settings(w);
  api_desired_init(&desired, "n1");
  Node__DesiredState *sent = api_desired_build(&desired, &w->api.cache);
  assert_true(sent->cluster->policy->allow_privileged);
  assert_int_equal(pb_pack(&sent->base, &packed), 0);
  assert_null(memmem(packed.data, packed.len, "private-", 8));
  buf_free(&packed);
  api_desired_free(sent);
  api_desired_fini(&desired);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, world_setup, world_teardown)
int main(void) {
  const struct CMUnitTest tests[] = {TEST(an_earlier_project_keeps_what_it_uses), TEST(an_earlier_preview_that_was_deployed_into_becomes_a_project),
                                     TEST(the_removal_of_a_preview_does_not_wait_for_a_removed_node),
                                     TEST(former_values_stay_while_something_may_hold_them), TEST(a_node_gets_only_its_settings)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
