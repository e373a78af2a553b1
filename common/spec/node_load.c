#include "common/spec/node_load.h"

#include <sys/param.h>

#define CPU_DISCOUNT 0.75 /* at 100 % CPU usage; a shortage of CPU slows instances down, but does not kill them */
#define FULL_DISCOUNT 0.99

struct node_usage node_usage_without_noise(struct node_usage usage, struct node_usage baseline) {
  if (usage.memory_percent < baseline.memory_percent + NODE_LOAD_MEMORY_NOISE)
    usage.memory_percent = MIN(usage.memory_percent, baseline.memory_percent);
  if (usage.cpu_percent < baseline.cpu_percent + NODE_LOAD_CPU_NOISE)
    usage.cpu_percent = MIN(usage.cpu_percent, baseline.cpu_percent);
  return usage;
}

double node_headroom(uint64_t memory, struct node_usage usage) {
  double headroom = (double)MAX(memory >> 20, 1);

  headroom *= 1 - MIN(usage.memory_percent, 99) / 100.0;
  headroom *= 1 - CPU_DISCOUNT * MIN(usage.cpu_percent, 100) / 100.0;
  if (usage.memory_percent >= NODE_LOAD_MEMORY_FULL)
    headroom *= 1 - FULL_DISCOUNT;
  return headroom;
}
