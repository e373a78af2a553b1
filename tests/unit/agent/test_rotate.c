/* Log files in volumes: which are rotated, and what becomes of the old ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "orca-agent/logs/rotate.h"
#include "tests/lib/folder.h"

/* "-": there is no such file */
static void assert_file(const char *folder, const char *name, const char *text) {
  char path[300], found[64] = "";
  snprintf(path, sizeof path, "%s/%s", folder, name);
  FILE *f = fopen(path, "r");
  if (strcmp(text, "-") == 0) {
    assert_null(f);
    return;
  }
  assert_non_null(f);
  assert_true(fread(found, 1, sizeof found - 1, f) < sizeof found);
  fclose(f);
  assert_string_equal(found, text);
}

static void test_old_files_move_on(void **state) {
  (void)state;
  char folder[FOLDER_MAX], pattern[100];
  struct err err;
  folder_make(folder);
  snprintf(pattern, sizeof pattern, "%s/*.log*", folder);
  folder_put_text(folder, "small.log", "abc");
  for (int round = '1'; round <= '4'; round++) {
    char text[] = "round  ";
    text[6] = (char)round;
    folder_put_text(folder, "app.log", text);
    assert_int_equal(rotate_files(pattern, 4, 2, &err), 0);
  }
  assert_file(folder, "app.log", "");
  assert_file(folder, "app.log.1", "round 4");
  assert_file(folder, "app.log.2", "round 3");
  assert_file(folder, "app.log.3", "-");
  assert_file(folder, "small.log", "abc");
  assert_file(folder, "small.log.1", "-");
  folder_remove(folder);
}

/* A link could lead to a file of another service. */
static void test_links_are_left_alone(void **state) {
  (void)state;
  char folder[FOLDER_MAX], pattern[100], link[100], target[100];
  struct err err;
  folder_make(folder);
  folder_put_text(folder, "data", "not a log");
  snprintf(target, sizeof target, "%s/data", folder);
  snprintf(link, sizeof link, "%s/app.log", folder);
  assert_int_equal(symlink(target, link), 0);
  snprintf(pattern, sizeof pattern, "%s/*.log", folder);
  assert_int_equal(rotate_files(pattern, 4, 2, &err), 0);
  assert_file(folder, "data", "not a log");
  assert_file(folder, "app.log.1", "-");
  folder_remove(folder);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_old_files_move_on), cmocka_unit_test(test_links_are_left_alone)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
