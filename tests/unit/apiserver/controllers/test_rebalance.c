/* Which instances move, from figures alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-apiserver/state/rebalance.h"

#define GIB (UINT64_C(1) << 30)
#define NOW INT64_C(10000000)

static const struct rebalance_rules rules = {
    .threshold_percent = 85, .difference = 2 * GIB, .sustained_ms = 600000, .cooldown_ms = 600000, .max_moves = 1};
static const struct rebalance_instance instances[] = {{"shop", "db", 1, 0, 4 * GIB, false, 0},
                                                      {"shop", "api", 1, 0, 2 * GIB, true, 0},
                                                      {"shop", "api", 2, 0, 2 * GIB, true, 0},
                                                      {"shop", "big", 1, 0, 5 * GIB, true, 0}};
#define COUNT (sizeof instances / sizeof *instances)

static size_t plan(const struct rebalance_rules *r, int64_t high_since_ms, uint64_t free_on_other, int64_t last_move_ms, struct rebalance_move *ret,
                   char why[160]) {
  struct rebalance_node nodes[] = {{"n1", 16 * GIB, 15 * GIB, 13 * GIB, high_since_ms, true, false, 0},
                                   {"n2", 16 * GIB, 16 * GIB - free_on_other, 0, 0, true, false, 0}};
  return rebalance_plan(r, nodes, 2, instances, COUNT, last_move_ms, NOW, ret, why);
}

static void one_instance_moves_when_a_node_is_full_for_long(void **state) {
  (void)state;
  struct rebalance_move move[8];
  char why[160];
  assert_int_equal(plan(&rules, 0, 8 * GIB, 0, move, why), 0);
  assert_int_equal(plan(&rules, NOW - 599999, 8 * GIB, 0, move, why), 0);
  assert_string_equal(why, "no node has exceeded 85% memory usage for the `sustained` period");
  assert_int_equal(plan(&rules, NOW - 600000, 8 * GIB, 0, move, why), 1);
  assert_int_equal(move[0].instance, 1); /* `db` may not move, and `big` would turn the two nodes around */
  assert_int_equal(move[0].to, 1);
  assert_int_equal(plan(&rules, NOW - 600000, 8 * GIB, NOW - 1000, move, why), 0);
  assert_string_equal(why, "the last move was less than `cooldown` ago");
  assert_int_equal(plan(&rules, NOW - 600000, 2 * GIB, 0, move, why), 0);
  assert_string_equal(why, "no node has 2048 MiB more free memory than n1");
}

static void an_instance_stays_on_its_architecture(void **state) {
  (void)state;
  struct rebalance_node nodes[] = {{"x86", 16 * GIB, 15 * GIB, 13 * GIB, 1, true, false, 1}, {"arm", 16 * GIB, 0, 0, 0, true, false, 2}};
  const struct rebalance_instance two[] = {{"shop", "only", 1, 0, 2 * GIB, true, 2}, {"shop", "both", 1, 0, GIB, true, 0}};
  struct rebalance_move move[8];
  char why[160];
  assert_int_equal(rebalance_plan(&rules, nodes, 2, two, 2, 0, NOW, move, why), 1);
  assert_int_equal(move[0].instance, 1);
}

static void who_asks_needs_no_threshold(void **state) {
  (void)state;
  struct rebalance_rules asked = rules;
  struct rebalance_move moves[8];
  char why[160];
  asked.asked = true;
  asked.max_moves = 8;
  assert_int_equal(plan(&asked, 0, 12 * GIB, NOW - 1, moves, why), 1); /* `big`: after it, the nodes differ by less than 2 GiB */
  assert_int_equal(moves[0].instance, 3);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(one_instance_moves_when_a_node_is_full_for_long),
                                     cmocka_unit_test(an_instance_stays_on_its_architecture), cmocka_unit_test(who_asks_needs_no_threshold)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
