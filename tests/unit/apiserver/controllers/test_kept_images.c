/* Which images are copied, backed up and rebuilt. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "common/spec/feature_level.h"
#include "orca-apiserver/controllers/backups/backup_images.h"
#include "orca-apiserver/controllers/builds/build_choice.h"
#include "orca-apiserver/controllers/replication/copy_plan.h"
#include "orca-apiserver/state/rollback_target.h"

#define ID "sha256:" REPOSITORY
#define BUILT "orca.internal/shop/db:1@" ID

static size_t count_kept(struct world *w, const char *resolved, bool unpublished) {
  Model__RevisionStatus status = MODEL__REVISION_STATUS__INIT;
  status.image = TEXT(resolved);
  status.unpublished = &status.image;
  status.n_unpublished = unpublished;
  put(w, KEY_REVISION_STATUS "shop/db/0000000001", &status.base);

  AUTO(kept_images_fini) struct kept_images kept = kept_images_find(&w->api.cache);
  return kept.count;
}

static void test_only_an_image_without_a_registry_is_kept(void **state) {
  (void)state;
  struct world *w = backup_world();

  assert_int_equal(count_kept(w, ID, false), 1);
  assert_int_equal(count_kept(w, "db@" ID, false), 0);
  assert_int_equal(count_kept(w, "db@" ID, true), 1);
  world_free(w);
}

static void put_node_with_store(struct world *w, const char *name, bool containerd) {
  put_node(w, name, true, NULL);
  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, name);
  PB_SET(&status, containerd_store, containerd);
  PB_SET(&status, feature_level, FEATURE_LEVEL_RECOVERY);

  AUTO_FREE char *key = xasprintf(KEY_NODE_STATUS "%s", name);
  put(w, key, &status.base);
}

static void test_a_converted_copy_is_replaced_only_in_a_containerd_store(void **state) {
  (void)state;
  struct world *w = backup_world();
  Model__ImageCopies copies = MODEL__IMAGE_COPIES__INIT;
  copies.nodes = (char *[]){TEXT("n1")};
  copies.converted_on = (char *[]){TEXT("n2")};
  copies.n_nodes = copies.n_converted_on = 1;
  const struct kept_image image = {.id = ID, .revision = api_cache_revision(&w->api.cache, "shop", "db", 1), .copies = &copies};

  put_node_with_store(w, "n1", true);
  put_node_with_store(w, "n2", false);
  put_node_with_store(w, "n3", false);
  assert_null(copy_plan_target(&w->api.cache, &image, &(struct api_smap){0}));

  put_node_with_store(w, "n4", true);
  assert_string_equal(copy_plan_target(&w->api.cache, &image, &(struct api_smap){0}), "n4");
  world_free(w);
}

static Model__Backup *cluster_backup(int64_t at) {
  Model__Backup *backup = new_backup(1, at, "aaaaaaaa");
  api_set_text(&backup->project, BACKUP_CLUSTER_PROJECT);
  api_set_text(&backup->service, BACKUP_CLUSTER_NAME);
  return backup;
}

static void test_a_deploy_during_a_backup_causes_another_instead_of_an_alarm(void **state) {
  (void)state;
  struct world *w = backup_world();
  const int64_t at = MIDNIGHT + DAY + 3 * HOUR;
  Model__Backup *running = cluster_backup(at);
  api_set_text(&running->by, BACKUP_BY_SCHEDULE);
  PB_SET(running, ended_ms, 0);
  put_backup(w, running);
  put_revision(w, "shop", "db", 1, BUILT, NULL);

  Node__BackupImages saved = NODE__BACKUP_IMAGES__INIT;
  Model__Backup *overtaken = cluster_backup(at);
  backup_images_record(&w->api.cache, &saved, overtaken);
  assert_int_equal(overtaken->gap, MODEL__BACKUP_GAP__GAP_NONE);
  put_backup(w, overtaken);
  assert_int_equal(backup_cluster_due_ms(&w->api.cache), at + 10000);

  saved.error = TEXT("the disk is full");
  Model__Backup *failed = cluster_backup(at);
  backup_images_record(&w->api.cache, &saved, failed);
  assert_int_equal(failed->gap, MODEL__BACKUP_GAP__GAP_IMAGES);
  put_backup(w, failed);
  assert_int_equal(backup_cluster_due_ms(&w->api.cache), at + DAY);
  world_free(w);
}

static void test_a_revision_that_was_rolled_back_is_not_rebuilt(void **state) {
  (void)state;
  struct world *w = backup_world();
  put_revision(w, "shop", "db", 2, BUILT, NULL);
  put_service(w, "shop", "db", 2, 1);
  const Model__ServiceSpec *spec = api_spec(&w->api.cache, "shop", "db", 2);

  Model__ImageCopies lost = MODEL__IMAGE_COPIES__INIT;
  lost.id = TEXT(ID);
  put(w, KEY_IMAGE_COPIES ID, &lost.base);

  Model__Build build = MODEL__BUILD__INIT;
  build.project = TEXT("shop");
  build.service = TEXT("db");
  build.image = TEXT(BUILT);
  build.commit = TEXT("c0ffee");
  PB_SET(&build, number, 1);
  PB_SET(&build, state, MODEL__BUILD_STATE__BUILD_SUCCEEDED);
  put(w, KEY_BUILDS "shop/db/0000000001", &build.base);

  put_instance(w, "shop", "db", 1, 2, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", "db", 1, "n1", MODEL__PHASE__PHASE_FAILED, false);
  assert_true(build_must_replace_image(&w->api.cache, spec, T0));

  put_rollout(w, "shop", "db", MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK, 2, 1);
  assert_false(build_must_replace_image(&w->api.cache, spec, T0));
  world_free(w);
}

static void test_the_rollback_target_is_a_revision_that_completed(void **state) {
  (void)state;
  struct world *w = backup_world();
  put_revision(w, "shop", "db", 2, BUILT, NULL);
  put_revision(w, "shop", "db", 3, BUILT, NULL);
  put_service(w, "shop", "db", 3, 1);
  const Model__Service *service = api_cache_service(&w->api.cache, "shop", "db", NULL);

  put_rollout(w, "shop", "db", MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 3, 3); /* as an earlier release wrote it */
  assert_int_equal(api_plan_rollback_target(&w->api.cache, service), 2);

  Model__Rollout rollout = *api_cache_rollout(&w->api.cache, "shop", "db");
  rollout.project = TEXT("shop"); /* put() frees the cached strings */
  rollout.service = TEXT("db");
  rollout.reason = NULL;
  rollout.stable_history = (uint64_t[]){1, 3};
  rollout.n_stable_history = 2;
  put(w, KEY_ROLLOUTS "shop/db", &rollout.base);
  assert_int_equal(api_plan_rollback_target(&w->api.cache, service), 1);

  rollout.n_stable_history = 1; /* an earlier release completed revision 3 */
  put(w, KEY_ROLLOUTS "shop/db", &rollout.base);
  assert_int_equal(api_plan_rollback_target(&w->api.cache, service), 2);
  world_free(w);
}

