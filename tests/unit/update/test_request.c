/* Whole requests in a temporary root directory. This file replaces apt.c, and simulates a node that has only orca-common. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/file.h"
#include "common/packages/apt_source.h"
#include "orca-agent/helpers/update/apt.h"
#include "orca-agent/helpers/update/repository.h"
#include "orca-agent/helpers/update/request.h"
#include "orca-agent/helpers/update/rollback.h"

#define OLD_PACKAGE KEPT_PACKAGES "/orca-common_1-1_all.deb"
#define NEW_PACKAGE KEPT_PACKAGES "/orca-common_2-1_all.deb"
#define SAVED_PACKAGE PACKAGE_RESULT_DIR "/before/orca-common.deb"
#define MARKER PACKAGE_RESULT_DIR "/before/for"

static struct fake_node {
  const char *version;
  const char *download_error, *rollback_error;
  bool broken, locked, synced_before_marker;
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

static int download(const char *path, struct err *err) {
  return node.download_error ? err_set(err, ERR_INTERNAL, "%s", node.download_error) : put(path, "package");
}

static int roll_back(struct err *err) {
  if (node.locked) {
    node.locked = false;
    return err_set(err, ERR_INTERNAL, "dpkg: error: dpkg frontend lock was locked by /usr/bin/python3 process with pid 7");
  }
  if (node.rollback_error)
    return err_set(err, ERR_INTERNAL, "%s", node.rollback_error);

  node.version = "1-1";
  return 0;
}

int apt_run(const char *const *argv, struct buf *output, struct err *err) {
  if (has(argv, "download"))
    return download(OLD_PACKAGE, err);
  if (has(argv, "--download-only"))
    return download(NEW_PACKAGE, err);
  if (has(argv, "dpkg"))
    return roll_back(err);

  if (has(argv, "install")) {
    assert_contains(STAGED_SOURCES "/" APT_SOURCE_NAME, "Suites: beta");
    assert_true(exists(STAGED_SOURCES "/debian.sources"));
    node.version = "2-1";
    node.installations++;
  }
  if (has(argv, "dpkg-query"))
    buf_printf(output, "\norca-common %s installed orca-state (= 1)", node.version);
  if (has(argv, "apt-cache"))
    buf_add_str(output, "\nVersion: any\nProvides: orca-state (= 1)\n");
  if (!has(argv, "systemctl"))
    return 0;

  for (argv += 4; *argv; argv++)
    buf_printf(output, "Id=%s.service\nActiveState=%s\n\n", *argv, node.broken ? "failed" : "active");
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

/* Runs a request on a node that follows the stable channel. Masters confirm request 1. */
static void run(const char *request) {
  if (node.real_root < 0) /* chroot() requires root */
    skip();

  static const char *const directories[] = {PACKAGE_ORDER_DIR, PACKAGE_RESULT_DIR, APT_SOURCE_DIR};
  for (size_t i = 0; i < sizeof directories / sizeof *directories; i++)
    assert_int_equal(file_mkdir_p(directories[i], 0755, NULL), 0);
  put(APT_SOURCE_FILE, "Suites: stable\n");
  put(APT_SOURCE_DIR "/debian.sources", "Suites: trixie\n");
  put(PACKAGE_CONFIRMED_FILE, "1\n");
  put(PACKAGE_ORDER_FILE, request);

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
  assert_true(exists(OLD_PACKAGE) && exists(SAVED_PACKAGE));
}

static void a_failed_download_reports_its_cause(void **state) {
  (void)state;
  node.download_error = "No space left on device";
  run("1 orca 2-1 beta\n");
  assert_contains(PACKAGE_STATUS_FILE, "could not be downloaded (No space left on device)");
  assert_int_equal(node.installations, 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_successful_update_switches_the_channel_and_cleans_up, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_rollback_waits_for_the_lock_and_keeps_the_channel, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_failed_rollback_keeps_the_packages_and_is_final, enter_root, leave_root),
      cmocka_unit_test_setup_teardown(a_failed_download_reports_its_cause, enter_root, leave_root),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
