#include "orca-keeper/probe.h"

#include <stdckdint.h>

#include "common/loop.h"

/* Offsets of the early attempts from `base`. */
static const int64_t early_at[] = {20 * NS_PER_MS, 50 * NS_PER_MS, 100 * NS_PER_MS, 200 * NS_PER_MS, 500 * NS_PER_MS};
#define EARLY (sizeof early_at / sizeof *early_at)
#define DOUBLINGS 7u /* 500 ms doubled so often is a minute */
#define EVERY_SECOND 30u
#define EVERY_OTHER_SECOND 285u /* until ten minutes */

enum keeper_outcome keeper_outcome_after_lag(enum keeper_outcome outcome, int64_t lag, int64_t timeout) {
  return outcome == KEEPER_NO_ANSWER && lag > timeout / 3 ? KEEPER_NOT_ASKED : outcome;
}

static bool waits_for_success(const struct keeper_probe *p) {
  if (p->kind == KEEPER_LIVENESS)
    return p->rules.start_limit && !p->has_passed; /* failures count only after the first success: find it early */
  return !p->was_satisfied;
}

/* Returns the time of the first regular attempt at or after `at`. */
static int64_t on_grid(const struct keeper_probe *p, int64_t at) {
  int64_t interval = p->rules.interval, past = (at - p->phase) % interval;
  if (past < 0)
    past += interval;
  return past ? at + interval - past : at;
}

/* KEEPER_NEVER: there are no more. */
static int64_t next_early(const struct keeper_probe *p) {
  if (p->early < EARLY)
    return p->base + early_at[p->early];
  int64_t n = p->early - (int64_t)EARLY + 1;
  if (p->kind == KEEPER_LIVENESS)
    return n <= DOUBLINGS ? p->base + (early_at[EARLY - 1] << n) : KEEPER_NEVER;
  return n <= EVERY_SECOND + EVERY_OTHER_SECOND ? p->base + (n <= EVERY_SECOND ? n : 2 * n - EVERY_SECOND) * NS_PER_SEC : KEEPER_NEVER;
}

static void schedule_next(struct keeper_probe *p, int64_t now) {
  /* When a result arrives late (a timeout longer than the interval), skip the attempts missed meanwhile. */
  int64_t regular = on_grid(p, now + 1 > p->regular_from ? now + 1 : p->regular_from);
  p->next_at = regular;
  p->regular = true;
  while (waits_for_success(p) && next_early(p) <= now)
    p->early++;
  int64_t early = waits_for_success(p) ? next_early(p) : KEEPER_NEVER;
  if (p->passes_at > now && p->passes_at < early)
    early = p->passes_at;
  if (early < regular) {
    p->next_at = early;
    p->regular = false;
  }
}

void keeper_probe_begin(struct keeper_probe *p, enum keeper_probe_kind kind, const struct keeper_probe_rules *rules, int64_t started, uint64_t seed,
                        int64_t now) {
  *p = (struct keeper_probe){.rules = *rules, .kind = kind};
  p->opinion = kind == KEEPER_LIVENESS ? KEEPER_PASSES : KEEPER_UNDECIDED;
  /* Spread the probes of one instance as well. */
  uint64_t mixed = (seed + (uint64_t)kind) * UINT64_C(0x9E3779B97F4A7C15);
  p->phase = (int64_t)((mixed >> 1) % (uint64_t)rules->interval);
  int64_t due = started + rules->initial_delay;
  p->base = due > now ? due : now;
  if (ckd_add(&p->counts_from, started, rules->start_limit))
    p->counts_from = INT64_MAX;
  if (!rules->passes_after || ckd_add(&p->passes_at, started, rules->passes_after))
    p->passes_at = KEEPER_NEVER;
  if (!waits_for_success(p)) {
    p->next_at = on_grid(p, p->base);
    p->regular = true;
  } else {
    /* Failures count from the start: the first attempt, then one per interval. */
    p->regular_from = p->base + rules->interval;

    /* Many servers listen before Docker reports their start, and a failed readiness probe restarts nothing. */
    bool at_once = kind == KEEPER_READINESS || (rules->initial_delay > 0 && due > now);
    p->next_at = p->base + (at_once ? 0 : early_at[0]);
  }
}

static struct keeper_probe_step succeeded(struct keeper_probe *p, int64_t now) {
  struct keeper_probe_step step = {0};
  p->failures = 0;
  p->has_passed = true;
  if (p->successes < p->rules.success_threshold)
    p->successes++;
  if (p->opinion != KEEPER_PASSES && p->successes >= p->rules.success_threshold) {
    p->opinion = KEEPER_PASSES;
    p->was_satisfied = true;
    step.changed = true;
  }
  if (p->kind == KEEPER_STARTUP && p->opinion == KEEPER_PASSES) {
    p->state = KEEPER_PROBE_OVER;
    p->next_at = KEEPER_NEVER;
    return step;
  }
  if (step.changed)
    p->regular_from = now;
  schedule_next(p, now);
  return step;
}

static struct keeper_probe_step failed(struct keeper_probe *p, int64_t now) {
  struct keeper_probe_step step = {0};
  p->successes = 0;
  step.counted = (p->regular || p->failures == 0) && (p->has_passed || now >= p->counts_from);
  if (step.counted) {
    if (p->failures < p->rules.failure_threshold)
      p->failures++;
    if (p->opinion != KEEPER_FAILS && p->failures >= p->rules.failure_threshold) {
      p->opinion = KEEPER_FAILS;
      step.changed = true;
    }
  }
  schedule_next(p, now);
  return step;
}

struct keeper_probe_step keeper_probe_step(struct keeper_probe *p, enum keeper_probe_event event, int64_t now) {
  struct keeper_probe_step nothing = {0};
  switch (event) {
  case KEEPER_PROBE_TIME:
    if (p->state != KEEPER_PROBE_WAITING || now < p->next_at)
      return nothing;
    p->state = KEEPER_PROBE_TRYING;
    p->next_at = KEEPER_NEVER;
    return (struct keeper_probe_step){.try_now = true};
  case KEEPER_PROBE_SUCCESS:
  case KEEPER_PROBE_FAILURE:
    if (p->state != KEEPER_PROBE_TRYING)
      return nothing;
    p->state = KEEPER_PROBE_WAITING;
    return event == KEEPER_PROBE_SUCCESS || now >= p->passes_at ? succeeded(p, now) : failed(p, now);
  case KEEPER_PROBE_NOT_RUN:
    if (p->state != KEEPER_PROBE_TRYING)
      return nothing;
    p->state = KEEPER_PROBE_WAITING;
    schedule_next(p, now);
    return nothing;
  }
  return nothing;
}