static uint64_t target_of(struct world *w, uint64_t wanted, Model__RolloutState state, uint64_t stable) {
  put_service(w, "shop", "db", wanted, 1);
  put_rollout(w, "shop", "db", state, wanted, stable);
  return api_plan_rollback_target(&w->api.cache, api_cache_service(&w->api.cache, "shop", "db", NULL));
}

static void test_an_unfinished_rollback_keeps_its_target(void **state) {
  (void)state;
  struct world *w = backup_world();
  put_revision(w, "shop", "db", 2, BUILT, NULL);
  put_revision(w, "shop", "db", 3, BUILT, NULL);

  for (unsigned failure = MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING; failure <= MODEL__ROLLOUT_STATE__ROLLOUT_FAILED; failure++) {
    assert_int_equal(target_of(w, 2, (Model__RolloutState)failure, 3), 2);
    assert_int_equal(target_of(w, 3, (Model__RolloutState)failure, 1), 1); /* a deploy */
  }
  assert_int_equal(target_of(w, 2, MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, 2), 1); /* a restart */

  const Model__Service *service = api_cache_service(&w->api.cache, "shop", "db", NULL);
  Model__DeployedService entry = MODEL__DEPLOYED_SERVICE__INIT;
  entry.project = TEXT("shop");
  entry.name = TEXT("db");
  PB_SET(&entry, revision, 2);
  PB_SET(&entry, generation, service->generation);
  PB_SET(&entry, created_ms, service->created_ms);

  Model__Deploy rollback = MODEL__DEPLOY__INIT;
  rollback.id = TEXT("0000000a");
  rollback.kind = TEXT("rollback");
  rollback.services = (Model__DeployedService *[]){&entry};
  rollback.n_services = 1;
  put(w, KEY_DEPLOYS "0000000a", &rollback.base);

  assert_int_equal(target_of(w, 2, MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, 2), 2);
  assert_int_equal(target_of(w, 2, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 2), 1);
  world_free(w);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_only_an_image_without_a_registry_is_kept),
      cmocka_unit_test(test_a_converted_copy_is_replaced_only_in_a_containerd_store),
      cmocka_unit_test(test_a_deploy_during_a_backup_causes_another_instead_of_an_alarm),
      cmocka_unit_test(test_a_revision_that_was_rolled_back_is_not_rebuilt),
      cmocka_unit_test(test_the_rollback_target_is_a_revision_that_completed),
      cmocka_unit_test(test_an_unfinished_rollback_keeps_its_target),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
