/* What a `.dockerignore` leaves out of a build's context, and the Dockerfile that is made from that of nixpacks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "common/context/context_plan.h"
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
  assert_true(ignores("**.log", "a/b/c.log"));
  assert_false(ignores("**.log", "a/b/c.logs"));
  assert_true(ignores("tmp**", "tmp1/a"));
  assert_true(ignores("a**/z", "ab/c/z"));
  assert_false(ignores("a**/z", "ab/cz"));
  assert_true(ignores("\xef\xbb\xbf.env", ".env"));
  assert_false(ignores("*\n! app", "app"));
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

static void an_ignored_folder_is_entered_only_for_exceptions(void **state) {
  (void)state;
  static const char rules[] = "*\n!web/*/dist\n!lib";
  struct ignore ignore = {0};
  ignore_read(&ignore, rules, strlen(rules));
  assert_true(ignore_may_differ_below(&ignore, "web"));
  assert_true(ignore_may_differ_below(&ignore, "web/shop"));
  assert_false(ignore_may_differ_below(&ignore, "web/shop/src"));
  assert_false(ignore_may_differ_below(&ignore, "data"));
  ignore_free(&ignore);
}

static void variables_of_nixpacks_get_their_values(void **state) {
  (void)state;
  static const char dockerfile[] = "FROM a\nARG A B C\nENV A=$A B=$B C=$C\n";
  struct buf made = BUF_INIT(1000);
  struct err err;
  assert_int_equal(context_plan_add_values(dockerfile, "docker build . --build-arg A=x \"$y\" --build-arg B= --build-arg C=\\", &made, &err), 0);
  assert_string_equal(buf_str(&made), "FROM a\nARG A=\"x \\\"\\$y\\\"\"\nARG B=\"\"\nARG C=\"\\\\\"\nENV A=$A B=$B C=$C\n");
  assert_int_equal(context_plan_add_values(dockerfile, "docker build . --build-arg A=x", &made, &err), -1);
  assert_int_equal(context_plan_add_values(dockerfile, "docker build . --build-arg A=x\ny --build-arg B= --build-arg C=", &made, &err), -1);
  buf_free(&made);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(patterns_match_as_docker_does),
      cmocka_unit_test(the_last_rule_that_matches_decides),
      cmocka_unit_test(a_hostile_pattern_ends),
      cmocka_unit_test(an_ignored_folder_is_entered_only_for_exceptions),
      cmocka_unit_test(variables_of_nixpacks_get_their_values),
  };
  return cmocka_run_group_tests_name("context", tests, NULL, NULL);
}
