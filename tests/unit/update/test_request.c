/* Whole requests in a temporary root directory. This file replaces apt.c, and simulates a node that has only orca-common.
 * A package file contains its version. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/packages/apt_source.h"
#include "orca-agent/helpers/update/apt.h"
#include "orca-agent/helpers/update/repository.h"
#include "orca-agent/helpers/update/request.h"
#include "orca-agent/helpers/update/rollback.h"

#define OLD_PACKAGE KEPT_PACKAGES "/orca-common_1-1_all.deb"
#define NEW_PACKAGE KEPT_PACKAGES "/orca-common_2-1_all.deb"
#define SAVED_PACKAGE PACKAGE_RESULT_DIR "/before/orca-common.deb"
#define LAST_GOOD_PACKAGE PACKAGE_RESULT_DIR "/last-good/orca-common.deb"
#define MARKER PACKAGE_RESULT_DIR "/before/for"
#define SECONDS_PER_DAY (24 * 3600)

static struct fake_node {
  char version[PACKAGE_VERSION_MAX];
  const char *new_format_from; /* the first version with state format 2; NULL: none */
  const char *download_error, *rollback_error;
  const char *working_version; /* its daemons run even if `broken` is set */
  bool broken, locked, synced_before_marker;
  unsigned crash_every, reports; /* the working version's daemons crash after this many reports; 0: never */
  bool half_installed;
  bool download_fills_disk; /* the disk is full while NEW_PACKAGE exists */
  long full_seconds;        /* the disk is full until the program has waited this long */
  long full_seconds_after_rollback;
  long waited_seconds;
  unsigned installations;
  int real_root, real_directory; /* real_root is -1 if the process may not change its root directory */
  char root[32];
} node;

static bool exists(const char *path) {
  return access(path, F_OK) == 0;
}

static int put(const char *path, const char *text) {
  return file_write_unsynced(path, text, strlen(text), 0644, NULL);
}

static void assert_contains(const char *path, const char *part) {
  char text[PACKAGE_TEXT_MAX];
  assert_int_equal(package_file_read(path, text, NULL), 0);
  if (!strstr(text, part))
    fail_msg("%s has: %s", path, text);
}

int fsync(int fd) {
  struct stat synced, saved;
  if (fstat(fd, &synced) == 0 && stat(SAVED_PACKAGE, &saved) == 0 && synced.st_ino == saved.st_ino && !exists(MARKER))
    node.synced_before_marker = true;
  return 0;
}

static bool disk_is_full(void) {
  return node.waited_seconds < node.full_seconds || (node.download_fills_disk && exists(NEW_PACKAGE));
}

/* Every file that orca-update writes passes through this call. */
int fchmod(int fd, mode_t mode) {
  (void)fd;
  (void)mode;
  errno = ENOSPC;
  return disk_is_full() ? -1 : 0;
}

int nanosleep(const struct timespec *duration, struct timespec *left) {
  (void)left;
  node.waited_seconds += duration->tv_sec;
  if (node.waited_seconds > 2 * SECONDS_PER_DAY)
    fail_msg("the request waits forever");
  return 0;
}

int clock_gettime(clockid_t clock, struct timespec *ret) {
  static time_t seconds;
  (void)clock;
  *ret = (struct timespec){.tv_sec = ++seconds};
  return 0;
}

void apt_log(const char *line) {
  (void)line;
}

void apt_repair(void) {}

int apt_upgrade_system(struct err *err) {
  return err_set(err, ERR_UNSUPPORTED, "not simulated");
}

static bool has(const char *const *argv, const char *word) {
  while (*argv && strcmp(*argv, word) != 0)
    argv++;
  return *argv;
}

/* Returns the version in the argument "orca-common=VERSION". */
static const char *requested_version(const char *const *argv) {
  while (strncmp(*argv, "orca-common=", 12) != 0)
    argv++;
  return *argv + 12;
}

static int format_of(const char *version) {
  return node.new_format_from && strcmp(version, node.new_format_from) >= 0 ? 2 : 1;
}

static void read_package(const char *path, char version[PACKAGE_VERSION_MAX]) {
  assert_true(file_read_start(path, version, PACKAGE_VERSION_MAX) > 0);
}

static int download(const char *version, struct err *err) {
  if (node.download_error)
    return err_set(err, ERR_INTERNAL, "%s", node.download_error);

  char path[256];
  snprintf(path, sizeof path, KEPT_PACKAGES "/orca-common_%s_all.deb", version);
  if (!exists(path))
    put(path, version);
  return disk_is_full() ? err_set(err, ERR_INTERNAL, "No space left on device") : 0;
}

