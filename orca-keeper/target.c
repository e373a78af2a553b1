#include "orca-keeper/target.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/mutant.h"

#define REASONS_MAX 4u /* reports of a new reason while it is not ready */
#define SPREAD_NS INT64_C(500000000)

static const char *keeper_probe_name(enum keeper_probe_kind kind) {
  return kind == KEEPER_STARTUP ? "startup" : kind == KEEPER_READINESS ? "readiness" : "liveness";
}

static void activate(struct keeper_target *t, enum keeper_probe_kind kind, int64_t now) {
  if (!t->has[kind] || t->active[kind])
    return;
  t->active[kind] = true;
  keeper_probe_begin(&t->probes[kind], kind, &t->rules[kind], t->started, t->seed, now);
}

static enum keeper_probe_opinion opinion_of(const struct keeper_target *t, enum keeper_probe_kind kind) {
  if (!t->has[kind])
    return KEEPER_PASSES;
  return t->active[kind] ? t->probes[kind].opinion : KEEPER_UNDECIDED;
}

/* Computes the verdict from the probes' opinions; the caller sets the reason. Returns whether a known verdict has changed. */
static bool update_verdict(struct keeper_target *t, int64_t now) {
  struct keeper_verdict *v = &t->verdict;
  struct keeper_verdict before = *v;
  enum keeper_probe_opinion startup = opinion_of(t, KEEPER_STARTUP);
  v->started = startup == KEEPER_PASSES || MUTANT(READY_UNPROBED);
  if (v->started) {
    activate(t, KEEPER_READINESS, now);
    activate(t, KEEPER_LIVENESS, now);
  }
  enum keeper_probe_opinion readiness = opinion_of(t, KEEPER_READINESS);
  bool liveness_failed = t->active[KEEPER_LIVENESS] && t->probes[KEEPER_LIVENESS].opinion == KEEPER_FAILS;
  v->live = startup != KEEPER_FAILS && !liveness_failed;
  v->ready = v->started && v->live && readiness == KEEPER_PASSES;
  v->known = t->fresh || !v->live || (v->started && readiness != KEEPER_UNDECIDED);
  if (v->ready && v->live && (!before.ready || !before.known))
    v->reason[0] = 0;
  return v->known && (!before.known || v->started != before.started || v->ready != before.ready || v->live != before.live);
}

static struct keeper_target_step make_step(struct keeper_target *t, bool changed, unsigned tries) {
  struct keeper_target_step step = {.changed = changed, .tries = tries, .next_at = KEEPER_NEVER};
  if (!t->verdict.live)
    return step; /* the container will be restarted as a new target */
  for (int k = 0; k < KEEPER_PROBE_KINDS; k++)
    if (t->active[k] && t->probes[k].next_at < step.next_at)
      step.next_at = t->probes[k].next_at;
  return step;
}

struct keeper_target_step keeper_target_begin(struct keeper_target *t, const struct keeper_probe_rules *const rules[KEEPER_PROBE_KINDS],
                                              int64_t started, bool is_new, uint64_t seed, int64_t now) {
  *t = (struct keeper_target){.started = started, .seed = seed};
  t->fresh = (is_new && now - started < KEEPER_FRESH_NS) || MUTANT(DOUBT_ALL);
  t->verdict.live = true;
  t->verdict.known = t->fresh;
  for (int k = 0; k < KEEPER_PROBE_KINDS; k++)
    if (rules[k]) {
      t->has[k] = true;
      t->rules[k] = *rules[k];
    }
  /* After a restart of the keeper all targets arrive at once: spread their first attempts. */
  int64_t first = t->fresh ? now : now + (int64_t)(seed % (uint64_t)SPREAD_NS);
  activate(t, KEEPER_STARTUP, first);
  bool changed = update_verdict(t, first);
  return make_step(t, changed, 0);
}

struct keeper_target_step keeper_target_time(struct keeper_target *t, int64_t now) {
  unsigned tries = 0;
  for (int k = 0; k < KEEPER_PROBE_KINDS && t->verdict.live; k++)
    if (t->active[k] && keeper_probe_step(&t->probes[k], KEEPER_PROBE_TIME, now).try_now)
      tries |= 1u << k;
  return make_step(t, false, tries);
}

struct keeper_target_step keeper_target_not_run(struct keeper_target *t, enum keeper_probe_kind kind, int64_t now) {
  if (t->active[kind] && t->verdict.live)
    keeper_probe_step(&t->probes[kind], KEEPER_PROBE_NOT_RUN, now);
  return make_step(t, false, 0);
}

struct keeper_target_step keeper_target_result(struct keeper_target *t, enum keeper_probe_kind kind, bool success, const char *reason, int64_t now) {
  if (!t->active[kind] || !t->verdict.live)
    return make_step(t, false, 0);
  char reason_before[sizeof t->verdict.reason];
  memcpy(reason_before, t->verdict.reason, sizeof reason_before);
  struct keeper_probe_step step = keeper_probe_step(&t->probes[kind], success ? KEEPER_PROBE_SUCCESS : KEEPER_PROBE_FAILURE, now);
  /* Do not report the first failure of a new container: it is often not ready yet. */
  bool worth_reporting = step.counted && (t->probes[kind].opinion == KEEPER_FAILS || t->probes[kind].failures > 1);
  if (!success && worth_reporting) {
    snprintf(t->verdict.reason, sizeof t->verdict.reason, "%s: %.220s", keeper_probe_name(kind), reason);
    pb_make_utf8(t->verdict.reason);
  }
  bool changed = update_verdict(t, now);

  /* A slow starter first refuses connections, and only later shows why it is not ready. A reason that keeps changing must not flood the store. */
  bool has_new_reason = !success && t->verdict.known && !t->verdict.ready && strcmp(reason_before, t->verdict.reason) != 0;
  if (t->verdict.ready)
    t->reasons_reported = 0;
  if (has_new_reason && t->reasons_reported < REASONS_MAX) {
    t->reasons_reported++;
    changed = true;
  }
  return make_step(t, changed, 0);
}
