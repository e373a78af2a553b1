#include "orca-scheduler/place/place.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/architecture.h"
#include "common/spec/node_load.h"
#include "common/spec/spec.h"
#include "orca-scheduler/place/place_filter.h"
#include "orca-scheduler/place/place_index.h"
#include "orca-scheduler/map/sched_map.h"

#define VACANCY_SCALE 1000.0 /* keeps the scores of small, busy nodes apart */
#define DATA_WEIGHT 4u       /* for an instance with a volume, each other such instance on the node counts as so many more */
#define PREFERRED_TRIES 32u

/* The nodes, grouped by their value of a label. Those without the label are one group. */
struct groups {
  char *label;         /* NULL: not grouped */
  uint32_t *of_node;   /* by the node's index */
  uint32_t *instances; /* of the service that is being placed, by group */
  size_t count;
};

/* Each part is built by the first decision that needs it. */
struct place_cache {
  struct place_index *index;
  struct groups groups;
};

static void groups_fini(struct groups *groups) {
  free(groups->label);
  free(groups->of_node);
  free(groups->instances);
  *groups = (struct groups){0};
}

static void clear_cache(struct place_cache *cache) {
  place_index_free(cache->index);
  cache->index = NULL;
  groups_fini(&cache->groups);
}

/* ---- the table ---- */

static size_t position(const struct place_table *table, const char *name, bool *found) {
  size_t lo = 0, hi = table->count;
  while (lo < hi) {
    size_t mid = (lo + hi) / 2;
    int order = strcmp(table->nodes[mid]->name, name);
    if (order == 0) {
      *found = true;
      return mid;
    }
    if (order < 0)
      lo = mid + 1;
    else
      hi = mid;
  }
  *found = false;
  return lo;
}

static void node_free(struct place_node *node) {
  free(node->ports);
  free(node->name);
  free(node);
}

void place_table_fini(struct place_table *table) {
  for (size_t i = 0; i < table->count; i++)
    node_free(table->nodes[i]);
  free(table->nodes);
  if (table->cache)
    clear_cache(table->cache);
  free(table->cache);
  *table = (struct place_table){0};
}

static void renumber(struct place_table *table, size_t from) {
  clear_cache(table->cache);
  for (size_t i = from; i < table->count; i++)
    table->nodes[i]->index = i;
}

struct place_node *place_node_add(struct place_table *table, const char *name) {
  table->nodes = xgrow(table->nodes, &table->size, table->count + 1, sizeof(struct place_node *));
  struct place_node *node = xcalloc(1, sizeof *node);
  node->name = xstrdup(name);
  if (!table->cache)
    table->cache = xcalloc(1, sizeof *table->cache);
  node->cache = table->cache;
  bool found;
  size_t at = position(table, name, &found);
  memmove(table->nodes + at + 1, table->nodes + at, (table->count - at) * sizeof(struct place_node *));
  table->nodes[at] = node;
  table->count++;
  renumber(table, at);
  return node;
}

void place_node_remove(struct place_table *table, struct place_node *node) {
  size_t at = node->index;
  table->count--;
  memmove(table->nodes + at, table->nodes + at + 1, (table->count - at) * sizeof(struct place_node *));
  renumber(table, at);
  node_free(node);
}

struct place_node *place_node_find(const struct place_table *table, const char *name) {
  bool found;
  size_t at = position(table, name, &found);
  return found ? table->nodes[at] : NULL;
}

/* ---- usage ---- */

static uint64_t label_bits(Model__Pair *const *labels, size_t count) {
  uint64_t bits = 0;
  for (size_t i = 0; i < count; i++)
    if (!place_label_service(labels[i]))
      bits |= UINT64_C(1) << (sched_map_hash(PB_STR(labels[i]->key)) + sched_map_hash(PB_STR(labels[i]->value))) % 64;
  return bits;
}

static bool has_reservation(const struct place_need *need) {
  return need->memory || need->cpu_milli;
}

static struct node_usage measured_usage(const struct place_node *node) {
  return (struct node_usage){PB_GET(node->status, memory_percent, 0), PB_GET(node->status, cpu_percent, 0)};
}

/* Returns the node's headroom per instance, with one more. What is reserved counts as used. */
static uint32_t vacancy(const struct place_node *node, struct node_usage usage, bool has_data) {
  uint64_t memory = PB_GET(node->status, memory, 0), cpu = PB_GET(node->status, cpu_milli, 0);
  if (memory)
    usage.memory_percent = MAX(usage.memory_percent, (uint32_t)MIN(node->memory_used / (memory / 100 + 1), 100));
  if (cpu)
    usage.cpu_percent = MAX(usage.cpu_percent, (uint32_t)MIN(node->cpu_used * 100 / cpu, 100));

  uint32_t instances = node->instances + 1;
  if (has_data)
    instances += DATA_WEIGHT * node->instances_with_data;

  double score = VACANCY_SCALE * node_headroom(memory, usage) / instances;
  return (uint32_t)MIN(score, UINT32_MAX);
}

