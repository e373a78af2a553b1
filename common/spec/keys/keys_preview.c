/* Keys of [service.preview]. */
#include "common/spec/spec.h"

#include "common/spec/keys/service_key.h" /* last: it forbids the identifier `name` */

static const struct spec_choice auth_modes[] = {{"team", MODEL__PROXY_AUTH__PROXY_AUTH_TEAM, false, false}, END};

static const struct spec_key preview_keys[] = {
    {KEY("auth", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = auth_modes, .level = FEATURE_LEVEL_TEAMS, .otherwise = "(as in production)",
     .help = "If `team` in any service or job, all domains of the project's previews require the team login, including those of existing previews."},
    {KEY("env", REACH_SECRETS_IN_TEXT), .kind = SPEC_MAP, .flags = SPEC_SECRETS, .check_name = spec_check_env_name,
     .help = "Variables that replace or extend `[service.env]` in a preview. They also replace a sidecar's variables of the same name."},
    {KEY("copy_secrets", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "true",
     .help = "If false in any service or job, the project's previews get no production secret, including global secrets. "
             "A secret without a preview value gets a random value. The project keeps the setting until a deploy changes it to an explicit true."},
    {KEY("allow", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_egress_target, .otherwise = "[]",
     .help = "External production servers that this service may reach in a preview: hostnames, IPv4 addresses or ranges, with an optional port."},
    {KEY("mask", REACH_NOTHING), .kind = SPEC_STRINGS, .level = FEATURE_LEVEL_CHECKPOINTS, .check = spec_check_nonempty, .otherwise = "(none)",
     .help = "Command that anonymizes the copy of production's data for `orcactl preview create --with-data`. It runs in an isolated copy of "
             "production's container while the application is stopped, not in a shell. The preview gets this service's writable volumes and the data "
             "of its databases."},
    {KEY("mask_timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "mask_timeout_ms", .min = 1000, .max = MS_MAX,
     .level = FEATURE_LEVEL_CHECKPOINTS, .otherwise = "(1h)", .help = "Timeout of `mask`."},
    {KEY("empty_volumes", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .level = FEATURE_LEVEL_CHECKPOINTS,
     .check = spec_check_nonempty, .otherwise = "[]", .help = "Volumes of this service that never get production's data in a preview."},
};
const struct spec_table spec_preview_table = {"[service.preview]", "Settings for new previews. Changing them restarts no container.",
                                              &model__preview_rules__descriptor, KEYS(preview_keys)};
