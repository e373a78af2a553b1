#include "orca-apiserver/controllers/scaling/autoscale.h"

#include <math.h>
#include <stdio.h>

#include "common/bus/pb.h"

#define COOLDOWN_MS 60000
#define SETTLE_MS INT64_C(15000) /* latency falls only once the new instances have their part of the requests */
#define LOW 0.5                  /* of the target: an instance may go */
#define REMAINING 0.8            /* of the target: more than this must not fall to each of the remaining ones */
#define FACTOR_MAX 10.0          /* of one step */

/* Higher values are errors of measurement. */
static const double absurd[AUTOSCALE_FIGURES] = {
    [AUTOSCALE_CPU] = 1000, [AUTOSCALE_NODE_CPU] = 200, [AUTOSCALE_MEMORY] = 200, [AUTOSCALE_RPS] = 1e9, [AUTOSCALE_LATENCY] = 1e8};

static void describe(enum autoscale_figure which, double value, uint32_t target, char reason[AUTOSCALE_REASON]) {
  switch (which) {
  case AUTOSCALE_CPU:
    snprintf(reason, AUTOSCALE_REASON, "cpu at %.0f%% of the limit, above %u%%", value, target);
    return;
  case AUTOSCALE_NODE_CPU:
    snprintf(reason, AUTOSCALE_REASON, "node cpu at %.0f%%, above %u%%", value, target);
    return;
  case AUTOSCALE_MEMORY:
    snprintf(reason, AUTOSCALE_REASON, "memory at %.0f%% of the limit, above %u%%", value, target);
    return;
  case AUTOSCALE_RPS:
    snprintf(reason, AUTOSCALE_REASON, "%.0f requests/s per instance, above %u", value, target);
    return;
  case AUTOSCALE_LATENCY:
    snprintf(reason, AUTOSCALE_REASON, "p95 latency at %.0f ms, above %u ms", value, target);
    return;
  case AUTOSCALE_FIGURES:
    return;
  }
}

static uint32_t target_of(const Model__ScaleRules *r, enum autoscale_figure which) {
  const uint32_t targets[AUTOSCALE_FIGURES] = {[AUTOSCALE_CPU] = PB_GET(r, cpu_percent, 0),
                                               [AUTOSCALE_NODE_CPU] = PB_GET(r, cpu_node_percent, 0),
                                               [AUTOSCALE_MEMORY] = PB_GET(r, memory_percent, 0),
                                               [AUTOSCALE_RPS] = PB_GET(r, rps, 0),
                                               [AUTOSCALE_LATENCY] = PB_GET(r, latency_ms, 0)};
  return targets[which];
}

static bool is_known(enum autoscale_figure which, double value) {
  return isfinite(value) && value >= 0 && value <= absurd[which];
}

/* How many instances the load needs by this figure. */
static uint32_t needed(const struct autoscale_input *in, enum autoscale_figure which, double ratio, const struct autoscale_memory *memory,
                       int64_t now) {
  if (which == AUTOSCALE_LATENCY) { /* not proportional to the load: at most twice as many */
    if (now < memory->grown_ms + SETTLE_MS)
      return 0;
    return (uint32_t)ceil(in->current * (ratio < 2 ? ratio : 2));
  }
  return (uint32_t)ceil(in->measured * (ratio < FACTOR_MAX ? ratio : FACTOR_MAX));
}

static uint32_t grow(const struct autoscale_input *in, const struct autoscale_memory *memory, int64_t now, char reason[AUTOSCALE_REASON]) {
  uint32_t want = in->current;
  for (enum autoscale_figure i = 0; i < AUTOSCALE_FIGURES && in->measured; i++) {
    uint32_t target = target_of(in->rules, i);
    if (!target || !is_known(i, in->figures[i]) || in->figures[i] <= target)
      continue;
    uint32_t need = needed(in, i, in->figures[i] / target, memory, now);
    if (need <= want)
      continue;
    want = need;
    describe(i, in->figures[i], target, reason);
  }
  return want;
}

/* Whether one instance less would do, by every figure. */
static bool is_low(const struct autoscale_input *in) {
  if (!in->measured || in->measured < in->current)
    return false;
  for (enum autoscale_figure i = 0; i < AUTOSCALE_FIGURES; i++) {
    uint32_t target = target_of(in->rules, i);
    if (!target)
      continue;
    if (!is_known(i, in->figures[i]) || in->figures[i] >= LOW * target)
      return false;
    if (i != AUTOSCALE_LATENCY && in->current > 1 && in->figures[i] * in->current / (in->current - 1) > REMAINING * target)
      return false;
  }
  return true;
}

static uint32_t shrink(const struct autoscale_input *in, struct autoscale_memory *memory, int64_t now, char reason[AUTOSCALE_REASON]) {
  int64_t cooldown = (int64_t)PB_GET(in->rules, cooldown_ms, COOLDOWN_MS);
  if (!is_low(in)) {
    memory->low_since_ms = 0;
    return in->current;
  }
  if (!memory->low_since_ms)
    memory->low_since_ms = now;
  if (now < memory->low_since_ms + cooldown || in->current <= (in->min ? in->min : 1))
    return in->current;
  memory->low_since_ms = now;
  snprintf(reason, AUTOSCALE_REASON, "all metrics have been below half their targets for %lld s", (long long)(cooldown / 1000));
  return in->current - 1;
}

/* The last instance ends when no request came for the cooldown. */
static bool may_sleep(const struct autoscale_input *in, const struct autoscale_memory *memory, int64_t now) {
  int64_t cooldown = (int64_t)PB_GET(in->rules, cooldown_ms, COOLDOWN_MS);
  int64_t since = in->last_request_ms > memory->grown_ms ? in->last_request_ms : memory->grown_ms;
  return in->min == 0 && PB_GET(in->rules, wake, false) && in->current == 1 && in->measured && in->requests_known && !in->waiting && since &&
         now >= since + cooldown;
}

uint32_t autoscale_decide(const struct autoscale_input *in, struct autoscale_memory *memory, int64_t now, char reason[AUTOSCALE_REASON]) {
  uint32_t max = PB_GET(in->rules, max, in->current), min = in->min < max ? in->min : max, want = in->current;
  reason[0] = 0;
  if (!memory->grown_ms)
    memory->grown_ms = now; /* this master counts requests from now on */
  if (want < min) {
    want = min;
    snprintf(reason, AUTOSCALE_REASON, "the minimum is %u", min);
  } else if (want > max) {
    want = max;
    snprintf(reason, AUTOSCALE_REASON, "the maximum is %u", max);
  } else if (want == 0) {
    want = in->waiting ? 1 : 0;
    snprintf(reason, AUTOSCALE_REASON, "a request is waiting for an instance");
  } else if (may_sleep(in, memory, now)) {
    want = 0;
    snprintf(reason, AUTOSCALE_REASON, "no requests during the cooldown period");
  } else {
    want = grow(in, memory, now, reason);
    want = want > max ? max : want;
    if (want == in->current)
      want = shrink(in, memory, now, reason);
  }
  if (want > in->current) {
    memory->grown_ms = now;
    memory->low_since_ms = 0;
  }
  return want;
}
