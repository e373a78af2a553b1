/* Keys of cluster.toml: [rebalance]. */
#include "common/spec/keys/spec_keys.h"

static const struct spec_key rebalance_keys[] = {
    {.name = "enabled", .kind = SPEC_BOOL, .otherwise = "false", .help = "Enable automatic rebalancing."},
    {.name = "memory_threshold_percent",
     .kind = SPEC_INTEGER,
     .min = 1,
     .max = 100,
     .otherwise = "85",
     .help = "Memory usage above which instances are moved off a node."},
    {.name = "memory_difference",
     .kind = SPEC_SIZE,
     .max = BYTES_MAX,
     .otherwise = "\"2Gi\"",
     .help = "How much more free memory the destination node must have."},
    {.name = "sustained",
     .kind = SPEC_DURATION,
     .field = "sustained_ms",
     .max = MS_MAX,
     .otherwise = "\"10m\"",
     .help = "How long the imbalance must last before instances are moved."},
    {.name = "cooldown", .kind = SPEC_DURATION, .field = "cooldown_ms", .max = MS_MAX, .otherwise = "\"10m\"", .help = "Minimum time between moves."},
    {.name = "max_moves", .kind = SPEC_INTEGER, .min = 1, .max = 32, .otherwise = "1", .help = "Maximum number of instances to move at once."},
};
const struct spec_table spec_rebalance_table = {"[rebalance]", "Rebalancing moves instances off nodes that are under memory pressure.",
                                                &model__rebalance_policy__descriptor, KEYS(rebalance_keys)};