static void update_index(const struct place_node *node) {
  struct place_index *index = node->cache->index;
  if (!index)
    return;
  if (place_check_state(node) != PLACE_FITS) {
    place_index_set(index, node->index, NULL);
    return;
  }
  uint64_t memory = PB_GET(node->status, memory, 0), cpu = PB_GET(node->status, cpu_milli, 0);
  uint64_t thousandth = memory / 1000 + 1; /* as in place_fullness() */
  double per_byte = memory ? 1 / (double)thousandth : 0, per_milli = cpu ? 1000 / (double)cpu : 0;
  const struct place_load load = {.free = {(double)place_room(memory, node->memory_used), (double)place_room(cpu, node->cpu_used)},
                                  .share = {(double)node->memory_used * per_byte, (double)node->cpu_used * per_milli},
                                  .scale = {per_byte, per_milli},
                                  .vacancy = vacancy(node, measured_usage(node), false),
                                  .labels = label_bits(node->record->labels, node->record->n_labels)};
  place_index_set(index, node->index, &load);
}

void place_node_set(struct place_node *node, const Model__Node *record, const Model__NodeStatus *status) {
  if (record != node->record)
    groups_fini(&node->cache->groups);
  node->record = record;
  node->status = status;
  node->architecture = architecture_parse(status ? status->arch : NULL);
  update_index(node);
}

static struct place_ports *ports_find(const struct place_node *node, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < node->port_count; i++)
    if (node->ports[i].spec == spec)
      return &node->ports[i];
  return NULL;
}

static void ports_take(struct place_node *node, const Model__ServiceSpec *spec) {
  struct place_ports *there = ports_find(node, spec);
  if (there)
    there->users++;
  else
    ARRAY_PUSH(node->ports, node->port_count, node->port_size) = (struct place_ports){spec, 1};
}

static void ports_release(struct place_node *node, const Model__ServiceSpec *spec) {
  struct place_ports *there = ports_find(node, spec);
  if (there && --there->users == 0)
    *there = node->ports[--node->port_count];
}

void place_take(struct place_node *node, const struct place_need *need, int *gpu_group) {
  if (need->ports_of)
    ports_take(node, need->ports_of);
  node->memory_used += need->memory;
  node->cpu_used += need->cpu_milli;
  node->pids_used += need->pids;
  node->instances++;
  node->instances_with_data += need->has_data;
  update_index(node);
  *gpu_group = -1;
  if (need->gpu && node->record) {
    bool matches;
    uint32_t most;
    *gpu_group = place_choose_gpu(node, need->gpu, &matches, &most);
    if (*gpu_group >= 0)
      node->gpus_used[*gpu_group] += PB_GET(need->gpu, count, 1);
  }
}

void place_release(struct place_node *node, const struct place_need *need, int gpu_group) {
  if (need->ports_of)
    ports_release(node, need->ports_of);
  node->memory_used -= need->memory;
  node->cpu_used -= need->cpu_milli;
  node->pids_used -= need->pids;
  node->instances--;
  node->instances_with_data -= need->has_data;
  update_index(node);
  if (gpu_group >= 0)
    node->gpus_used[gpu_group] -= PB_GET(need->gpu, count, 1);
}

void place_take_rest(struct place_node *copy, const struct place_node *original) {
  assert(copy->instances <= original->instances);
  copy->memory_used = original->memory_used;
  copy->cpu_used = original->cpu_used;
  copy->pids_used = original->pids_used;
  copy->instances = original->instances;
  copy->instances_with_data = original->instances_with_data;
  update_index(copy);
}

uint32_t place_fullness(const struct place_node *node, const struct place_need *need) {
  uint64_t memory = PB_GET(node->status, memory, 0), cpu = PB_GET(node->status, cpu_milli, 0);
  uint64_t m = memory ? (node->memory_used + need->memory) / (memory / 1000 + 1) : 0;
  uint64_t c = cpu ? (node->cpu_used + need->cpu_milli) * 1000 / cpu : 0;
  uint64_t both = (m + c) / 2;
  return both > 1000 ? 1000 : (uint32_t)both;
}

/* ---- messages ---- */

static void fit_text(const struct place_node *node, const struct place_need *need, const char *prefix, char out[PLACE_TEXT]) {
  if (has_reservation(need)) {
    snprintf(out, PLACE_TEXT, "%s%" PRIu32 "%% allocated after placement", prefix, place_fullness(node, need) / 10);
    return;
  }

  struct node_usage usage = measured_usage(node);
  snprintf(out, PLACE_TEXT, "%s%" PRIu32 " instance%s, %" PRIu32 "%% memory and %" PRIu32 "%% CPU in use", prefix, node->instances,
           node->instances == 1 ? "" : "s", usage.memory_percent, usage.cpu_percent);
}

