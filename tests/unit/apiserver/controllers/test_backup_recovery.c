/* Which volumes a restored cluster keeps and restores, and which node gets a backup's secrets. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include <inttypes.h>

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
#include "orca-apiserver/state/volumes/volume_late_copy.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

/* The volume is on n2. */
static struct world *held(bool n2_answers) {
  struct world *w = backup_world();
  put_storage(w, T0 + 9 * DAY);
  put_node(w, "n1", true, NULL);
  put_node(w, "n2", n2_answers, "shop.data");
  put_volume(w, "data", "", "n2");
  put_backup(w, new_backup(1, T0, "aaaaaaaa"));
  put_backup(w, new_backup(2, T0 + DAY, "bbbbbbbb"));
  Model__Backup *b = new_backup(3, T0 + 2 * DAY, "cccccccc");
  PB_SET(b, gap, MODEL__BACKUP_GAP__GAP_HOOK);
  put_backup(w, b);
  b = new_backup(4, T0 + 3 * DAY, NULL);
  b->has_ended_ms = b->ended_ms = 0;
  put_backup(w, b);
  return w;
}

static void expect_plan_and_release(struct world *w, const char *expected) {
  struct recovery_plan plan;
  struct buf text = BUF_INIT(1024);
  struct storec_txn *txn = storec_txn_new();
  recovery_plan(&w->api.cache, &plan);
  for (size_t i = 0; i < plan.volumes.count; i++) {
    const struct recovery_volume *v = plan.volumes.list[i].value;
    buf_printf(&text, "%s %s %d; ", plan.volumes.list[i].key, recovery_action_name(v->action), v->backup ? (int)v->backup->number : 0);
  }
  assert_string_equal(buf_str(&text), expected);
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  recovery_release(&edit, &plan);
  volume_edit_end(&edit);
  recovery_plan_fini(&plan);
  buf_free(&text);
  commit(w, txn);
  assert_false(cluster_is_held(&w->api.cache));
  assert_null(backup_number(w, 4));
}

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

  assert_true(recovery_prefers(&w->api.cache, newer, older));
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

    assert_int_equal(recovery_prefers(&w->api.cache, backup_number(w, 2), backup_number(w, 1)), !snapshot);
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

static const Model__VolumeRecord *data(const struct world *w) {
  return volume_get(&w->api.cache, "shop", "data", "", NULL);
}

/* shop/data gets copy 2 on n1, which reports it. */
static void put_second_copy(struct world *w, Model__CopyRole role, int64_t since_ms, int64_t moment_ms) {
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  edit.now_ms = since_ms;
  Model__VolumeCopy *copy = volume_add_copy(&edit, volume_edit_record(&edit, data(w)), "n1", "-1-2-shop.data", role, "test");
  PB_SET(copy, moment_ms, moment_ms);
  PB_SET(copy, expires_ms, since_ms + 7 * DAY);
  volume_edit_end(&edit);

  commit(w, txn);
  put_node(w, "n1", true, "-1-2-shop.data");
}

static void test_an_old_copy_keeps_its_date_when_the_home_server_is_replaced(void **state) {
  (void)state;
  struct world *w = held(true);
  put_node(w, "n2", true, NULL);
  put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, T0 - DAY, 0);

  assert_true(volume_hold_outcome(&w->api.cache, data(w)).undecided);
  expect_plan_and_release(w, "shop/data keep 0; ");
  assert_int_equal(volume_copy(data(w), 2)->since_ms, T0 - DAY);
  assert_int_equal(volume_copy(data(w), 2)->doubt, MODEL__COPY_DOUBT__DOUBT_REACTIVATED);
  assert_int_equal(volume_copy(data(w), 2)->expires_ms, 0);
  world_free(w);
}

static void put_standby(struct world *w, uint32_t failures) {
  put_second_copy(w, MODEL__COPY_ROLE__COPY_STANDBY, T0, T0 - HOUR);

  Model__VolumeStandby standby = MODEL__VOLUME_STANDBY__INIT;
  PB_SET(&standby, failures, failures);
  Model__VolumeRecord record = *data(w);
  record.standby = &standby;
  put(w, KEY_VOLUMES "shop/data", &record.base);
}

