/* Turns samples of a node's memory and CPU usage into the percentages of its stored status. Each change of those is a write to the store, so they are
 * averaged and change only in steps. Threads: pure functions. */
#ifndef ORCA_AGENT_NODE_USAGE_AVERAGE_H
#define ORCA_AGENT_NODE_USAGE_AVERAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

struct usage_sample {
  int64_t at_ns, wall_ms;
  uint64_t cpu_ns, memory; /* busy time since boot; bytes in use */
};

struct usage_average { /* starts as zeroes */
  struct usage_sample last;
  double memory_percent, cpu_percent;
};

/* Updates memory_percent, cpu_percent and memory_high_since_ms of `status`, which has the node's capacity. Returns whether one has changed. */
bool usage_average_add(struct usage_average *average, const struct usage_sample *sample, uint32_t high_percent, Model__NodeStatus *status);

#endif
