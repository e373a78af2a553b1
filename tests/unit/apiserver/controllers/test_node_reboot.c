/* Reboots of nodes: their states, and which node is next. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-apiserver/controllers/maintenance/node_reboot.h"

#define NOW INT64_C(1700000000000) /* Tuesday, 2023-11-14 22:13:20 UTC */
#define DRAINING MODEL__REBOOT_STATE__REBOOT_DRAINING
#define REBOOTING MODEL__REBOOT_STATE__REBOOT_REBOOTING
#define DONE MODEL__REBOOT_STATE__REBOOT_DONE
#define FAILED MODEL__REBOOT_STATE__REBOOT_FAILED
#define WAITING MODEL__REBOOT_STATE__REBOOT_WAITING
#define INSTALLING MODEL__REBOOT_STATE__REBOOT_INSTALLING

static void a_node_is_drained_rebooted_and_back(void **state) {
  (void)state;
  char why[400];
  struct reboot_facts f = {.state = DRAINING, .since_ms = NOW, .movable = 2, .ready = true, .is_master = true, .others = false};
  assert_int_equal(reboot_next(&f, NOW + 1000, why), DRAINING);
  f.movable = 0;
  assert_int_equal(reboot_next(&f, NOW + 1000, why), DRAINING); /* another master is down: two would be too many */
  f.others = true;
  assert_int_equal(reboot_next(&f, NOW + 1000, why), REBOOTING);
  f.movable = 1;
  assert_int_equal(reboot_next(&f, NOW + 600000, why), REBOOTING);
  f.state = REBOOTING;
  assert_int_equal(reboot_next(&f, NOW + 1000, why), REBOOTING); /* ready still, not again */
  f.booted = true;
  assert_int_equal(reboot_next(&f, NOW + 1000, why), DONE);
  f.ready = f.booted = false;
  assert_int_equal(reboot_next(&f, NOW + 899999, why), REBOOTING);
  assert_int_equal(reboot_next(&f, NOW + 900000, why), FAILED);
  assert_string_equal(why, "the node did not come back online within 15 minutes");
}

static void a_reboot_never_takes_a_running_member_with_it(void **state) {
  (void)state;
  char why[400];
  struct reboot_facts f = {.state = DRAINING, .since_ms = NOW, .members = 1, .ready = true};
  assert_int_equal(reboot_next(&f, NOW + 3599999, why), DRAINING);
  assert_int_equal(reboot_next(&f, NOW + 3600000, why), FAILED);
  f.undrained = true;
  assert_int_equal(reboot_next(&f, NOW, why), FAILED);
  assert_string_equal(why, "not begun because the node was undrained");
  f.members = 0;
  assert_int_equal(reboot_next(&f, NOW, why), REBOOTING);
}

static void a_window_takes_one_node_after_the_other(void **state) {
  (void)state;
  struct reboot_candidate nodes[] = {
      {"m1", true, false, true, true, DONE, 0}, {"w1", false, false, true, false, DONE, 0}, {"w2", false, false, true, true, DONE, NOW - 1}};
  assert_string_equal(reboot_choose(nodes, 3, NOW), "w2");
  nodes[2].requested_ms = NOW;
  nodes[2].state = REBOOTING;
  assert_null(reboot_choose(nodes, 3, NOW));
  nodes[2].state = DONE;
  assert_string_equal(reboot_choose(nodes, 3, NOW), "m1");
  nodes[2].state = FAILED;
  assert_null(reboot_choose(nodes, 3, NOW));
  assert_string_equal(reboot_choose(nodes, 3, NOW + 1), "w2"); /* the next window tries again */
}

static void packages_are_updated_before_a_reboot(void **state) {
  (void)state;
  char why[400];
  Model__PackageWork said = MODEL__PACKAGE_WORK__INIT;
  struct reboot_facts f = {.state = DRAINING, .work = MODEL__NODE_WORK__WORK_PACKAGES, .since_ms = NOW, .ready = true};
  assert_int_equal(reboot_next(&f, NOW, why), INSTALLING);
  f.state = INSTALLING;
  assert_int_equal(reboot_next(&f, NOW + 1000, why), INSTALLING); /* the node has not heard of it */
  f.packages = &said;
  said.state = MODEL__PACKAGE_STATE__PACKAGES_INSTALLING;
  assert_int_equal(reboot_next(&f, NOW + 1000, why), INSTALLING);
  assert_int_equal(reboot_next(&f, NOW + 3600000, why), FAILED);
  said.state = MODEL__PACKAGE_STATE__PACKAGES_DONE;
  assert_int_equal(reboot_next(&f, NOW + 1000, why), DONE);
  f.must_reboot = true;
  assert_int_equal(reboot_next(&f, NOW + 1000, why), REBOOTING);
  said.state = MODEL__PACKAGE_STATE__PACKAGES_FAILED;
  said.error = (char *)(uintptr_t) "E: no space";
  assert_int_equal(reboot_next(&f, NOW + 1000, why), FAILED);
  assert_string_equal(why, "E: no space");
}

static void an_update_goes_from_workers_to_the_leader(void **state) {
  (void)state;
  char why[400];
  struct reboot_candidate nodes[] = {
      {"m1", true, true, true, false, WAITING, NOW}, {"m2", true, false, true, false, WAITING, NOW}, {"w1", false, false, true, false, WAITING, NOW}};
  assert_string_equal(reboot_turn(nodes, 3), "w1");
  nodes[2].state = INSTALLING;
  assert_null(reboot_turn(nodes, 3));
  nodes[2].state = DONE;
  assert_string_equal(reboot_turn(nodes, 3), "m2");
  nodes[0].ready = false; /* a second master may not be missing */
  assert_null(reboot_turn(nodes, 3));
  nodes[0].ready = true;
  nodes[1].state = DONE;
  assert_string_equal(reboot_turn(nodes, 3), "m1");

  struct reboot_facts f = {.state = WAITING, .work = MODEL__NODE_WORK__WORK_ORCA, .stopped_by = ""};
  assert_int_equal(reboot_next(&f, NOW, why), WAITING);
  f.turn = true;
  assert_int_equal(reboot_next(&f, NOW, why), INSTALLING);
  f.stopped_by = "w1";
  assert_int_equal(reboot_next(&f, NOW, why), FAILED);
  assert_string_equal(why, "not begun because the update of w1 failed");
}

static void windows_open_and_close(void **state) {
  (void)state;
  const int64_t ten_pm = NOW - (13 * 60 + 20) * 1000;
  assert_int_equal(reboot_window("0 0 22 * * *", 7200000, NOW), ten_pm);
  assert_int_equal(reboot_window("0 0 22 * * *", 600000, NOW), 0);
  assert_int_equal(reboot_window("0 0 23 * * *", 7200000, NOW), 0);
  assert_int_equal(reboot_window("", 7200000, NOW), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_node_is_drained_rebooted_and_back),       cmocka_unit_test(a_reboot_never_takes_a_running_member_with_it),
      cmocka_unit_test(a_window_takes_one_node_after_the_other),   cmocka_unit_test(packages_are_updated_before_a_reboot),
      cmocka_unit_test(an_update_goes_from_workers_to_the_leader), cmocka_unit_test(windows_open_and_close)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
