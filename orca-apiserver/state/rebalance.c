#include "orca-apiserver/state/rebalance.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/spec/ids.h"
#include "common/spec/node_load.h"
#include "common/text_elide.h"

#define MINIMUM_GAIN 1.02 /* nodes of one type differ slightly in their memory */

static uint64_t load_of(const struct rebalance_rules *rules, const struct rebalance_node *n) {
  return !rules->asked && n->used > n->reserved ? n->used : n->reserved;
}

static uint64_t room_of(const struct rebalance_rules *rules, const struct rebalance_node *n) {
  uint64_t load = load_of(rules, n);
  return n->memory > load ? n->memory - load : 0;
}

static bool is_loaded(const struct rebalance_rules *rules, const struct rebalance_node *n, int64_t now) {
  return rules->asked || (n->high_since_ms && now - n->high_since_ms >= (int64_t)rules->sustained_ms);
}

/* The node with the least room among those that are to be relieved. */
static const struct rebalance_node *fullest(const struct rebalance_rules *rules, const struct rebalance_node *nodes, size_t count, int64_t now) {
  const struct rebalance_node *found = NULL;
  for (size_t i = 0; i < count; i++)
    if (is_loaded(rules, &nodes[i], now) && (!found || room_of(rules, &nodes[i]) < room_of(rules, found)))
      found = &nodes[i];
  return found;
}

static const struct rebalance_node *emptiest(const struct rebalance_rules *rules, const struct rebalance_node *nodes, size_t count) {
  const struct rebalance_node *found = NULL;
  for (size_t i = 0; i < count; i++)
    if (nodes[i].takes && (rules->asked || !nodes[i].unmeasured) && (!found || room_of(rules, &nodes[i]) > room_of(rules, found)))
      found = &nodes[i];
  return found;
}

struct plan {
  const struct rebalance_rules *rules;
  struct rebalance_node *nodes;
  size_t node_count;
  const struct rebalance_instance *instances;
  size_t instance_count;
  struct rebalance_move *moves;
  size_t move_count;
};

/* ---- constraints ---- */

static bool same_service(const struct rebalance_instance *a, const struct rebalance_instance *b) {
  return strcmp(a->service, b->service) == 0 && strcmp(a->project, b->project) == 0;
}

/* A service's record has room for one move. */
static bool service_is_moving(const struct plan *plan, const struct rebalance_instance *instance) {
  for (size_t i = 0; i < plan->move_count; i++)
    if (same_service(&plan->instances[plan->moves[i].instance], instance))
      return true;
  return false;
}

static bool keeps_replicas_spread(const struct plan *plan, const struct rebalance_instance *instance, size_t to) {
  const struct rebalance_instance *first = instance, *end = plan->instances + plan->instance_count;
  while (first > plan->instances && same_service(first - 1, instance))
    first--;

  size_t at_source = 0, at_destination = 0;
  for (const struct rebalance_instance *other = first; other < end && same_service(other, instance); other++) {
    at_source += other->node == instance->node;
    at_destination += other->node == to;
  }
  return at_destination < at_source;
}

static bool runs_project(const Model__Node *node, const char *project) {
  if (!node)
    return true;
  if (names_contain(node->excluded_projects, node->n_excluded_projects, project))
    return false;
  return !node->n_projects || names_contain(node->projects, node->n_projects, project);
}

static bool may_move_to(const struct plan *plan, const struct rebalance_instance *instance, const struct rebalance_node *to) {
  if (!instance->moves || (instance->foreign & to->architecture) || !runs_project(to->record, instance->project))
    return false;
  return !service_is_moving(plan, instance) && keeps_replicas_spread(plan, instance, (size_t)(to - plan->nodes));
}

static void add_move(struct plan *plan, const struct rebalance_instance *instance, const struct rebalance_node *destination) {
  struct rebalance_node *from = &plan->nodes[instance->node], *to = &plan->nodes[destination - plan->nodes];
  uint64_t used = instance->memory_used ? instance->memory_used : instance->memory;

  from->reserved -= MIN(instance->memory, from->reserved);
  from->used -= MIN(used, from->used);
  from->cpu_used -= MIN(instance->cpu_used, from->cpu_used);
  from->instances -= MIN(1, from->instances);

  to->reserved += instance->memory;
  to->used += used;
  to->cpu_used += instance->cpu_used;
  to->instances++;

  plan->moves[plan->move_count++] = (struct rebalance_move){(size_t)(instance - plan->instances), (size_t)(to - plan->nodes)};
}

/* ---- by memory ---- */

/* The instance's part in load_of(). */
static uint64_t size_of(const struct rebalance_rules *rules, const struct rebalance_instance *instance) {
  return rules->asked ? instance->memory : MAX(instance->memory, instance->memory_used);
}

