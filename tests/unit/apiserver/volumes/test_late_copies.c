/* Copies on nodes that return after a recovery. */
#include "tests/unit/apiserver/volumes/late_copy_world.h"

#include "common/spec/spec.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_requests.h"

static void restore_on_n3(struct world *w, uint64_t number) {
  date_after_release(w, 1);
  run_operation(w, MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE, "n3", 0, false, backup_number(w, number)->requested_ms);
}

static void restore_on_n1(struct world *w) {
  date_after_release(w, 1);
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE, "n1", 0);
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

static void test_the_lost_copy_outdates_its_backup_until_the_user_chooses(void **state) {
  (void)state;
  for (int reverts = 0; reverts < 2; reverts++) {
    struct world *w = held(false);
    restore_on_n1(w);
    assert_int_equal(late_number(w), 0);

    put_node(w, "n2", true, "shop.data");
    assert_int_equal(late_number(w), 1);

    if (reverts)
      switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n2", 1);
    restore_on_n1(w);
    assert_int_equal(late_number(w), 0);
    world_free(w);
  }
}

static void test_a_copy_that_was_replaced_before_the_backup_is_not_late(void **state) {
  (void)state;
  struct world *w = held(false);
  put_found_backup(w, 5, "n3");
  restore_on_n1(w);

  put_node(w, "n2", true, "shop.data");
  assert_int_equal(late_number(w), 0);

  uint32_t source = return_with_copy(w, "n3", T0 + 4 * DAY);
  assert_int_equal(late_number(w), source);
  world_free(w);
}

/* n2 has the active copy and n1 a second one. Both are unreachable. */
static struct world *held_without_copies(Model__CopyRole role, int64_t since_ms) {
  struct world *w = held(false);
  put_second_copy(w, role, since_ms, 0);
  put_node(w, "n1", false, NULL);
  put_node(w, "n3", true, NULL);
  return w;
}

static void test_a_returning_standby_is_late_only_if_it_is_newer_than_the_restored_backup(void **state) {
  (void)state;
  static const struct {
    bool has_incomplete_backup;
    uint64_t restored;
    int64_t synced_ms;
    uint32_t late;
  } cases[] = {
      {false, 5, T0 + 4 * DAY, 0}, {false, 5, T0 + 6 * DAY, 2}, {true, 5, T0 + 4 * DAY, 0}, {true, 5, T0 + 6 * DAY, 2}, {true, 7, T0 + 6 * DAY, 0},
  };

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct world *w = held_without_copies(MODEL__COPY_ROLE__COPY_STANDBY, T0);
    put_found_backup(w, 5, "n2");
    if (cases[i].has_incomplete_backup)
      put_incomplete_backup(w, 7, "n2");
    restore_on_n3(w, cases[i].restored);

    put_node(w, "n1", true, "-1-2-shop.data");
    report_sync(w, "n1", "n2", cases[i].synced_ms, true);
    assert_int_equal(late_number(w), cases[i].late);
    world_free(w);
  }
}

/* The restored state records that n2 took over from n1, which had created backup 5. */
static struct world *held_after_switch(int64_t switched_ms, bool was_restore) {
  struct world *w = held_without_copies(MODEL__COPY_ROLE__COPY_OLD, switched_ms);
  put_found_backup(w, 5, "n1");

  AUTO_PB Model__VolumeRecord *record = (void *)pb_clone(&data(w)->base);
  PB_SET(record->copies[0], since_ms, switched_ms);
  PB_SET(record, replaced_ms, was_restore ? switched_ms : 0);
  put(w, KEY_VOLUMES "shop/data", &record->base);
  return w;
}

static struct world *restored_after_switch(int64_t switched_ms, bool was_restore) {
  struct world *w = held_after_switch(switched_ms, was_restore);
  restore_on_n3(w, 5);
  return w;
}

static void test_the_returning_source_of_a_move_is_late_only_if_it_is_newer_than_the_restored_backup(void **state) {
  (void)state;
  static const struct {
    int64_t switched_ms;
    bool was_restore;
    uint32_t late;
  } cases[] = {{T0 + 6 * DAY, false, 2}, {T0 + 4 * DAY, false, 0}, {T0 + 6 * DAY, true, 0}};

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct world *w = restored_after_switch(cases[i].switched_ms, cases[i].was_restore);

    put_node(w, "n1", true, "-1-2-shop.data");
    assert_int_equal(late_number(w), cases[i].late);
    world_free(w);
  }
}