static void test_a_standby_copy_is_recent_unless_its_syncs_were_failing(void **state) {
  (void)state;
  for (uint32_t failures = 0; failures < 2; failures++) {
    struct world *w = held(false);
    put_standby(w, failures);

    expect_plan_and_release(w, "shop/data restore 2; ");
    int64_t expected_ms = failures ? T0 - HOUR : writer_now_ms(&w->api.writer);
    assert_in_range(volume_copy(data(w), 2)->since_ms, expected_ms - 1000, expected_ms);
    assert_int_equal(volume_copy(data(w), 2)->doubt, MODEL__COPY_DOUBT__DOUBT_INCOMPLETE);
    world_free(w);
  }
}

static void test_the_plan_reports_idle_copies_as_undecided(void **state) {
  (void)state;
  struct world *w = held(true);
  put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, T0 - DAY, 0);

  AUTO(recovery_plan_fini) struct recovery_plan plan;
  recovery_plan(&w->api.cache, &plan);
  assert_true(((const struct recovery_volume *)api_smap_get(&plan.volumes, "shop/data"))->undecided);

  expect_plan_and_release(w, "shop/data keep 0; ");
  assert_null(volume_current(data(w)));
  assert_int_equal(volume_copy(data(w), 1)->doubt, MODEL__COPY_DOUBT__DOUBT_UNDATED);
  world_free(w);
}

static void put_found_backup(struct world *w, uint64_t number, const char *node) {
  Model__Backup *b = new_backup(number, T0 + (int64_t)number * DAY, "dddddddd");
  api_set_text(&b->node, node);
  PB_SET(b, found, true);
  PB_SET(b, node_started_ms, b->requested_ms);
  put_backup(w, b);
}

static void test_only_the_newest_backup_from_another_node_supersedes_a_copy(void **state) {
  (void)state;
  struct world *w = held(true);
  put_found_backup(w, 5, "n1");
  assert_ptr_equal(volume_hold_outcome(&w->api.cache, data(w)).later_use.backup, backup_number(w, 5));

  put_found_backup(w, 6, "n2");
  assert_false(volume_hold_outcome(&w->api.cache, data(w)).undecided);

  put_found_backup(w, 7, "n1");
  expect_plan_and_release(w, "shop/data keep 0; ");
  assert_int_equal(data(w)->state, MODEL__VOLUME_STATE__VOLUME_LOST);
  assert_true(volume_copy(data(w), 1)->since_ms < backup_number(w, 7)->requested_ms);
  world_free(w);
}

static void use_copy_on(struct world *w, const char *node) {
  AUTO_PB Model__NodeStatus *status = (void *)pb_clone(&api_cache_node_status(&w->api.cache, node)->base);
  AUTO_FREE char *key = xasprintf(KEY_NODE_STATUS "%s", node);

  PB_SET(status->storage->copies[0], in_use, true);
  put(w, key, &status->base);
}

static void test_a_backup_supersedes_a_restarted_old_copy_but_not_a_found_one(void **state) {
  (void)state;
  for (int found = 0; found < 2; found++) {
    struct world *w = held(false);
    put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, found ? T0 + 9 * DAY : T0 - DAY, 0);
    put_found_backup(w, 5, "n2");
    use_copy_on(w, "n1");

    assert_int_equal(volume_hold_outcome(&w->api.cache, data(w)).undecided, !found);
    world_free(w);
  }
}

/* Ends the hold on day 10, and returns the date of a copy. */
static int64_t date_after_release(struct world *w, uint32_t copy) {
  if (cluster_is_held(&w->api.cache)) {
    struct storec_txn *txn = storec_txn_new();
    struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
    edit.now_ms = T0 + 10 * DAY;
    volumes_release_cluster(&edit);
    volume_edit_end(&edit);
    commit(w, txn);
  }
  return volume_copy(data(w), copy)->since_ms;
}

static void test_an_untracked_copy_ranks_below_a_later_backup_from_another_node(void **state) {
  (void)state;
  for (int64_t created_ms = T0 + 4 * DAY; created_ms <= T0 + 6 * DAY; created_ms += 2 * DAY) {
    struct world *w = held(false);
    put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, T0 + 9 * DAY, 0);
    put_found_backup(w, 5, "n2");

    AUTO_PB Model__VolumeRecord *record = (void *)pb_clone(&data(w)->base);
    AUTO_FREE char *name = xasprintf("-%" PRIx64 "-2-shop.data", (uint64_t)created_ms);
    api_set_text(&record->copies[1]->name, name);
    put(w, KEY_VOLUMES "shop/data", &record->base);
    put_node(w, "n1", true, name);

    assert_int_equal(date_after_release(w, 2) > T0 + 5 * DAY, created_ms > T0 + 5 * DAY);
    world_free(w);
  }
}

