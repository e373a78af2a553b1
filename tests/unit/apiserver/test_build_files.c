/* The budget of uploaded builds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "orca-apiserver/rest/build_files.h"

#define GIB ((uint64_t)1 << 30)

static void test_budget(void **state) {
  (void)state;
  const struct build_load full = {16, 2 * GIB}, half = {8, GIB}, one = {1, 1};
  struct err err;
  assert_int_equal(build_load_check(full, half, &err), 0);
  assert_int_equal(build_load_check(full, (struct build_load){4, GIB + 1}, &err), -1);
  assert_int_equal(build_load_check((struct build_load){17, 17}, one, &err), -1);
  assert_int_equal(build_load_check((struct build_load){9, 2 * GIB + 1}, one, &err), -1);
  assert_int_equal(err.code, ERR_BUSY);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_budget)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
