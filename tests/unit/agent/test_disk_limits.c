/* When a disk counts as full, and how many logs of removed containers stay on it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file.h"
#include "orca-agent/logs/kept_files.h"
#include "orca-agent/node/node_checks.h"

#define NOW_S INT64_C(1800000000)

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

static void keep(const char *folder, const char *service, uint64_t number, int64_t age_s) {
  struct kept_file file = {.project = "shop", .container = "0123456789ab", .number = number, .created_ms = 5};
  char name[KEPT_NAME_MAX], path[512];
  snprintf(file.service, sizeof file.service, "%s", service);
  kept_file_name(&file, name);
  snprintf(path, sizeof path, "%.100s/%s", folder, name);
  assert_int_equal(file_write_unsynced(path, "x", 1, 0600, NULL), 0);
  assert_int_equal(utimensat(AT_FDCWD, path, (struct timespec[]){{0}, {.tv_sec = NOW_S - age_s}}, 0), 0);
}

static void a_busy_service_pushes_out_only_its_own_logs(void **state) {
  (void)state;
  char folder[] = "/tmp/orca-kept-XXXXXX";
  size_t count;
  assert_non_null(mkdtemp(folder));
  keep(folder, "db", 1, KEPT_MS / 1000 + 1);
  keep(folder, "db", 2, KEPT_MS / 1000);
  for (unsigned n = 1; n <= KEPT_PER_SERVICE + 5; n++)
    keep(folder, "web", n, 100 - n);
  for (int64_t now_s = NOW_S; now_s >= NOW_S - 10; now_s -= 10) { /* what was beyond a limit is deleted */
    struct kept_file *list = kept_files_list(folder, now_s * 1000, &count);
    assert_int_equal(count, KEPT_PER_SERVICE + 1);
    assert_string_equal(list[0].service, "db");
    assert_int_equal(list[0].number, 2);
    assert_int_equal(list[1].number, 6);
    free(list);
  }
  assert_int_equal(file_remove_tree(folder), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_full_disk), cmocka_unit_test(a_busy_service_pushes_out_only_its_own_logs)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
