/* Which volumes a restored cluster keeps and restores, and which node gets a backup's secrets. */
#include "tests/unit/apiserver/volumes/recovery_world.h"

#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/controllers/backups/backup_work.h"
#include "orca-apiserver/controllers/backups/backups.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/backups/backup_records.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/backups/backup_restore.h"
#include "orca-apiserver/state/backups/recovery_hold.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

static int begin_restore(struct world *w, struct err *err) {
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  Model__Backup *record = api_copy_or_new(backup_number(w, 2), &model__backup__descriptor);
  int rc = backup_restore_begin(&edit, record, err);
  volume_edit_end(&edit);
  pb_free(record);
  storec_txn_free(txn);
  return rc;
}

static void test_a_missing_image_volume_does_not_favor_an_older_backup(void **state) {
  (void)state;
  struct world *w = backup_world();
  Model__Backup *older = new_backup(1, T0, "aaaaaaaa");
  Model__Backup *newer = new_backup(2, T0 + DAY, "bbbbbbbb");
  PB_SET(newer, gap, MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME);

  assert_true(backup_is_preferred(&w->api.cache, newer, older));
  assert_false(backup_is_complete(newer));
  pb_free(older);
  pb_free(newer);
  world_free(w);
}

static void test_an_inconsistent_backup_supersedes_only_an_older_live_copy(void **state) {
  (void)state;
  for (int snapshot = 0; snapshot < 2; snapshot++) {
    struct world *w = backup_world();
    Model__Backup *older = new_backup(1, T0, "aaaaaaaa");
    Model__Backup *newer = new_backup(2, T0 + DAY, "bbbbbbbb");
    if (snapshot)
      PB_SET(older, method, MODEL__BACKUP_METHOD__METHOD_SNAPSHOT);
    PB_SET(newer, gap, MODEL__BACKUP_GAP__GAP_INCONSISTENT);
    put_backup(w, older);
    put_backup(w, newer);

    assert_int_equal(backup_is_preferred(&w->api.cache, backup_number(w, 2), backup_number(w, 1)), !snapshot);
    assert_int_equal(backup_is_newest_whole(&w->api.cache, backup_number(w, 1)), snapshot);
    assert_int_equal(backup_is_newest_whole(&w->api.cache, backup_number(w, 2)), !snapshot);
    world_free(w);
  }
}

static void test_a_living_nodes_volume_is_kept(void **state) {
  (void)state;
  struct world *w = held(true);
  put_volume(w, "unsaved", "", "n1");
  expect_plan_and_release(w, "shop/data keep 0; shop/unsaved lost 0; ");
  assert_null(backup_number(w, 2)->restore);
  assert_int_equal(volume_get(&w->api.cache, "shop", "unsaved", "", NULL)->state, MODEL__VOLUME_STATE__VOLUME_LOST);
  world_free(w);
}

static void test_the_newest_whole_backup_is_restored_unless_the_node_returns(void **state) {
  (void)state;
  struct world *w = held(false);
  struct err err;
  expect_plan_and_release(w, "shop/data restore 2; ");
  assert_int_equal(begin_restore(w, &err), 0);
  put_node(w, "n2", true, "shop.data");
  assert_int_equal(begin_restore(w, &err), -1);
  assert_non_null(strstr(err.msg, "the volume is kept"));
  world_free(w);
}

static void test_a_volume_that_the_state_does_not_know_does_not_start_empty(void **state) {
  (void)state;
  struct world *w = held(false);
  struct err err;
  api_cache_del(&w->api.cache, KEY_VOLUMES "shop/data");
  expect_plan_and_release(w, "shop/data restore 2; ");
  assert_int_equal(volume_get(&w->api.cache, "shop", "data", "", NULL)->state, MODEL__VOLUME_STATE__VOLUME_LOST);
  assert_int_equal(begin_restore(w, &err), 0);
  world_free(w);
}

