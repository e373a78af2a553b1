/* Keys of cluster.toml: [ai]. */
#include <string.h>

#include "common/spec/keys/spec_keys.h"

static const char *check_endpoint(const char *s) {
  size_t scheme = strncmp(s, "https://", 8) == 0 ? 8 : strncmp(s, "http://", 7) == 0 ? 7 : 0, len = strlen(s);
  bool ok = scheme && len > scheme && len <= 1024 && !strchr(s, '?') && !strchr(s, '#') && !strchr(s, '@');
  for (size_t i = 0; i < len; i++)
    ok = ok && s[i] > ' ' && s[i] < 0x7f;
  return ok ? NULL : "must be an address like \"http://localhost:11434/v1\"";
}

static const struct spec_key alerts_keys[] = {
    {.name = "enabled", .kind = SPEC_BOOL, .otherwise = "false", .help = "Add a diagnosis to each alert about a service."},
    {.name = "analysis_interval_secs",
     .kind = SPEC_INTEGER,
     .field = "interval_secs",
     .min = 1,
     .max = 86400,
     .otherwise = "60",
     .help = "The least time from one diagnosis to the next."},
};
static const struct spec_table alerts_table = {"[ai.alerts]", "What the assistant does with alerts.", &model__ai_alerts__descriptor,
                                               KEYS(alerts_keys)};

static const struct spec_key remediate_keys[] = {
    {.name = "restart_crashed", .kind = SPEC_BOOL, .otherwise = "false", .help = "It may restart a service of which no instance is ready."},
    {.name = "scale_on_pressure", .kind = SPEC_BOOL, .otherwise = "false", .help = "It may add an instance to a service that an alert rule names."},
    {.name = "rollback_on_failure",
     .kind = SPEC_BOOL,
     .otherwise = "false",
     .help = "It may return a service of which no instance is ready to the revision before, if the last deploy was within a day."},
    {.name = "max_actions", .kind = SPEC_INTEGER, .min = 1, .max = 100, .otherwise = "3", .help = "In each `period`, in the whole cluster."},
    {.name = "period", .kind = SPEC_DURATION, .field = "period_ms", .min = 60000, .max = MS_MAX, .otherwise = "\"1h\"", .help = "See `max_actions`."},
    {.name = "max_replicas", .kind = SPEC_INTEGER, .min = 1, .max = 1000, .otherwise = "10", .help = "It scales no service higher."},
};
static const struct spec_table remediate_table = {"[ai.auto_remediate]",
                                                  "What the assistant may do by itself when an alert begins. It needs `[ai.alerts] enabled = true`.",
                                                  &model__ai_remediate__descriptor, KEYS(remediate_keys)};

static const struct spec_key ai_keys[] = {
    {.name = "provider", .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .help = "A name for people. The API is always that of OpenAI."},
    {.name = "endpoint",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = check_endpoint,
     .otherwise = "\"http://localhost:11434/v1\"",
     .help = "The address up to `/v1`, as the masters reach it. The default is Ollama's."},
    {.name = "model", .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .otherwise = "(no assistant)", .help = "The model's name there."},
    {.name = "api_key",
     .kind = SPEC_STRING,
     .flags = SPEC_SECRETS,
     .check = spec_check_is_secret,
     .help = "`${secrets.NAME}`, a secret of the cluster."},
    {.name = "timeout",
     .kind = SPEC_DURATION,
     .field = "timeout_ms",
     .min = 1000,
     .max = 3600 * 1000,
     .otherwise = "\"5m\"",
     .help = "For a whole answer, with all that is looked up."},
    {.name = "tokens_per_day",
     .kind = SPEC_INTEGER,
     .min = 1000,
     .max = INT64_C(1000000000000),
     .otherwise = "2000000",
     .help = "Of the model, for each master. Beyond it, the assistant answers on the next day (UTC)."},
    {.name = "alerts", .kind = SPEC_TABLE, .table = &alerts_table, .help = "Alerts."},
    {.name = "auto_remediate", .kind = SPEC_TABLE, .table = &remediate_table, .help = "What it may do by itself."},
};
const struct spec_table spec_ai_table = {"[ai]", "The assistant: `orcactl ask`, `orcactl generate` and diagnoses of alerts.",
                                         &model__ai_settings__descriptor, KEYS(ai_keys)};
