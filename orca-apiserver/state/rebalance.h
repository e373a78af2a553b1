/* Which instances move to even out the memory of nodes ([rebalance]).
 *
 * A node's load is what is in use, or reserved, whichever is more. When a node has been above the threshold for `sustained`, and another one has
 * `memory_difference` more room, one instance moves there: the largest whose move leaves the new node with no more load than the old one. A node
 * may be relieved at once when somebody asks (`asked`): then only what is reserved counts. After a move nothing happens for `cooldown`.
 *
 * When somebody asks, instances without a reservation are then spread by the scheduler's measure (node_load.h). Such a move must be an improvement
 * even if the usage figures are somewhat off, so a later call does not undo it. No move puts a service's replicas closer together.
 *
 * Threads: pure functions. Times: Unix ms. */
#ifndef ORCA_APISERVER_REBALANCE_REBALANCE_H
#define ORCA_APISERVER_REBALANCE_REBALANCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

struct rebalance_rules {
  bool asked; /* by `orcactl rebalance`: threshold, sustained and cooldown don't count */
  uint32_t threshold_percent;
  uint64_t difference, sustained_ms, cooldown_ms;
  uint32_t max_moves;
};

struct rebalance_node {
  const char *name;
  uint64_t memory, used, reserved; /* bytes */
  int64_t high_since_ms;           /* since when `used` is above the threshold; 0: it is not */
  bool takes;                      /* ready, not drained, and not being updated or rebooted */
  bool unmeasured;                 /* it has not reported `used` since its agent started */
  uint32_t architecture;           /* as in architecture.h */
  uint32_t instances;
  uint64_t cpu_milli, cpu_used;
  const Model__Node *record; /* says which projects it runs; NULL: all */
};

struct rebalance_instance { /* those of a service are adjacent */
  const char *project, *service;
  uint64_t number;
  size_t node;      /* index */
  uint64_t memory;  /* reserved */
  bool moves;       /* it may run elsewhere, and its service has no other change under way */
  uint32_t foreign; /* architectures on which its images do not run */
  bool reserves_cpu;
  uint64_t memory_used, cpu_used; /* measured; 0: not known */
};

struct rebalance_move {
  size_t instance, to; /* indexes */
};

/* Writes at most max_moves moves and returns how many. why: in a few words, when there is none. nodes are changed: moves count in their load. */
size_t rebalance_plan(const struct rebalance_rules *rules, struct rebalance_node *nodes, size_t node_count,
                      const struct rebalance_instance *instances, size_t instance_count, int64_t last_move_ms, int64_t now_ms,
                      struct rebalance_move *ret, char why[160]);

#endif