static void test_data_files_are_skipped_only_if_the_fallback_dump_is_loaded(void **state) {
  (void)state;
  static const char text[] = "[[service]]\nname = 'db'\nimage = 'mongo:7'\nvolumes = ['data:/data/db', 'dump:/dump', 'logs:/logs']\n"
                             "backup = { dump_volume = 'dump', exclude = ['logs'] }\n";
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  AUTO(spec_set_free) struct spec_set set = {0};
  assert_int_equal(spec_parse_services("service.toml", text, strlen(text), "shop", &set, &faults), 0);

  for (int living = 0; living < 2; living++) {
    struct world *w = held(false);
    put_spec(w, 1, set.services[0]);
    put_node(w, "n1", true, living ? "shop.logs" : NULL);
    put_volume(w, "dump", "", "n2");
    put_volume(w, "logs", "", living ? "n1" : "n2");
    put_storage(w, 0);

    char *names[] = {TEXT("data"), TEXT("dump")};
    Model__BackupUse use = MODEL__BACKUP_USE__INIT;
    Model__Backup backup = *backup_number(w, 2);
    backup.volumes = use.lost_volumes = names;
    backup.n_volumes = use.n_lost_volumes = 2;
    backup.method = MODEL__BACKUP_METHOD__METHOD_LIVE;
    backup.gap = MODEL__BACKUP_GAP__GAP_INCONSISTENT;
    backup.restore = &use;

    struct err err;
    struct storec_txn *txn = storec_txn_new();
    struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
    assert_int_equal(backup_restore_begin(&edit, &backup, &err), 0);
    volume_edit_end(&edit);
    commit(w, txn);

    const Model__VolumeOperation *operation = volume_get(&w->api.cache, "shop", "data", "", NULL)->operation;
    assert_string_equal(PB_STR(operation->loader), living ? "" : "db");
    assert_int_equal(operation->fill == MODEL__VOLUME_FILL__FILL_BACKUP, living);
    free(use.operation);
    world_free(w);
  }
}

static void test_a_nodes_own_volume_waits_for_it(void **state) {
  (void)state;
  struct world *w = held(false);
  api_cache_del(&w->api.cache, KEY_VOLUMES "shop/data");
  put_volume(w, "data", "n1", "n1");
  put_volume(w, "data", "n2", "n2");
  Model__Backup *b = new_backup(5, T0, "dddddddd");
  b->slot = xstrdup("n2");
  put_backup(w, b);
  expect_plan_and_release(w, "shop/data@n1 restore 2; shop/data@n2 wait 5; ");
  world_free(w);
}

static void test_no_backup_is_made_while_the_cluster_is_held(void **state) {
  (void)state;
  struct world *w = held(true);
  struct err err;
  assert_int_equal(backup_check_cluster(&w->api.cache, &err), -1);
  assert_non_null(strstr(err.msg, "`orcactl backup restore --all`"));
  world_free(w);
}

static void do_nothing(void *arg) {
  (void)arg;
}

static void test_a_node_that_claims_a_volume_does_not_get_its_backup(void **state) {
  (void)state;
  static const struct controller_ops ops = {.size = sizeof(struct controller), .run = do_nothing};
  struct world *w = held(true);
  struct backup_runs runs = {.controller = start_controller(w, &ops)};
  put_storage(w, 0);
  put_node(w, "n1", true, "shop.data");
  struct backup_run *run = backup_run_get(&runs, NODE__BACKUP_WORK__WORK_BACKUP, "shop", "db", 4, T0);
  assert_null(backup_work_advance(&w->context, backup_number(w, 4), run));
  assert_string_equal(run->step, "waiting: node n2 is not connected");
  backup_run_free(run);
  world_free(w);
}

static void expect_progress(struct world *w, const Model__Backup *b, bool running, const char *step) {
  struct backup_progress progress;
  assert_true(backups_progress(&w->api.controllers, b, &progress));
  assert_int_equal(progress.running, running);
  assert_non_null(strstr(progress.step, step));
}

static void hold_volume_for(struct world *w, const Model__Backup *b) {
  char operation[BACKUP_OPERATION_MAX], id[BACKUP_ID_MAX];
  backup_operation_id(b, b->requested_ms, 0, operation);
  backup_id(b, id);

  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(w->context.writer, txn, "test");
  assert_int_equal(volume_hold_for_backup(&edit, volume_get(&w->api.cache, "shop", "data", "", NULL), operation, id, "n2", NULL), 0);
  volume_edit_end(&edit);
  commit(w, txn);
}

static void test_a_master_that_does_not_lead_reads_progress_from_the_records(void **state) {
  (void)state;
  struct world *w = held(true);
  Model__Leader leader = MODEL__LEADER__INIT;
  leader.node = TEXT("n2");
  put(w, KEY_SCHEDULER_LEADER, &leader.base);
  put_storage(w, 0);
  start_controller(w, &backups_controller);

  struct backup_progress progress;
  assert_false(backups_progress(&w->api.controllers, backup_number(w, 3), &progress)); /* it has ended */
  expect_progress(w, backup_number(w, 4), false, "waiting: ");

  Model__Backup without_volumes = *backup_number(w, 4);
  PB_SET(&without_volumes, by_command, true);
  expect_progress(w, &without_volumes, true, "queued or running");

  hold_volume_for(w, backup_number(w, 4));
  expect_progress(w, backup_number(w, 4), true, "started");
  world_free(w);
}