static void test_the_copy_on_the_node_of_the_newest_backup_ranks_first(void **state) {
  (void)state;
  struct world *w = held(true);
  put_standby(w, 0);
  put_found_backup(w, 5, "n1"); /* after a failover */
  assert_true(date_after_release(w, 2) > T0 + 5 * DAY && date_after_release(w, 1) < T0 + 5 * DAY);
  world_free(w);

  w = held(true);
  put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, T0 + 9 * DAY, 0);
  put_found_backup(w, 5, "n2"); /* after a move that was reverted */
  assert_true(date_after_release(w, 1) > T0 + 5 * DAY && date_after_release(w, 2) < T0 + 5 * DAY);
  world_free(w);
}

static void test_the_user_chooses_between_copies_that_two_nodes_use(void **state) {
  (void)state;
  static const struct {
    Model__CopyRole role;
    int64_t since_ms;
    bool ranks_first;
    Model__CopyDoubt doubt;
  } cases[] = {
      {MODEL__COPY_ROLE__COPY_STANDBY, T0, true, MODEL__COPY_DOUBT__DOUBT_UNDATED},           /* after a failover */
      {MODEL__COPY_ROLE__COPY_NEW, T0, true, MODEL__COPY_DOUBT__DOUBT_UNDATED},               /* after a restore that the state had begun */
      {MODEL__COPY_ROLE__COPY_OLD, T0 + 9 * DAY, true, MODEL__COPY_DOUBT__DOUBT_REACTIVATED}, /* after a restore */
      {MODEL__COPY_ROLE__COPY_OLD, T0 - DAY, false, MODEL__COPY_DOUBT__DOUBT_REACTIVATED},    /* replaced before the state was saved */
  };

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct world *w = held(true);
    put_second_copy(w, cases[i].role, cases[i].since_ms, 0);
    use_copy_on(w, "n2");
    assert_false(volume_hold_outcome(&w->api.cache, data(w)).undecided);

    use_copy_on(w, "n1");
    assert_string_equal(volume_hold_outcome(&w->api.cache, data(w)).also_used_on, "n1");
    assert_int_equal(date_after_release(w, 2) > date_after_release(w, 1), cases[i].ranks_first);
    assert_int_equal(volume_copy(data(w), 2)->doubt, cases[i].doubt);
    assert_true(volume_is_superseded(data(w)));
    world_free(w);
  }
}

static void test_the_target_of_a_move_is_complete_once_its_node_has_created_a_backup(void **state) {
  (void)state;
  struct world *w = held(true);
  put_second_copy(w, MODEL__COPY_ROLE__COPY_NEW, T0, 0);
  put_found_backup(w, 5, "n1");
  use_copy_on(w, "n1");
  use_copy_on(w, "n2");

  assert_true(date_after_release(w, 2) > T0 + 5 * DAY);
  assert_int_equal(volume_copy(data(w), 2)->doubt, MODEL__COPY_DOUBT__DOUBT_UNDATED);
  world_free(w);
}

/* The volume gets a copy that the node reports during the hold. */
static void put_untracked_copy(struct world *w, const char *node, const char *name) {
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  edit.now_ms = T0 + 9 * DAY;
  volume_add_copy(&edit, volume_edit_record(&edit, data(w)), node, name, MODEL__COPY_ROLE__COPY_OLD, "test");
  volume_edit_end(&edit);

  commit(w, txn);
  put_node(w, node, true, name);
}

static void test_an_idle_untracked_copy_ranks_below_the_copies_that_two_nodes_use(void **state) {
  (void)state;
  struct world *w = held(true);
  put_untracked_copy(w, "n1", "-1-2-shop.data");
  put_untracked_copy(w, "n3", "-2-3-shop.data");
  use_copy_on(w, "n1");
  use_copy_on(w, "n2");

  assert_true(date_after_release(w, 2) > date_after_release(w, 1) && date_after_release(w, 1) > date_after_release(w, 3));
  world_free(w);
}

