/* The total limit of a node's assets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "orca-agent/assets/asset_room.h"

static void test_room(void **state) {
  (void)state;
  assert_int_equal(asset_room(0, 3 * ASSET_BYTES_MAX), ASSET_BYTES_MAX);
  assert_int_equal(asset_room(ASSETS_BYTES_MAX - 5, 0), 5);
  assert_int_equal(asset_room(ASSETS_BYTES_MAX - ASSET_BYTES_MAX - 5, ASSET_BYTES_MAX), 0);
  assert_int_equal(asset_room(ASSETS_BYTES_MAX + 5, 0), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_room)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
