/* Recycled memory is large enough, has one owner at a time, and stays within its limit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include "orca-proxy/recycler.h"

#define SLOTS 4000

static void allocations_never_overlap(void **state) {
  (void)state;
  static uint8_t *held[SLOTS];
  static size_t sizes[SLOTS];
  struct recycler r = {0};
  unsigned seed = 1;

  for (unsigned step = 0; step < 20 * SLOTS; step++) {
    size_t i = (size_t)rand_r(&seed) % SLOTS;
    for (size_t k = 0; k < sizes[i]; k += 7)
      assert_int_equal(held[i][k], (uint8_t)i);
    recycler_put(&r, held[i]);

    sizes[i] = (size_t)rand_r(&seed) % (RECYCLER_BINS * RECYCLER_STEP + 100);
    held[i] = recycler_get_zeroed(&r, sizes[i]);
    assert_true(malloc_usable_size(held[i]) >= sizes[i]);
    for (size_t k = 0; k < sizes[i]; k += 7)
      assert_int_equal(held[i][k], 0);
    memset(held[i], (uint8_t)i, sizes[i]);
  }

  for (size_t i = 0; i < SLOTS; i++)
    recycler_put(&r, held[i]);
  assert_true(r.bytes <= RECYCLER_BYTES_MAX);
  recycler_fini(&r);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(allocations_never_overlap)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
