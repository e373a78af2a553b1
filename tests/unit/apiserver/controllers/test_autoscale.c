/* How many instances a service has under a load, and when a canary is promoted or withdrawn. */
#include "tests/unit/apiserver/world.h"

#include <math.h>

#include "orca-apiserver/controllers/scaling/autoscale.h"
#include "orca-apiserver/controllers/scaling/canary_judge.h"
#include "orca-apiserver/controllers/scaling/scale_schedule.h"

#define SECOND INT64_C(1000)

static Model__ScaleRules rules_for(uint32_t min, uint32_t max, uint32_t rps) {
  Model__ScaleRules r = MODEL__SCALE_RULES__INIT;
  PB_SET(&r, min, min);
  PB_SET(&r, max, max);
  PB_SET(&r, rps, rps);
  return r;
}

struct service {
  Model__ScaleRules rules;
  struct autoscale_memory memory;
  uint32_t count, changes;
  int64_t now, last_request_ms;
  char reason[AUTOSCALE_REASON];
};

/* One second under a load in requests per second; new instances are ready at once. rps < 0: the figure is missing. */
static void second(struct service *s, double rps) {
  struct autoscale_input in = {.rules = &s->rules,
                               .min = s->rules.min,
                               .current = s->count,
                               .measured = s->count,
                               .figures = {-1, -1, -1, -1, -1},
                               .requests_known = rps >= 0,
                               .last_request_ms = rps > 0 ? s->now : s->last_request_ms};
  s->last_request_ms = in.last_request_ms;
  in.waiting = s->count == 0 && rps > 0;
  if (s->count && rps >= 0)
    in.figures[AUTOSCALE_RPS] = rps / s->count;
  uint32_t wanted = autoscale_decide(&in, &s->memory, s->now, s->reason);
  s->changes += wanted != s->count;
  s->count = wanted;
  s->now += SECOND;
}

static void follows_a_load(void **state) {
  (void)state;
  struct service s = {.rules = rules_for(2, 10, 100), .count = 2, .now = T0};
  second(&s, 150);
  assert_int_equal(s.count, 2);
  second(&s, 1500); /* a burst */
  assert_int_equal(s.count, 10);
  assert_string_equal(s.reason, "750 requests/s per instance, above 100");
  for (int i = 0; i < 50; i++)
    second(&s, 1500);
  assert_int_equal(s.count, 10);
  for (int i = 0; i < 59; i++)
    second(&s, 100);
  assert_int_equal(s.count, 10); /* not before the cooldown */
  s.changes = 0;
  for (int i = 0; i < 1200; i++)
    second(&s, 100);
  assert_int_equal(s.count, 2);
  assert_int_equal(s.changes, 8); /* one by one, and never back */
}

static void stays_at_a_steady_load(void **state) {
  (void)state;
  double rps = 10;
  for (int load = 0; load < 80; load++) {
    rps *= load ? 1.07 : 1;
    struct service s = {.rules = rules_for(1, 30, 100), .count = 15, .now = T0};
    for (int i = 0; i < 2000; i++)
      second(&s, rps);
    s.changes = 0;
    for (int i = 0; i < 1000; i++)
      second(&s, rps);
    assert_int_equal(s.changes, 0);
  }
}

static void ignores_missing_and_absurd_figures(void **state) {
  (void)state;
  const double wrong[] = {-1, NAN, INFINITY, 1e30};
  for (size_t i = 0; i < 4; i++) {
    struct service s = {.rules = rules_for(0, 10, 100), .count = 4, .now = T0};
    PB_SET(&s.rules, wake, true);
    for (int k = 0; k < 500; k++)
      second(&s, wrong[i]);
    assert_int_equal(s.count, 4);
  }
}

