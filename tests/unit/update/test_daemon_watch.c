/* When an update keeps waiting for the daemons, and when it rolls back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "orca-agent/helpers/update/daemon_watch.h"

static struct err why;

/* All other daemons are active, except for the scheduler, which was never started. */
static enum daemon_verdict step(struct daemon_watch *watch, int64_t now_ms, const char *daemon, const char *state, unsigned restarts) {
  static const char *const daemons[] = {"store", "apiserver", "agent", "keeper", "proxy"};
  char report[1024] = "Id=orca-scheduler.service\nActiveState=inactive\nNRestarts=0\n";
  for (size_t i = 0; i < sizeof daemons / sizeof *daemons; i++) {
    bool chosen = strcmp(daemons[i], daemon) == 0;
    size_t len = strlen(report);
    snprintf(report + len, sizeof report - len, "\nNRestarts=%u\nId=orca-%s.service\nActiveState=%s\n", chosen ? restarts : 0, daemons[i],
             chosen ? state : "active");
  }
  return daemon_watch_step(watch, report, now_ms, &why);
}

static void a_crash_loop_is_detected_within_seconds(void **state) {
  (void)state;
  static const char *const states[] = {"activating", "active"}; /* the daemon crashes before or after it is ready */
  for (size_t i = 0; i < 2; i++) {
    struct daemon_watch watch = daemon_watch_begin(0);
    for (unsigned poll = 0; poll <= 12; poll++)
      assert_int_equal(step(&watch, poll * 250, "proxy", states[i], poll), DAEMONS_STARTING);
    assert_int_equal(step(&watch, 3250, "proxy", states[i], 13), DAEMONS_BROKEN);
    assert_non_null(strstr(why.msg, "orca-proxy is crash-looping"));
  }
}

static void a_kill_and_a_short_burst_of_crashes_are_tolerated(void **state) {
  (void)state;
  struct daemon_watch watch = daemon_watch_begin(0);
  assert_int_equal(step(&watch, 250, "agent", "active", 40), DAEMONS_STARTING);
  assert_int_equal(step(&watch, 9000, "agent", "failed", 41), DAEMONS_STARTING);
  assert_int_equal(step(&watch, 10000, "agent", "activating", 48), DAEMONS_STARTING);
  assert_int_equal(step(&watch, 10250, "agent", "active", 48), DAEMONS_STARTING);
  assert_int_equal(step(&watch, 20000, "agent", "active", 48), DAEMONS_RUNNING);
}

static void a_unit_that_stays_failed_is_broken(void **state) {
  (void)state;
  struct daemon_watch watch = daemon_watch_begin(0);
  assert_int_equal(step(&watch, 250, "keeper", "failed", 0), DAEMONS_STARTING);
  assert_int_equal(step(&watch, 500, "keeper", "failed", 0), DAEMONS_BROKEN);
}

static void the_deadline_counts_time_and_is_longer_for_the_store(void **state) {
  (void)state;
  struct daemon_watch watch = daemon_watch_begin(0);
  assert_int_equal(step(&watch, 59000, "proxy", "activating", 0), DAEMONS_STARTING);
  assert_int_equal(step(&watch, 60000, "proxy", "activating", 0), DAEMONS_BROKEN);

  watch = daemon_watch_begin(0);
  assert_int_equal(step(&watch, 299000, "store", "activating", 0), DAEMONS_STARTING);
  assert_int_equal(step(&watch, 300000, "store", "active", 0), DAEMONS_RUNNING);
}

static void a_missing_report_proves_nothing(void **state) {
  (void)state;
  struct daemon_watch watch = daemon_watch_begin(0);
  assert_int_equal(daemon_watch_step(&watch, "", 5000, &why), DAEMONS_STARTING);
  assert_int_equal(daemon_watch_step(&watch, "", 60000, &why), DAEMONS_BROKEN);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_crash_loop_is_detected_within_seconds), cmocka_unit_test(a_kill_and_a_short_burst_of_crashes_are_tolerated),
      cmocka_unit_test(a_unit_that_stays_failed_is_broken), cmocka_unit_test(the_deadline_counts_time_and_is_longer_for_the_store),
      cmocka_unit_test(a_missing_report_proves_nothing)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
