#include "orca-keeper/named_probe.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"

void named_probe_begin(struct named_probe *p, const struct keeper_probe_rules *rules, bool believes_refusals, int64_t started, int64_t now) {
  int64_t due = started + rules->initial_delay;
  *p = (struct named_probe){.rules = *rules, .believes_refusals = believes_refusals, .next_at = due > now ? due : now};
}

bool named_probe_time(struct named_probe *p, int64_t now) {
  if (now < p->next_at)
    return false;
  p->next_at = KEEPER_NEVER;
  p->tried_at = now;
  return true;
}

static void count_success(struct named_probe *p) {
  p->failures = 0;
  p->successes += p->successes < p->rules.success_threshold;
  if (p->successes < p->rules.success_threshold)
    return;
  p->opinion = KEEPER_PASSES;
  p->reason[0] = 0;
}

static void count_failure(struct named_probe *p, enum keeper_outcome outcome, const char *reason) {
  p->successes = 0;
  p->failures += p->failures < p->rules.failure_threshold;
  if (p->failures < p->rules.failure_threshold && !(p->believes_refusals && outcome == KEEPER_REFUSED))
    return;
  p->opinion = KEEPER_FAILS;
  snprintf(p->reason, sizeof p->reason, "%s", reason);
  pb_make_utf8(p->reason);
}

bool named_probe_result(struct named_probe *p, enum keeper_outcome outcome, const char *reason, int64_t now) {
  const struct named_probe before = *p;
  if (p->next_at != KEEPER_NEVER)
    return false;
  p->next_at = p->tried_at + p->rules.interval > now ? p->tried_at + p->rules.interval : now;
  if (outcome == KEEPER_NOT_ASKED)
    return false;
  p->answered_at = now;
  if (outcome == KEEPER_PASSED)
    count_success(p);
  else
    count_failure(p, outcome, reason);
  bool changed = p->opinion != before.opinion || strcmp(p->reason, before.reason) != 0;
  if (p->opinion == KEEPER_UNDECIDED || (!changed && now - p->reported_at < NAMED_PROBE_REPEAT))
    return false;
  p->reported_at = now;
  return true;
}
