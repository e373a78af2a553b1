/* Files that are saved beside the loop. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "common/background_file.h"
#include "common/file.h"
#include "tests/lib/folder.h"

static void on_failed(void *arg, const struct err *err) {
  *(struct err *)arg = *err;
}

static void the_newest_version_is_written(void **state) {
  char dir[FOLDER_MAX], path[FOLDER_MAX + 16], text[16];
  struct loop *loop = loop_new(NULL, NULL);
  struct background_file file;
  struct err err = {0};
  (void)state;
  folder_make(dir);
  snprintf(path, sizeof path, "%s/saved", dir);

  background_file_init(&file, loop, path, on_failed, &err);
  for (int i = 0; i < 100; i++) {
    background_file_write(&file, text, (size_t)snprintf(text, sizeof text, "%d", i));
    assert_int_equal(loop_once(loop, 0, NULL), 0);
  }
  background_file_fini(&file);

  assert_int_equal(loop_once(loop, 0, NULL), 0);
  assert_int_equal(err.code, ERR_NONE);
  assert_int_equal(file_read_start(path, text, sizeof text), 2);
  assert_string_equal(text, "99");
  loop_free(loop);
  folder_remove(dir);
}

static void a_failure_is_reported(void **state) {
  struct loop *loop = loop_new(NULL, NULL);
  struct background_file file;
  struct err err = {0};
  (void)state;

  background_file_init(&file, loop, "/nonexistent/saved", on_failed, &err);
  background_file_write(&file, NULL, 0);
  assert_int_equal(loop_once(loop, 60 * NS_PER_SEC, NULL), 0);
  assert_non_null(strstr(err.msg, "/nonexistent/saved"));

  background_file_fini(&file);
  loop_free(loop);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_newest_version_is_written), cmocka_unit_test(a_failure_is_reported)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
