/* Keys of cluster.toml: [gc]. */
#include "common/spec/keys/spec_keys.h"

static const struct spec_key gc_keys[] = {
    {.name = "schedule",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = spec_check_schedule,
     .otherwise = "\"0 0 */4 * * *\"",
     .help = "Cleanup schedule, as a cron expression (seconds first, UTC)."},
    {.name = "keep_images",
     .kind = SPEC_INTEGER,
     .max = 1000,
     .otherwise = "3",
     .help = "Number of recent images to keep per repository, in addition to those needed by a current revision or its rollback."},
    {.name = "grace",
     .kind = SPEC_DURATION,
     .field = "grace_ms",
     .max = MS_MAX,
     .otherwise = "\"3h\"",
     .help = "Keep anything that was used within this period."},
    {.name = "volumes", .kind = SPEC_BOOL, .otherwise = "false", .help = "Delete volumes that no service uses, including their data."},
    {.name = "dry_run", .kind = SPEC_BOOL, .otherwise = "false", .help = "Only log what would be removed."},
};
const struct spec_table spec_gc_table = {"[gc]", "Garbage collection of unused images, containers, build cache and volumes on nodes.",
                                         &model__gc_policy__descriptor, KEYS(gc_keys)};