static int roll_back(const char *package, struct err *err) {
  node.full_seconds = node.full_seconds_after_rollback;
  if (node.locked) {
    node.locked = false;
    return err_set(err, ERR_INTERNAL, "dpkg: error: dpkg frontend lock was locked by /usr/bin/python3 process with pid 7");
  }
  if (node.rollback_error)
    return err_set(err, ERR_INTERNAL, "%s", node.rollback_error);

  read_package(package, node.version);
  node.half_installed = false;
  return 0;
}

int apt_run(const char *const *argv, struct buf *output, struct err *err) {
  if (has(argv, "download") || has(argv, "--download-only"))
    return download(requested_version(argv), err);
  if (has(argv, "dpkg"))
    return roll_back(argv[3], err);

  if (has(argv, "--field")) {
    char version[PACKAGE_VERSION_MAX];
    read_package(argv[2], version);
    buf_printf(output, "orca-state (= %d)\n", format_of(version));
  }
  if (has(argv, "install")) {
    assert_contains(STAGED_SOURCES "/" APT_SOURCE_NAME, "Suites: beta");
    assert_true(exists(STAGED_SOURCES "/debian.sources"));
    snprintf(node.version, sizeof node.version, "%s", requested_version(argv));
    node.installations++;
  }
  if (has(argv, "dpkg-query"))
    buf_printf(output, "\norca-common %s %s orca-state (= %d)", node.version, node.half_installed ? "unpacked" : "installed",
               format_of(node.version));
  if (has(argv, "apt-cache"))
    buf_printf(output, "\nVersion: any\nProvides: orca-state (= %d)\n", format_of(requested_version(argv)));
  if (!has(argv, "systemctl"))
    return 0;

  bool works = !node.broken || (node.working_version && strcmp(node.working_version, node.version) == 0);
  unsigned restarts = node.crash_every ? node.reports++ / node.crash_every : 0;
  for (argv += 4; *argv; argv++)
    buf_printf(output, "Id=%s.service\nActiveState=%s\nNRestarts=%u\n\n", *argv, works ? "active" : "failed", restarts);
  return 0;
}

static int enter_root(void **state) {
  (void)state;
  node = (struct fake_node){.version = "1-1", .root = "/tmp/orca-update-XXXXXX"};
  node.real_root = open("/", O_RDONLY | O_CLOEXEC);
  node.real_directory = open(".", O_RDONLY | O_CLOEXEC);
  assert_non_null(mkdtemp(node.root));
  if (chroot(node.root) == 0)
    return chdir("/");

  close(node.real_root);
  node.real_root = -1;
  return 0;
}

static int leave_root(void **state) {
  (void)state;
  if (node.real_root >= 0) {
    assert_true(fchdir(node.real_root) == 0 && chroot(".") == 0 && fchdir(node.real_directory) == 0);
    close(node.real_root);
  }

  close(node.real_directory);
  return file_remove_tree(node.root);
}

static void require_root(void) {
  if (node.real_root < 0) /* chroot() requires root */
    skip();
}

/* Runs a request on a node that follows the stable channel. Masters confirm the request if the daemons run. */
static void run(const char *request) {
  require_root();
  long full_seconds = node.full_seconds;
  node.full_seconds = 0;

  static const char *const directories[] = {PACKAGE_ORDER_DIR, PACKAGE_RESULT_DIR, APT_SOURCE_DIR};
  for (size_t i = 0; i < sizeof directories / sizeof *directories; i++)
    assert_int_equal(file_mkdir_p(directories[i], 0755, NULL), 0);
  put(APT_SOURCE_FILE, "Suites: stable\n");
  put(APT_SOURCE_DIR "/debian.sources", "Suites: trixie\n");
  put(PACKAGE_CONFIRMED_FILE, request);
  put(PACKAGE_ORDER_FILE, request);
  node.full_seconds = full_seconds;

  assert_int_equal(request_run(), 0);
  assert_false(exists(PACKAGE_ORDER_FILE));
}

