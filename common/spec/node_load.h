/* Compares the load of nodes for instances that reserve no memory and no CPU. The scheduler and `rebalance` share it, so that neither undoes the
 * other's decisions. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_NODE_LOAD_H
#define ORCA_COMMON_SPEC_NODE_LOAD_H

#include <stdint.h>

#define NODE_LOAD_MEMORY_NOISE 10u /* smaller differences between nodes are ignored, in percentage points */
#define NODE_LOAD_CPU_NOISE 20u
#define NODE_LOAD_MEMORY_FULL 90u /* a node with this percentage of its memory in use is the last resort */

struct node_usage {
  uint32_t memory_percent, cpu_percent;
};

/* Returns `usage`, with each value that is only slightly above that of `baseline` lowered to it. */
struct node_usage node_usage_without_noise(struct node_usage usage, struct node_usage baseline);

/* Returns the node's free memory in MiB, discounted for CPU usage. It is positive. Divided by a number of instances, it ranks nodes: the count takes
 * effect at once, while measured usage follows minutes later. */
double node_headroom(uint64_t memory, struct node_usage usage);

#endif
