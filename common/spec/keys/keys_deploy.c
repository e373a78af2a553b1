/* Keys of service.toml: [service.deploy], [service.release] and [service.scale]. */
#include "common/spec/keys/service_key.h"

static const struct spec_choice strategies[] = {{"rolling", MODEL__DEPLOY_STRATEGY__ROLLING, false, false},
                                                {"recreate", MODEL__DEPLOY_STRATEGY__RECREATE, false, false},
                                                {"canary", MODEL__DEPLOY_STRATEGY__CANARY, false, false},
                                                {"blue-green", MODEL__DEPLOY_STRATEGY__BLUE_GREEN, false, false},
                                                END};

static const struct spec_key analysis_keys[] = {
    {KEY("errors_percent", REACH_NOTHING), .kind = SPEC_CPU, /* thousandths */
     .field = "errors_milli", .max = 100000, .otherwise = "1",
     .help = "Percent of its requests that may fail (a 5xx answer, or none). One that fails more often is withdrawn, unless the old revision fails "
             "as often."},
    {KEY("p95_ms", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 3600000, .otherwise = "(no limit)",
     .help = "95 of 100 requests must be answered within this many milliseconds, unless the old revision is as slow."},
    {KEY("after", REACH_NOTHING), .kind = SPEC_DURATION, .field = "after_ms", .min = 1000, .max = MS_MAX, .otherwise = "\"10m\"",
     .help = "How long each weight lasts before the next one, and the last one before it is promoted."},
};
static const struct spec_table analysis_table = {
    "[service.deploy.analysis]",
    "With `canary`: the new revision is promoted or withdrawn by its errors and its latency, beside the old one over the same time.",
    &model__canary_analysis__descriptor, KEYS(analysis_keys)};

static const struct spec_key deploy_keys[] = {
    {KEY("strategy", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = strategies, .otherwise = "\"rolling\"",
     .help = "How a new revision replaces the old one. What binds a host port or a volume is replaced stop-first in any case."},
    {KEY("max_unavailable", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 10000, .otherwise = "0",
     .help = "How many instances may be missing during a rollout."},
    {KEY("max_surge", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 10000, .otherwise = "1",
     .help = "How many instances may exist beyond `replicas` during a rollout."},
    {KEY("canary_weight", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 99,
     .help = "With `canary`: percent of the requests that the new revision gets until `orcactl promote`; 10 when absent."},
    {KEY("steps", REACH_NOTHING), .kind = SPEC_STRINGS, .min = 1, .max = 99, .read = spec_read_steps, .write = spec_write_steps,
     .help = "With `canary`: weights one after the other, such as [5, 25, 50], instead of `canary_weight`."},
    {KEY("analysis", REACH_NOTHING), .kind = SPEC_TABLE, .table = &analysis_table, .help = "With `canary`: promoted or withdrawn by itself."},
    {KEY("keep", REACH_NOTHING), .kind = SPEC_DURATION, .field = "keep_ms", .max = MS_MAX,
     .help = "With `blue-green`: how long the old revision stays ready for a rollback at once; 10 minutes when absent."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 1000, .max = MS_MAX, .otherwise = "\"5m\"",
     .help = "Without progress for this long, a rollout has failed."},
    {KEY("auto_rollback", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "true", .help = "Go back to the last good revision when a rollout fails."},
    {KEY("min_ready", REACH_NOTHING), .kind = SPEC_DURATION, .field = "min_ready_ms", .max = MS_MAX, .otherwise = "\"5s\"",
     .help = "How long an instance must be ready before it counts."},
};
const struct spec_table spec_deploy_table = {"[service.deploy]", "How a changed service is rolled out.", &model__deploy_policy__descriptor,
                                             KEYS(deploy_keys), .finish = spec_finish_deploy};

static const struct spec_key release_keys[] = {
    {KEY("command", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_REQUIRED, .check = spec_check_nonempty,
     .help = "Arguments, instead of the service's `command`. No shell runs them."},
    {KEY("entrypoint", REACH_NOTHING), .kind = SPEC_STRINGS, .check = spec_check_nonempty, .otherwise = "(the service's, else the image's)",
     .help = "The program."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 1000, .max = MS_MAX, .otherwise = "\"10m\"",
     .help = "It is stopped after this long on its node, and has failed."},
};
const struct spec_table spec_release_table = {
    "[service.release]",
    "A command that runs once for each new revision, to its end, before any instance of that revision starts. If it fails, so does the rollout, and "
    "what runs stays as it is.",
    &model__release_step__descriptor, KEYS(release_keys), .finish = spec_finish_release};

static const struct spec_key schedule_keys[] = {
    {KEY("cron", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_schedule,
     .help = "When it begins: cron with six fields (seconds first) or five."},
    {KEY("min", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_REQUIRED, .max = 10000, .help = "`min` from then on."},
};
static const struct spec_table schedule_table = {"[[service.scale.schedule]]", "Another `min` from a time on, until another entry begins.",
                                                 &model__scale_schedule__descriptor, KEYS(schedule_keys)};

static const struct spec_key scale_keys[] = {
    {KEY("min", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 10000, .otherwise = "1", .help = "At least so many instances. 0 needs `wake`."},
    {KEY("max", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_REQUIRED, .min = 1, .max = 10000, .help = "At most so many."},
    {KEY("cpu_percent", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 100,
     .help = "CPU of an instance, in percent of its limit: above, instances are added; below half of it, one is removed."},
    {KEY("cpu_node_percent", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 100, .help = "The same with the CPU of the nodes that run it."},
    {KEY("memory_percent", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 100, .help = "The same with its memory, in percent of its limit."},
    {KEY("rps", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 10000000,
     .help = "The same with the requests per second of an instance, as the proxies count them."},
    {KEY("latency_ms", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 3600000,
     .help = "The same with the time within which 95 of 100 requests are answered."},
    {KEY("cooldown", REACH_NOTHING), .kind = SPEC_DURATION, .field = "cooldown_ms", .min = 1000, .max = MS_MAX, .otherwise = "\"60s\"",
     .help = "How long every figure must have been low before an instance is removed."},
    {KEY("schedule", REACH_NOTHING), .kind = SPEC_TABLES, .table = &schedule_table, .help = "Another `min` for known peaks."},
    {KEY("tz", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_zone, .otherwise = "\"UTC\"",
     .help = "The time zone of `schedule`."},
    {KEY("wake", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "With min = 0: without requests for `cooldown` it has no instance; the next request waits at the proxy while one starts."},
    {KEY("overload_status", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 400, .max = 599, .otherwise = "503",
     .help = "What the proxy answers to the requests that are too many for all instances."},
};
const struct spec_table spec_scale_table = {"[service.scale]", "The number of instances follows the load, with `replicas = \"auto\"`.",
                                            &model__scale_rules__descriptor, KEYS(scale_keys), .finish = spec_finish_scale};
