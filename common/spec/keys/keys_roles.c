/* Keys of service.toml: [[service.roles]] and [[service.checks]]. */
#include "common/spec/keys/probe_keys.h"

static const struct spec_key role_keys[] = {
    {KEY("name", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name,
     .help = "DNS name of the role. If it equals the service name, the service's aliases, domains and node ports also follow the role."},
    PROBE_TARGET_KEYS,
    {KEY("interval_secs", REACH_NOTHING), .preferred = "interval", .unit_ms = SPEC_SECOND_MS, .kind = SPEC_INTEGER, .min = 1, .max = 86400,
     .otherwise = "(twice a second)", .help = "Time between probes."},
    {KEY("timeout_secs", REACH_NOTHING), .preferred = "timeout", .unit_ms = SPEC_SECOND_MS, .kind = SPEC_INTEGER, .min = 1, .max = 3600,
     .otherwise = "3", .help = "Time after which a probe fails."},
    {KEY("failure_threshold", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 1000,
     .otherwise = "(1 negative response, or 3 probes without a response)", .help = "Consecutive failures before an instance loses the role."},
    PROBE_OTHER_KEYS,
};
const struct spec_table spec_roles_table = {"[[service.roles]]",
                                            "A role is a DNS name that routes only to instances that pass its probe, such as a database primary. "
                                            "When an instance loses the role, connections to it are closed.",
                                            &model__probe__descriptor, KEYS(role_keys), .finish = spec_finish_probe};

static const struct spec_key check_keys[] = {
    {KEY("name", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name,
     .help = "Name shown in `orcactl status` and in alerts."},
    PROBE_TARGET_KEYS,
    PROBE_FAILURE_KEYS,
    PROBE_OTHER_KEYS,
};
const struct spec_table spec_checks_table = {
    "[[service.checks]]",
    "Monitoring checks. The service is reported as unhealthy while a check fails on any instance. Checks do not affect routing or trigger restarts.",
    &model__probe__descriptor, KEYS(check_keys), .finish = spec_finish_probe};
