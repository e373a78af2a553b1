/* When a disk counts as full. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "orca-agent/node/node_checks.h"
#include "orca-agent/snapshot_space.h"

static void a_full_disk(void **state) {
  (void)state;
  static const struct {
    uint64_t mib, mib_free, inodes, inodes_free;
    bool was_full, is_full;
  } cases[] = {{40000, 255, 0, 0, false, true}, {40000, 256, 0, 0, false, false},         {40000, 511, 0, 0, true, true},
               {40000, 512, 0, 0, true, false}, {1000, 20, 0, 0, false, false},           {1000, 19, 0, 0, false, true},
               {0, 0, 0, 0, false, false},      {40000, 9000, 2000000, 999, false, true}, {40000, 9000, 2000000, 1000, false, false}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    const struct statvfs fs = {
        .f_frsize = 1 << 20, .f_blocks = cases[i].mib, .f_bavail = cases[i].mib_free, .f_files = cases[i].inodes, .f_favail = cases[i].inodes_free};
    assert_int_equal(disk_is_full(&fs, cases[i].was_full), cases[i].is_full);
  }
}

static bool runs_out(uint64_t mib_free_before, uint64_t mib_free) {
  uint64_t last_free = mib_free_before << 20;
  const struct statvfs fs = {.f_frsize = 1 << 20, .f_blocks = 1000, .f_bfree = mib_free, .f_bavail = mib_free};
  return snapshot_space_is_running_out(&fs, &last_free);
}

static void a_fast_writer_is_stopped_earlier(void **state) {
  (void)state;
  assert_true(runs_out(0, 49));
  assert_false(runs_out(0, 51));
  assert_false(runs_out(201, 200));
  assert_true(runs_out(220, 200));
  assert_false(runs_out(900, 500));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_full_disk), cmocka_unit_test(a_fast_writer_is_stopped_earlier)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