static void test_the_returning_source_of_a_move_is_late_after_the_user_chose_an_older_backup(void **state) {
  (void)state;
  for (int later = 0; later < 2; later++) {
    struct world *w = held_after_switch(T0 + (later ? 6 : 4) * DAY, false);
    put_untracked_copy(w, "n4", "-2-3-shop.data");
    date_after_release(w, 1);
    assert_true(volume_awaits_choice(data(w)));
    restore_on_n3(w, 5);

    put_node(w, "n1", true, "-1-2-shop.data");
    assert_int_equal(late_number(w), later ? 2 : 0);
    world_free(w);
  }
}

static void test_a_returning_copy_is_late_after_a_reset_unless_its_data_was_discarded(void **state) {
  (void)state;
  static const struct {
    bool is_standby, was_restore;
    uint32_t late;
  } cases[] = {{false, false, 2}, {false, true, 0}, {true, false, 2}};

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct world *w =
        cases[i].is_standby ? held_without_copies(MODEL__COPY_ROLE__COPY_STANDBY, T0) : held_after_switch(T0 + 4 * DAY, cases[i].was_restore);
    date_after_release(w, 1);
    switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n3", 0);

    put_node(w, "n1", true, "-1-2-shop.data");
    if (cases[i].is_standby)
      report_sync(w, "n1", "n2", T0 + HOUR, true);
    assert_int_equal(late_number(w), cases[i].late);
    world_free(w);
  }
}

static void test_the_reset_of_a_restored_volume_does_not_make_an_older_copy_late(void **state) {
  (void)state;
  struct world *w = restored_after_switch(T0 + 4 * DAY, false);
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n3", 0);

  put_node(w, "n1", true, "-1-2-shop.data");
  assert_int_equal(late_number(w), 0);
  world_free(w);
}

static void record_return(struct world *w) {
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  volume_record_return(&w->api.cache, volume_edit_record(&edit, data(w)));
  volume_edit_end(&edit);
  commit(w, txn);
}

static void test_a_copy_is_not_late_if_the_returned_active_copy_was_activated_after_it(void **state) {
  (void)state;
  static const struct {
    int64_t reactivated_ms;
    uint32_t late;
  } cases[] = {{T0 + 7 * DAY, 0}, {T0 + 5 * DAY, 2}, {T0 + 20 * DAY, 2} /* by a clock that was ahead */};

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct world *w = held_without_copies(MODEL__COPY_ROLE__COPY_OLD, T0 - DAY);
    date_after_release(w, 1);

    put_node(w, "n2", true, "shop.data");
    report_activation(w, "n2", cases[i].reactivated_ms);
    record_return(w);
    assert_false(volume_current(data(w))->unseen);

    put_node(w, "n1", true, "-1-2-shop.data");
    report_activation(w, "n1", T0 + 6 * DAY);
    assert_int_equal(late_number(w), cases[i].late);
    world_free(w);
  }
}

static void test_the_reset_of_a_returned_volume_does_not_make_an_older_copy_late(void **state) {
  (void)state;
  struct world *w = held_without_copies(MODEL__COPY_ROLE__COPY_OLD, T0 - DAY);
  date_after_release(w, 1);
  put_node(w, "n2", true, "shop.data");
  record_return(w);
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n2", 0);

  put_node(w, "n1", true, "-1-2-shop.data");
  assert_int_equal(late_number(w), 0);
  world_free(w);
}

static void test_a_revert_ends_the_report_even_if_the_notes_are_ahead_of_the_clock(void **state) {
  (void)state;
  struct world *w = held(true);
  put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, T0 - DAY, 0);
  report_activation(w, "n2", T0 + 20 * DAY);
  report_activation(w, "n1", T0 + 21 * DAY);
  assert_int_equal(late_number(w), 2);

  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n1", 2);
  assert_int_equal(late_number(w), 0);
  world_free(w);
}

