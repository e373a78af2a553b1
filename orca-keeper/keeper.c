#include "orca-keeper/keeper.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/list.h"
#include "common/log.h"
#include "orca-keeper/probe_attempt.h"

#define ROLE_INTERVAL_NS (500 * NS_PER_MS)
#define DISCARDS_MAX 3u /* in a row: a keeper that always lags must still find a hung container */
#define LAG_SAMPLE (100 * NS_PER_MS)
#define AGAIN_IN_PAUSE (200 * NS_PER_MS)

/* Whether the agent knows a target's verdict. A change while the verdict is IN_FLIGHT makes it PENDING again. */
enum report_state { ACKED, PENDING, IN_FLIGHT };

struct item;

struct probe_slot { /* one probe of one target; it may be queued or running */
  struct item *item;
  enum keeper_probe_kind kind;
  const Model__Probe *probe; /* NULL: there is none */
  int64_t timeout;
  struct probe_attempt *attempt;
  bool queued;
  int64_t begun; /* the running attempt */
  unsigned discards;
  int64_t lag_before;      /* loop_lag_total() at that time */
  struct loop_timer again; /* repeats an attempt that has failed in a pause */
  struct probe_slot *next;
};

struct item {
  struct keeper *keeper;
  Keeper__Target *wire; /* as the agent sent it */
  struct keeper_target target;
  struct named_probe *named; /* of a role or a check, which has the slot of readiness; NULL: `target` counts */
  struct probe_slot probe_slot[KEEPER_PROBE_KINDS];
  struct loop_timer timer;
  int64_t paused_until; /* the end of its container's last pause; 0: it has had none */
  enum report_state report_state;
  uint64_t list_seen; /* the last full list that contained it */
  struct item *next_in_bucket;
  struct item *prev, *next; /* all of them */
};

struct keeper {
  struct loop *loop;
  struct keeper_config config;
  struct http_client *http;
  struct bus_conn *agent;
  struct item **buckets;
  size_t bucket_count, count;
  struct item *first;
  struct probe_slot *queue, **queue_end;
  unsigned running_attempts;
  struct loop_timer lag_sample; /* the loop notices a stall only while a timer is due */
  uint64_t list_number;
  bool in_full_list; /* between keeper_full_begin() and keeper_full_end() */
};

static uint64_t hash_text(const char *s) {
  uint64_t h = UINT64_C(14695981039346656037);
  for (; *s; s++)
    h = (h ^ (unsigned char)*s) * UINT64_C(1099511628211);
  return h ^ h >> 29;
}

/* ---- the table ---- */

static struct item **bucket_slot(struct keeper *k, const char *instance) {
  struct item **at = &k->buckets[hash_text(instance) & (k->bucket_count - 1)];
  while (*at && strcmp((*at)->wire->instance, instance) != 0)
    at = &(*at)->next_in_bucket;
  return at;
}

static void grow(struct keeper *k) {
  size_t count = k->bucket_count * 2;
  struct item **buckets = xcalloc(count, sizeof(struct item *));
  free(k->buckets);
  k->buckets = buckets;
  k->bucket_count = count;
  for (struct item *i = k->first; i; i = i->next) {
    struct item **at = &buckets[hash_text(i->wire->instance) & (count - 1)];
    i->next_in_bucket = *at;
    *at = i;
  }
}

/* ---- attempts ---- */

static void apply_step(struct item *item, const struct keeper_target_step *step);

static void run_queue(struct keeper *k);
static void enqueue(struct keeper *k, struct probe_slot *p);

static void set_pending(struct item *item) {
  item->report_state = PENDING;
  item->keeper->config.reports_pending(item->keeper->config.arg);
}

static void take_named_result(struct item *item, enum keeper_outcome outcome, const char *reason) {
  struct loop *loop = item->keeper->loop;
  if (named_probe_result(item->named, outcome, reason, loop_now(loop)))
    set_pending(item);
  loop_timer_at(loop, &item->timer, item->named->next_at);
}

static void take_result(struct item *item, enum keeper_probe_kind kind, bool success, const char *reason) {
  struct keeper_target_step step = keeper_target_result(&item->target, kind, success, reason, loop_now(item->keeper->loop));
  if (step.changed) {
    const struct keeper_verdict *v = &item->target.verdict;
    log_debug("verdict", "instance", item->wire->instance, "started", v->started ? "yes" : "no", "ready", v->ready ? "yes" : "no", "live",
              v->live ? "yes" : "no", "reason", *v->reason ? v->reason : NULL);
  }
  apply_step(item, &step);
}

static void skip_result(struct item *item, enum keeper_probe_kind kind, const char *reason) {
  log_debug("probe did not run", "instance", item->wire->instance, "reason", reason);
  struct keeper_target_step step = keeper_target_not_run(&item->target, kind, loop_now(item->keeper->loop));
  apply_step(item, &step);
}

