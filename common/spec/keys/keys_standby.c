/* Keys of [service.standby]. */
#include "common/spec/spec.h"

#include "common/spec/keys/service_key.h" /* last: it forbids the identifier `name` */

static const struct spec_key standby_keys[] = {
    {KEY("pre_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "Command that makes the files safe to copy. It runs in each instance instead of pausing the containers, without a shell. If it fails, "
             "that sync fails."},
    {KEY("post_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "Command to run after the copy, even if the sync failed, and no later than `max_pause`."},
    {KEY("max_pause", REACH_NOTHING), .kind = SPEC_DURATION, .field = "max_pause_ms", .min = 1000, .max = 600 * 1000, .otherwise = "\"10s\"",
     .help = "Maximum pause. When it expires, the node resumes the service and the sync fails."},
};
const struct spec_table spec_standby_table = {"[service.standby]", "Controls how consistent snapshots are taken for volumes with `replicate`.",
                                              &model__service_standby__descriptor, KEYS(standby_keys)};