static void test_an_older_copy_is_not_late_after_a_revert_to_the_lost_copy(void **state) {
  (void)state;
  for (int is_standby = 0; is_standby < 2; is_standby++) {
    struct world *w = is_standby ? held_without_copies(MODEL__COPY_ROLE__COPY_STANDBY, T0) : restored_after_switch(T0 + 6 * DAY, false);
    if (is_standby)
      restore_on_n3(w, 2);

    put_node(w, "n2", true, "shop.data");
    assert_int_equal(late_number(w), 1);
    switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n2", 1);

    put_node(w, "n1", true, "-1-2-shop.data");
    if (is_standby)
      report_sync(w, "n1", "n2", T0 + 6 * DAY, true);
    assert_int_equal(late_number(w), 0);
    world_free(w);
  }
}

static void test_only_a_newer_copy_is_late_after_a_revert_to_the_successor_or_its_standby(void **state) {
  (void)state;
  for (int standby_first = 0; standby_first < 2; standby_first++) {
    struct world *w = held_without_copies(MODEL__COPY_ROLE__COPY_STANDBY, T0);
    restore_on_n3(w, 2);

    for (int turn = 0; turn < 2; turn++) {
      uint32_t copy = 2;
      if (turn == standby_first) {
        copy = return_with_copy(w, "n4", T0 + 4 * DAY);
      } else {
        put_node(w, "n1", true, "-1-2-shop.data");
        report_sync(w, "n1", "n4", T0 + 6 * DAY, true);
      }

      assert_int_equal(late_number(w), turn == 0 || standby_first ? copy : 0);
      if (turn > 0)
        continue;

      switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, standby_first ? "n1" : "n4", copy);
      put_node(w, "n2", true, "shop.data");
      assert_int_equal(late_number(w), 0);
    }

    world_free(w);
  }
}

static void test_a_revert_on_a_new_server_with_the_lost_name_does_not_hide_a_standby(void **state) {
  (void)state;
  struct world *w = held_without_copies(MODEL__COPY_ROLE__COPY_STANDBY, T0);
  restore_on_n3(w, 2);

  uint32_t copy = return_with_copy(w, "n2", T0 + 10 * DAY + HOUR);
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n2", copy);

  put_node(w, "n1", true, "-1-2-shop.data");
  report_sync(w, "n1", "n2", T0 + 6 * DAY, true);
  assert_int_equal(late_number(w), 2);
  world_free(w);
}

static void test_a_copy_that_a_returned_one_replaces_does_not_expire(void **state) {
  (void)state;
  struct world *w = held(false);
  restore_on_n1(w);

  put_node(w, "n2", true, "shop.data");
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n2", 1);
  assert_int_equal(volume_copy(data(w), 2)->expires_ms, 0);

  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n1", 2);
  assert_int_equal(volume_copy(data(w), 1)->expires_ms, 0);

  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_MOVE, "n2", 0);
  assert_true(volume_copy(data(w), 2)->expires_ms > 0);
  world_free(w);
}

static void test_a_revert_keeps_the_replaced_data_after_a_restore_without_a_hold(void **state) {
  (void)state;
  struct world *w = held(true);
  uint32_t found = return_with_copy(w, "n3", T0 + 6 * DAY);
  assert_null(data(w)->recovery);
  assert_int_equal(late_number(w), found);

  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n3", found);
  assert_int_equal(volume_copy(data(w), 1)->role, MODEL__COPY_ROLE__COPY_OLD);
  assert_int_equal(volume_copy(data(w), 1)->expires_ms, 0);
  world_free(w);
}

/* The service also gets the volume `files` on n3. n1 reports an old copy of it that was activated later, beside its copy of `data`. */
static void link_volume_with_late_copy(struct world *w) {
  const char *toml = "[[service]]\nname = 'db'\nimage = 'x'\nvolumes = ['data:/data', 'files:/files']\n";
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  AUTO(spec_set_free) struct spec_set set = {0};
  assert_int_equal(spec_parse_services("service.toml", toml, strlen(toml), "shop", &set, &faults), 0);
  put_spec(w, 1, set.services[0]);

  put_node(w, "n3", true, "shop.files");
  put_volume(w, "files", "", "n3");

  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  volume_add_copy(&edit, volume_edit_open(&edit, "shop", "files", ""), "n1", "-0-2-shop.files", MODEL__COPY_ROLE__COPY_OLD, "test");
  volume_edit_end(&edit);
  commit(w, txn);

  AUTO_PB Model__FoundCopy *of_data = (void *)pb_clone(&api_cache_node_status(&w->api.cache, "n1")->storage->copies[0]->base);
  put_node(w, "n1", true, "-0-2-shop.files");
  report_activation(w, "n1", T0 + 6 * DAY);

  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n1");
  Model__NodeVolumes storage = *status.storage;
  Model__FoundCopy *copies[] = {storage.copies[0], of_data};
  storage.copies = copies;
  storage.n_copies = 2;
  status.storage = &storage;
  put(w, KEY_NODE_STATUS "n1", &status.base);
}