static void test_an_untracked_copy_in_use_ranks_above_a_standby_copy_in_use(void **state) {
  (void)state;
  struct world *w = held(true);
  put_standby(w, 0);
  put_untracked_copy(w, "n3", "-2-3-shop.data");
  use_copy_on(w, "n1");
  use_copy_on(w, "n3");

  assert_true(date_after_release(w, 3) > date_after_release(w, 2) && date_after_release(w, 2) > date_after_release(w, 1));
  world_free(w);
}

static void test_a_shared_volume_that_the_state_does_not_define_is_kept(void **state) {
  (void)state;
  struct world *w = held(true);
  put_untracked_copy(w, "n1", "shop.data");
  use_copy_on(w, "n1");
  use_copy_on(w, "n2");
  assert_true(volume_hold_outcome(&w->api.cache, data(w)).undecided);

  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = TEXT("shop");
  spec.name = TEXT("db");
  put_spec(w, 1, &spec);
  assert_false(volume_hold_outcome(&w->api.cache, data(w)).undecided);

  AUTO_PB Model__NodeStatus *status = (void *)pb_clone(&api_cache_node_status(&w->api.cache, "n1")->base);
  PB_SET(status->storage->copies[0], local, true);
  put(w, KEY_NODE_STATUS "n1", &status->base);
  assert_true(volume_hold_outcome(&w->api.cache, data(w)).undecided);
  world_free(w);
}

static void report_sync(struct world *w, const char *node, const char *source, int64_t ms, bool complete) {
  AUTO_PB Model__NodeStatus *status = (void *)pb_clone(&api_cache_node_status(&w->api.cache, node)->base);
  AUTO_FREE char *key = xasprintf(KEY_NODE_STATUS "%s", node);

  Model__CopyNote *sync = status->storage->copies[0]->note = pb_new(&model__copy_note__descriptor);
  sync->source = xstrdup(source);
  PB_SET(sync, ms, ms);
  PB_SET(sync, complete, complete);
  put(w, key, &status->base);
}

static int64_t rank_after_release(struct world *w, uint32_t copy) {
  date_after_release(w, copy);
  return volume_old_copy_rank(volume_copy(data(w), copy));
}

static void test_only_a_sync_from_another_node_supersedes_the_copy_in_use(void **state) {
  (void)state;
  struct world *w = held(true);
  put_standby(w, 0);
  use_copy_on(w, "n2");
  report_sync(w, "n1", "n2", T0 + 5 * DAY, true);
  assert_false(volume_hold_outcome(&w->api.cache, data(w)).undecided);

  put_untracked_copy(w, "n3", "-2-3-shop.data");
  report_sync(w, "n3", "n4", T0 + 6 * DAY, false);
  assert_string_equal(volume_hold_outcome(&w->api.cache, data(w)).later_use.node, "n4");
  assert_true(rank_after_release(w, 3) < 0);
  assert_true(volume_is_superseded(data(w)));
  world_free(w);
}

static void test_a_complete_sync_ranks_above_an_older_backup_and_the_replaced_copy(void **state) {
  (void)state;
  struct world *w = held(true);
  use_copy_on(w, "n2");
  put_found_backup(w, 5, "n4");
  put_untracked_copy(w, "n1", "-1-2-shop.data");
  report_sync(w, "n1", "n4", T0 + 6 * DAY, true);
  put_untracked_copy(w, "n3", "-2-3-shop.data");
  report_sync(w, "n3", "n4", T0 + 7 * DAY, false);

  assert_int_equal(rank_after_release(w, 2), T0 + 6 * DAY);
  assert_int_equal(volume_copy(data(w), 2)->doubt, MODEL__COPY_DOUBT__DOUBT_NONE);
  assert_true(rank_after_release(w, 1) < T0 + 5 * DAY);
  assert_true(rank_after_release(w, 3) < 0);
  world_free(w);
}

static void test_a_sync_from_before_a_restore_does_not_supersede_the_restored_copy(void **state) {
  (void)state;
  for (int64_t created_ms = T0 + 4 * DAY; created_ms <= T0 + 6 * DAY; created_ms += 2 * DAY) {
    struct world *w = held(false);
    AUTO_FREE char *name = xasprintf("-%" PRIx64 "-3-shop.data", (uint64_t)created_ms);
    put_standby(w, 0);
    report_sync(w, "n1", "n2", T0 + 5 * DAY, true);
    put_untracked_copy(w, "n3", name);
    use_copy_on(w, "n3");

    assert_int_equal(volume_hold_outcome(&w->api.cache, data(w)).undecided, created_ms < T0 + 5 * DAY);
    world_free(w);
  }
}

