/* Who has a shared address: nodes that hear each other, or not, in simulated time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-agent/network/address_election.h"
#include "orca-agent/network/addresses.h"

#define NODES 3u
#define SECONDS (INT64_C(1000000000) / ELECTION_BEAT)

static struct address_election nodes[NODES];
static bool runs[NODES], able[NODES], cut[NODES]; /* cut: hears nobody, and nobody hears it */
static bool stalled[NODES];                       /* only its agent: its proxy serves */
static uint64_t generation[NODES];
static unsigned claims, pointed_at; /* where the last claim has sent the clients */
static int64_t now;

static void begin(void) {
  now = 1000000000;
  for (unsigned i = 0; i < NODES; i++) {
    nodes[i] = (struct address_election){.self = i, .count = NODES, .began = now};
    runs[i] = able[i] = true;
    cut[i] = stalled[i] = false;
    generation[i] = 1;
  }
  claims = 0;
}

static void decide(unsigned i) {
  unsigned silent = election_silent_holder(&nodes[i], now);
  bool is_served = silent < NODES && runs[silent] && able[silent] && !cut[silent] && !cut[i];
  enum election_step step = election_decide(&nodes[i], able[i], is_served, now);
  generation[i] += step != ELECTION_KEEP;

  if (step == ELECTION_RELEASE)
    nodes[i].holds = false;
  if (step == ELECTION_TAKE || step == ELECTION_RECLAIM) {
    election_claimed(&nodes[i], now);
    pointed_at = i;
    claims++;
  }
}

/* Lets the time pass by so many beats. Returns the most nodes that had the address at once, among those that hear each other. */
static unsigned pass(int64_t beats) {
  unsigned most = 0;
  for (; beats > 0; beats--) {
    unsigned have = 0;
    now += ELECTION_BEAT;
    for (unsigned i = 0; i < NODES; i++) {
      if (!runs[i] || stalled[i])
        continue;
      decide(i);
      for (unsigned k = 0; k < NODES; k++)
        if (runs[k] && !cut[i] && !cut[k])
          election_hear(&nodes[k], i, &(struct election_beat){able[i], nodes[i].holds, generation[i]}, now);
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
  assert_int_equal(pointed_at, who);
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

static void a_stalled_agent_moves_nothing_while_its_proxy_serves(void **state) {
  (void)state;
  begin();
  pass(3 * SECONDS);

  stalled[0] = true;
  assert_int_equal(pass(30 * SECONDS), 1);
  assert_int_equal(claims, 1);

  able[0] = false;
  pass(SECONDS);
  assert_int_equal(pointed_at, 1);
}

static void a_node_that_fails_during_a_split_does_not_keep_the_clients(void **state) {
  (void)state;
  begin();
  pass(3 * SECONDS);
  cut[1] = true;
  pass(3 * SECONDS);
  assert_int_equal(pointed_at, 1);

  runs[1] = false;
  pass(61 * SECONDS);
  assert_only(0);
}

static unsigned next_random(uint64_t *seed, unsigned bound) {
  *seed = *seed * UINT64_C(6364136223846793005) + 1;
  return (unsigned)(*seed >> 33) % bound;
}

static void any_history_converges_and_then_stays_quiet(void **state) {
  (void)state;
  for (uint64_t history = 1; history <= 2000; history++) {
    uint64_t seed = history;
    bool *const faults[] = {cut, stalled, able};
    begin();
    for (int i = 0; i < 12; i++) {
      bool *fault = &faults[next_random(&seed, 3)][next_random(&seed, NODES)];
      *fault = !*fault;
      pass(1 + next_random(&seed, 4 * SECONDS));
    }

    for (unsigned i = 0; i < NODES; i++) {
      cut[i] = stalled[i] = false;
      able[i] = true;
    }
    pass(3 * SECONDS);
    assert_only(0);

    unsigned before = claims;
    pass(120 * SECONDS);
    assert_int_equal(claims, before);
  }
}

static void the_hook_path_is_normalized(void **state) {
  (void)state;
  char path[PATH_MAX];
  addresses_hook_path("/usr/share", path);
  assert_string_equal(path, "/usr/address-hook");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_next_one_takes_it_and_gives_it_back),
                                     cmocka_unit_test(a_short_restart_moves_nothing),
                                     cmocka_unit_test(the_hook_path_is_normalized),
                                     cmocka_unit_test(who_is_unable_gives_it_away_without_a_gap),
                                     cmocka_unit_test(a_cut_off_node_has_it_on_its_side),
                                     cmocka_unit_test(a_stalled_agent_moves_nothing_while_its_proxy_serves),
                                     cmocka_unit_test(a_node_that_fails_during_a_split_does_not_keep_the_clients),
                                     cmocka_unit_test(any_history_converges_and_then_stays_quiet)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
