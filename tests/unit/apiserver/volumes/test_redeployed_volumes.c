/* Returning copies of a volume that the restored state lacked, and that was deployed again. */
#include "tests/unit/apiserver/volumes/late_copy_world.h"

/* The restored state lacks the volume. A deploy creates it on n1 after the hold. */
static struct world *deployed_again(void) {
  struct world *w = held(false);
  date_after_release(w, 1);
  api_cache_del(&w->api.cache, KEY_VOLUMES "shop/data");
  put_node(w, "n1", true, "shop.data");
  put_volume(w, "data", "", "n1");

  AUTO_PB Model__VolumeRecord *record = (void *)pb_clone(&data(w)->base);
  PB_SET(record, created_ms, T0 + 10 * DAY + HOUR);
  PB_SET(record->copies[0], since_ms, record->created_ms);
  PB_SET(record, last_copy, 1);
  put(w, KEY_VOLUMES "shop/data", &record->base);
  return w;
}

static uint32_t return_with_first_copy(struct world *w) {
  put_node(w, "n2", true, "shop.data");
  return adopt_copy_of(w, "n2");
}

static void test_a_volume_that_is_deployed_again_has_late_copies_until_the_newest_is_active(void **state) {
  (void)state;
  for (int source_first = 0; source_first < 2; source_first++) {
    struct world *w = deployed_again();

    uint32_t first = source_first ? return_with_first_copy(w) : return_with_copy(w, "n3", T0 + 6 * DAY);
    assert_int_equal(first, 2);
    assert_int_equal(late_number(w), first);
    switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, source_first ? "n2" : "n3", first);
    assert_int_equal(late_number(w), 0);

    uint32_t second = source_first ? return_with_copy(w, "n3", T0 + 6 * DAY) : return_with_first_copy(w);
    assert_int_equal(second, 3);
    assert_int_equal(late_number(w), source_first ? second : 0);
    world_free(w);
  }
}

static void test_a_standby_of_a_volume_that_is_deployed_again_does_not_hide_its_source(void **state) {
  (void)state;
  struct world *w = deployed_again();
  put_node(w, "n3", true, "-9-9-shop.data");
  report_sync(w, "n3", "n2", T0 + 6 * DAY, true);
  assert_int_equal(adopt_copy_of(w, "n3"), 2);
  assert_int_equal(late_number(w), 2);
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n3", 2);

  assert_int_equal(return_with_copy(w, "n2", T0), 3);
  assert_int_equal(late_number(w), 3);
  world_free(w);
}

/* The backup may be of the new, empty volume, or may not contain this volume at all. */
static void test_a_backup_restored_after_the_second_deploy_hides_no_standby(void **state) {
  (void)state;
  static const int64_t backups_ms[] = {T0 + 3 * DAY, T0 + 5 * DAY, T0 + 10 * DAY + 2 * HOUR};

  for (size_t i = 0; i < sizeof backups_ms / sizeof *backups_ms; i++) {
    struct world *w = deployed_again();
    run_operation(w, MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE, "n1", 0, false, backups_ms[i]);

    put_node(w, "n3", true, "-9-9-shop.data");
    report_sync(w, "n3", "n2", T0 + 4 * DAY, true);
    uint32_t standby = adopt_copy_of(w, "n3");
    assert_int_equal(late_number(w), standby);

    uint32_t lost = return_with_copy(w, "n2", T0);
    assert_int_equal(late_number(w), lost);
    world_free(w);
  }
}

static void test_a_revert_to_an_unreported_copy_keeps_the_replaced_data(void **state) {
  (void)state;
  struct world *w = deployed_again();
  put_node(w, "n3", true, "-9-9-shop.data");
  uint32_t found = adopt_copy_of(w, "n3");
  assert_null(data(w)->recovery);

  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, "n3", found);
  assert_int_equal(volume_copy(data(w), 1)->role, MODEL__COPY_ROLE__COPY_OLD);
  assert_int_equal(volume_copy(data(w), 1)->expires_ms, 0);

  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_MOVE, "n1", 0);
  assert_true(volume_copy(data(w), found)->expires_ms > 0);
  world_free(w);
}

static void test_a_later_copy_without_a_note_is_not_late(void **state) {
  (void)state;
  struct world *w = deployed_again();
  put_node(w, "n3", true, "-9-9-shop.data");
  assert_int_equal(adopt_copy_of(w, "n3"), 2);
  assert_int_equal(late_number(w), 0);
  world_free(w);
}

static void test_a_volume_that_is_created_long_after_a_recovery_has_only_dated_late_copies(void **state) {
  (void)state;
  struct world *w = deployed_again();
  Model__VolumeRecord record = *data(w);
  PB_SET(&record, created_ms, T0 + 41 * DAY);
  put(w, KEY_VOLUMES "shop/data", &record.base);

  assert_int_equal(return_with_first_copy(w), 2);
  assert_int_equal(late_number(w), 0);

  assert_int_equal(return_with_copy(w, "n3", T0 + 6 * DAY), 3);
  assert_int_equal(late_number(w), 3);
  world_free(w);
}

static void test_a_replaced_copy_of_a_volume_that_is_deployed_again_is_not_late(void **state) {
  (void)state;
  struct world *w = deployed_again();
  switch_to(w, MODEL__VOLUME_WORK__VOLUME_WORK_MOVE, "n1", 0);

  return_with_copy(w, "n3", T0 + 10 * DAY + 2 * HOUR);
  assert_null(data(w)->recovery);
  assert_int_equal(late_number(w), 0);
  world_free(w);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_a_volume_that_is_deployed_again_has_late_copies_until_the_newest_is_active),
      cmocka_unit_test(test_a_standby_of_a_volume_that_is_deployed_again_does_not_hide_its_source),
      cmocka_unit_test(test_a_backup_restored_after_the_second_deploy_hides_no_standby),
      cmocka_unit_test(test_a_revert_to_an_unreported_copy_keeps_the_replaced_data),
      cmocka_unit_test(test_a_later_copy_without_a_note_is_not_late),
      cmocka_unit_test(test_a_volume_that_is_created_long_after_a_recovery_has_only_dated_late_copies),
      cmocka_unit_test(test_a_replaced_copy_of_a_volume_that_is_deployed_again_is_not_late),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