static void test_a_later_backup_does_not_hide_a_sync_from_another_node(void **state) {
  (void)state;
  struct world *w = held(false);
  put_standby(w, 0);
  use_copy_on(w, "n1");
  put_untracked_copy(w, "n3", "-2-3-shop.data");
  report_sync(w, "n3", "n4", T0 + 4 * DAY, true);
  put_found_backup(w, 5, "n4");
  assert_true(volume_hold_outcome(&w->api.cache, data(w)).undecided);

  put_found_backup(w, 6, "n1");
  assert_false(volume_hold_outcome(&w->api.cache, data(w)).undecided);
  world_free(w);
}

/* The volume gets a second copy on the node, which reports it without a note. */
static void add_sibling(struct world *w, const char *node, Model__CopyRole role, bool in_use) {
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  edit.now_ms = T0;
  PB_SET(volume_add_copy(&edit, volume_edit_record(&edit, data(w)), node, "-9-9-shop.data", role, "test"), moment_ms, T0);
  volume_edit_end(&edit);
  commit(w, txn);

  AUTO_FREE char *key = xasprintf(KEY_NODE_STATUS "%s", node);
  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, node);
  Model__NodeVolumes storage = *status.storage;
  Model__FoundCopy found = MODEL__FOUND_COPY__INIT, *copies[] = {storage.copies[0], &found};
  found.name = TEXT("-9-9-shop.data");
  PB_SET(&found, in_use, in_use);
  storage.copies = copies;
  storage.n_copies = 2;
  status.storage = &storage;
  put(w, key, &status.base);
}

static void test_a_copy_without_a_note_ranks_below_the_complete_sync_on_its_node(void **state) {
  (void)state;
  struct world *w = held(false);
  put_standby(w, 0);
  report_sync(w, "n1", "n2", T0 + 5 * DAY, true);
  add_sibling(w, "n1", MODEL__COPY_ROLE__COPY_SPARE, false);

  assert_true(rank_after_release(w, 2) > rank_after_release(w, 3));
  world_free(w);
}

static void test_a_copy_in_use_is_kept_if_its_own_node_completed_the_last_sync(void **state) {
  (void)state;
  for (int complete = 0; complete < 2; complete++) {
    struct world *w = held(false);
    put_standby(w, 0);
    report_sync(w, "n1", "n2", T0 + 5 * DAY, complete);
    add_sibling(w, "n1", MODEL__COPY_ROLE__COPY_OLD, true);

    assert_int_equal(volume_hold_outcome(&w->api.cache, data(w)).undecided, !complete);
    world_free(w);
  }
}

static void test_the_order_of_copies_survives_a_clock_that_is_behind_the_last_sync(void **state) {
  (void)state;
  for (int superseded = 0; superseded < 2; superseded++) {
    struct world *w = held(true);
    put_standby(w, 0);
    report_sync(w, "n1", superseded ? "n4" : "n2", T0 + 11 * DAY, true);

    assert_int_equal(rank_after_release(w, 2) > rank_after_release(w, 1), superseded);

    struct storec_txn *txn = storec_txn_new();
    struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
    edit.now_ms = T0 + 10 * DAY + HOUR;
    volume_set_replaced(&edit, volume_edit_record(&edit, data(w)), 2, "restore", true);
    volume_edit_end(&edit);
    commit(w, txn);
    assert_true(rank_after_release(w, 2) > rank_after_release(w, 1));
    world_free(w);
  }
}

static void report_activation(struct world *w, const char *node, int64_t ms) {
  report_sync(w, node, node, ms, false);

  AUTO_PB Model__NodeStatus *status = (void *)pb_clone(&api_cache_node_status(&w->api.cache, node)->base);
  AUTO_FREE char *key = xasprintf(KEY_NODE_STATUS "%s", node);
  PB_SET(status->storage->copies[0]->note, activated, true);
  put(w, key, &status->base);
}

