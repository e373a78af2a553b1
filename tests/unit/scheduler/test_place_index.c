/* Placement in large clusters against the exact scan, in random histories. ORCA_SEEDS: how many. */
#include "common/alloc.h"
#include "common/spec/node_load.h"
#include "tests/unit/scheduler/core_rig.h"
#include "tests/unit/scheduler/xorshift.h"

#define NODES (PLACE_EXACT_NODES + 60)
#define ZONES 4 /* the last one stands for nodes without the label */
#define SLOTS 3000

struct machine {
  struct place_node *node; /* NULL: not in the table */
  Model__Node record;
  Model__NodeStatus status;
  size_t zone;
};

struct slot {
  struct place_node *node;
  struct place_need need;
};

struct world {
  uint64_t seed, random;
  struct place_table table;
  struct machine machines[NODES];
  struct slot slots[SLOTS];
  Model__Pair zones[ZONES], *labels[ZONES];
  Model__ServiceSpec with_port;
};

static uint32_t below(struct world *w, uint32_t limit) {
  return (uint32_t)(xorshift64(&w->random) >> 20) % limit;
}

/* A smaller size overcommits a node that has instances. */
static void change_machine(struct world *w, size_t i) {
  struct machine *m = &w->machines[i];
  char name[16];
  snprintf(name, sizeof name, "%zu", i);
  if (!m->node)
    m->node = place_node_add(&w->table, name);
  place_node_set(m->node, NULL, NULL);
  model__node__init(&m->record);
  model__node_status__init(&m->status);
  m->zone = below(w, ZONES);
  m->record.labels = &w->labels[m->zone];
  m->record.n_labels = m->zone < ZONES - 1;
  PB_SET(&m->record, drain, below(w, 20) == 0 || (m->zone == 0 && w->seed % 4 == 0));
  PB_SET(&m->status, state, below(w, 20) ? MODEL__NODE_STATE__NODE_READY : MODEL__NODE_STATE__NODE_UNREACHABLE);
  PB_SET(&m->status, docker_ok, true);
  PB_SET(&m->status, memory, (uint64_t)(w->seed % 3 ? below(w, 100) : 32) << 28);
  PB_SET(&m->status, cpu_milli, (w->seed % 3 ? below(w, 17) : 4) * 1000);
  PB_SET(&m->status, pids, below(w, 3) * 500);
  place_node_set(m->node, &m->record, &m->status);
}

static size_t zone_of(const struct world *w, const struct place_node *node) {
  return w->machines[strtoul(node->name, NULL, 10)].zone;
}

static uint32_t spread_count(const struct world *w, const struct place_request *request, const struct place_node *node) {
  uint32_t count = 0;
  if (!request->placement->spread)
    return request->own[node->index];
  for (size_t i = 0; i < w->table.count; i++)
    if (request->own[i] && zone_of(w, w->table.nodes[i]) == zone_of(w, node))
      count += request->own[i];
  return count;
}

/* The score of an instance without a reservation, from the documented rule. */
static uint32_t vacancy(const struct place_node *node) {
  uint64_t memory = node->status->memory, cpu = node->status->cpu_milli;
  struct node_usage usage = {memory ? (uint32_t)(node->memory_used / (memory / 100 + 1)) : 0, cpu ? (uint32_t)(node->cpu_used * 100 / cpu) : 0};
  return (uint32_t)(1000 * node_headroom(memory, usage) / (node->instances + 1));
}

static uint64_t score(const struct place_node *node, const struct place_need *need) {
  return need->memory || need->cpu_milli ? place_fullness(node, need) : vacancy(node);
}