static void add_verdict(struct place_answer *answer, const struct place_node *node, const struct place_request *request, enum place_reason reason) {
  struct place_verdict *verdict = &answer->verdicts[answer->verdict_count++];
  verdict->node = node->name;
  verdict->chosen = false;
  verdict->fits = reason == PLACE_FITS;
  if (verdict->fits)
    fit_text(node, request->need, "", verdict->reason);
  else
    place_rejection_text(node, request, reason, verdict->reason);
}

static void add_chosen_verdict(struct place_answer *answer, const struct place_need *need, bool preferred) {
  struct place_verdict *verdict = &answer->verdicts[answer->verdict_count++];
  verdict->node = answer->node->name;
  verdict->chosen = verdict->fits = true;

  const char *rule = has_reservation(need) ? "best fit: " : "most headroom: ";
  fit_text(answer->node, need, preferred ? "ran here before: " : rule, verdict->reason);
}

/* ---- spread: instances of the service by the value of a label ---- */

/* NULL: the service is spread over the nodes. */
static const char *spread_label(const struct place_request *request) {
  const char *label = request->placement ? request->placement->spread : NULL;
  return label && *label && strcmp(label, "node") != 0 && request->own ? label : NULL;
}

static void group_nodes(struct groups *groups, const struct place_table *table, const char *label) {
  struct sched_map first = {0}; /* node with each value */
  const struct place_node *first_without = NULL;
  groups_fini(groups);
  *groups = (struct groups){.label = xstrdup(label), .of_node = xcalloc(table->count, sizeof(uint32_t))};
  for (size_t i = 0; i < table->count; i++) {
    const char *value = place_node_label(table->nodes[i], label);
    const struct place_node *same = value ? sched_map_get(&first, value) : first_without;
    groups->of_node[i] = same ? groups->of_node[same->index] : (uint32_t)groups->count++;
    if (!same && value)
      sched_map_put(&first, value, table->nodes[i]);
    else if (!same)
      first_without = table->nodes[i];
  }
  groups->instances = xcalloc(groups->count, sizeof(uint32_t));
  sched_map_fini(&first);
}

static void count_by_group(struct groups *groups, const struct place_table *table, const char *label, const uint32_t *own) {
  if (!groups->label || strcmp(groups->label, label) != 0)
    group_nodes(groups, table, label);
  memset(groups->instances, 0, groups->count * sizeof(uint32_t));
  for (size_t i = 0; i < table->count; i++)
    if (own[i])
      groups->instances[groups->of_node[i]] += own[i];
}

/* Counts the instance that was just placed, and returns the lowest count of a group that may have room: those that had fewer than its group have
 * none. */
static uint32_t add_to_group(struct groups *groups, const struct place_node *node) {
  uint32_t before = groups->instances[groups->of_node[node->index]]++;
  for (size_t i = 0; i < groups->count; i++)
    if (groups->instances[i] == before)
      return before;
  return before + 1;
}

/* ---- the decision ---- */

struct decision {
  const struct place_table *table;
  const struct place_request *request;
  const struct groups *groups;       /* NULL: spread over the nodes */
  const struct node_usage *baseline; /* the lowest usage of any node; NULL: small differences count too */
};

static uint32_t score_node(const struct decision *d, const struct place_node *node) {
  const struct place_need *need = d->request->need;
  if (has_reservation(need))
    return place_fullness(node, need);

  struct node_usage usage = measured_usage(node);
  if (d->baseline)
    usage = node->status->has_memory_percent ? node_usage_without_noise(usage, *d->baseline) : *d->baseline;
  return vacancy(node, usage, need->has_data);
}

/* Leaves out nodes that have not reported their usage yet: they are not known to be idle. */
static struct node_usage lowest_usage(const struct place_table *table) {
  struct node_usage lowest = {100, 100};
  for (size_t i = 0; i < table->count; i++) {
    if (place_check_state(table->nodes[i]) != PLACE_FITS || !table->nodes[i]->status->has_memory_percent)
      continue;

    struct node_usage usage = measured_usage(table->nodes[i]);
    lowest.memory_percent = MIN(lowest.memory_percent, usage.memory_percent);
    lowest.cpu_percent = MIN(lowest.cpu_percent, usage.cpu_percent);
  }
  return lowest.memory_percent == 100 ? (struct node_usage){0} : lowest;
}

static struct place_rank rank_node(const void *arg, size_t i) {
  const struct decision *d = arg;
  const struct place_node *node = d->table->nodes[i];
  if (place_check_node(node, d->request) != PLACE_FITS)
    return PLACE_EXCLUDED;
  uint32_t own = d->request->own ? d->request->own[i] : 0;
  return (struct place_rank){d->groups ? d->groups->instances[d->groups->of_node[i]] : own, score_node(d, node), own};
}

