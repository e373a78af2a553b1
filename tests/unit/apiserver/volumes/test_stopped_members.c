/* The copies that undo and redo the restore of a PostgreSQL member. */
#include "orca-apiserver/state/volumes/stopped_members.h"
#include "tests/unit/apiserver/world.h"

#define ROLE(name) MODEL__COPY_ROLE__COPY_##name

static void a_move_after_an_undo_keeps_the_redo_copy(void **state) {
  (void)state;
  Model__VolumeCopy original = {.number = 1, .role = ROLE(CURRENT), .since_ms = 100, .before_round = 1};
  Model__VolumeCopy restored = {.number = 2, .role = ROLE(OLD), .since_ms = 100};
  Model__VolumeCopy moved = {.number = 3, .role = ROLE(NEW)};
  Model__VolumeRecord volume = {.replaced_ms = 100, .n_copies = 3, .copies = (Model__VolumeCopy *[]){&original, &restored, &moved}};

  member_record_move(&volume, moved.number);
  original.role = ROLE(OLD);
  moved.role = ROLE(CURRENT);
  original.since_ms = moved.since_ms = 200;

  assert_ptr_equal(copy_before_round(&volume, 1), &moved);
  assert_ptr_equal(copy_for_redo(&volume), &restored);

  restored.role = ROLE(DISCARDED);
  assert_null(copy_for_redo(&volume));
}

static void a_copy_that_was_activated_by_mistake_is_not_the_redo_copy(void **state) {
  (void)state;
  Model__VolumeCopy mistake = {.number = 1, .role = ROLE(OLD), .since_ms = 200};
  Model__VolumeCopy original = {.number = 2, .role = ROLE(CURRENT), .since_ms = 200, .before_round = 1};
  Model__VolumeCopy restored = {.number = 3, .role = ROLE(OLD), .since_ms = 100};
  Model__VolumeRecord volume = {.replaced_ms = 200, .n_copies = 3, .copies = (Model__VolumeCopy *[]){&mistake, &original, &restored}};

  assert_null(copy_for_redo(&volume));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_move_after_an_undo_keeps_the_redo_copy),
      cmocka_unit_test(a_copy_that_was_activated_by_mistake_is_not_the_redo_copy),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
