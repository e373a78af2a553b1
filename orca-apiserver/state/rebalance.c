#include "orca-apiserver/state/rebalance.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/text_elide.h"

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

static bool was_chosen(const struct rebalance_move *moves, size_t count, const struct rebalance_instance *instances,
                       const struct rebalance_instance *i) {
  for (size_t k = 0; k < count; k++)
    if (&instances[moves[k].instance] == i)
      return true;
  return false;
}

size_t rebalance_plan(const struct rebalance_rules *rules, struct rebalance_node *nodes, size_t node_count,
                      const struct rebalance_instance *instances, size_t instance_count, int64_t last_move_ms, int64_t now_ms,
                      struct rebalance_move *ret, char why[160]) {
  size_t count = 0;
  why[0] = 0;
  if (!rules->asked && last_move_ms && now_ms - last_move_ms < (int64_t)rules->cooldown_ms) {
    text_format_elided(why, 160, "the last move was less than `cooldown` ago");
    return 0;
  }
  while (count < rules->max_moves) {
    const struct rebalance_node *from = fullest(rules, nodes, node_count, now_ms), *to = emptiest(rules, nodes, node_count);
    if (!from) {
      text_format_elided(why, 160, "no node has exceeded %" PRIu32 "%% memory usage for the `sustained` period", rules->threshold_percent);
      break;
    }
    if (!to || to == from || room_of(rules, to) < room_of(rules, from) + rules->difference) {
      text_format_elided(why, 160, "no node has %" PRIu64 " MiB more free memory than %.60s", rules->difference >> 20, from->name);
      break;
    }
    const struct rebalance_instance *best = NULL;
    for (size_t i = 0; i < instance_count; i++) {
      const struct rebalance_instance *one = &instances[i];
      bool fits = one->memory <= (room_of(rules, to) - room_of(rules, from)) / 2 + (room_of(rules, to) - room_of(rules, from)) % 2;
      fits &= !(one->foreign & to->architecture);
      if (one->moves && &nodes[one->node] == from && fits && !was_chosen(ret, count, instances, one) && (!best || one->memory > best->memory))
        best = one;
    }
    if (!best) {
      text_format_elided(why, 160, "no instance on %.55s can move: each is too large, or pinned by volumes, ports, architecture or `placement`",
                         from->name);
      break;
    }
    struct rebalance_node *old = &nodes[from - nodes], *new = &nodes[to - nodes];
    old->reserved -= best->memory < old->reserved ? best->memory : old->reserved;
    old->used -= best->memory < old->used ? best->memory : old->used;
    new->reserved += best->memory;
    new->used += best->memory;
    ret[count++] = (struct rebalance_move){(size_t)(best - instances), (size_t)(to - nodes)};
  }
  return count;
}