/* Memory pressure is a reason to leave a node, unless clients depend on a port there. */
static bool should_leave(const struct place_node *node, const struct place_node *best, const struct place_need *need) {
  return !need->ports_of && PB_GET(node->status, memory_high_since_ms, 0) && !PB_GET(best->status, memory_high_since_ms, 0);
}

/* Returns a preferred node that spreads the service as well as `best` does; NULL: there is none. */
static struct place_node *find_preferred(const struct decision *d, const struct place_node *best) {
  const struct place_request *request = d->request;
  if (!best || !request->preferred_count)
    return NULL;

  uint32_t spread_count = rank_node(d, best->index).spread_count;
  for (size_t tried = 0; tried < MIN(request->preferred_count, PREFERRED_TRIES); tried++) {
    const struct place_node *node = request->preferred[request->preferred_count - 1 - tried];
    if (rank_node(d, node->index).spread_count == spread_count && !should_leave(node, best, request->need))
      return d->table->nodes[node->index];
  }
  return NULL;
}

struct choice {
  struct place_node *node; /* NULL: none fits */
  bool preferred;
};

static struct choice choose(const struct decision *d, struct place_node *best) {
  struct place_node *preferred = find_preferred(d, best);
  return (struct choice){preferred ? preferred : best, preferred != NULL};
}

static struct choice scan(const struct place_table *table, const struct place_request *request) {
  const char *label = spread_label(request);
  struct groups groups = {0};
  const struct node_usage baseline = has_reservation(request->need) ? (struct node_usage){0} : lowest_usage(table);
  const struct decision decision = {table, request, label ? &groups : NULL, &baseline};
  struct place_rank best = PLACE_EXCLUDED;
  struct place_node *node = NULL;
  if (label)
    count_by_group(&groups, table, label, request->own);
  for (size_t i = 0; i < table->count; i++) {
    struct place_rank rank = rank_node(&decision, i);
    if (place_ranks_higher(rank, best)) {
      best = rank;
      node = table->nodes[i];
    }
  }

  struct choice choice = choose(&decision, node);
  groups_fini(&groups);
  return choice;
}

struct place_node *place_exact(const struct place_table *table, const struct place_request *request) {
  return scan(table, request).node;
}

static struct choice search_index(const struct place_table *table, const struct place_request *request) {
  const char *named = request->placement && *PB_STR(request->placement->node) ? request->placement->node : request->only;
  if (named) {
    struct place_node *node = place_node_find(table, named);
    return (struct choice){node && place_check_node(node, request) == PLACE_FITS ? node : NULL, false};
  }
  struct place_cache *cache = table->cache;
  if (!cache->index) {
    cache->index = place_index_new(table->count);
    for (size_t i = 0; i < table->count; i++)
      update_index(table->nodes[i]);
  }
  const char *label = spread_label(request);
  const struct decision decision = {table, request, label ? &cache->groups : NULL, NULL};
  struct place_query query = {.need = {(double)request->need->memory, request->need->cpu_milli},
                              .labels = request->placement ? label_bits(request->placement->labels, request->placement->n_labels) : 0,
                              .continues = request->previous != NULL,
                              .rank = rank_node,
                              .arg = &decision};
  if (label && request->previous)
    query.least_spread = add_to_group(&cache->groups, request->previous);
  else if (label)
    count_by_group(&cache->groups, table, label, request->own);
  size_t found = place_index_search(cache->index, &query);
  return choose(&decision, found == SIZE_MAX ? NULL : table->nodes[found]);
}

/* A service that is bound to a node with a fault, or has no other, would else be down for certain. */
static struct choice accept_fault(const struct place_table *table, const struct place_request *request) {
  struct place_request lenient = *request;
  lenient.accepts_faults = true;
  return scan(table, &lenient);
}

void place_instance(const struct place_table *table, const struct place_request *request, struct place_answer *ret) {
  bool small = table->count <= PLACE_EXACT_NODES;
  struct choice choice = small ? scan(table, request) : search_index(table, request);
  if (!choice.node && table->faults)
    choice = accept_fault(table, request);

  ret->node = choice.node;
  ret->reason[0] = 0;
  ret->verdict_count = 0;
  if (ret->node)
    add_chosen_verdict(ret, request->need, choice.preferred);
  else
    place_pending_text(table, request, ret->reason);
  /* In a large cluster the first nodes by name do not explain a choice, and their verdicts would be nine tenths of the stored record. */
  for (size_t i = 0; (small || !ret->node) && i < table->count && ret->verdict_count < PLACE_VERDICTS; i++)
    if (table->nodes[i] != ret->node)
      add_verdict(ret, table->nodes[i], request, place_check_node(table->nodes[i], request));
}