static void on_lag_sample(void *arg) {
  struct keeper *k = arg;
  if (k->running_attempts)
    loop_timer_in(k->loop, &k->lag_sample, LAG_SAMPLE);
}

static void on_again(void *arg) {
  struct probe_slot *p = arg;
  enqueue(p->item->keeper, p);
  run_queue(p->item->keeper);
}

/* The agent times a command, so the keeper's lag has no effect on it. */
static enum keeper_outcome discount_lag(struct probe_slot *p, enum keeper_outcome outcome) {
  int64_t lag = loop_lag_total(p->item->keeper->loop) - p->lag_before;
  bool may_discard = !p->probe->n_exec && p->discards < DISCARDS_MAX;
  enum keeper_outcome counted = may_discard ? keeper_outcome_after_lag(outcome, lag, p->timeout) : outcome;

  if (counted != outcome)
    p->discards++;
  else if (outcome != KEEPER_NO_ANSWER)
    p->discards = 0;
  return counted;
}

static void on_result(void *arg, enum keeper_outcome outcome, const char *reason) {
  struct probe_slot *p = arg;
  struct keeper *k = p->item->keeper;
  p->attempt = NULL;
  k->running_attempts--;
  outcome = discount_lag(p, outcome);

  if (outcome != KEEPER_PASSED && p->item->paused_until && p->begun <= p->item->paused_until)
    loop_timer_in(k->loop, &p->again, AGAIN_IN_PAUSE);
  else if (p->item->named)
    take_named_result(p->item, outcome, reason);
  else if (outcome == KEEPER_NOT_ASKED)
    skip_result(p->item, p->kind, reason);
  else
    take_result(p->item, p->kind, outcome == KEEPER_PASSED, reason);
  run_queue(k);
}

static void start_attempt(struct keeper *k, struct probe_slot *p) {
  const struct probe_attempt_context tools = {k->loop, k->http, k->agent};
  const Keeper__Target *wire = p->item->wire;
  const struct probe_attempt_params what = {p->probe, wire->instance, wire->container_id, PB_STR(wire->address), p->timeout, wire->check != NULL};
  p->begun = loop_now(k->loop);
  p->lag_before = loop_lag_total(k->loop);
  p->again = (struct loop_timer){.cb = on_again, .arg = p};
  p->attempt = probe_attempt_start(&tools, &what, on_result, p);
  k->running_attempts++;
  if (!loop_timer_is_set(&k->lag_sample))
    on_lag_sample(k);
}

static void run_queue(struct keeper *k) {
  while (k->queue && k->running_attempts < KEEPER_MAX_ATTEMPTS) {
    struct probe_slot *p = k->queue;
    k->queue = p->next;
    if (!k->queue)
      k->queue_end = &k->queue;
    p->queued = false;
    start_attempt(k, p);
  }
}

static void enqueue(struct keeper *k, struct probe_slot *p) {
  if (p->queued || p->attempt || loop_timer_is_set(&p->again))
    return;
  p->queued = true;
  p->next = NULL;
  *k->queue_end = p;
  k->queue_end = &p->next;
}

static void unqueue(struct keeper *k, struct probe_slot *p) {
  if (!p->queued)
    return;
  struct probe_slot **at = &k->queue;
  while (*at != p)
    at = &(*at)->next;
  *at = p->next;
  if (!*at)
    k->queue_end = at;
  p->queued = false;
}

static void cancel_attempts(struct item *item) {
  for (int kind = 0; kind < KEEPER_PROBE_KINDS; kind++) {
    struct probe_slot *p = &item->probe_slot[kind];
    unqueue(item->keeper, p);
    loop_timer_cancel(item->keeper->loop, &p->again);
    if (p->attempt) {
      probe_attempt_cancel(p->attempt);
      p->attempt = NULL;
      item->keeper->running_attempts--;
    }
  }
}

/* Carries out the result of a target's step: starts attempts, sets the timer, reports a change. */
static void apply_step(struct item *item, const struct keeper_target_step *step) {
  struct keeper *k = item->keeper;
  for (int kind = 0; kind < KEEPER_PROBE_KINDS; kind++)
    if (step->tries & 1u << kind)
      enqueue(k, &item->probe_slot[kind]);
  if (step->next_at == KEEPER_NEVER)
    loop_timer_cancel(k->loop, &item->timer);
  else
    loop_timer_at(k->loop, &item->timer, step->next_at);
  if (!item->target.verdict.live)
    cancel_attempts(item);
  if (step->changed)
    set_pending(item);
}

