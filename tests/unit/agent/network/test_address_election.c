/* Who has a shared address: nodes that hear each other, or not, in simulated time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-agent/network/address_election.h"

#define NODES 3u
#define SECONDS (INT64_C(1000000000) / ELECTION_BEAT)

static struct address_election nodes[NODES];
static bool runs[NODES], able[NODES], cut[NODES]; /* cut: hears nobody, and nobody hears it */
static int64_t now;

static void begin(void) {
  now = 1000000000;
  for (unsigned i = 0; i < NODES; i++) {
    nodes[i] = (struct address_election){.self = i, .count = NODES, .began = now};
    runs[i] = able[i] = true;
    cut[i] = false;
  }
}

/* Lets the time pass by so many beats. Returns the most nodes that had the address at once, among those that hear each other. */
static unsigned pass(int64_t beats) {
  unsigned most = 0;
  for (; beats > 0; beats--) {
    unsigned have = 0;
    now += ELECTION_BEAT;
    for (unsigned i = 0; i < NODES; i++) {
      enum election_step step = runs[i] ? election_decide(&nodes[i], able[i], now) : ELECTION_KEEP;
      nodes[i].holds = step == ELECTION_KEEP ? nodes[i].holds : step == ELECTION_TAKE;
      for (unsigned k = 0; k < NODES; k++)
        if (runs[i] && runs[k] && !cut[i] && !cut[k])
          election_hear(&nodes[k], i, able[i], nodes[i].holds, now);
    }
    for (unsigned i = 0; i < NODES; i++)
      have += runs[i] && !cut[i] && nodes[i].holds;
    most = have > most ? have : most;
  }
  return most;
}

static void assert_only(unsigned who) {
  for (unsigned i = 0; i < NODES; i++)
    if (runs[i] && !cut[i])
      assert_int_equal(nodes[i].holds, i == who);
}

static void the_next_one_takes_it_and_gives_it_back(void **state) {
  (void)state;
  begin();
  assert_int_equal(pass(3 * SECONDS), 1);
  assert_only(0);
  runs[0] = false;
  assert_int_equal(pass(2 * SECONDS), 1);
  assert_only(1);
  runs[0] = true; /* without the address: the machine has started again */
  nodes[0] = (struct address_election){.self = 0, .count = NODES, .began = now};
  pass(3 * SECONDS);
  assert_only(0);
}

static void a_short_restart_moves_nothing(void **state) {
  (void)state;
  begin();
  pass(3 * SECONDS);
  runs[0] = false;
  assert_int_equal(pass(SECONDS), 0);
  runs[0] = true;
  pass(SECONDS);
  assert_only(0);
}

static void who_is_unable_gives_it_away_without_a_gap(void **state) {
  (void)state;
  begin();
  pass(3 * SECONDS);
  able[0] = false;
  for (int i = 0; i < 8; i++) {
    pass(1);
    assert_true(nodes[0].holds || nodes[1].holds);
  }
  assert_only(1);
  able[0] = able[1] = able[2] = false; /* nobody can: who has it keeps it */
  pass(5 * SECONDS);
  assert_only(1);
}

static void a_cut_off_node_has_it_on_its_side(void **state) {
  (void)state;
  begin();
  pass(3 * SECONDS);
  cut[0] = true;
  pass(3 * SECONDS);
  assert_true(nodes[0].holds && nodes[1].holds && !nodes[2].holds);
  cut[0] = false;
  pass(SECONDS);
  assert_only(0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_next_one_takes_it_and_gives_it_back), cmocka_unit_test(a_short_restart_moves_nothing),
                                     cmocka_unit_test(who_is_unable_gives_it_away_without_a_gap),
                                     cmocka_unit_test(a_cut_off_node_has_it_on_its_side)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
