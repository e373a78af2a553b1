/* The time of one placement decision, and its distance from the exact best fit.
 *
 *   place-latency NODES INSTANCES equal|mixed|labels|zones
 *
 * Services have 1 to 64 replicas and random requests, which fill about 80 % of the cluster at 100 instances for each node. equal: nodes of one size;
 * mixed: nine sizes; labels: mixed, and each service selects one of 8 zones; zones: mixed, and each is spread over them. The time includes the
 * verdict and the update of the index. Prints JSON. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-scheduler/place/place.h"

#define ZONES 8
#define COMPARE_EVERY 2000 /* decisions: the scan is slow, and evicts the index from the CPU's cache */

struct machine {
  Model__Node record;
  Model__NodeStatus status;
};

static struct place_table table;
static char zone_key[] = "zone", zone_names[ZONES][2];
static Model__Pair zones[ZONES], *labels[ZONES];
static double *times_us, scans_us, worst_percent;
static size_t decisions, scans, unplaced;

static uint32_t below(uint32_t limit) {
  static uint64_t state = 1;
  state = state * UINT64_C(6364136223846793005) + 1;
  return (uint32_t)(state >> 33) % limit;
}

static double now_us(void) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static int ascending(const void *a, const void *b) {
  const double *x = a, *y = b;
  return (*x > *y) - (*x < *y);
}

static void add_node(struct machine *m, bool equal) {
  char name[32];
  uint32_t cores = equal ? 8 : 4u << below(3), gib = cores * (equal ? 4 : 2u << below(3));
  snprintf(name, sizeof name, "n%08zu", table.count);
  model__node__init(&m->record);
  model__node_status__init(&m->status);
  m->record.labels = &labels[below(ZONES)];
  m->record.n_labels = 1;
  PB_SET(&m->status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(&m->status, docker_ok, true);
  PB_SET(&m->status, cpu_milli, cores * 1000);
  PB_SET(&m->status, memory, ((uint64_t)gib << 30) - below(16 << 20)); /* kernels reserve different amounts */
  place_node_set(place_node_add(&table, name), &m->record, &m->status);
}

static uint32_t best_fullness(const struct place_request *request) {
  double began = now_us();
  const struct place_node *node = place_exact(&table, request);
  scans_us += now_us() - began;
  scans++;
  return node ? place_fullness(node, request->need) : 0;
}

static void place_service(const char *kind, size_t most) {
  Model__Placement placement = MODEL__PLACEMENT__INIT;
  struct place_need need = {.memory = (uint64_t)(1 + below(15)) << 25};
  need.cpu_milli = below(14) * 10;
  placement.labels = &labels[below(ZONES)];
  placement.n_labels = strcmp(kind, "labels") == 0;
  placement.spread = strcmp(kind, "zones") == 0 ? zone_key : NULL;
  uint32_t *own = xcalloc(table.count, sizeof *own);
  struct place_request request = {.need = &need, .placement = &placement, .own = own};
  for (uint32_t replicas = 1u << below(7); replicas > 0 && decisions < most; replicas--) {
    struct place_answer answer;
    int gpu_group;
    double best = decisions % COMPARE_EVERY ? 0 : best_fullness(&request), began = now_us();
    place_instance(&table, &request, &answer);
    if (answer.node)
      place_take(answer.node, &need, &gpu_group);
    times_us[decisions++] = now_us() - began;
    if (!answer.node) {
      unplaced++;
      break;
    }
    double percent = best > 0 ? 100 - 100 * place_fullness(answer.node, &(struct place_need){0}) / best : 0;
    worst_percent = percent > worst_percent ? percent : worst_percent;
    own[answer.node->index]++;
    request.previous = answer.node;
  }
  free(own);
}

int main(int argc, char **argv) {
  size_t nodes = argc == 4 ? strtoul(argv[1], NULL, 10) : 0, instances = argc == 4 ? strtoul(argv[2], NULL, 10) : 0;
  if (!nodes || !instances) {
    fprintf(stderr, "usage: place-latency NODES INSTANCES equal|mixed|labels|zones\n");
    return 2;
  }
  for (int i = 0; i < ZONES; i++) {
    model__pair__init(&zones[i]);
    zone_names[i][0] = (char)('a' + i);
    zones[i].key = zone_key;
    zones[i].value = zone_names[i];
    labels[i] = &zones[i];
  }
  struct machine *machines = xcalloc(nodes, sizeof *machines);
  times_us = xcalloc(instances, sizeof *times_us);
  for (size_t i = 0; i < nodes; i++)
    add_node(&machines[i], strcmp(argv[3], "equal") == 0);
  while (decisions < instances)
    place_service(argv[3], instances);
  qsort(times_us, decisions, sizeof *times_us, ascending);
  printf("{\"p50_us\": %.2f, \"p99_us\": %.2f, \"p999_us\": %.2f, \"scan_us\": %.0f, \"worst_percent\": %.2f, \"unplaced\": %zu}\n",
         times_us[decisions / 2], times_us[decisions * 99 / 100], times_us[decisions * 999 / 1000], scans_us / (double)scans, worst_percent,
         unplaced);
  place_table_fini(&table);
  free(machines);
  free(times_us);
  return 0;
}
