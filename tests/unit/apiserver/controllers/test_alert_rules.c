/* Alerts of [[observability.alerts.rules]]: limits, the time they must last, a history that has just begun. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/bus/pb.h"
#include "orca-apiserver/controllers/alerts/alert_rules.h"

#define START INT64_C(300000000000)
#define MINUTE INT64_C(60000)

static char found[2000];

static void on_condition(void *arg, const struct alert_condition *c) {
  (void)arg;
  size_t used = strlen(found);
  snprintf(found + used, sizeof found - used, "%s [%s] %s\n", c->id, c->project, c->text);
}

static const char *alerts_of(const struct api_cache *cache, const struct history *h, int64_t now) {
  found[0] = 0;
  alert_rules(cache, h, now, on_condition, NULL);
  return found;
}

static void put_subjects(struct api_cache *cache, int64_t created_ms) {
  Model__Service service = MODEL__SERVICE__INIT;
  Model__Node node = MODEL__NODE__INIT;
  service.project = PB_BORROW("shop");
  service.name = PB_BORROW("api");
  PB_SET(&service, created_ms, created_ms);
  node.name = PB_BORROW("n1");

  assert_int_equal(api_cache_put_message(cache, KEY_SERVICES "shop/api", &service.base, 1 + (uint64_t)created_ms, NULL), 0);
  assert_int_equal(api_cache_put_message(cache, KEY_NODES "n1", &node.base, 1, NULL), 0);
}

static void put_cluster(struct api_cache *cache) {
  Model__AlertRule slow = MODEL__ALERT_RULE__INIT, idle = MODEL__ALERT_RULE__INIT, *rules[] = {&slow, &idle};
  Model__AlertTargets alerts = MODEL__ALERT_TARGETS__INIT;
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  struct err err;
  put_subjects(cache, 0);
  slow.name = (char[]){"slow"};
  slow.of = (char[]){"service"};
  slow.metric = (char[]){"p99_ms"};
  PB_SET(&slow, above_milli, 250000);
  idle.name = (char[]){"idle"};
  idle.of = (char[]){"node"};
  idle.metric = (char[]){"cpu_percent"};
  PB_SET(&idle, below_milli, 1500);
  PB_SET(&idle, for_ms, 2 * MINUTE);
  alerts.rules = rules;
  alerts.n_rules = 2;
  cluster.alerts = &alerts;
  assert_int_equal(api_cache_put_message(cache, KEY_CLUSTER, &cluster.base, 1, &err), 0);
}

static void record(struct history *h, int64_t from, int64_t to, double p99, double cpu) {
  const double service[HISTORY_METRICS] = {[6] = p99}, node[HISTORY_METRICS] = {[1] = cpu};
  for (int64_t at = from; at <= to; at += HISTORY_SAMPLE_MS) {
    history_set_time(h, at);
    history_put(h, "service/shop/api", 0, service);
    history_put(h, "node/n1", 0, node);
  }
}

static void a_limit_must_be_exceeded_for_the_whole_time(void **state) {
  (void)state;
  struct api_cache cache = {.ops = NULL};
  struct history h = {0};
  struct err err;
  put_cluster(&cache);
  record(&h, START, START + 3 * MINUTE, 300, 1);
  assert_string_equal(alerts_of(&cache, &h, START + 3 * MINUTE), "rule-idle.n1 [] idle: cpu_percent of node n1 has been below 1.5 for 2m; it is 1\n");
  /* It has begun before the master's restart. */
  Model__Alert begun = MODEL__ALERT__INIT;
  begun.id = (char[]){"rule-slow.shop.api"};
  assert_int_equal(api_cache_put_message(&cache, KEY_ALERTS "rule-slow.shop.api", &begun.base, 2, &err), 0);
  assert_non_null(strstr(alerts_of(&cache, &h, START + 3 * MINUTE), "rule-slow.shop.api"));
  api_cache_del(&cache, KEY_ALERTS "rule-slow.shop.api");
  record(&h, START + 3 * MINUTE, START + 6 * MINUTE, 300, 50);
  assert_string_equal(alerts_of(&cache, &h, START + 6 * MINUTE),
                      "rule-slow.shop.api [shop] slow: p99_ms of service shop/api has been above 250 for 5m; it is 300\n");
  record(&h, START + 6 * MINUTE + HISTORY_SAMPLE_MS, START + 6 * MINUTE + HISTORY_SAMPLE_MS, 200, 50);
  assert_string_equal(alerts_of(&cache, &h, START + 7 * MINUTE), "");
  history_fini(&h);
  api_cache_fini(&cache);
}