static void test_the_plan_names_newer_data_that_it_leaves_out(void **state) {
  (void)state;
  struct world *w = held(false);
  Model__Backup *later = new_backup(5, T0 + 4 * DAY, "dddddddd");
  api_set_text(&later->volumes[0], "added");
  put_backup(w, later);

  struct recovery_plan plan;
  struct api_smap unused = {0};
  recovery_plan(&w->api.cache, &plan);
  recovery_unused_backups(&w->api.cache, &plan, T0 + 3 * DAY, &unused);
  assert_int_equal(unused.count, 2);
  assert_ptr_equal(api_smap_get(&unused, "shop/data"), backup_number(w, 3));
  assert_ptr_equal(api_smap_get(&unused, "shop/added"), backup_number(w, 5));

  api_smap_clear(&unused, NULL);
  recovery_plan_fini(&plan);
  world_free(w);
}

static void test_kept_storage_of_a_driver_is_reported_as_unverified(void **state) {
  (void)state;
  const Model__VolumeStorage kinds[] = {MODEL__VOLUME_STORAGE__STORAGE_DOCKER, MODEL__VOLUME_STORAGE__STORAGE_DRIVER,
                                        MODEL__VOLUME_STORAGE__STORAGE_SHARED};

  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
    struct world *w = held(true);
    Model__VolumeRecord record = *volume_get(&w->api.cache, "shop", "data", "", NULL);
    PB_SET(&record, storage, kinds[i]);
    put(w, KEY_VOLUMES "shop/data", &record.base);
    expect_plan_and_release(w, "shop/data keep 0; ");

    const Model__OperationStep *step = operation_find_step(recovery_unfinished(&w->api.cache), RECOVERY_STEP_UNVERIFIED, "shop/data");
    assert_int_equal(step != NULL, kinds[i] != MODEL__VOLUME_STORAGE__STORAGE_DOCKER);
    assert_true(!step || strstr(step->detail, "`orcactl backup restore shop.db.2`"));
    world_free(w);
  }
}

static void test_the_hold_dates_the_state_by_its_own_records(void **state) {
  (void)state;
  for (int64_t event_ms = T0 - HOUR; event_ms <= T0 + HOUR; event_ms += 2 * HOUR) {
    struct world *w = backup_world();
    char key[KEY_MAX];
    Model__Event event = MODEL__EVENT__INIT;
    PB_SET(&event, ms, event_ms);
    key_event(key, KEY_HISTORY_APISERVER, 1, 0);
    put(w, key, &event.base);

    for (int found = 0; found < 2; found++) {
      Model__Backup *b = new_backup(1 + (uint64_t)found, T0 + found * DAY, "aaaaaaaa");
      api_set_text(&b->project, BACKUP_CLUSTER_PROJECT);
      api_set_text(&b->service, BACKUP_CLUSTER_NAME);
      PB_SET(b, found, found);
      put_backup(w, b);
    }

    struct storec_txn *txn = storec_txn_new();
    volumes_hold_cluster(&w->api.cache, T0 + 2 * DAY, txn);
    commit(w, txn);

    const Model__StorageState *storage = api_record_at(&w->api.cache, API_STORAGE, KEY_STORAGE, NULL);
    assert_int_equal(storage->saved_ms, event_ms > T0 ? event_ms : T0);
    world_free(w);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_a_missing_image_volume_does_not_favor_an_older_backup),
      cmocka_unit_test(test_an_inconsistent_backup_supersedes_only_an_older_live_copy),
      cmocka_unit_test(test_a_living_nodes_volume_is_kept),
      cmocka_unit_test(test_the_newest_whole_backup_is_restored_unless_the_node_returns),
      cmocka_unit_test(test_a_volume_that_the_state_does_not_know_does_not_start_empty),
      cmocka_unit_test(test_data_files_are_skipped_only_if_the_fallback_dump_is_loaded),
      cmocka_unit_test(test_a_nodes_own_volume_waits_for_it),
      cmocka_unit_test(test_no_backup_is_made_while_the_cluster_is_held),
      cmocka_unit_test(test_a_node_that_claims_a_volume_does_not_get_its_backup),
      cmocka_unit_test(test_a_master_that_does_not_lead_reads_progress_from_the_records),
      cmocka_unit_test(test_the_plan_names_newer_data_that_it_leaves_out),
      cmocka_unit_test(test_kept_storage_of_a_driver_is_reported_as_unverified),
      cmocka_unit_test(test_the_hold_dates_the_state_by_its_own_records),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