static void test_the_choice_of_a_copy_includes_the_late_copy_of_a_linked_volume(void **state) {
  (void)state;
  struct world *w = held(false);
  put_untracked_copy(w, "n1", "-1-2-shop.data");
  date_after_release(w, 1);
  assert_true(volume_awaits_choice(data(w)));
  link_volume_with_late_copy(w);

  struct err err;
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  assert_int_equal(volume_begin_revert(&edit, data(w), "revert-1", 2, &err), 0);
  volume_edit_end(&edit);
  commit(w, txn);

  assert_int_equal(volume_get(&w->api.cache, "shop", "files", "", NULL)->operation->copy, 2);
  world_free(w);
}

static void test_the_standby_of_a_kept_volume_is_not_late_after_a_move_or_restore(void **state) {
  (void)state;
  struct world *w = held(true);
  use_copy_on(w, "n2");
  put_standby(w, 0);
  put_node(w, "n1", false, NULL);
  put_node(w, "n3", true, NULL);
  date_after_release(w, 1);
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_MOVE, "n3", 0);
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE, "n3", 0);

  put_node(w, "n1", true, "-1-2-shop.data");
  report_sync(w, "n1", "n2", T0 + 6 * DAY, true);
  assert_int_equal(late_number(w), 0);
  world_free(w);
}

static void test_a_move_does_not_hide_a_late_copy(void **state) {
  (void)state;
  for (int returns_first = 0; returns_first < 2; returns_first++) {
    struct world *w = held(true);
    date_after_release(w, 1);

    uint32_t late = returns_first ? return_with_copy(w, "n3", T0 + 6 * DAY) : 0;
    switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_MOVE, "n1", 0);
    if (!returns_first)
      late = return_with_copy(w, "n3", T0 + 6 * DAY);

    assert_int_equal(late_number(w), late);
    world_free(w);
  }
}

static void test_a_copy_that_was_activated_after_the_recovery_is_not_late(void **state) {
  (void)state;
  struct world *w = held(false);
  restore_on_n1(w);

  return_with_copy(w, "n3", T0 + 10 * DAY + HOUR);
  assert_int_equal(late_number(w), 0);
  world_free(w);
}

static void test_only_the_users_choice_dismisses_a_copy_and_only_if_it_was_reachable_before(void **state) {
  (void)state;
  static const struct {
    bool by_recovery;
    int64_t returned_ms;
    uint32_t late;
  } cases[] = {{false, T0 + 11 * DAY - 1, 0}, {false, T0 + 11 * DAY + 1, 1}, {true, T0 + 11 * DAY - 1, 1}};

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct world *w = held(false);
    date_after_release(w, 1);
    put_node(w, "n2", true, "shop.data");

    Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n2");
    PB_SET(&status, since_ms, cases[i].returned_ms);
    put(w, KEY_NODE_STATUS "n2", &status.base);

    run_operation(w, MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE, "n1", 0, cases[i].by_recovery, 0);
    assert_int_equal(late_number(w), cases[i].late);
    world_free(w);
  }
}

static void test_deleting_the_late_copy_dismisses_its_standby(void **state) {
  (void)state;
  struct world *w = held(false);
  put_standby(w, 0);
  put_node(w, "n1", false, NULL);
  put_node(w, "n3", true, NULL);
  date_after_release(w, 1);
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE, "n3", 0);

  put_node(w, "n2", true, "shop.data");
  put_node(w, "n1", true, "-1-2-shop.data");
  report_sync(w, "n1", "n2", T0 + 6 * DAY, true);
  assert_int_equal(late_number(w), 1);
  assert_int_equal(volume_last_noted_copy(&w->api.cache, data(w), "n1")->number, 2);

  struct err err;
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  assert_int_equal(volume_remove(&edit, data(w), 1, &err), 0);
  volume_edit_end(&edit);
  commit(w, txn);
  assert_int_equal(late_number(w), 0);
  world_free(w);
}