static void sizes_have_units(void **state) {
  Model__AlertRule rule = MODEL__ALERT_RULE__INIT, *rules = &rule;
  Model__AlertTargets alerts = MODEL__ALERT_TARGETS__INIT;
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  struct api_cache cache = {.ops = NULL};
  struct history h = {0};
  double figures[HISTORY_METRICS];
  struct err err;
  (void)state;
  put_subjects(&cache, 0);
  rule.name = (char[]){"big"};
  rule.of = (char[]){"service"};
  rule.metric = (char[]){"memory"};
  PB_SET(&rule, above_milli, UINT64_C(60000000000));
  alerts.rules = &rules;
  alerts.n_rules = 1;
  cluster.alerts = &alerts;
  assert_int_equal(api_cache_put_message(&cache, KEY_CLUSTER, &cluster.base, 1, &err), 0);
  for (size_t i = 0; i < HISTORY_METRICS; i++)
    figures[i] = 93850000;
  for (int64_t at = START; at <= START + 6 * MINUTE; at += HISTORY_SAMPLE_MS) {
    history_set_time(&h, at);
    history_put(&h, "service/shop/api", 0, figures);
  }
  assert_non_null(strstr(alerts_of(&cache, &h, START + 6 * MINUTE), "has been above 57.2 MiB for 5m; it is 89.5 MiB\n"));
  history_fini(&h);
  api_cache_fini(&cache);
}

static void old_samples_alone_fire_nothing(void **state) {
  (void)state;
  struct api_cache cache = {0};
  struct history h = {0};
  put_cluster(&cache);
  record(&h, START, START + 30 * MINUTE, 300, 50);
  assert_non_null(strstr(alerts_of(&cache, &h, START + 30 * MINUTE), "rule-slow"));

  /* They belong to a deleted service of the same name. */
  put_subjects(&cache, 5);
  assert_string_equal(alerts_of(&cache, &h, START + 30 * MINUTE), "");
  api_cache_del(&cache, KEY_SERVICES "shop/api");
  put_subjects(&cache, 0);

  /* They were loaded after an outage. */
  history_set_time(&h, START + 32 * MINUTE);
  assert_string_equal(alerts_of(&cache, &h, START + 32 * MINUTE), "");

  /* The clock was set back to their time. */
  assert_string_equal(alerts_of(&cache, &h, START + 10 * MINUTE), "");
  record(&h, START + 10 * MINUTE, START + 11 * MINUTE, 300, 50);
  assert_string_equal(alerts_of(&cache, &h, START + 11 * MINUTE), "");
  record(&h, START + 11 * MINUTE, START + 15 * MINUTE, 300, 50);
  assert_non_null(strstr(alerts_of(&cache, &h, START + 15 * MINUTE), "rule-slow"));

  history_fini(&h);
  api_cache_fini(&cache);
}

static void an_alert_outlasts_a_lost_history_but_not_its_node(void **state) {
  (void)state;
  struct api_cache cache = {0};
  struct history h = {.now_ms = START};
  Model__Alert active = MODEL__ALERT__INIT;
  active.id = PB_BORROW("rule-idle.n1");
  put_cluster(&cache);
  assert_int_equal(api_cache_put_message(&cache, KEY_ALERTS "rule-idle.n1", &active.base, 2, NULL), 0);
  assert_non_null(strstr(alerts_of(&cache, &h, START), "rule-idle.n1"));

  record(&h, START, START + 3 * MINUTE, 1, 1);
  api_cache_del(&cache, KEY_NODES "n1");
  assert_string_equal(alerts_of(&cache, &h, START + 3 * MINUTE), "");

  history_fini(&h);
  api_cache_fini(&cache);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_limit_must_be_exceeded_for_the_whole_time), cmocka_unit_test(sizes_have_units),
                                     cmocka_unit_test(old_samples_alone_fire_nothing),
                                     cmocka_unit_test(an_alert_outlasts_a_lost_history_but_not_its_node)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
