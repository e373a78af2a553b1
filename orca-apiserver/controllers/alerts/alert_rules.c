#include "orca-apiserver/controllers/alerts/alert_rules.h"

#include <math.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/records.h"

#define FOR_MS UINT64_C(300000)
#define SAMPLE_AGE_MAX_MS (3 * HISTORY_SAMPLE_MS) /* an alert does not fire on older samples alone, such as those loaded after a restart */

enum outcome { WITHIN, BEYOND, TOO_SHORT }; /* TOO_SHORT: beyond the limit, as far as it is known */

static enum outcome judge(const Model__AlertRule *rule, const struct history *h, const struct history_subject *subject, unsigned metric,
                          int64_t now_ms, double *last) {
  int64_t length = (int64_t)PB_GET(rule, for_ms, FOR_MS);
  struct history_range range = history_range(h, MAX(now_ms - length, h->stepped_back_ms));
  int64_t last_ms = 0;
  size_t known = 0;
  *last = NAN;
  if (h->now_ms > now_ms + HISTORY_SAMPLE_MS) /* the clock was set back since the last observation */
    return TOO_SHORT;

  for (size_t i = 0; i < range.count; i++) {
    double value = history_point(h, subject, metric, &range, i).mean;
    if (isnan(value))
      continue;
    bool beyond = rule->has_above_milli ? value > (double)rule->above_milli / 1000 : value < (double)rule->below_milli / 1000;
    if (!beyond)
      return WITHIN;
    *last = value;
    last_ms = (range.first + (int64_t)i) * history_interval_ms(&range);
    known++;
  }
  if (!known || now_ms - last_ms > SAMPLE_AGE_MAX_MS)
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

static void check_subject(const struct api_cache *cache, const struct history *h, const Model__AlertRule *rule, const char *key, int64_t created_ms,
                          unsigned metric, int64_t now_ms, alert_condition_fn *each, void *arg) {
  const char *name = strchr(key, '/') + 1, *slash = strchr(name, '/');
  char project[64] = "", duration[32], figure[32];
  double last;
  enum outcome outcome = judge(rule, h, history_find(h, key, created_ms), metric, now_ms, &last);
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

/* Writes the history key of a node's or service's record, and returns its creation time for history_find(). */
static int64_t identify(const void *record, bool is_node, char key[HISTORY_KEY_MAX]) {
  if (is_node) {
    history_node_key(key, PB_STR(((const Model__Node *)record)->name));
    return 0;
  }

  const Model__Service *service = record;
  history_service_key(key, PB_STR(service->project), PB_STR(service->name));
  return service->created_ms;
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
    if (metric == HISTORY_METRICS)
      continue;

    /* The records decide what exists: a missing history must not resolve an alert, and a removed node's history must not keep one active. */
    struct api_records subjects = api_records(cache, of_node ? API_NODES : API_SERVICES);
    for (const void *record; (record = api_next(&subjects));) {
      char key[HISTORY_KEY_MAX];
      int64_t created_ms = identify(record, of_node, key);
      check_subject(cache, history, rule, key, created_ms, metric, now_ms, each, arg);
    }
  }
}
