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
     .help = "Maximum error rate (5xx or no response), in percent. A canary that exceeds it is rolled back, unless the old revision fails as often."},
    {KEY("p95_ms", REACH_NOTHING), .preferred = "p95", .unit_ms = 1, .kind = SPEC_INTEGER, .min = 1, .max = 3600000, .otherwise = "(no limit)",
     .help = "Maximum 95th-percentile latency. A canary that exceeds it is rolled back, unless the old revision is as slow."},
    {KEY("after", REACH_NOTHING), .kind = SPEC_DURATION, .field = "after_ms", .min = 1000, .max = MS_MAX, .otherwise = "\"10m\"",
     .help = "Duration of each canary step. The canary is promoted after the last step."},
};
static const struct spec_table analysis_table = {"[service.deploy.analysis]",
                                                 "Automatic canary analysis. The new revision is promoted or rolled back based on its error rate and "
                                                 "latency, compared with the old revision over the same period.",
                                                 &model__canary_analysis__descriptor, KEYS(analysis_keys)};

static const struct spec_key deploy_keys[] = {
    {KEY("strategy", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = strategies, .otherwise = "\"rolling\"",
     .help = "Deploy strategy. An instance with a host port or a volume is always stopped before its replacement starts."},
    {KEY("max_unavailable", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 10000, .otherwise = "0",
     .help = "Maximum number of unavailable instances during a rollout."},
    {KEY("max_surge", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 10000, .otherwise = "1",
     .help = "Maximum number of instances above `replicas` during a rollout."},
    {KEY("canary_weight", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 99,
     .help = "Percentage of requests sent to a canary until you run `orcactl promote`. Defaults to 10."},
    {KEY("steps", REACH_NOTHING), .kind = SPEC_STRINGS, .min = 1, .max = 99, .read = spec_read_steps, .write = spec_write_steps,
     .help = "Successive canary weights, such as `[5, 25, 50]`. Use instead of `canary_weight`."},
    {KEY("analysis", REACH_NOTHING), .kind = SPEC_TABLE, .table = &analysis_table, .help = "Automatic promotion or rollback of a canary."},
    {KEY("keep", REACH_NOTHING), .kind = SPEC_DURATION, .field = "keep_ms", .max = MS_MAX,
     .help = "How long a blue-green deploy keeps the old revision ready for an instant rollback. Defaults to 10 minutes."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 1000, .max = MS_MAX, .otherwise = "\"5m\"",
     .help = "Progress deadline. The rollout fails if it makes no progress for this long."},
    {KEY("auto_rollback", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "true",
     .help = "Roll back to the last good revision when a rollout fails."},
    {KEY("min_ready", REACH_NOTHING), .kind = SPEC_DURATION, .field = "min_ready_ms", .max = MS_MAX, .otherwise = "\"5s\"",
     .help = "How long an instance must stay ready to be considered available."},
    {KEY("checkpoint", REACH_NOTHING), .kind = SPEC_BOOL, .level = FEATURE_LEVEL_CHECKPOINTS, .otherwise = "(false)",
     .help = "Take a checkpoint of the data of the service and its dependencies before each deploy, for `orcactl rollback --with-data`."},
    {KEY("rehearse", REACH_NOTHING), .kind = SPEC_BOOL, .level = FEATURE_LEVEL_CHECKPOINTS, .otherwise = "(false)",
     .help = "Rehearse Git pushes and automatic image updates on a copy of production's data, and deploy them only if that passes."},
    {KEY("smoke_test", REACH_NOTHING), .kind = SPEC_STRINGS, .level = FEATURE_LEVEL_CHECKPOINTS, .check = spec_check_nonempty, .otherwise = "(none)",
     .help = "Command that a rehearsal runs in the service's container once all services are ready. It must succeed within `timeout`. "
             "It is not run in a shell."},
};
const struct spec_table spec_deploy_table = {"[service.deploy]", "Settings for rolling updates, canary releases and blue-green deploys.",
                                             &model__deploy_policy__descriptor, KEYS(deploy_keys), .finish = spec_finish_deploy};

static const struct spec_key release_keys[] = {
    {KEY("command", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_REQUIRED, .check = spec_check_nonempty,
     .help = "Command to run instead of the service's `command`. It is not run in a shell."},
    {KEY("entrypoint", REACH_NOTHING), .kind = SPEC_STRINGS, .check = spec_check_nonempty, .otherwise = "(from the service, or the image)",
     .help = "Entrypoint for the release command."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 1000, .max = MS_MAX, .otherwise = "\"10m\"",
     .help = "Timeout for the command on its node. When it expires, the command is stopped and fails."},
};
const struct spec_table spec_release_table = {
    "[service.release]",
    "The release command, such as a database migration, runs to completion once per revision, before any instance of that revision starts. If it "
    "fails, the rollout fails and the running instances are left unchanged.",
    &model__release_step__descriptor, KEYS(release_keys), .finish = spec_finish_release};

static const struct spec_key schedule_keys[] = {
    {KEY("cron", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_schedule,
     .help = "Start time, as a cron expression with five fields, or six with seconds first."},
    {KEY("min", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_REQUIRED, .max = 10000, .help = "Minimum replica count from that time on."},
};
static const struct spec_table schedule_table = {"[[service.scale.schedule]]",
                                                 "Scheduled scaling. Each entry overrides `min` until the next entry starts.",
                                                 &model__scale_schedule__descriptor, KEYS(schedule_keys)};

static const struct spec_choice metrics_strategies[] = {{"sum", MODEL__METRICS_STRATEGY__METRICS_SUM, false, false},
                                                        {"max", MODEL__METRICS_STRATEGY__METRICS_MAX, false, false},
                                                        {"average", MODEL__METRICS_STRATEGY__METRICS_AVERAGE, false, false},
                                                        END};

static const struct spec_key scale_keys[] = {
    {KEY("min", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 10000, .otherwise = "1", .help = "Minimum replica count. 0 requires `wake`."},
    {KEY("max", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_REQUIRED, .min = 1, .max = 10000, .help = "Maximum replica count."},
    {KEY("cpu_percent", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 100,
     .help = "Threshold for CPU usage per instance, as a percentage of its limit."},
    {KEY("cpu_node_percent", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 100,
     .help = "Threshold for CPU usage on the nodes that run the service, in percent."},
    {KEY("memory_percent", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 100,
     .help = "Threshold for memory usage per instance, as a percentage of its limit."},
    {KEY("metrics_strategy", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = metrics_strategies, .level = FEATURE_LEVEL_APPLICATIONS,
     .otherwise = "(sum)",
     .help = "How `cpu_percent` and `memory_percent` combine the containers of an instance. `sum` compares their total usage with the main "
             "container's limit. `max` and `average` compare each container with its own limit, or with the main container's if it has none."},
    {KEY("rps", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 10000000,
     .help = "Threshold for requests per second per instance, measured at the proxies."},
    {KEY("latency_ms", REACH_NOTHING), .preferred = "latency", .unit_ms = 1, .kind = SPEC_INTEGER, .min = 1, .max = 3600000,
     .help = "Threshold for 95th-percentile latency."},
    {KEY("cooldown", REACH_NOTHING), .kind = SPEC_DURATION, .field = "cooldown_ms", .min = 1000, .max = MS_MAX, .otherwise = "\"60s\"",
     .help = "How long all metrics must stay low before an instance is removed."},
    {KEY("schedule", REACH_NOTHING), .kind = SPEC_TABLES, .table = &schedule_table, .help = "Scheduled overrides of `min` for predictable peaks."},
    {KEY("tz", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_zone, .otherwise = "\"UTC\"",
     .help = "Time zone for `schedule`."},
    {KEY("wake", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Scale to zero after `cooldown` without requests. The proxy holds the next request while an instance starts. Requires `min = 0`."},
    {KEY("overload_status", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 400, .max = 599, .otherwise = "503",
     .help = "HTTP status that the proxy returns when all instances are overloaded."},
};
const struct spec_table spec_scale_table = {"[service.scale]",
                                            "Autoscaling, enabled by `replicas = \"auto\"`. Instances are added when a metric exceeds its threshold, "
                                            "and removed one at a time when all metrics are below half of their thresholds.",
                                            &model__scale_rules__descriptor, KEYS(scale_keys), .finish = spec_finish_scale};