static void test_an_idle_copy_that_was_activated_later_ranks_first(void **state) {
  (void)state;
  static const struct {
    Model__CopyRole role;
    int64_t since_ms;
  } cases[] = {{MODEL__COPY_ROLE__COPY_STANDBY, T0},
               {MODEL__COPY_ROLE__COPY_NEW, T0},
               {MODEL__COPY_ROLE__COPY_OLD, T0 - DAY},
               {MODEL__COPY_ROLE__COPY_OLD, T0 + 9 * DAY}};

  for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
    struct world *w = held(i % 2);
    put_second_copy(w, cases[i / 2].role, cases[i / 2].since_ms, 0);
    use_copy_on(w, "n2");
    report_activation(w, "n1", T0 + 5 * DAY);

    assert_true(volume_hold_outcome(&w->api.cache, data(w)).undecided);
    assert_true(rank_after_release(w, 2) > T0 + 5 * DAY && rank_after_release(w, 1) < T0 + 5 * DAY);
    assert_int_not_equal(volume_copy(data(w), 2)->doubt, MODEL__COPY_DOUBT__DOUBT_INCOMPLETE);
    world_free(w);
  }
}

static void test_a_revert_after_another_nodes_backup_is_kept(void **state) {
  (void)state;
  struct world *w = held(true);
  use_copy_on(w, "n2");
  put_untracked_copy(w, "n1", "-1-2-shop.data");
  report_activation(w, "n1", T0 + 4 * DAY);
  put_found_backup(w, 5, "n1");
  report_activation(w, "n2", T0 + 6 * DAY);

  assert_false(volume_hold_outcome(&w->api.cache, data(w)).undecided);
  assert_int_equal(date_after_release(w, 1), T0 + 6 * DAY);
  assert_null(volume_late_copy(&w->api.cache, data(w)));
  world_free(w);
}

static void test_a_backup_replaces_a_lost_copy_only_if_it_is_newer_than_the_standby(void **state) {
  (void)state;
  for (int newer = 0; newer < 2; newer++) {
    struct world *w = held(false);
    put_standby(w, 0);
    put_found_backup(w, 5, "n2");
    report_sync(w, "n1", "n2", T0 + (newer ? 4 : 6) * DAY, true);

    assert_int_equal(volume_hold_outcome(&w->api.cache, data(w)).undecided, !newer);
    world_free(w);
  }
}

static void test_an_unreachable_standby_ranks_below_a_later_one_unless_it_was_the_source(void **state) {
  (void)state;
  for (int source = 0; source < 2; source++) {
    struct world *w = held(false);
    put_standby(w, 0);
    put_node(w, "n1", false, NULL);
    put_untracked_copy(w, "n3", "-2-3-shop.data");
    report_sync(w, "n3", source ? "n1" : "n2", T0 + 5 * DAY, true);

    assert_int_equal(rank_after_release(w, 2) > rank_after_release(w, 3), source);
    world_free(w);
  }
}

static void test_a_copy_that_returns_after_the_hold_can_outdate_the_active_one(void **state) {
  (void)state;
  for (int later = 0; later < 2; later++) {
    struct world *w = held(false);
    put_untracked_copy(w, "n1", "-1-2-shop.data");
    use_copy_on(w, "n1");
    report_activation(w, "n1", T0 + 5 * DAY);
    assert_int_equal(date_after_release(w, 2), T0 + 5 * DAY);

    put_untracked_copy(w, "n3", "-2-3-shop.data");
    report_activation(w, "n3", T0 + (later ? 6 : 4) * DAY);
    assert_int_equal(volume_late_copy(&w->api.cache, data(w)) == volume_copy(data(w), 3), later);

    put_untracked_copy(w, "n4", "-3-4-shop.data");
    report_sync(w, "n4", later ? "n3" : "n5", T0 + 7 * DAY, true);
    assert_int_equal(volume_late_copy(&w->api.cache, data(w))->number, later ? 3 : 4);
    world_free(w);
  }
}

static void test_a_later_backup_of_the_lost_node_replaces_a_copy_that_was_active_before(void **state) {
  (void)state;
  struct world *w = held(false);
  put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, T0 - DAY, 0);
  report_activation(w, "n1", T0 + 4 * DAY);
  put_found_backup(w, 5, "n2");

  expect_plan_and_release(w, "shop/data restore 5; ");
  assert_true(volume_copy(data(w), 2)->since_ms < T0 + 5 * DAY);
  world_free(w);
}