static bool move_by_memory(struct plan *plan, int64_t now_ms, char why[160]) {
  const struct rebalance_rules *rules = plan->rules;
  const struct rebalance_node *from = fullest(rules, plan->nodes, plan->node_count, now_ms), *to = emptiest(rules, plan->nodes, plan->node_count);
  if (!from) {
    text_format_elided(why, 160, "no node has exceeded %" PRIu32 "%% memory usage for the `sustained` period", rules->threshold_percent);
    return false;
  }
  if (!to || to == from || room_of(rules, to) < room_of(rules, from) + rules->difference) {
    text_format_elided(why, 160, "no node has %" PRIu64 " MiB more free memory than %.60s", rules->difference >> 20, from->name);
    return false;
  }

  const struct rebalance_instance *best = NULL;
  uint64_t largest = 0, limit = (room_of(rules, to) - room_of(rules, from) + 1) / 2;
  for (size_t i = 0; i < plan->instance_count; i++) {
    const struct rebalance_instance *instance = &plan->instances[i];
    uint64_t size = size_of(rules, instance);
    if (&plan->nodes[instance->node] != from || size <= largest || size > limit || !may_move_to(plan, instance, to))
      continue;
    best = instance;
    largest = size;
  }
  if (!best) {
    text_format_elided(why, 160, "no instance on %.55s can move: each is too large, or pinned by volumes, ports, architecture or `placement`",
                       from->name);
    return false;
  }

  add_move(plan, best, to);
  return true;
}

/* ---- by usage and count ---- */

static uint32_t percent(uint64_t part, uint64_t whole) {
  return whole ? (uint32_t)MIN(100.0 * (double)part / (double)whole, 100) : 0;
}

static struct node_usage usage_with(const struct rebalance_node *node, uint64_t memory, uint64_t cpu_milli) {
  return (struct node_usage){percent(MAX(node->used, node->reserved) + memory, node->memory), percent(node->cpu_used + cpu_milli, node->cpu_milli)};
}

/* Returns how much more headroom the instance would have on `to`, as a ratio. */
static double gain(const struct plan *plan, const struct rebalance_instance *instance, const struct rebalance_node *to) {
  const struct rebalance_node *from = &plan->nodes[instance->node];
  struct node_usage before = usage_with(from, 0, 0), after = usage_with(to, instance->memory_used, instance->cpu_used);
  if (after.memory_percent > plan->rules->threshold_percent)
    return 0;

  /* The destination is assumed to be busier than measured. The reverse move assumes the opposite, so noise cannot justify both. */
  after.memory_percent += NODE_LOAD_MEMORY_NOISE / 2;
  after.cpu_percent += NODE_LOAD_CPU_NOISE / 2;

  double here = node_headroom(from->memory, node_usage_without_noise(before, after)) / MAX(from->instances, 1);
  double there = node_headroom(to->memory, node_usage_without_noise(after, before)) / (to->instances + 1);
  return there / here;
}

static bool move_by_usage(struct plan *plan) {
  const struct rebalance_instance *best = NULL;
  const struct rebalance_node *best_node = NULL;
  double best_gain = MINIMUM_GAIN;

  for (size_t i = 0; i < plan->instance_count; i++) {
    const struct rebalance_instance *instance = &plan->instances[i];
    if (!instance->moves || instance->memory || instance->reserves_cpu)
      continue;

    for (const struct rebalance_node *to = plan->nodes; to < plan->nodes + plan->node_count; to++) {
      double ratio = to->takes ? gain(plan, instance, to) : 0;
      if (ratio <= best_gain || !may_move_to(plan, instance, to))
        continue;
      best = instance;
      best_node = to;
      best_gain = ratio;
    }
  }

  if (best)
    add_move(plan, best, best_node);
  return best != NULL;
}

static bool has_reservations(const struct plan *plan) {
  for (size_t i = 0; i < plan->instance_count; i++)
    if (plan->instances[i].memory)
      return true;
  return false;
}

size_t rebalance_plan(const struct rebalance_rules *rules, struct rebalance_node *nodes, size_t node_count,
                      const struct rebalance_instance *instances, size_t instance_count, int64_t last_move_ms, int64_t now_ms,
                      struct rebalance_move *ret, char why[160]) {
  struct plan plan = {rules, nodes, node_count, instances, instance_count, ret, 0};
  why[0] = 0;
  if (!rules->asked && last_move_ms && now_ms - last_move_ms < (int64_t)rules->cooldown_ms) {
    text_format_elided(why, 160, "the last move was less than `cooldown` ago");
    return 0;
  }

  while (plan.move_count < rules->max_moves && move_by_memory(&plan, now_ms, why))
    ;
  if (!rules->asked)
    return plan.move_count;

  while (plan.move_count < rules->max_moves && move_by_usage(&plan))
    ;
  if (!has_reservations(&plan))
    text_format_elided(why, 160, "no instance that can move would have more headroom on another node");
  return plan.move_count;
}
