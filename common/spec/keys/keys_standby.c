/* Keys of [service.standby]. */
#include "common/spec/spec.h"

#include "common/spec/keys/service_key.h" /* last: it forbids the identifier `name` */

static const struct spec_key standby_keys[] = {
    {KEY("pre_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "A command that runs in each instance in place of the pause, and leaves the files fit to be copied. No shell runs it. If it fails, so "
             "does the pass."},
    {KEY("post_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "Runs afterwards, also when the pass has failed, and after `max_pause` at the latest."},
    {KEY("max_pause", REACH_NOTHING), .kind = SPEC_DURATION, .field = "max_pause_ms", .min = 1000, .max = 600 * 1000, .otherwise = "\"10s\"",
     .help = "The node ends the pause after this time, and the pass has failed."},
};
const struct spec_table spec_standby_table = {"[service.standby]", "How volumes with `replicate` are copied from one moment.",
                                              &model__service_standby__descriptor, KEYS(standby_keys)};