static void test_a_volume_that_the_state_lacked_can_have_a_late_copy(void **state) {
  (void)state;
  struct world *w = held(false);
  api_cache_del(&w->api.cache, KEY_VOLUMES "shop/data");
  put_found_backup(w, 5, "n2");
  expect_plan_and_release(w, "shop/data restore 5; ");
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE, "n1", 0);

  put_node(w, "n2", true, "shop.data");
  uint32_t found = adopt_copy_of(w, "n2");
  assert_int_equal(late_number(w), found);
  world_free(w);
}

static void test_the_copy_that_was_active_before_a_move_predates_the_backup_of_its_target(void **state) {
  (void)state;
  for (int moved = 0; moved < 2; moved++) {
    struct world *w = held(false);
    put_node(w, "n3", true, NULL);
    put_found_backup(w, 5, moved ? "n4" : "n2");
    restore_on_n3(w, 5);

    put_node(w, "n2", true, "shop.data");
    assert_int_equal(volume_copy_predates_chosen_data(&w->api.cache, data(w), volume_copy(data(w), 1)), moved);
    world_free(w);
  }
}

/* Returns whether the record has changed. */
static bool rank_late_option(struct world *w) {
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  volume_rank_late_option(&edit, data(w));

  bool changed = volume_edit_end(&edit);
  if (changed)
    commit(w, txn);
  else
    storec_txn_free(txn);
  return changed;
}

static void test_a_copy_that_returns_before_the_choice_ranks_first_if_it_was_activated_last(void **state) {
  (void)state;
  for (int later = 0; later < 2; later++) {
    struct world *w = held(true);
    put_second_copy(w, MODEL__COPY_ROLE__COPY_OLD, T0 - DAY, 0);
    put_untracked_copy(w, "n3", "-2-3-shop.data");
    report_activation(w, "n2", T0 + 5 * DAY);
    put_node(w, "n1", false, NULL);
    date_after_release(w, 1);
    assert_true(volume_awaits_choice(data(w)));

    put_node(w, "n1", true, "-1-2-shop.data");
    report_activation(w, "n1", T0 + (later ? 6 : 4) * DAY);
    assert_int_equal(rank_late_option(w), later);
    assert_false(rank_late_option(w));

    int64_t rank = volume_old_copy_rank(volume_copy(data(w), 2));
    assert_int_equal(rank > volume_old_copy_rank(volume_copy(data(w), 1)) && rank > volume_old_copy_rank(volume_copy(data(w), 3)), later);
    world_free(w);
  }
}

static void test_a_rediscovered_copy_is_dated_before_the_copy_that_replaced_it(void **state) {
  (void)state;
  struct world *w = held(false);
  restore_on_n1(w);

  uint32_t found = return_with_copy(w, "n3", T0 + 4 * DAY);
  assert_true(volume_copy(data(w), found)->since_ms < T0 + 11 * DAY);
  world_free(w);

  w = held(true);
  put_found_backup(w, 5, "n1");
  date_after_release(w, 1);
  assert_true(volume_awaits_choice(data(w)));

  found = return_with_copy(w, "n3", T0 + 4 * DAY);
  assert_true(volume_copy(data(w), found)->since_ms < T0 + 5 * DAY);
  world_free(w);
}

/* The disk of n2 joins as n3. Returns the number of its copy. */
static uint32_t return_renamed(struct world *w, const char *copy, int64_t activated_ms) {
  api_cache_del(&w->api.cache, KEY_NODES "n2");
  put_node(w, "n3", true, copy);
  if (activated_ms)
    report_activation(w, "n3", activated_ms);

  AUTO_PB Model__NodeStatus *status = (void *)pb_clone(&api_cache_node_status(&w->api.cache, "n3")->base);
  status->storage->copies[0]->made_by = xstrdup("n2");
  put(w, KEY_NODE_STATUS "n3", &status->base);
  return adopt_copy_of(w, "n3");
}

static void test_the_lost_copy_outdates_its_backup_under_another_node_name(void **state) {
  (void)state;
  struct world *w = held(false);
  restore_on_n1(w);

  uint32_t found = return_renamed(w, "shop.data", 0);
  assert_true(found > 2);
  assert_int_equal(late_number(w), found);
  world_free(w);
}

