/* Small files: replacing, limits, modes and links. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/file.h"

static void test_files(void **state) {
  (void)state;
  char folder[] = "/tmp/orca-file-XXXXXX", start[3];
  struct buf text = BUF_INIT(4);
  struct err err;
  assert_non_null(mkdtemp(folder));
  assert_int_equal(chdir(folder), 0);
  assert_int_equal(file_mkdir_p("a/b", 0700, &err), 0);
  assert_int_equal(file_write("a/b/file", "first", 5, 0644, &err), 0);
  assert_int_equal(file_read("a/b/file", 0, &text, &err), -1);
  assert_int_equal(err.code, ERR_TOO_LARGE);
  buf_reset(&text);
  assert_int_equal(file_write_unsynced("a/b/file", "next", 4, 0644, &err), 0);
  assert_int_equal(symlink("b/file", "a/link"), 0);
  assert_int_equal(file_read("a/link", FILE_NO_LINK, &text, &err), -1);
  assert_int_equal(file_read("a/link", FILE_SECRET, &text, &err), -1);
  assert_int_equal(file_read("a/link", 0, &text, &err), 0);
  assert_string_equal(buf_str(&text), "next");
  assert_int_equal(file_read_start("a/link", start, sizeof start), 2);
  assert_string_equal(start, "ne");
  assert_int_equal(file_remove_tree(folder), 0);
  assert_int_equal(file_read_start(folder, start, sizeof start), -1);
  assert_int_equal(errno, ENOENT);
  assert_string_equal(start, "");
  buf_wipe(&text);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_files)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