static struct place_node *place_and_compare(struct world *w, const struct place_request *request) {
  struct place_answer answer;
  const struct place_node *exact = place_exact(&w->table, request);
  place_instance(&w->table, request, &answer);
  if (!exact || !answer.node) {
    if (exact != answer.node || answer.verdict_count != PLACE_VERDICTS)
      fail_msg("seed %u: only one of index and scan finds a node", (unsigned)w->seed);
    return NULL;
  }
  struct place_request there = *request;
  there.only = answer.node->name;
  uint64_t full = score(answer.node, request->need), best = score(exact, request->need);
  if (!place_exact(&w->table, &there) || spread_count(w, request, answer.node) != spread_count(w, request, exact) || full * 100 < best * 98 ||
      (full == best && request->own[answer.node->index] != request->own[exact->index]))
    fail_msg("seed %u: node %s (%u) instead of %s (%u)", (unsigned)w->seed, answer.node->name, (unsigned)full, exact->name, (unsigned)best);
  return answer.node;
}

static void place_service(struct world *w) {
  uint32_t own[NODES] = {0};
  const char *avoid[NODES] = {0};
  Model__Placement placement = MODEL__PLACEMENT__INIT;
  struct place_need need = {0};
  need.memory = below(w, 4) ? (uint64_t)below(w, 4096) << 20 : 0;
  need.cpu_milli = below(w, 3) ? below(w, 20) * 100 : 0;
  need.pids = below(w, 4) ? 0 : 200;
  need.ports_of = below(w, 10) ? NULL : &w->with_port;
  placement.spread = below(w, 3) ? NULL : text("zone");
  placement.node = below(w, 20) ? NULL : text("7");
  placement.labels = &w->labels[below(w, ZONES)];
  placement.n_labels = below(w, 5) == 0;
  for (uint32_t n = below(w, 2) ? below(w, NODES) : 0; n > 0; n--) {
    own[below(w, NODES)]++;
    avoid[below(w, NODES)] = "shop/db";
  }
  struct place_request request = {.need = &need, .placement = &placement, .own = own, .avoid = avoid, .one_per_node = below(w, 10) == 0};
  uint32_t replicas = 1 + below(w, below(w, 20) ? 10 : 2 * NODES);
  struct slot *slots = &w->slots[below(w, SLOTS - replicas)];
  for (uint32_t i = 0; i < replicas; i++) {
    if (slots[i].node)
      place_release(slots[i].node, &slots[i].need, -1);
    slots[i] = (struct slot){.need = need};
  }
  for (uint32_t i = 0; i < replicas && (slots[i].node = place_and_compare(w, &request)); i++) {
    int gpu_group;
    place_take(slots[i].node, &need, &gpu_group);
    own[slots[i].node->index]++;
    request.previous = slots[i].node;
  }
}

static void run_history(uint64_t seed) {
  static const char *const names[ZONES] = {"a", "b", "", "nowhere"};
  struct world *w = xcalloc(1, sizeof *w);
  w->seed = seed;
  w->random = seed * UINT64_C(0x9e3779b97f4a7c15);
  model__service_spec__init(&w->with_port);
  PB_SET(&w->with_port, host_port, 80);
  for (size_t i = 0; i < ZONES; i++) {
    model__pair__init(&w->zones[i]);
    w->zones[i].key = text("zone");
    w->zones[i].value = text(names[i]);
    w->labels[i] = &w->zones[i];
  }
  for (size_t i = 0; i < NODES; i++)
    change_machine(w, i);
  for (int round = 0; round < 150; round++) {
    struct machine *m = &w->machines[below(w, NODES)];
    if (m->node && !m->node->instances && below(w, 10) == 0) {
      place_node_remove(&w->table, m->node);
      m->node = NULL;
    }
    if (below(w, 2))
      change_machine(w, below(w, NODES));
    place_service(w);
  }
  assert_true(w->table.count > PLACE_EXACT_NODES);
  place_table_fini(&w->table);
  free(w);
}

static void test_within_two_percent_of_the_scan(void **state) {
  (void)state;
  const char *seeds = getenv("ORCA_SEEDS");
  for (uint64_t seed = 1; seed <= (seeds ? strtoull(seeds, NULL, 10) : 16); seed++)
    run_history(seed);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_within_two_percent_of_the_scan)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
