/* Repeated log lines are counted instead of written, and no count is lost. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/log_fold.h"

static uint64_t reports, reported;

static void report(const char *text, uint64_t suppressed) {
  (void)text;
  reports++;
  reported += suppressed;
}

static bool log_line(struct log_fold *fold, const char *text, int64_t now_s) {
  log_fold_expire(fold, now_s, report);
  return log_fold_admit(fold, text, now_s);
}

static void a_recurring_line_is_reported_once_a_minute(void **state) {
  (void)state;
  struct log_fold fold = {0};
  uint64_t written = reports = reported = 0;
  for (int64_t second = 0; second < 600; second++)
    written += log_line(&fold, "no contact with the store", second);
  assert_true(log_line(&fold, "another line", 600));
  assert_int_equal(written, LOG_FOLD_BURST);
  assert_int_equal(reports, 10);
  assert_int_equal(written + reported, 600);

  assert_true(log_line(&fold, "no contact with the store", 900));
}

static void more_lines_than_slots_lose_nothing(void **state) {
  (void)state;
  struct log_fold fold = {0};
  uint64_t written = reports = reported = 0, random = 1;
  for (int64_t i = 0; i < 10000; i++) {
    char text[16];
    random = random * UINT64_C(6364136223846793005) + 1;
    snprintf(text, sizeof text, "line %u", (unsigned)(random >> 33) % (2 * LOG_FOLD_LINES));
    written += log_line(&fold, text, i / 20);
  }

  log_fold_expire(&fold, INT64_MAX, report);
  assert_true(reported > 0);
  assert_int_equal(written + reported, 10000);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_recurring_line_is_reported_once_a_minute),
                                     cmocka_unit_test(more_lines_than_slots_lose_nothing)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