static void on_timer(void *arg) {
  struct item *item = arg;
  int64_t now = loop_now(item->keeper->loop);
  if (!item->named) {
    struct keeper_target_step step = keeper_target_time(&item->target, now);
    apply_step(item, &step);
  } else if (named_probe_time(item->named, now)) {
    enqueue(item->keeper, &item->probe_slot[KEEPER_READINESS]);
  } else {
    loop_timer_at(item->keeper->loop, &item->timer, item->named->next_at);
  }
  run_queue(item->keeper);
}

/* ---- targets ---- */

static void item_free(struct item *item) {
  struct keeper *k = item->keeper;
  cancel_attempts(item);
  loop_timer_cancel(k->loop, &item->timer);
  DLIST_REMOVE(k->first, item);
  k->count--;
  pb_free(item->wire);
  free(item->named);
  free(item);
}

static void remove_at(struct item **at) {
  struct item *item = *at;
  *at = item->next_in_bucket;
  item_free(item);
}

void keeper_remove_target(struct keeper *k, const char *instance) {
  struct item **at = bucket_slot(k, instance);
  if (*at)
    remove_at(at);
  run_queue(k);
}

static uint32_t positive(uint32_t value, uint32_t fallback) {
  return value ? value : fallback;
}

/* Defaults as in proto/model.proto; whatever the numbers are, nothing here overflows or spins. */
static struct keeper_probe_rules rules_of(const Model__Probe *probe) {
  uint32_t interval = positive(PB_GET(probe, interval_secs, 10), 1), timeout = positive(PB_GET(probe, timeout_secs, 3), 1);
  return (struct keeper_probe_rules){
      .interval = (int64_t)interval * NS_PER_SEC,
      .timeout = (int64_t)timeout * NS_PER_SEC,
      .initial_delay = (int64_t)PB_GET(probe, initial_delay_secs, 0) * NS_PER_SEC,
      .failure_threshold = positive(PB_GET(probe, failure_threshold, 3), 1),
      .success_threshold = positive(PB_GET(probe, success_threshold, 1), 1),
  };
}

static int64_t age_of(const struct keeper *k, const Keeper__Target *wire) {
  int64_t age = loop_wall(k->loop) - PB_GET(wire, started_ms, 0) * NS_PER_MS;
  if (wire->has_started_ms && age < -KEEPER_FRESH_NS) /* the clock was set back since: it is no new container */
    return KEEPER_FRESH_NS;
  return !wire->has_started_ms || age < 0 ? 0 : age;
}

static void start_named(struct item *item) {
  struct keeper *k = item->keeper;
  const Model__Probe *role = item->wire->role, *probe = role ? role : item->wire->check;
  struct keeper_probe_rules rules = rules_of(probe);
  int64_t now = loop_now(k->loop);
  if (role && !role->has_interval_secs)
    rules.interval = ROLE_INTERVAL_NS;
  item->probe_slot[KEEPER_READINESS] = (struct probe_slot){.item = item, .probe = probe, .timeout = rules.timeout};
  item->named = xmalloc(sizeof *item->named);
  named_probe_begin(item->named, &rules, role && !role->has_failure_threshold, now - age_of(k, item->wire), now);
  item->report_state = ACKED;
  loop_timer_at(k->loop, &item->timer, item->named->next_at);
}

static void start_probing(struct item *item) {
  struct keeper *k = item->keeper;
  const Keeper__Target *wire = item->wire;
  const Model__Probe *probes[KEEPER_PROBE_KINDS] = {
      [KEEPER_STARTUP] = wire->startup, [KEEPER_READINESS] = wire->readiness, [KEEPER_LIVENESS] = wire->liveness};
  struct keeper_probe_rules rules[KEEPER_PROBE_KINDS];
  const struct keeper_probe_rules *given[KEEPER_PROBE_KINDS] = {NULL};
  uint64_t limit_ms = PB_GET(wire, start_limit_ms, 0);
  for (int kind = 0; kind < KEEPER_PROBE_KINDS; kind++) {
    item->probe_slot[kind] = (struct probe_slot){.item = item, .kind = (enum keeper_probe_kind)kind, .probe = probes[kind]};
    if (!probes[kind])
      continue;
    rules[kind] = rules_of(probes[kind]);
    if (kind == KEEPER_LIVENESS)
      rules[kind].start_limit = limit_ms < (uint64_t)(INT64_MAX / NS_PER_MS) ? (int64_t)limit_ms * NS_PER_MS : INT64_MAX;
    if (kind == KEEPER_STARTUP && probes[kind]->passes_after_ms < (uint64_t)(INT64_MAX / NS_PER_MS))
      rules[kind].passes_after = (int64_t)probes[kind]->passes_after_ms * NS_PER_MS;
    given[kind] = &rules[kind];
    item->probe_slot[kind].timeout = rules[kind].timeout;
  }
  int64_t now = loop_now(k->loop);
  uint64_t seed = hash_text(wire->instance) ^ hash_text(PB_STR(wire->container_id)) >> 1;
  struct keeper_target_step step = keeper_target_begin(&item->target, given, now - age_of(k, wire), !k->in_full_list, seed, now);
  item->report_state = ACKED;
  apply_step(item, &step);
}