static void a_successful_update_switches_the_channel_and_cleans_up(void **state) {
  (void)state;
  run("1 orca 2-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "1 done");
  assert_contains(APT_SOURCE_FILE, "Suites: beta");
  assert_true(node.synced_before_marker);
  assert_true(exists(NEW_PACKAGE) && !exists(OLD_PACKAGE) && !exists(MARKER));
}

static void a_rollback_waits_for_the_lock_and_keeps_the_channel(void **state) {
  (void)state;
  node.broken = node.locked = true;
  run("1 orca 2-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "Rolled back");
  assert_contains(APT_SOURCE_FILE, "Suites: stable");
  assert_true(exists(OLD_PACKAGE) && !exists(NEW_PACKAGE));
}

static void a_failed_rollback_keeps_the_packages_and_is_final(void **state) {
  (void)state;
  node.broken = true;
  node.rollback_error = "dpkg: error";
  for (int attempt = 0; attempt < 2; attempt++) { /* the second follows a kill before the request was removed */
    run("1 orca 2-1 beta\n");
    assert_contains(PACKAGE_STATUS_FILE, "the rollback also failed");
    assert_true(exists(OLD_PACKAGE) && exists(SAVED_PACKAGE));
    assert_int_equal(node.installations, 1);
  }

  node.download_error = "Connection timed out";
  run("2 orca 3-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "2 failed");
  assert_true(exists(OLD_PACKAGE) && exists(LAST_GOOD_PACKAGE));
}

static void a_failed_download_reports_its_cause(void **state) {
  (void)state;
  node.download_error = "No space left on device";
  run("1 orca 2-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "could not be downloaded (No space left on device)");
  assert_int_equal(node.installations, 0);
}

/* ---- after a failed rollback ---- */

/* expected: the versions that have a file in any of orca-update's directories, such as "1-1 3-1". */
static void assert_stored_versions(const char *expected) {
  AUTO(globfree) glob_t found = {0};
  assert_int_equal(glob(PACKAGE_RESULT_DIR "/*/*.deb", 0, NULL, &found), 0);

  AUTO_BUF struct buf stored = BUF_INIT(1024);
  for (size_t i = 0; i < found.gl_pathc; i++) {
    char version[PACKAGE_VERSION_MAX];
    read_package(found.gl_pathv[i], version);
    if (!strstr(expected, version))
      fail_msg("%s has version %s", found.gl_pathv[i], version);
    buf_printf(&stored, "%s ", version);
  }

  for (size_t at = 0; at < strlen(expected); at += 4)
    if (!memmem(stored.data, stored.len, expected + at, 3))
      fail_msg("version %.3s was deleted", expected + at);
}

static void fail_update_and_rollback(const char *request) {
  node.broken = true;
  node.rollback_error = "dpkg: error";
  run(request);
  assert_contains(PACKAGE_STATUS_FILE, "the rollback also failed");
  node.rollback_error = NULL;
}

/* The release saves the packages only in before/, and leaves them there after the request. */
static void update_with_earlier_release(const char *from, const char *to, const char *status) {
  require_root();
  char path[256];
  snprintf(path, sizeof path, PACKAGE_RESULT_DIR "/before/orca-common_%s_all.deb", from);
  assert_int_equal(file_mkdir_p(PACKAGE_RESULT_DIR "/before", 0700, NULL), 0);
  put(path, from);
  put(MARKER, "1 1\n");
  put(PACKAGE_STATUS_FILE, status);
  snprintf(node.version, sizeof node.version, "%s", to);
}

static void the_last_good_version_is_kept_until_an_update_succeeds(void **state) {
  (void)state;
  fail_update_and_rollback("1 orca 2-1 beta\n");
  fail_update_and_rollback("2 orca 3-1 beta\n");
  run("3 system - -\n");
  fail_update_and_rollback("4 orca 4-1 beta\n");
  assert_stored_versions("1-1 4-1");

  assert_contains(MARKER, "4 1\n"); /* what an earlier version needs to resume */
  assert_contains(SAVED_PACKAGE, "1-1");

  node.broken = false;
  run("5 orca 5-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "5 done");
  assert_stored_versions("5-1");

  node.broken = true;
  run("6 orca 6-1 beta\n");
  assert_string_equal(node.version, "5-1");
}

static void a_later_update_rolls_back_to_the_last_good_version(void **state) {
  (void)state;
  fail_update_and_rollback("1 orca 2-1 beta\n");
  run("2 orca 3-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "Rolled back");
  assert_string_equal(node.version, "1-1");
  assert_stored_versions("1-1");
}

static void a_version_that_works_despite_its_failed_update_is_not_undone(void **state) {
  (void)state;
  fail_update_and_rollback("1 orca 2-1 beta\n");
  node.working_version = "2-1";
  run("2 orca 3-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "Rolled back");
  assert_string_equal(node.version, "2-1");
}

static void a_crash_looping_version_is_no_rollback_target(void **state) {
  (void)state;
  fail_update_and_rollback("1 orca 2-1 beta\n");
  node.working_version = "2-1";
  node.crash_every = 2;
  run("2 orca 3-1 beta\n");
  assert_string_equal(node.version, "1-1");
}

static void a_retry_of_the_failed_version_is_checked(void **state) {
  (void)state;
  fail_update_and_rollback("1 orca 2-1 beta\n");
  run("2 orca 2-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "2 failed");
  assert_string_equal(node.version, "1-1");
}

static void half_installed_packages_do_not_accumulate_downloads(void **state) {
  (void)state;
  fail_update_and_rollback("1 orca 2-1 beta\n");
  node.half_installed = true;
  fail_update_and_rollback("2 orca 3-1 beta\n");
  fail_update_and_rollback("3 orca 4-1 beta\n");
  assert_stored_versions("1-1 4-1");
}

static void a_version_with_an_older_state_format_is_kept_but_not_installed(void **state) {
  (void)state;
  run("1 orca 2-1 beta\n");
  node.new_format_from = "3-1";
  node.broken = true;
  run("2 orca 3-1 beta\n");
  run("3 orca 3-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "remains on 3-1");

  run("4 orca 4-1 beta\n");
  assert_string_equal(node.version, "3-1");
  assert_stored_versions("2-1 3-1");
}

static void a_failed_rollback_of_an_earlier_release_is_recognized(void **state) {
  (void)state;
  update_with_earlier_release("1-1", "2-1", "1 failed timeout; the rollback also failed\n");
  node.broken = true;
  run("2 orca 3-1 beta\n");
  assert_string_equal(node.version, "1-1");
  assert_stored_versions("1-1");
}

static void a_successful_update_of_an_earlier_release_is_not_undone(void **state) {
  (void)state;
  update_with_earlier_release("1-1", "2-1", "1 done\n");
  node.broken = true;
  run("2 orca 3-1 beta\n");
  assert_string_equal(node.version, "2-1");
  assert_stored_versions("2-1");
}

static void a_manual_update_after_a_rollback_is_not_undone(void **state) {
  (void)state;
  update_with_earlier_release("1-1", "2-1", "1 failed timeout. The version before is back\n");
  node.broken = true;
  run("2 orca 3-1 beta\n");
  assert_string_equal(node.version, "2-1");
}

/* ---- a full disk ---- */

static void a_request_waits_for_disk_space_before_it_starts(void **state) {
  (void)state;
  node.full_seconds = 60;
  run("1 orca 2-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "1 done");
  assert_int_equal(node.waited_seconds, 60);
}

static void a_request_that_the_masters_have_abandoned_installs_nothing(void **state) {
  (void)state;
  node.full_seconds = 3600;
  run("1 orca 2-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "1 failed nothing was installed");
  assert_int_equal(node.installations, 0);
}

static void the_result_is_stored_however_long_the_disk_is_full(void **state) {
  (void)state;
  node.broken = true;
  node.full_seconds_after_rollback = SECONDS_PER_DAY + 3600;
  run("1 orca 2-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "Rolled back");
  assert_int_equal(node.installations, 1);
}

static void downloads_that_fill_the_disk_are_deleted(void **state) {
  (void)state;
  update_with_earlier_release("0-1", "1-1", "1 done\n");
  node.download_fills_disk = true;
  run("2 orca 2-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "No space left on device");
  assert_int_equal(node.waited_seconds, 0);
  assert_stored_versions("1-1");

  node.download_fills_disk = false;
  run("3 orca 2-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "3 done");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_successful_update_switches_the_channel_and_cleans_up, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_rollback_waits_for_the_lock_and_keeps_the_channel, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_failed_rollback_keeps_the_packages_and_is_final, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_failed_download_reports_its_cause, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(the_last_good_version_is_kept_until_an_update_succeeds, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_later_update_rolls_back_to_the_last_good_version, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_version_that_works_despite_its_failed_update_is_not_undone, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_crash_looping_version_is_no_rollback_target, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_retry_of_the_failed_version_is_checked, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(half_installed_packages_do_not_accumulate_downloads, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_version_with_an_older_state_format_is_kept_but_not_installed, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_failed_rollback_of_an_earlier_release_is_recognized, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_successful_update_of_an_earlier_release_is_not_undone, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_manual_update_after_a_rollback_is_not_undone, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_request_waits_for_disk_space_before_it_starts, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_request_that_the_masters_have_abandoned_installs_nothing, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(the_result_is_stored_however_long_the_disk_is_full, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(downloads_that_fill_the_disk_are_deleted, enter_root, leave_root),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
