/* Keys of cluster.toml: [ai]. */
#include <string.h>

#include "common/spec/keys/spec_keys.h"

static const char *check_endpoint(const char *s) {
  size_t scheme = strncmp(s, "https://", 8) == 0 ? 8 : strncmp(s, "http://", 7) == 0 ? 7 : 0, len = strlen(s);
  bool ok = scheme && len > scheme && len <= 1024 && !strchr(s, '?') && !strchr(s, '#') && !strchr(s, '@');
  for (size_t i = 0; i < len; i++)
    ok = ok && s[i] > ' ' && s[i] < 0x7f;
  return ok ? NULL : "must be a URL like \"http://localhost:11434/v1\"";
}

static const struct spec_key alerts_keys[] = {
    {.name = "enabled", .kind = SPEC_BOOL, .otherwise = "false", .help = "Add a diagnosis to each alert about a service."},
    {.name = "analysis_interval_secs",
     .preferred = "analysis_interval",
     .unit_ms = SPEC_SECOND_MS,
     .kind = SPEC_INTEGER,
     .field = "interval_secs",
     .min = 1,
     .max = 86400,
     .otherwise = "60",
     .help = "Minimum time between diagnoses."},
};
static const struct spec_table alerts_table = {"[ai.alerts]", "Automatic alert diagnosis.", &model__ai_alerts__descriptor, KEYS(alerts_keys)};

static const struct spec_key remediate_keys[] = {
    {.name = "restart_crashed",
     .kind = SPEC_BOOL,
     .otherwise = "false",
     .help = "Allow the assistant to restart a service that has no ready instances."},
    {.name = "scale_on_pressure",
     .kind = SPEC_BOOL,
     .otherwise = "false",
     .help = "Allow the assistant to add an instance to a service that triggers an alert rule."},
    {.name = "rollback_on_failure",
     .kind = SPEC_BOOL,
     .otherwise = "false",
     .help = "Allow the assistant to roll back a service that has no ready instances and was deployed within the last day."},
    {.name = "max_actions",
     .kind = SPEC_INTEGER,
     .min = 1,
     .max = 100,
     .otherwise = "3",
     .help = "Maximum number of actions per `period`, across the cluster."},
    {.name = "period",
     .kind = SPEC_DURATION,
     .field = "period_ms",
     .min = 60000,
     .max = MS_MAX,
     .otherwise = "\"1h\"",
     .help = "Time window for `max_actions`."},
    {.name = "max_replicas",
     .kind = SPEC_INTEGER,
     .min = 1,
     .max = 1000,
     .otherwise = "10",
     .help = "Highest replica count that the assistant may set."},
};
static const struct spec_table remediate_table = {
    "[ai.auto_remediate]", "Actions that the assistant may take automatically when an alert fires. Requires `[ai.alerts] enabled = true`.",
    &model__ai_remediate__descriptor, KEYS(remediate_keys)};

static const struct spec_key ai_keys[] = {
    {.name = "provider", .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .help = "Display name of the provider. The endpoint must be OpenAI-compatible."},
    {.name = "endpoint",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = check_endpoint,
     .otherwise = "\"http://localhost:11434/v1\"",
     .help = "Base URL of the API, including `/v1`. It must be reachable from the masters. The default is a local Ollama server."},
    {.name = "model", .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .otherwise = "(assistant disabled)", .help = "Model name."},
    {.name = "api_key",
     .kind = SPEC_STRING,
     .flags = SPEC_SECRETS,
     .check = spec_check_is_secret,
     .help = "API key, as a cluster secret: `${secrets.NAME}`."},
    {.name = "timeout",
     .kind = SPEC_DURATION,
     .field = "timeout_ms",
     .min = 1000,
     .max = 3600 * 1000,
     .otherwise = "\"5m\"",
     .help = "Timeout for a complete response, including tool calls."},
    {.name = "tokens_per_day",
     .kind = SPEC_INTEGER,
     .min = 1000,
     .max = INT64_C(1000000000000),
     .otherwise = "2000000",
     .help = "Daily token budget per master. Once it is spent, the assistant is unavailable until the next day (UTC)."},
    {.name = "alerts", .kind = SPEC_TABLE, .table = &alerts_table, .help = "Alerts."},
    {.name = "auto_remediate", .kind = SPEC_TABLE, .table = &remediate_table, .help = "Automatic remediation."},
};
const struct spec_table spec_ai_table = {"[ai]", "The AI assistant behind `orcactl ask`, `orcactl generate` and alert diagnoses.",
                                         &model__ai_settings__descriptor, KEYS(ai_keys)};
