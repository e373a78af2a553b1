/* gossip-sim --seeds N [--from SEED]    random histories; a violation prints its seed
 * gossip-sim --table                    traffic, time until a failure is found, and false alarms */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/gossip/net.h"

#define WARM_UP 15000 /* every member has answered every other by then */

static struct sim_node *any_node(void) {
  return &net.nodes[net_random(net.count)];
}

/* ---- histories ---- */

static bool is_at_rest(void) {
  for (size_t i = 0; i < net.count; i++) {
    const struct swim *s = &net.nodes[i].swim;
    for (size_t k = 0; k < s->count; k++)
      if (s->members[k].state != SWIM_ALIVE || s->strain || (s->members[k].transmits && s->count > 1 /* else there is nobody to tell */))
        return false;
  }
  return true;
}

static void run_faults(void) {
  for (unsigned round = 0; round < 8; round++) {
    net.loss = net_random(60);
    any_node()->side ^= 1;
    any_node()->starved ^= true;
    any_node()->down = true;
    net_restart(any_node());
    net_run(net_random(3000));
  }
  net.loss = net.replays = 0;
  for (struct sim_node *n = net.nodes; n < net.nodes + net.count; n++) {
    n->side = n->starved = false;
    if (n->down)
      net_restart(n);
  }
}

/* Returns the rule that was violated, or NULL. */
static const char *run_history(void) {
  bool far = net_random(4) == 0;
  int64_t slower = far ? 6 : 1;
  for (size_t i = 0; far && i < net.count; i++)
    net.nodes[i].distance = net_random(80);
  net.nodes[0].firewalled = true;
  net_run(5000);
  net.nodes[0].firewalled = false;
  net_run(WARM_UP * (far ? 2 : 1));
  if (net.false_alarms || !is_at_rest())
    return "a closed port or a long distance was taken for a failure";
  net.nodes[0].cut_from = net.count > 2 && !far ? &net.nodes[1] : NULL;
  net.replays = 30;
  net_run(8000);
  net.nodes[0].cut_from = NULL;
  if (net.false_alarms)
    return "one broken link was taken for a failure";
  struct sim_node *dead = any_node();
  dead->down = true;
  net_run(5000 * slower);
  if (!dead->reported_at || net.false_alarms)
    return "a dead node was not found, or a live one was";
  run_faults();
  net_run(60000);
  return is_at_rest() ? NULL : "the group did not come to rest after the faults";
}

static int run_seeds(uint64_t from, uint64_t count) {
  unsigned violations = 0;
  for (uint64_t seed = from; seed < from + count; seed++) {
    net_begin(2 + seed % (seed % 3 ? 7 : 47), seed, false);
    const char *rule = run_history();
    if (rule)
      printf("seed %" PRIu64 ", %zu nodes: %s\n", seed, net.count, rule);
    violations += rule != NULL;
    net_end();
  }
  printf("gossip: %" PRIu64 " seeds, %u violations\n", count, violations);
  return violations != 0;
}

/* ---- figures ---- */

static int compare(const void *a, const void *b) {
  return (*(const int64_t *)a > *(const int64_t *)b) - (*(const int64_t *)a < *(const int64_t *)b);
}

static void print_size(size_t count) {
  enum { FAILURES = 100, SECONDS = 5, WAIT = 10000 };
  int64_t took[FAILURES];
  size_t at_once = count < 1000 ? 1 : count / 200;
  net_begin(count, 1, false);
  net.loss = 1;
  net_run(WARM_UP);
  net.count_bytes = true;
  net_run(INT64_C(1000) * SECONDS);
  net.count_bytes = false;
  for (size_t first = 0; first < FAILURES; first += at_once) {
    int64_t began = net.now;
    for (size_t i = first; i < first + at_once; i++)
      net.nodes[i % count].down = true;
    net_run(WAIT);
    for (size_t i = first; i < first + at_once; i++) {
      took[i] = net.nodes[i % count].reported_at ? net.nodes[i % count].reported_at - began : WAIT;
      net_restart(&net.nodes[i % count]);
    }
    net_run(WARM_UP + net_random(SWIM_PERIOD));
  }
  qsort(took, FAILURES, sizeof *took, compare);
  printf("%6zu %19" PRIu64 " %13" PRId64 " %9" PRId64 " %13" PRIu64 "\n", count, net.bytes / SECONDS / count, took[FAILURES / 2], took[FAILURES - 1],
         net.false_alarms);
  net_end();
}

static uint64_t alarms_when_starved(bool plain) {
  net_begin(20, 1, plain);
  net_run(WARM_UP);
  for (size_t i = 0; i < net.count; i += 2)
    net.nodes[i].starved = true;
  net_run(600000);
  net_end();
  return net.false_alarms;
}

int main(int argc, char **argv) {
  static const size_t sizes[] = {5, 20, 100, 1000, 10000};
  if ((argc == 3 || (argc == 5 && strcmp(argv[3], "--from") == 0)) && strcmp(argv[1], "--seeds") == 0)
    return run_seeds(argc == 5 ? strtoull(argv[4], NULL, 10) : 1, strtoull(argv[2], NULL, 10));
  if (argc != 2 || strcmp(argv[1], "--table") != 0) {
    fprintf(stderr, "usage: gossip-sim --seeds N [--from SEED] | --table\n");
    return 2;
  }
  printf("100 failures of nodes; 1 %% of the packets are lost\n nodes  bytes/s from a node  found in, ms   longest  false alarms\n");
  for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++)
    print_size(sizes[i]);
  printf("10 of 20 nodes are starved for 10 minutes: %" PRIu64 " false alarms about the others", alarms_when_starved(false));
  printf(", %" PRIu64 " without Lifeguard's local health and dynamic timeouts\n", alarms_when_starved(true));
  return 0;
}