/* The copy was created as n0, activated as n2, and returns as n3. */
static void test_the_lost_copy_outdates_its_backup_after_two_renames(void **state) {
  (void)state;
  struct world *w = held(false);
  restore_on_n1(w);

  api_cache_del(&w->api.cache, KEY_NODES "n2");
  put_node(w, "n3", true, "shop.data");
  report_activation(w, "n3", data(w)->recovery->activated_ms);

  AUTO_PB Model__NodeStatus *status = (void *)pb_clone(&api_cache_node_status(&w->api.cache, "n3")->base);
  status->storage->copies[0]->made_by = xstrdup("n0");
  api_set_text(&status->storage->copies[0]->note->source, "n2");
  put(w, KEY_NODE_STATUS "n3", &status->base);

  uint32_t found = adopt_copy_of(w, "n3");
  assert_true(found > 2);
  assert_int_equal(late_number(w), found);
  world_free(w);
}

static void test_the_last_active_copy_keeps_its_date_under_another_node_name(void **state) {
  (void)state;
  struct world *w = held(false);
  date_after_release(w, 1);

  uint32_t found = return_renamed(w, "shop.data", T0 - HOUR);
  assert_true(found > 1);
  assert_true(volume_copy(data(w), found)->since_ms > data(w)->recovery->used_ms);
  world_free(w);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_a_copy_that_returns_after_the_hold_can_outdate_the_active_one),
      cmocka_unit_test(test_the_lost_copy_outdates_its_backup_until_the_user_chooses),
      cmocka_unit_test(test_a_copy_that_was_replaced_before_the_backup_is_not_late),
      cmocka_unit_test(test_a_returning_standby_is_late_only_if_it_is_newer_than_the_restored_backup),
      cmocka_unit_test(test_the_returning_source_of_a_move_is_late_only_if_it_is_newer_than_the_restored_backup),
      cmocka_unit_test(test_the_returning_source_of_a_move_is_late_after_the_user_chose_an_older_backup),
      cmocka_unit_test(test_a_returning_copy_is_late_after_a_reset_unless_its_data_was_discarded),
      cmocka_unit_test(test_a_copy_is_not_late_if_the_returned_active_copy_was_activated_after_it),
      cmocka_unit_test(test_the_reset_of_a_restored_volume_does_not_make_an_older_copy_late),
      cmocka_unit_test(test_the_reset_of_a_returned_volume_does_not_make_an_older_copy_late),
      cmocka_unit_test(test_a_revert_ends_the_report_even_if_the_notes_are_ahead_of_the_clock),
      cmocka_unit_test(test_an_older_copy_is_not_late_after_a_revert_to_the_lost_copy),
      cmocka_unit_test(test_only_a_newer_copy_is_late_after_a_revert_to_the_successor_or_its_standby),
      cmocka_unit_test(test_a_revert_on_a_new_server_with_the_lost_name_does_not_hide_a_standby),
      cmocka_unit_test(test_a_copy_that_a_returned_one_replaces_does_not_expire),
      cmocka_unit_test(test_a_revert_keeps_the_replaced_data_after_a_restore_without_a_hold),
      cmocka_unit_test(test_the_choice_of_a_copy_includes_the_late_copy_of_a_linked_volume),
      cmocka_unit_test(test_the_standby_of_a_kept_volume_is_not_late_after_a_move_or_restore),
      cmocka_unit_test(test_a_move_does_not_hide_a_late_copy),
      cmocka_unit_test(test_a_copy_that_was_activated_after_the_recovery_is_not_late),
      cmocka_unit_test(test_only_the_users_choice_dismisses_a_copy_and_only_if_it_was_reachable_before),
      cmocka_unit_test(test_deleting_the_late_copy_dismisses_its_standby),
      cmocka_unit_test(test_a_volume_that_the_state_lacked_can_have_a_late_copy),
      cmocka_unit_test(test_the_copy_that_was_active_before_a_move_predates_the_backup_of_its_target),
      cmocka_unit_test(test_a_copy_that_returns_before_the_choice_ranks_first_if_it_was_activated_last),
      cmocka_unit_test(test_a_rediscovered_copy_is_dated_before_the_copy_that_replaced_it),
      cmocka_unit_test(test_the_lost_copy_outdates_its_backup_under_another_node_name),
      cmocka_unit_test(test_the_lost_copy_outdates_its_backup_after_two_renames),
      cmocka_unit_test(test_the_last_active_copy_keeps_its_date_under_another_node_name),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
