/* Keys of cluster.toml: [rebalance]. */
#include "common/spec/keys/spec_keys.h"

static const struct spec_key rebalance_keys[] = {
    {.name = "enabled", .kind = SPEC_BOOL, .otherwise = "false", .help = "Whether instances move by themselves."},
    {.name = "memory_threshold_percent", .kind = SPEC_INTEGER, .min = 1, .max = 100, .otherwise = "85", .help = "A node above it is to be relieved."},
    {.name = "memory_difference",
     .kind = SPEC_SIZE,
     .max = BYTES_MAX,
     .otherwise = "\"2Gi\"",
     .help = "So much more memory must be free on the other node."},
    {.name = "sustained", .kind = SPEC_DURATION, .field = "sustained_ms", .max = MS_MAX, .otherwise = "\"10m\"", .help = "For so long."},
    {.name = "cooldown", .kind = SPEC_DURATION, .field = "cooldown_ms", .max = MS_MAX, .otherwise = "\"10m\"", .help = "Between two moves."},
    {.name = "max_moves", .kind = SPEC_INTEGER, .min = 1, .max = 32, .otherwise = "1", .help = "Instances that move at once."},
};
const struct spec_table spec_rebalance_table = {"[rebalance]", "Moving instances from nodes that are short of memory to others.",
                                                &model__rebalance_policy__descriptor, KEYS(rebalance_keys)};