int keeper_set_target(struct keeper *k, const Keeper__Target *target, struct err *err) {
  if (!target->instance || !*target->instance)
    return err_set(err, ERR_INVALID, "a probe target has no instance");
  if (target->has_started_ms && (target->started_ms < 0 || target->started_ms > INT64_MAX / NS_PER_MS))
    return err_set(err, ERR_INVALID, "%.120s: invalid start time", target->instance);
  struct item **at = bucket_slot(k, target->instance), *item = *at;
  if (item && pb_equal(&item->wire->base, &target->base)) {
    item->list_seen = k->list_number;
    return 0;
  }
  if (!item && k->count >= KEEPER_MAX_TARGETS)
    return err_set(err, ERR_BUSY, "%.120s: more than %u targets", target->instance, KEEPER_MAX_TARGETS);
  Keeper__Target *wire = (Keeper__Target *)pb_clone(&target->base);
  if (item) {
    cancel_attempts(item);
    loop_timer_cancel(k->loop, &item->timer);
    pb_free(item->wire);
    free(item->named);
    item->named = NULL;
  } else {
    item = xcalloc(1, sizeof *item);
    item->keeper = k;
    item->timer = (struct loop_timer){.cb = on_timer, .arg = item};
    *at = item;
    DLIST_PUSH(k->first, item);
    k->count++;
  }
  item->wire = wire;
  item->list_seen = k->list_number;
  if (wire->role || wire->check)
    start_named(item);
  else
    start_probing(item);
  if (k->count > k->bucket_count)
    grow(k);
  return 0;
}

void keeper_note_pause(struct keeper *k, const Keeper__Pause *pause) {
  int64_t ms = pause->at_most_ms < UINT32_MAX ? (int64_t)pause->at_most_ms : UINT32_MAX;
  for (struct item *i = k->first; i; i = i->next)
    if (strcmp(PB_STR(i->wire->container_id), PB_STR(pause->container_id)) == 0)
      i->paused_until = loop_now(k->loop) + ms * NS_PER_MS;
}

void keeper_full_begin(struct keeper *k) {
  k->list_number++;
  k->in_full_list = true;
}

void keeper_full_end(struct keeper *k) {
  k->in_full_list = false;
  for (size_t b = 0; b < k->bucket_count; b++)
    for (struct item **at = &k->buckets[b]; *at;)
      if ((*at)->list_seen != k->list_number)
        remove_at(at);
      else
        at = &(*at)->next_in_bucket;
  /* The agent may have dropped verdicts that arrived before it knew these containers. */
  for (struct item *i = k->first; i; i = i->next)
    if (i->named ? i->named->opinion != KEEPER_UNDECIDED : i->target.verdict.known)
      i->report_state = PENDING;
  k->config.reports_pending(k->config.arg);
  run_queue(k);
}

size_t keeper_count(const struct keeper *k) {
  return k->count;
}

void keeper_set_agent(struct keeper *k, struct bus_conn *agent) {
  k->agent = agent;
}

/* ---- verdicts ---- */

size_t keeper_take_reports(struct keeper *k, struct keeper_report *out, size_t max) {
  size_t n = 0;
  for (struct item *i = k->first; i && n < max; i = i->next)
    if (i->report_state == PENDING) {
      i->report_state = IN_FLIGHT;
      out[n++] = (struct keeper_report){i->wire->instance, PB_STR(i->wire->container_id), PB_GET(i->wire, started_ms, 0), &i->target.verdict,
                                        i->named,          i->wire->last_absence_ms};
    }
  return n;
}

void keeper_reports_acked(struct keeper *k) {
  for (struct item *i = k->first; i; i = i->next)
    if (i->report_state == IN_FLIGHT)
      i->report_state = ACKED;
}

void keeper_reports_lost(struct keeper *k) {
  for (struct item *i = k->first; i; i = i->next)
    if (i->report_state == IN_FLIGHT)
      i->report_state = PENDING;
}

/* ---- */

struct keeper *keeper_new(struct loop *loop, const struct keeper_config *config) {
  struct keeper *k = xmalloc(sizeof *k);
  *k = (struct keeper){.loop = loop, .config = *config, .http = http_client_new(loop), .queue_end = &k->queue, .bucket_count = 64};
  k->lag_sample = (struct loop_timer){.cb = on_lag_sample, .arg = k};
  k->buckets = xcalloc(k->bucket_count, sizeof(struct item *));
  return k;
}

void keeper_free(struct keeper *k) {
  if (!k)
    return;
  while (k->first)
    item_free(k->first);
  loop_timer_cancel(k->loop, &k->lag_sample);
  http_client_free(k->http);
  free(k->buckets);
  free(k);
}
