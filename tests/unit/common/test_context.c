/* What a `.dockerignore` leaves out of a build's context. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "common/context/ignore.h"

static bool ignores(const char *rules, const char *path) {
  struct ignore ignore = {0};
  ignore_read(&ignore, rules, strlen(rules));
  bool ret = ignore_matches(&ignore, path);
  ignore_free(&ignore);
  return ret;
}

static void patterns_match_as_docker_does(void **state) {
  (void)state;
  assert_true(ignores("node_modules", "node_modules"));
  assert_true(ignores("node_modules", "node_modules/left/pad.js"));
  assert_false(ignores("node_modules", "web/node_modules"));
  assert_true(ignores("**/node_modules", "web/node_modules/x"));
  assert_true(ignores("**/node_modules", "node_modules"));
  assert_true(ignores("*.md", "README.md"));
  assert_false(ignores("*.md", "docs/README.md"));
  assert_true(ignores("*/*.md", "docs/README.md"));
  assert_true(ignores("docs/**", "docs/a/b"));
  assert_false(ignores("docs/**", "docs"));
  assert_true(ignores("a/**/z", "a/z"));
  assert_true(ignores("a/**/z", "a/b/c/z"));
  assert_true(ignores("/build/", "build/x"));
  assert_true(ignores("./x/../build", "build"));
  assert_true(ignores("file?.[ch]", "file1.c"));
  assert_true(ignores("*", ".git"));
}

static void the_last_rule_that_matches_decides(void **state) {
  (void)state;
  assert_false(ignores("*\n!app", "app"));
  assert_false(ignores("*\n!src", "src/main.c"));
  assert_true(ignores("*\n!src\nsrc/secret", "src/secret"));
  assert_true(ignores("!app\n*", "app"));
  assert_false(ignores("# app\n\n  \n.", "app"));
  assert_true(ignores("  app  \r\n", "app"));
}

static void a_hostile_pattern_ends(void **state) {
  (void)state;
  char rule[400] = "", path[400] = "";
  for (size_t i = 0; i < 60; i++) { /* each round overwrites the last letter of the one before */
    memcpy(rule + 5 * i, "**/a/b", sizeof "**/a/b");
    memcpy(path + 2 * i, "a/c", sizeof "a/c");
  }
  assert_false(ignores(rule, path));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(patterns_match_as_docker_does),
      cmocka_unit_test(the_last_rule_that_matches_decides),
      cmocka_unit_test(a_hostile_pattern_ends),
  };
  return cmocka_run_group_tests_name("context", tests, NULL, NULL);
}
