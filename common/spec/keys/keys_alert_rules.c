/* Keys of cluster.toml: [[observability.alerts.rules]]. */
#include <string.h>

#include "common/spec/keys/spec_keys.h"

static const struct spec_choice things[] = {{"node", 0, false, false}, {"service", 0, false, false}, END};
static const struct spec_choice metrics[] = {{"cpu", 0, false, false},
                                             {"cpu_percent", 0, false, false},
                                             {"memory", 0, false, false},
                                             {"memory_percent", 0, false, false},
                                             {"disk_percent", 0, false, false},
                                             {"net_rx_rate", 0, false, false},
                                             {"net_tx_rate", 0, false, false},
                                             {"requests_rate", 0, false, false},
                                             {"errors_rate", 0, false, false},
                                             {"p99_ms", 0, false, false},
                                             END};

static const struct spec_key rule_keys[] = {
    {.name = "name", .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name, .help = "Rule name."},
    {.name = "of",
     .kind = SPEC_CHOICE,
     .flags = SPEC_REQUIRED,
     .choices = things,
     .help = "Whether the rule is evaluated for each node or for each service."},
    {.name = "metric",
     .kind = SPEC_CHOICE,
     .flags = SPEC_REQUIRED,
     .choices = metrics,
     .help = "Metric to evaluate. Percentages apply to nodes. Request rate, error rate and latency apply to services."},
    {.name = "above",
     .kind = SPEC_CPU,
     .field = "above_milli",
     .max = INT64_C(2000000000000),
     .help = "Fire when the metric exceeds this threshold."},
    {.name = "below",
     .kind = SPEC_CPU,
     .field = "below_milli",
     .max = INT64_C(2000000000000),
     .help = "Fire when the metric is below this threshold. Set either `above` or `below`."},
    {.name = "for",
     .kind = SPEC_DURATION,
     .field = "for_ms",
     .min = 15000,
     .max = 3600 * 1000,
     .otherwise = "\"5m\"",
     .help = "How long the condition must hold before the alert fires."},
};

static void finish(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__AlertRule *rule = target;
  static const char *const of_nodes[] = {"cpu_percent", "memory_percent", "disk_percent"}, *const of_services[] = {"requests_rate", "errors_rate",
                                                                                                                   "p99_ms"};
  bool of_node = rule->of && strcmp(rule->of, "node") == 0;
  const char *const *others = of_node ? of_services : of_nodes;
  if (!rule->has_above_milli == !rule->has_below_milli)
    spec_fault(r, table, "requires exactly one of `above` and `below`");
  for (size_t i = 0; rule->of && rule->metric && i < 3; i++)
    if (strcmp(rule->metric, others[i]) == 0)
      KEY_FAULT(r, table, "metric", "is only available for %s", of_node ? "services" : "nodes");
}

const struct spec_table spec_alert_rules_table = {"[[observability.alerts.rules]]", "Custom alert rules, in addition to the built-in alerts.",
                                                  &model__alert_rule__descriptor, KEYS(rule_keys), .finish = finish};
