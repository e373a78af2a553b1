/* Checkpoints across password rotations, volume renames and drains. */
#include "tests/unit/apiserver/deploys/checkpoint_world.h"

#include "orca-apiserver/state/checkpoints/reverted_revisions.h"

#define CHILD "{'project':'shop','name':'child','inherit':'web','command':['work']}"
#define RENAMED_APP SERVICE("web", "'deploy':{'checkpoint':true},'volumes':['uploads:/f'],'env':{'URL':'${secrets.URL}'}")

static void roll_back(struct world *w) {
  start_rollback(w);
  end_instance(w, "worker");
  assert_true(advance(w)->irreversible);
}

static void rotate(struct world *w, const char *password) {
  AUTO_FREE char *url = xasprintf("postgres://app:%s@db/app", password);
  set_secret(w, "DB", password);
  set_secret(w, "URL", url);
}

/* The checkpoint is from after the rotation, while all clients still run with the first password. */
static void deploy_with_rotation(struct world *w) {
  rotate(w, "second");
  roll_out(w, APP("2"), COMPLETE);

  AUTO_PB Model__Checkpoint *checkpoint = api_copy_or_new(chosen(w), &model__checkpoint__descriptor);
  for (size_t i = 0; i < checkpoint->n_secrets; i++)
    PB_SET(checkpoint->secrets[i], version, 1);

  usleep(2000);
  PB_SET(checkpoint, moment_ms, api_now_ms(&w->api));

  struct storec_txn *txn = storec_txn_new();
  checkpoint_put(&w->api.cache, checkpoint, txn);
  world_commit(w, txn, api_ignore_commit, NULL);
}

static void a_password_rotated_with_the_deploy_stays(void **state) {
  struct world *w = *state;
  deploy_with_rotation(w);
  expect_in_plan(w, chosen(w)->id, "secret DB has the password that was set just before");

  roll_back(w);
  assert_true(secret_is(w, "DB", "second") && secret_is(w, "URL", "postgres://app:second@db/app"));
}

static void a_later_rotation_returns_to_that_password(void **state) {
  struct world *w = *state;
  deploy_with_rotation(w);
  rotate(w, "third");

  roll_back(w);
  assert_true(secret_is(w, "DB", "second") && secret_is(w, "URL", "postgres://app:second@db/app"));
}

static void a_renamed_volume_is_copied_under_its_new_name(void **state) {
  struct world *w = *state;
  roll_out(w, APP("1") "," CHILD, COMPLETE);
  end_rollout(w, "child", COMPLETE);
  call(w, "POST", "/api/v1/services/web/stop", 200);
  end_instance(w, "web");
  json_decref(answer_to(w, "POST", "/api/v1/volumes/files/rename?project=shop", "secret-admin", "{\"to\":\"shop/uploads\"}", NULL, NULL, 200));

  roll_out(w, RENAMED_APP "," CHILD, COMPLETE);
  assert_null(checkpoint_service_error(service(w, "web")));
  assert_true(names_contain(chosen(w)->volumes, chosen(w)->n_volumes, "uploads"));
  assert_int_equal(chosen(w)->n_uncovered, 0);

  expect_in_plan(w, chosen(w)->id, "web stays stopped until you deploy its earlier version");
  expect_in_plan(w, chosen(w)->id, "child stays stopped");
}

static void a_drained_node_prevents_the_rollback(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);

  Model__Node node = *api_cache_node(&w->api.cache, "n1", NULL);
  PB_SET(&node, drain, true);
  put(w, KEY_NODES "n1", &node.base);
  expect_refusal(w, "run `orcactl node undrain n1` first");
}

/* Stores what the switch does if the checkpoint's revision mounts a renamed volume. */
static void stop_without_revision(struct world *w) {
  AUTO_PB Model__Service *web = api_copy_or_new(service(w, "web"), &model__service__descriptor);
  PB_SET(web, stopped, true);
  PB_SET(web, generation, web->generation + 1);

  web->restored = pb_new(&model__data_restore__descriptor);
  PB_SET(web->restored, number, 1);
  PB_SET(web->restored, attempt, web->generation);
  PB_SET(web->restored, last_revision, web->last_revision);
  put(w, KEY_SERVICES "shop/web", &web->base);
}

static void a_service_left_stopped_counts_as_rolled_back(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  stop_without_revision(w);
  assert_true(revision_was_reverted(&w->api.cache, service(w, "web"), 2));

  deploy(w, "", APP("earlier"));
  assert_true(revision_was_reverted(&w->api.cache, service(w, "web"), 2));
  assert_false(revision_was_reverted(&w->api.cache, service(w, "web"), 3));
}

static void starting_the_discarded_revision_ends_its_rollback(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  stop_without_revision(w);

  call(w, "POST", "/api/v1/services/web/start", 200);
  assert_false(revision_was_reverted(&w->api.cache, service(w, "web"), 2));

  Model__Rollout completed = *api_cache_rollout(&w->api.cache, "shop", "web");
  PB_SET(&completed, restored, 1);
  put(w, KEY_ROLLOUTS "shop/web", &completed.base);
  call(w, "POST", "/api/v1/services/web/stop", 200);
  assert_false(revision_was_reverted(&w->api.cache, service(w, "web"), 2));
}

static void deploying_the_discarded_revision_ends_its_rollback(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  stop_without_revision(w);

  deploy(w, "", APP("2"));
  deploy(w, "", APP("3"));
  assert_false(revision_was_reverted(&w->api.cache, service(w, "web"), 2));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      SHOP_TEST(a_password_rotated_with_the_deploy_stays),           SHOP_TEST(a_later_rotation_returns_to_that_password),
      SHOP_TEST(a_renamed_volume_is_copied_under_its_new_name),      SHOP_TEST(a_drained_node_prevents_the_rollback),
      SHOP_TEST(a_service_left_stopped_counts_as_rolled_back),       SHOP_TEST(starting_the_discarded_revision_ends_its_rollback),
      SHOP_TEST(deploying_the_discarded_revision_ends_its_rollback),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
