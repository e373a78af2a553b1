/* The node's figures, over files as the kernel shows them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-agent/node/figures.h"
#include "tests/lib/folder.h"

static void the_sum_of_all_cpus_is_no_cpu(void **state) {
  (void)state;
  char root[FOLDER_MAX];
  folder_make(root);
  folder_put_text(root, "stat", "cpu  30 0 7 900 0 0 0 0 0 0\ncpu0 10 0 3 400 0 0 0 0 0 0\ncpu1 20 0 4 500 0 0 0 0 0 0\n");
  Node__NodeFigures *f = figures_read(root, root);
  assert_int_equal(f->n_cpu_ms, 2 * 8);
  assert_int_equal(f->cpu_ms[0], 100);
  assert_int_equal(f->cpu_ms[8 + 3], 5000);
  node__node_figures__free_unpacked(f, NULL);
  folder_remove(root);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_sum_of_all_cpus_is_no_cpu)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
