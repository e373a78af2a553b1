#include "orca-apiserver/controllers/scaling/canary_judge.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/bus/pb.h"

#define ERRORS_MILLI 1000 /* 1 % */
#define AFTER_MS 600000
#define FAILURES_MIN 3u /* fewer may be chance */

static double failed_percent(const struct api_totals *t) {
  return t->requests ? 100.0 * (double)(t->errors_5xx + t->failed) / (double)t->requests : 0;
}

enum canary_verdict canary_judge(const Model__CanaryAnalysis *rules, const struct api_totals *canary, const struct api_totals *stable,
                                 int64_t elapsed_ms, char reason[CANARY_REASON]) {
  double limit = PB_GET(rules, errors_milli, ERRORS_MILLI) / 1000.0, errors = failed_percent(canary), old = failed_percent(stable);
  uint64_t p95_ms = PB_GET(rules, p95_ms, 0);
  reason[0] = 0;
  if (canary->requests < CANARY_REQUESTS_MIN) {
    snprintf(reason, CANARY_REASON, "%" PRIu64 " of %u requests required for analysis", canary->requests, CANARY_REQUESTS_MIN);
    return CANARY_WAITS;
  }
  /* An old revision that fails as often shows that the cause is elsewhere. */
  if (canary->errors_5xx + canary->failed >= FAILURES_MIN && errors > limit && errors > 2 * old) {
    snprintf(reason, CANARY_REASON, "%.1f%% of its %" PRIu64 " requests failed, above %g%% (previous revision: %.1f%%)", errors, canary->requests,
             limit, old);
    return CANARY_BAD;
  }
  int64_t after = (int64_t)PB_GET(rules, after_ms, AFTER_MS);
  int64_t p95 = api_stats_quantile(canary->latency, 0.95), p95_old = api_stats_quantile(stable->latency, 0.95);
  /* Buckets double in size: only a difference of more than one is sure. Slow first requests are left out by waiting for half of the time. */
  if (p95_ms && elapsed_ms >= after / 2 && p95 / 1000 > (int64_t)p95_ms && p95 > 2 * p95_old) {
    snprintf(reason, CANARY_REASON, "p95 latency is %" PRId64 " ms, above %" PRIu64 " ms; %" PRId64 " ms for the previous revision", p95 / 1000,
             p95_ms, p95_old < 0 ? 0 : p95_old / 1000);
    return CANARY_BAD;
  }
  return elapsed_ms >= after ? CANARY_GOOD : CANARY_WAITS;
}