static void sleeps_and_wakes(void **state) {
  (void)state;
  struct service s = {.rules = rules_for(0, 3, 100), .count = 1, .now = T0};
  PB_SET(&s.rules, wake, true);
  PB_SET(&s.rules, cooldown_ms, 30000);
  second(&s, 5);
  for (int i = 0; i < 29; i++)
    second(&s, 0);
  assert_int_equal(s.count, 1);
  second(&s, 0);
  second(&s, 0);
  assert_int_equal(s.count, 0);
  for (int i = 0; i < 100; i++)
    second(&s, 0);
  assert_int_equal(s.count, 0);
  second(&s, 1);
  assert_int_equal(s.count, 1);
  assert_string_equal(s.reason, "a request is waiting for an instance");
}

static void follows_a_schedule(void **state) {
  (void)state;
  char morning[] = "0 0 8 * * *", evening[] = "0 0 20 * * *";
  Model__ScaleSchedule a = MODEL__SCALE_SCHEDULE__INIT, b = a, *list[] = {&a, &b};
  Model__ScaleRules r = rules_for(1, 9, 100);
  a.cron = morning;
  PB_SET(&a, min, 4);
  b.cron = evening;
  PB_SET(&b, min, 2);
  r.schedule = list;
  r.n_schedule = 2;
  int64_t until, midnight = INT64_C(1767225600) * SECOND; /* 2026-01-01 */
  assert_int_equal(scale_schedule_min(&r, midnight + 9 * 3600 * SECOND, &until), 4);
  assert_int_equal(until, midnight + 20 * 3600 * SECOND);
  assert_int_equal(scale_schedule_min(&r, midnight + 21 * 3600 * SECOND, &until), 2);
  assert_int_equal(scale_schedule_min(&r, midnight + 7 * 3600 * SECOND, &until), 2);
  r.n_schedule = 0;
  assert_int_equal(scale_schedule_min(&r, midnight, &until), 1);
}

static struct api_totals answers(uint64_t requests, uint64_t errors, unsigned bucket) {
  struct api_totals t = {.requests = requests, .errors_5xx = errors};
  t.latency[bucket] = requests;
  return t;
}

static void judges_canaries(void **state) {
  (void)state;
  char reason[CANARY_REASON];
  Model__CanaryAnalysis rules = MODEL__CANARY_ANALYSIS__INIT;
  PB_SET(&rules, p95_ms, 50);
  PB_SET(&rules, after_ms, 60000);
  struct api_totals none = {0}, few = answers(10, 10, 5), good = answers(1000, 5, 5), bad = answers(100, 9, 5), slow = answers(1000, 0, 14);
  struct api_totals old = answers(5000, 10, 5), old_bad = answers(5000, 500, 5), old_slow = answers(5000, 0, 14);
  assert_int_equal(canary_judge(&rules, &none, &old, 600000, reason), CANARY_WAITS);
  assert_int_equal(canary_judge(&rules, &few, &old, 600000, reason), CANARY_WAITS);
  assert_int_equal(canary_judge(&rules, &good, &old, 59000, reason), CANARY_WAITS);
  assert_int_equal(canary_judge(&rules, &good, &old, 60000, reason), CANARY_GOOD);
  assert_int_equal(canary_judge(&rules, &bad, &old, 1000, reason), CANARY_BAD);
  assert_string_equal(reason, "9.0% of its 100 requests failed, above 1% (previous revision: 0.2%)");
  assert_int_equal(canary_judge(&rules, &bad, &old_bad, 1000, reason), CANARY_WAITS); /* the cause is elsewhere */
  assert_int_equal(canary_judge(&rules, &slow, &old, 30000, reason), CANARY_BAD);
  assert_int_equal(canary_judge(&rules, &slow, &old_slow, 60000, reason), CANARY_GOOD);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(follows_a_load),   cmocka_unit_test(stays_at_a_steady_load), cmocka_unit_test(ignores_missing_and_absurd_figures),
      cmocka_unit_test(sleeps_and_wakes), cmocka_unit_test(follows_a_schedule),     cmocka_unit_test(judges_canaries),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
