#include "orca-apiserver/controllers/alerts/alert_rules.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/records.h"

#define FOR_MS UINT64_C(300000)

enum outcome { WITHIN, BEYOND, TOO_SHORT }; /* TOO_SHORT: beyond the limit, as far as it is known */

static enum outcome judge(const Model__AlertRule *rule, const struct history *h, const void *thing, unsigned metric, int64_t now_ms, double *last) {
  int64_t length = (int64_t)PB_GET(rule, for_ms, FOR_MS);
  struct history_range range = history_range(h, now_ms - length);
  size_t known = 0;
  *last = NAN;
  for (size_t i = 0; i < range.count; i++) {
    double value = history_value(thing, metric, &range, i);
    if (isnan(value))
      continue;
    bool beyond = rule->has_above_milli ? value > (double)rule->above_milli / 1000 : value < (double)rule->below_milli / 1000;
    if (!beyond)
      return WITHIN;
    *last = value;
    known++;
  }
  if (!known)
    return TOO_SHORT;
  /* One value in ten may be missing. */
  return (int64_t)known * history_interval_ms(&range) * 10 >= length * 9 ? BEYOND : TOO_SHORT;
}

static bool has_begun(const struct api_cache *cache, const char *id) {
  char key[KEY_MAX];
  key_named(key, KEY_ALERTS, id);
  const struct api_object *object = api_cache_object(cache, API_ALERTS, key);
  return object && !PB_GET((const Model__Alert *)(const void *)object->msg, ended_ms, 0);
}

static void print_figure(const char *metric, double value, char out[32]) {
  static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
  bool is_rate = strncmp(metric, "net_", 4) == 0;
  size_t unit = 0;
  if (!is_rate && strcmp(metric, "memory") != 0) {
    snprintf(out, 32, value < 10000 ? "%.4g" : "%.0f", value);
    return;
  }
  for (; value >= 1024 && unit + 1 < sizeof units / sizeof *units; unit++)
    value /= 1024;
  snprintf(out, 32, value < 100 ? "%.3g %s%s" : "%.0f %s%s", value, units[unit], is_rate ? "/s" : "");
}

static void check_thing(const struct api_cache *cache, const struct history *h, const Model__AlertRule *rule, const struct api_smap_entry *thing,
                        unsigned metric, int64_t now_ms, alert_condition_fn *each, void *arg) {
  const char *name = strchr(thing->key, '/') + 1, *slash = strchr(name, '/');
  char project[64] = "", duration[32], figure[32];
  double last;
  enum outcome outcome = judge(rule, h, thing->value, metric, now_ms, &last);
  struct alert_condition c = {.project = project};
  if (slash)
    snprintf(project, sizeof project, "%.*s", (int)(slash - name), name);
  snprintf(c.id, sizeof c.id, "rule-%.63s.%.120s", PB_STR(rule->name), name);
  for (char *at = c.id; (at = strchr(at, '/'));)
    *at = '.';
  if (outcome == WITHIN || (outcome == TOO_SHORT && !has_begun(cache, c.id)))
    return;
  spec_print_duration(PB_GET(rule, for_ms, FOR_MS), duration);
  print_figure(PB_STR(rule->metric), (double)(rule->has_above_milli ? rule->above_milli : rule->below_milli) / 1000, figure);
  snprintf(c.text, sizeof c.text, "%s: %s of %s %.120s has been %s %s for %s", PB_STR(rule->name), PB_STR(rule->metric), PB_STR(rule->of), name,
           rule->has_above_milli ? "above" : "below", figure, duration);
  size_t used = strlen(c.text);
  if (!isnan(last)) {
    print_figure(PB_STR(rule->metric), last, figure);
    snprintf(c.text + used, sizeof c.text - used, ALERT_RULE_FIGURE "%s", figure);
  }
  each(arg, &c);
}

void alert_rules(const struct api_cache *cache, const struct history *history, int64_t now_ms, alert_condition_fn *each, void *arg) {
  const Model__AlertTargets *alerts = api_settings(cache)->alerts;
  for (size_t i = 0; history && alerts && i < alerts->n_rules; i++) {
    const Model__AlertRule *rule = alerts->rules[i];
    bool of_node = strcmp(PB_STR(rule->of), "node") == 0;
    const char *const *names = of_node ? history_node_metrics : history_service_metrics;
    unsigned metric = 0;
    while (metric < HISTORY_METRICS && strcmp(names[metric], PB_STR(rule->metric)) != 0)
      metric++;
    size_t count;
    const struct api_smap_entry *things = api_smap_prefix(&history->things, of_node ? "node/" : "service/", &count);
    for (size_t k = 0; metric < HISTORY_METRICS && k < count; k++)
      if (things[k].value)
        check_thing(cache, history, rule, &things[k], metric, now_ms, each, arg);
  }
}
