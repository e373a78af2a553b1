/* A day of metrics: places, averages, gaps, limits. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "orca-apiserver/controllers/history/otlp_format.h"
#include "orca-apiserver/state/history.h"

#define START (INT64_C(1000000) * HISTORY_COARSE_MS)
#define HOUR INT64_C(3600000)

static void put(struct history *h, int64_t now, double value) {
  const double values[HISTORY_METRICS] = {value, NAN, NAN, NAN, NAN, NAN, 2e12};
  history_advance(h, now);
  history_put(h, "node/n1", values);
}

static void near(double value, double expected) {
  if (fabs(value - expected) > fabs(expected) * 0.004)
    fail_msg("%g is not %g", value, expected);
}

static void an_hour_is_fine_and_a_day_is_coarse(void **state) {
  (void)state;
  struct history h = {.fine = 0};
  int64_t now = START;
  for (unsigned i = 0; i < 2 * HISTORY_FINE; i++, now += HISTORY_FINE_MS)
    put(&h, now, i);
  now -= HISTORY_FINE_MS;
  const void *thing = api_smap_get(&h.things, "node/n1");
  struct history_range range = history_range(&h, now - HOUR);
  assert_false(range.coarse);
  assert_int_equal(range.count, HISTORY_FINE);
  near(history_value(thing, 0, &range, 0), HISTORY_FINE);
  near(history_value(thing, 0, &range, range.count - 1), 2 * HISTORY_FINE - 1);
  near(history_value(thing, 6, &range, 5), 2e12);
  assert_true(isnan(history_value(thing, 1, &range, 0)));
  range = history_range(&h, now - 2 * HOUR);
  assert_true(range.coarse);
  assert_int_equal(history_interval_ms(&range), HISTORY_COARSE_MS);
  assert_int_equal(range.count, 25);
  assert_true(isnan(history_value(thing, 0, &range, 0))); /* before the start */
  near(history_value(thing, 0, &range, 1), 9.5);          /* of 0 to 19 */
  history_fini(&h);
}

static void gaps_stay_unknown_and_what_is_gone_is_forgotten(void **state) {
  (void)state;
  struct history h = {.fine = 0};
  put(&h, START, 1);
  put(&h, START + 3 * HISTORY_FINE_MS, 2);
  const void *thing = api_smap_get(&h.things, "node/n1");
  struct history_range range = history_range(&h, START);
  assert_int_equal(range.count, 4);
  near(history_value(thing, 0, &range, 0), 1);
  assert_true(isnan(history_value(thing, 0, &range, 1)));
  near(history_value(thing, 0, &range, 3), 2);
  history_advance(&h, START - HOUR); /* the clock was set back */
  assert_int_equal(history_range(&h, START).count, 4);
  history_advance(&h, START + 23 * HOUR);
  assert_int_equal(h.things.count, 1);
  history_advance(&h, START + 25 * HOUR);
  assert_int_equal(h.things.count, 0);
  history_fini(&h);
}

static void memory_is_bounded(void **state) {
  (void)state;
  struct history h = {.fine = 0};
  const double values[HISTORY_METRICS] = {1};
  char key[40];
  history_advance(&h, START);
  for (unsigned i = 0; i < HISTORY_THINGS_MAX + 10; i++) {
    snprintf(key, sizeof key, "service/shop/s%u", i);
    history_put(&h, key, values);
  }
  assert_int_equal(h.things.count, HISTORY_THINGS_MAX);
  assert_int_equal((HISTORY_FINE + HISTORY_COARSE) * sizeof(uint16_t), 1056);
  history_fini(&h);
}

static void the_newest_values_are_exported(void **state) {
  (void)state;
  struct history h = {.fine = 0};
  struct buf body = BUF_INIT(1 << 20);
  const double values[HISTORY_METRICS] = {0.5, NAN, NAN, NAN, NAN, NAN, NAN};
  history_advance(&h, START);
  history_put(&h, "node/n1", values);
  history_put(&h, "service/shop/web", values);
  otlp_format_metrics(&h, "prod", START, &body);
  json_t *json = json_loads(buf_str(&body), JSON_REJECT_DUPLICATES, NULL), *metric;
  size_t i, points = 0;
  assert_non_null(json);
  const json_t *resource = json_array_get(json_object_get(json, "resourceMetrics"), 0);
  json_array_foreach(json_object_get(json_array_get(json_object_get(resource, "scopeMetrics"), 0), "metrics"), i, metric) {
    const json_t *list = json_object_get(json_object_get(metric, "gauge"), "dataPoints");
    points += json_array_size(list);
    if (json_array_size(list))
      assert_true(json_number_value(json_object_get(json_array_get(list, 0), "asDouble")) == 0.5);
  }
  assert_int_equal(points, 2);
  assert_non_null(strstr(buf_str(&body), "{\"key\":\"service.name\",\"value\":{\"stringValue\":\"web\"}}"));
  json_decref(json);
  buf_free(&body);
  history_fini(&h);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(an_hour_is_fine_and_a_day_is_coarse),
                                     cmocka_unit_test(gaps_stay_unknown_and_what_is_gone_is_forgotten), cmocka_unit_test(memory_is_bounded),
                                     cmocka_unit_test(the_newest_values_are_exported)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
