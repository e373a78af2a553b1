/* Which copy a recovery keeps, and how it ranks the others. */
#include "tests/unit/apiserver/volumes/recovery_world.h"

#include <inttypes.h>

#include "orca-apiserver/state/volumes/volume_late_copy.h"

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

static void test_a_standby_copy_is_recent_unless_its_syncs_were_failing(void **state) {
  (void)state;
  for (uint32_t failures = 0; failures < 2; failures++) {
    struct world *w = held(false);
    put_standby(w, failures);

    expect_plan_and_release(w, "shop/data restore 2; ");
    int64_t expected_ms = failures ? T0 - HOUR : T0 + 10 * DAY;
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

    AUTO_PB Model__VolumeRecord *recovered_before = (void *)pb_clone(&data(w)->base);
    PB_SET(recovered_before->copies[1], doubt, MODEL__COPY_DOUBT__DOUBT_REACTIVATED);
    put(w, KEY_VOLUMES "shop/data", &recovered_before->base);
    assert_int_equal(volume_hold_outcome(&w->api.cache, data(w)).undecided, !newer);

    Model__VolumeRecord restored = *data(w);
    PB_SET(&restored, replaced_ms, volume_copy(data(w), 2)->since_ms);
    put(w, KEY_VOLUMES "shop/data", &restored.base);
    assert_false(volume_hold_outcome(&w->api.cache, data(w)).undecided);
    world_free(w);
  }
}

static void test_a_skipped_backup_does_not_hide_a_standby_that_is_newer_than_the_restored_one(void **state) {
  (void)state;
  for (int newer = 0; newer < 2; newer++) {
    struct world *w = held(false);
    put_standby(w, 0);
    put_found_backup(w, 5, "n2");
    put_incomplete_backup(w, 7, "n2");
    report_sync(w, "n1", "n2", T0 + (newer ? 6 : 4) * DAY, true);

    assert_int_equal(volume_hold_outcome(&w->api.cache, data(w)).undecided, newer);
    world_free(w);
  }
}

static void test_a_skipped_backup_does_not_hide_a_copy_that_was_active_after_the_restored_one(void **state) {
  (void)state;
  struct world *w = held(false);
  put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, T0 - DAY, 0);
  report_activation(w, "n1", T0 + 4 * DAY);
  put_incomplete_backup(w, 5, "n2");

  assert_true(volume_hold_outcome(&w->api.cache, data(w)).undecided);
  world_free(w);
}

static void test_a_skipped_backup_does_not_hide_a_takeover_before_the_restored_one(void **state) {
  (void)state;
  for (int twice = 0; twice < 2; twice++) {
    struct world *w = held(false);
    put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, T0 - DAY, 0);
    report_activation(w, "n1", T0 + 4 * DAY);
    put_found_backup(w, 5, twice ? "n3" : "n2");
    put_incomplete_backup(w, 7, "n2");

    expect_plan_and_release(w, "shop/data restore 5; ");
    world_free(w);
  }

  struct world *w = held(true);
  put_found_backup(w, 5, "n3");
  put_incomplete_backup(w, 7, "n3");

  assert_true(rank_after_release(w, 1) < T0 + 5 * DAY);
  world_free(w);
}

int main(void) {
  const struct CMUnitTest tests[] = {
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
      cmocka_unit_test(test_a_later_backup_of_the_lost_node_replaces_a_copy_that_was_active_before),
      cmocka_unit_test(test_a_backup_replaces_a_lost_copy_only_if_it_is_newer_than_the_source_of_a_move),
      cmocka_unit_test(test_a_skipped_backup_does_not_hide_a_standby_that_is_newer_than_the_restored_one),
      cmocka_unit_test(test_a_skipped_backup_does_not_hide_a_copy_that_was_active_after_the_restored_one),
      cmocka_unit_test(test_a_skipped_backup_does_not_hide_a_takeover_before_the_restored_one),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
