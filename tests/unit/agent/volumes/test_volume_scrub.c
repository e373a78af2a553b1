/* A scrub replaces a database's directory with the rebuilt one, also after an interruption. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "orca-agent/volumes/volume_scrub.h"
#include "tests/lib/folder.h"

/* text NULL: the file is missing. */
static void expect_file(const char *root, const char *name, const char *text) {
  AUTO_FREE char *path = xasprintf("%s/%s", root, name);
  char content[32];
  assert_int_equal(file_read_start(path, content, sizeof content) >= 0, text != NULL);
  assert_string_equal(content, text ? text : "");
}

static void only_rebuilt_files_remain(void **state) {
  (void)state;
  char root[FOLDER_MAX];
  folder_make(root);
  folder_put_text(root, "settings", "kept");
  folder_put_text(root, ".orca-seed.d/old.1", "private");
  folder_put_text(root, "db/binlog", "private");
  folder_put_text(root, "db/app/table", "private");
  folder_put_text(root, "db/.orca-rebuilt/app/table", "masked");
  folder_put_text(root, "interrupted/moved", "masked");
  folder_put_text(root, "interrupted/.orca-rebuilt.moving/left", "masked");

  for (int run = 0; run < 2; run++) {
    struct err err;
    assert_int_equal(volume_scrub(root, &err), 0);
    expect_file(root, "settings", "kept");
    expect_file(root, ".orca-seed.d/old.1", NULL);
    expect_file(root, "db/binlog", NULL);
    expect_file(root, "db/app/table", "masked");
    expect_file(root, "interrupted/moved", "masked");
    expect_file(root, "interrupted/left", "masked");
  }
  folder_remove(root);
}

static void a_database_that_cannot_be_vacuumed_fails(void **state) {
  (void)state;
  static const char damaged[4096] = "SQLite format 3\0private";
  char root[FOLDER_MAX];
  folder_make(root);
  folder_put(root, "app.db", damaged, sizeof damaged);

  struct err err;
  assert_int_equal(volume_scrub(root, &err), -1);
  assert_non_null(strstr(err.msg, "app.db"));
  folder_remove(root);
}

static void a_vacuum_that_would_fill_the_disk_is_refused(void **state) {
  (void)state;
  static const char header[4096] = "SQLite format 3";
  char root[FOLDER_MAX];
  folder_make(root);
  folder_put(root, "app.db", header, sizeof header);

  struct statvfs fs;
  AUTO_FREE char *path = xasprintf("%s/app.db", root);
  assert_int_equal(statvfs(root, &fs), 0);
  assert_int_equal(truncate(path, (off_t)(fs.f_blocks * fs.f_frsize)), 0); /* sparse */

  struct err err;
  assert_int_equal(volume_scrub(root, &err), -1);
  assert_int_equal(err.code, ERR_NO_SPACE);
  folder_remove(root);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(only_rebuilt_files_remain),
      cmocka_unit_test(a_vacuum_that_would_fill_the_disk_is_refused),
      cmocka_unit_test(a_database_that_cannot_be_vacuumed_fails),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
