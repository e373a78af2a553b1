/* Keys of service.toml: [[service.roles]] and [[service.checks]]. */
#include "common/spec/keys/probe_keys.h"

static const struct spec_key role_keys[] = {
    {KEY("name", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name,
     .help = "The host name. If it is the service's own, its aliases, domains and node ports follow the role too."},
    PROBE_TARGET_KEYS,
    {KEY("interval_secs", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 86400, .otherwise = "(twice a second)",
     .help = "From one probe to the next."},
    {KEY("timeout_secs", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 3600, .otherwise = "3", .help = "No answer by then is a failure."},
    {KEY("failure_threshold", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 1000, .otherwise = "(one refusal, or 3 without an answer)",
     .help = "Failures in a row that take the role."},
    PROBE_OTHER_KEYS,
};
const struct spec_table spec_roles_table = {
    "[[service.roles]]", "A further name that leads only to the instances which pass this probe. Connections to one that no longer does are ended.",
    &model__probe__descriptor, KEYS(role_keys), .finish = spec_finish_probe};

static const struct spec_key check_keys[] = {
    {KEY("name", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name,
     .help = "What `orcactl status` and alerts call it."},
    PROBE_TARGET_KEYS,
    PROBE_FAILURE_KEYS,
    PROBE_OTHER_KEYS,
};
const struct spec_table spec_checks_table = {"[[service.checks]]",
                                             "While it fails on an instance, the service is not healthy. It changes no routing and restarts nothing.",
                                             &model__probe__descriptor, KEYS(check_keys), .finish = spec_finish_probe};
