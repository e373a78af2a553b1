/* Which instances move, from figures alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "orca-apiserver/state/rebalance.h"

#define GIB (UINT64_C(1) << 30)
#define NOW INT64_C(10000000)

static const struct rebalance_rules rules = {
    .threshold_percent = 85, .difference = 2 * GIB, .sustained_ms = 600000, .cooldown_ms = 600000, .max_moves = 1};
static const struct rebalance_instance instances[] = {{"shop", "db", 1, .memory = 4 * GIB, .moves = false},
                                                      {"shop", "api", 1, .memory = 2 * GIB, .moves = true},
                                                      {"shop", "api", 2, .memory = 2 * GIB, .moves = true},
                                                      {"shop", "big", 1, .memory = 5 * GIB, .moves = true}};
#define COUNT (sizeof instances / sizeof *instances)

static size_t plan(const struct rebalance_rules *r, int64_t high_since_ms, uint64_t free_on_other, int64_t last_move_ms, struct rebalance_move *ret,
                   char why[160]) {
  struct rebalance_node nodes[] = {{"n1", 16 * GIB, 15 * GIB, 13 * GIB, high_since_ms, .takes = true},
                                   {"n2", 16 * GIB, 16 * GIB - free_on_other, 0, 0, .takes = true}};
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
  struct rebalance_node nodes[] = {{"x86", 16 * GIB, 15 * GIB, 13 * GIB, 1, .takes = true, .architecture = 1},
                                   {"arm", 16 * GIB, 0, 0, 0, .takes = true, .architecture = 2}};
  const struct rebalance_instance two[] = {{"shop", "only", 1, .memory = 2 * GIB, .moves = true, .foreign = 2},
                                           {"shop", "both", 1, .memory = GIB, .moves = true}};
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

/* ---- without reservations ---- */

#define MIB (UINT64_C(1) << 20)
#define SERVICES 30

struct cluster {
  struct rebalance_instance instances[SERVICES];
  char names[SERVICES][8];
  uint64_t other_memory[3]; /* in use, but not by instances */
  uint32_t counts[3];
};

static void fill_first_node(struct cluster *c) {
  *c = (struct cluster){0};
  for (size_t i = 0; i < SERVICES; i++) {
    snprintf(c->names[i], sizeof c->names[i], "s%zu", i);
    c->instances[i] = (struct rebalance_instance){"shop", c->names[i], 1, .moves = true, .memory_used = 8 * MIB};
  }
}

/* One `orcactl rebalance`, whose moves then complete. Returns their number. */
static size_t ask(struct cluster *c, uint32_t max_moves) {
  struct rebalance_rules asked = {.asked = true, .threshold_percent = 85, .difference = 2 * GIB, .max_moves = max_moves};
  struct rebalance_node nodes[3];
  struct rebalance_move moves[32];
  char why[160];
  for (size_t i = 0; i < 3; i++)
    nodes[i] = (struct rebalance_node){"node", 8 * GIB, c->other_memory[i], .takes = true, .cpu_milli = 2000};
  for (size_t i = 0; i < SERVICES; i++) {
    nodes[c->instances[i].node].instances++;
    nodes[c->instances[i].node].used += c->instances[i].memory_used;
    nodes[c->instances[i].node].cpu_used += c->instances[i].cpu_used;
  }

  size_t count = rebalance_plan(&asked, nodes, 3, c->instances, SERVICES, 0, NOW, moves, why);
  for (size_t i = 0; i < count; i++)
    c->instances[moves[i].instance].node = moves[i].to;
  for (size_t i = 0; i < 3; i++)
    c->counts[i] = nodes[i].instances;
  return count;
}

static void thirty_services_on_one_node_become_ten_on_each(void **state) {
  (void)state;
  struct cluster c;
  fill_first_node(&c);
  assert_int_equal(ask(&c, 32), 20);
  for (size_t i = 0; i < 3; i++)
    assert_int_equal(c.counts[i], 10);
  assert_int_equal(ask(&c, 32), 0);
}

static void replicas_stay_apart_and_move_one_at_a_time(void **state) {
  (void)state;
  struct cluster c;
  fill_first_node(&c);
  for (size_t i = 0; i < SERVICES; i++)
    c.instances[i].moves = i < 3;
  c.instances[1].service = c.instances[2].service = c.instances[0].service;

  assert_int_equal(ask(&c, 32), 1);
  assert_int_equal(ask(&c, 32), 1);
  assert_int_equal(ask(&c, 32), 0);
  assert_int_equal(c.counts[0], 28);
  assert_int_equal(c.counts[1], 1);
}

/* Calls come to rest, although the measurements are noisy and some instances are large. */
static void moves_do_not_oscillate(void **state) {
  (void)state;
  for (unsigned seed = 1; seed <= 300; seed++) {
    struct cluster c;
    unsigned random = seed;
    fill_first_node(&c);
    for (size_t i = 0; i < SERVICES; i++) {
      c.instances[i].node = (size_t)rand_r(&random) % (1 + seed % 3);
      c.instances[i].memory_used = (uint64_t)rand_r(&random) % (i < 2 ? 3000 : 100) * MIB;
      c.instances[i].cpu_used = (uint64_t)rand_r(&random) % (i % 15 ? 20 : 900);
    }

    size_t moves = 0, late_moves = 0;
    for (int call = 0; call < 400; call++) {
      for (size_t i = 0; i < 3; i++)
        c.other_memory[i] = (uint64_t)(400 + rand_r(&random) % 300) * MIB;
      *(call < 200 ? &moves : &late_moves) += ask(&c, 1);
    }
    if (moves > SERVICES + SERVICES / 3 || late_moves > 1)
      fail_msg("seed %u: %zu moves, and %zu more later", seed, moves, late_moves);
  }
}

static void memory_pressure_moves_the_instance_that_uses_the_memory(void **state) {
  (void)state;
  struct rebalance_node nodes[] = {{"n1", 16 * GIB, 15 * GIB, 0, 1, .takes = true}, {"n2", 16 * GIB, GIB, .takes = true}};
  const struct rebalance_instance two[] = {{"shop", "idle", 1, .moves = true}, {"shop", "large", 1, .moves = true, .memory_used = 4 * GIB}};
  struct rebalance_move move[8];
  char why[160];
  assert_int_equal(rebalance_plan(&rules, nodes, 2, two, 2, 0, NOW, move, why), 1);
  assert_int_equal(move[0].instance, 1);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(one_instance_moves_when_a_node_is_full_for_long),
                                     cmocka_unit_test(an_instance_stays_on_its_architecture),
                                     cmocka_unit_test(who_asks_needs_no_threshold),
                                     cmocka_unit_test(thirty_services_on_one_node_become_ten_on_each),
                                     cmocka_unit_test(replicas_stay_apart_and_move_one_at_a_time),
                                     cmocka_unit_test(moves_do_not_oscillate),
                                     cmocka_unit_test(memory_pressure_moves_the_instance_that_uses_the_memory)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
