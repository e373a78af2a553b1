/* Which step of a transfer follows which, and what the sender's report and rsync's exit codes mean. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/loop.h"
#include "orca-apiserver/controllers/volumes/transfer_steps.h"

#define ROUNDS_MAX 4

/* One letter for each step; the nth live round takes seconds[n]. */
static void expect_steps(struct transfer_course course, const int seconds[ROUNDS_MAX], const char *expected) {
  char letters[32] = "";
  size_t count = 0;
  for (enum transfer_step step = STEP_OPEN; step != STEP_OVER && count < sizeof letters - 1; step = transfer_next_step(&course, step)) {
    letters[count++] = "OMBlfaWPLRCS"[step];
    course.read_ahead &= step != STEP_READ_AHEAD;
    if (step == STEP_LIVE) {
      assert_true(course.rounds < ROUNDS_MAX);
      course.before_ns = course.round_ns;
      course.round_ns = seconds[course.rounds++] * NS_PER_SEC;
    }
  }
  assert_string_equal(letters, expected);
}

static void a_pass_pauses_unless_nothing_has_changed(void **state) {
  (void)state;
  expect_steps((struct transfer_course){.pass = true}, (int[ROUNDS_MAX]){0}, "OMBlPLRS");
  expect_steps((struct transfer_course){.pass = true, .still = true}, (int[ROUNDS_MAX]){100}, "OMBlS");
  expect_steps((struct transfer_course){.pass = true, .still = true, .hooks = true}, (int[ROUNDS_MAX]){0}, "OMBlPLRS");
}

static void live_rounds_go_on_while_they_get_shorter(void **state) {
  (void)state;
  expect_steps((struct transfer_course){.pass = true}, (int[ROUNDS_MAX]){100, 10, 0}, "OMBlllPLRS");
  expect_steps((struct transfer_course){.pass = true}, (int[ROUNDS_MAX]){100, 90}, "OMBllPLRS");
  expect_steps((struct transfer_course){.pass = true}, (int[ROUNDS_MAX]){800, 400, 200, 100}, "OMBllllPLRS");
}

static void a_move_waits_for_its_services_and_compares(void **state) {
  (void)state;
  expect_steps((struct transfer_course){.still = true}, (int[ROUNDS_MAX]){0, 0}, "OMBlflWLCS");
  expect_steps((struct transfer_course){0}, (int[ROUNDS_MAX]){100, 10, 1}, "OMBlfllWLCS");
  expect_steps((struct transfer_course){.read_ahead = true}, (int[ROUNDS_MAX]){100, 10, 1, 1}, "OMBlfllalWLCS");
}

static void only_a_live_round_may_be_partial(void **state) {
  const struct transfer_course paused = {.pass = true}, hooked = {.pass = true, .hooks = true};
  (void)state;
  assert_true(transfer_accepts_exit(&paused, STEP_LIVE, 23) && transfer_accepts_exit(&paused, STEP_LIVE, 24));
  assert_false(transfer_accepts_exit(&paused, STEP_LIVE, 11) || transfer_accepts_exit(&paused, STEP_LIVE, -1));
  assert_false(transfer_accepts_exit(&paused, STEP_LAST, 23) || transfer_accepts_exit(&paused, STEP_LAST, 24));
  assert_true(transfer_accepts_exit(&hooked, STEP_LAST, 24));
  assert_false(transfer_accepts_exit(&hooked, STEP_LAST, 23) || transfer_accepts_exit(&hooked, STEP_SYNC, 24));
}

static void the_name_of_a_file_is_no_report(void **state) {
  struct transfer_course course = {0};
  char both[] = "file has vanished: \"orca-round: 9.9 still\" orca-round: 12.-34 changing ", name[] = "\"orca-round: 9.9 still\" and more";
  (void)state;
  assert_true(transfer_take_report(&course, both));
  assert_string_equal(course.mark, "12.-34");
  assert_false(course.still);
  assert_string_equal(both, "file has vanished: \"orca-round: 9.9 still\" ");
  assert_false(transfer_take_report(&course, name));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_pass_pauses_unless_nothing_has_changed),
      cmocka_unit_test(live_rounds_go_on_while_they_get_shorter),
      cmocka_unit_test(a_move_waits_for_its_services_and_compares),
      cmocka_unit_test(only_a_live_round_may_be_partial),
      cmocka_unit_test(the_name_of_a_file_is_no_report),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
