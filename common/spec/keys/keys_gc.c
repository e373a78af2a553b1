/* Keys of cluster.toml: [gc]. */
#include "common/spec/keys/spec_keys.h"

static const struct spec_key gc_keys[] = {
    {.name = "schedule",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = spec_check_schedule,
     .otherwise = "\"0 0 */4 * * *\"",
     .help = "When nodes remove what is unused: cron, seconds first, in UTC."},
    {.name = "keep_images",
     .kind = SPEC_INTEGER,
     .max = 1000,
     .otherwise = "3",
     .help = "The newest images of each repository that stay, besides those that a revision in use or its rollback needs."},
    {.name = "grace",
     .kind = SPEC_DURATION,
     .field = "grace_ms",
     .max = MS_MAX,
     .otherwise = "\"3h\"",
     .help = "What was used within this time stays."},
    {.name = "volumes", .kind = SPEC_BOOL, .otherwise = "false", .help = "Remove volumes that no service has any more, with their data."},
    {.name = "dry_run", .kind = SPEC_BOOL, .otherwise = "false", .help = "Only log what would be removed."},
};
const struct spec_table spec_gc_table = {"[gc]", "Removing unused images, containers, build cache and volumes from nodes.",
                                         &model__gc_policy__descriptor, KEYS(gc_keys)};
