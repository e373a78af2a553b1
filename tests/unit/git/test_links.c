/* Which links of a checkout stay inside of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "orca-apiserver/helpers/git/links.h"

static void test_links(void **state) {
  (void)state;
  assert_true(link_stays_inside("a/b", 0) && link_stays_inside("./..a/b..", 0) && link_stays_inside(".././/../a", 2) && link_stays_inside("..", 1));
  assert_false(link_stays_inside("/a", 5));
  assert_false(link_stays_inside("..", 0));
  assert_false(link_stays_inside("../../a", 1));
  assert_false(link_stays_inside("top/../a", 1)); /* top may be a link to ".." */
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_links)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