static void test_a_backup_replaces_a_lost_copy_only_if_it_is_newer_than_the_source_of_a_move(void **state) {
  (void)state;
  for (int newer = 0; newer < 2; newer++) {
    struct world *w = held(false);
    put_found_backup(w, 5, "n1");
    put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, T0 + (newer ? 4 : 6) * DAY, 0);
    assert_int_equal(volume_hold_outcome(&w->api.cache, data(w)).undecided, !newer);

    Model__VolumeRecord restored = *data(w);
    PB_SET(&restored, replaced_ms, volume_copy(data(w), 2)->since_ms);
    put(w, KEY_VOLUMES "shop/data", &restored.base);
    assert_false(volume_hold_outcome(&w->api.cache, data(w)).undecided);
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
      cmocka_unit_test(test_the_plan_names_newer_data_that_it_leaves_out),
      cmocka_unit_test(test_the_newest_whole_backup_is_restored_unless_the_node_returns),
      cmocka_unit_test(test_a_volume_that_the_state_does_not_know_does_not_start_empty),
      cmocka_unit_test(test_data_files_are_skipped_only_if_the_fallback_dump_is_loaded),
      cmocka_unit_test(test_a_nodes_own_volume_waits_for_it),
      cmocka_unit_test(test_no_backup_is_made_while_the_cluster_is_held),
      cmocka_unit_test(test_a_node_that_claims_a_volume_does_not_get_its_backup),
      cmocka_unit_test(test_a_master_that_does_not_lead_reads_progress_from_the_records),
      cmocka_unit_test(test_kept_storage_of_a_driver_is_reported_as_unverified),
      cmocka_unit_test(test_an_old_copy_keeps_its_date_when_the_home_server_is_replaced),
      cmocka_unit_test(test_a_standby_copy_is_recent_unless_its_syncs_were_failing),
      cmocka_unit_test(test_the_plan_reports_idle_copies_as_undecided),
      cmocka_unit_test(test_only_the_newest_backup_from_another_node_supersedes_a_copy),
      cmocka_unit_test(test_a_backup_supersedes_a_restarted_old_copy_but_not_a_found_one),
      cmocka_unit_test(test_an_untracked_copy_ranks_below_a_later_backup_from_another_node),
      cmocka_unit_test(test_the_copy_on_the_node_of_the_newest_backup_ranks_first),
      cmocka_unit_test(test_the_user_chooses_between_copies_that_two_nodes_use),
      cmocka_unit_test(test_the_target_of_a_move_is_complete_once_its_node_has_created_a_backup),
      cmocka_unit_test(test_an_idle_untracked_copy_ranks_below_the_copies_that_two_nodes_use),
      cmocka_unit_test(test_an_untracked_copy_in_use_ranks_above_a_standby_copy_in_use),
      cmocka_unit_test(test_a_shared_volume_that_the_state_does_not_define_is_kept),
      cmocka_unit_test(test_only_a_sync_from_another_node_supersedes_the_copy_in_use),
      cmocka_unit_test(test_a_complete_sync_ranks_above_an_older_backup_and_the_replaced_copy),
      cmocka_unit_test(test_a_sync_from_before_a_restore_does_not_supersede_the_restored_copy),
      cmocka_unit_test(test_a_later_backup_does_not_hide_a_sync_from_another_node),
      cmocka_unit_test(test_a_copy_without_a_note_ranks_below_the_complete_sync_on_its_node),
      cmocka_unit_test(test_a_copy_in_use_is_kept_if_its_own_node_completed_the_last_sync),
      cmocka_unit_test(test_the_order_of_copies_survives_a_clock_that_is_behind_the_last_sync),
      cmocka_unit_test(test_an_idle_copy_that_was_activated_later_ranks_first),
      cmocka_unit_test(test_a_revert_after_another_nodes_backup_is_kept),
      cmocka_unit_test(test_a_backup_replaces_a_lost_copy_only_if_it_is_newer_than_the_standby),
      cmocka_unit_test(test_an_unreachable_standby_ranks_below_a_later_one_unless_it_was_the_source),
      cmocka_unit_test(test_a_copy_that_returns_after_the_hold_can_outdate_the_active_one),
      cmocka_unit_test(test_a_later_backup_of_the_lost_node_replaces_a_copy_that_was_active_before),
      cmocka_unit_test(test_a_backup_replaces_a_lost_copy_only_if_it_is_newer_than_the_source_of_a_move),
      cmocka_unit_test(test_the_hold_dates_the_state_by_its_own_records),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
