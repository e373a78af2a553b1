#include "orca-apiserver/controllers/alerts/alerts.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/controllers/alerts/alert_conditions.h"
#include "orca-apiserver/controllers/alerts/alert_rules.h"
#include "orca-apiserver/controllers/alerts/diagnosis.h"
#include "orca-apiserver/controllers/alerts/notifier.h"
#include "orca-apiserver/controllers/history/recorder.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/notice_queue.h"

#define EVERY (5 * NS_PER_SEC)
#define START_MS INT64_C(30000) /* after a start, agents and proxies come back first */
#define CONDITIONS_MAX 4000u
/* Rounds between updates of an alert's text. A round that writes sends nothing, so a text that always changes must leave rounds free. */
#define UNSENT_TEXT_ROUNDS 2u
#define TEXT_ROUNDS 6u

struct alerts {
  struct controller controller;
  const struct controller_context *ctx;
  struct notifier notifier, tester;
  struct diagnosis diagnosis;
  char id[ALERT_ID_MAX]; /* whose message is being sent */
  enum notifier_state state;
  bool has_result; /* of that message, and it is not stored yet */
  unsigned rounds;
  alerts_sent_fn *tested;
  void *tested_arg;
};

struct round { /* compares the records with what is wrong now */
  struct alerts *alerts;
  struct storec_txn *txn;
  struct api_smap seen; /* ids of conditions */
};

/* ---- records ---- */

/* The cause of an active alert can change, for example from a pending instance to a crash. */
static void update_text(struct round *r, const Model__Alert *old, uint64_t mod, const char *text) {
  bool is_unsent = !old->told_ms && notifier_has_targets(r->alerts->ctx);
  if (r->alerts->rounds % (is_unsent ? UNSENT_TEXT_ROUNDS : TEXT_ROUNDS) != 0 || strcmp(PB_STR(old->text), text) == 0)
    return;

  Model__Alert alert = *old; /* shares its parts */
  alert.text = PB_BORROW(text);
  api_put(r->txn, API_ALERTS, old->id, mod, &alert.base);
}

static void on_condition(void *arg, const struct alert_condition *c) {
  struct round *r = arg;
  uint64_t mod;
  if (r->seen.count >= CONDITIONS_MAX || api_smap_get(&r->seen, c->id))
    return;
  *api_smap_slot(&r->seen, c->id) = r;
  const Model__Alert *old = api_record(r->alerts->ctx->cache, API_ALERTS, c->id, &mod);
  if (old && !PB_GET(old, ended_ms, 0)) {
    update_text(r, old, mod, c->text);
    return;
  }
  static const Model__Alert none = MODEL__ALERT__INIT;
  Model__Alert alert = old ? *old : none; /* an end that was not told yet is none */
  alert.has_ended_ms = 0;
  if (alert.n_delivered) /* unless some receivers have heard of it */
    PB_SET(&alert, told_ms, 0);
  alert.n_delivered = 0;
  alert.text = PB_BORROW(c->text);
  if (!old) {
    alert.id = PB_BORROW(c->id);
    alert.project = *c->project ? PB_BORROW(c->project) : NULL;
    PB_SET(&alert, since_ms, controller_now_ms(r->alerts->ctx));
    PB_SET(&alert, next_try_ms, alert.since_ms + c->delay_ms);
  }
  api_put(r->txn, API_ALERTS, c->id, mod, &alert.base);
}

/* What is no longer wrong: its end is told to those who were told of its beginning. */
static void end_old(struct round *r) {
  struct api_records all = api_records(r->alerts->ctx->cache, API_ALERTS);
  for (const Model__Alert *old; (old = api_next(&all));) {
    if (PB_GET(old, ended_ms, 0) || api_smap_get(&r->seen, PB_STR(old->id)))
      continue;
    Model__Alert alert = *old;
    PB_SET(&alert, ended_ms, controller_now_ms(r->alerts->ctx));
    PB_SET(&alert, next_try_ms, 0);
    PB_SET(&alert, failures, 0);
    alert.n_delivered = 0;
    api_put_at(r->txn, all.key, all.mod, (old->told_ms || old->n_delivered) && !*PB_STR(old->silenced_by) ? &alert.base : NULL);
  }
}

/* Returns whether records have to change first. */
static bool update_records(struct alerts *a) {
  struct round r = {.alerts = a, .txn = storec_txn_new()};
  alert_expiries(a->ctx->cache, a->ctx->ca_expires_ms(a->ctx->host), controller_now_ms(a->ctx), on_condition, &r);
  alert_conditions(a->ctx->cache, a->ctx->stats, controller_now_ms(a->ctx), on_condition, &r);
  alert_rules(a->ctx->cache, recorder_history(a->controller.set), controller_now_ms(a->ctx), on_condition, &r);
  end_old(&r);
  a->rounds++;
  api_smap_clear(&r.seen, NULL);
  bool changes = storec_txn_ops(r.txn);
  if (changes)
    controller_commit(&a->controller, r.txn);
  else
    storec_txn_free(r.txn);
  return changes;
}

/* ---- messages ---- */

/* Repeated until it succeeds: a lost result would send the message again. */
static void store_result(struct alerts *a) {
  struct notifier *n = &a->notifier;
  uint64_t mod;
  const Model__Alert *old = api_record(a->ctx->cache, API_ALERTS, a->id, &mod);
  int64_t now = controller_now_ms(a->ctx);
  if (!old || !PB_GET(old, ended_ms, 0) != (a->state == NOTIFY_BEGUN)) { /* another master has gone on */
    a->has_result = false;
    return;
  }
  Model__Alert alert = *old;
  alert.error = *n->error ? n->error : NULL;
  alert.delivered = n->delivered;
  alert.n_delivered = *n->error ? n->delivered_count : 0;
  PB_SET(&alert, failures, *n->error ? old->failures + 1 : 0);
  if (*n->error)
    PB_SET(&alert, next_try_ms, now + notice_retry_ms(alert.failures));
  else
    PB_SET(&alert, told_ms, now);
  struct storec_txn *txn = storec_txn_new();
  api_put(txn, API_ALERTS, a->id, mod, !*n->error && a->state == NOTIFY_ENDED ? NULL : &alert.base);
  controller_commit(&a->controller, txn);
}

static void on_sent(void *arg, const char *error) {
  struct alerts *a = arg;
  if (*error)
    log_warn("failed to send an alert to some notification channels", "id", a->id, "error", error);
  a->has_result = true;
  store_result(a);
}

static void on_stored(void *arg, bool succeeded, const struct err *err) {
  struct alerts *a = arg;
  (void)err;
  a->has_result &= !succeeded;
}

static void send_next(struct alerts *a) {
  struct api_records all = api_records(a->ctx->cache, API_ALERTS);
  for (const Model__Alert *alert; notifier_has_targets(a->ctx) && (alert = api_next(&all));) {
    bool ended = PB_GET(alert, ended_ms, 0);
    int64_t due = PB_GET(alert, next_try_ms, 0), now = controller_now_ms(a->ctx);
    if (*PB_STR(alert->silenced_by) || (!ended && alert->told_ms) || due > now)
      continue;
    if (!ended && diagnosis_is_missing(&a->diagnosis, alert) && now < due + DIAGNOSIS_WAIT_MS)
      continue;
    snprintf(a->id, sizeof a->id, "%s", PB_STR(alert->id));
    a->state = ended ? NOTIFY_ENDED : NOTIFY_BEGUN;
    const struct notifier_message message = {.state = a->state,
                                             .id = alert->id,
                                             .text = alert->text,
                                             .diagnosis = alert->diagnosis,
                                             .since_ms = alert->since_ms,
                                             .delivered = alert->delivered,
                                             .delivered_count = alert->n_delivered};
    notifier_send(&a->notifier, &message, on_sent, a);
    return;
  }
}

/* ---- diagnoses ---- */

/* Returns whether a record has to change first. */
static bool store_diagnosis(struct alerts *a) {
  struct diagnosis *d = &a->diagnosis;
  uint64_t mod;
  const Model__Alert *old = api_record(a->ctx->cache, API_ALERTS, d->id, &mod);
  struct storec_txn *txn = old ? storec_txn_new() : NULL;
  if (txn) {
    Model__Alert alert = *old;
    alert.diagnosis = d->text[0] ? d->text : NULL;
    PB_SET(&alert, diagnosed_ms, controller_now_ms(a->ctx));
    api_put(txn, API_ALERTS, d->id, mod, &alert.base);
    controller_commit(&a->controller, txn);
  }
  diagnosis_taken(d);
  return txn != NULL;
}

static void diagnose_next(struct alerts *a) {
  struct api_records all = api_records(a->ctx->cache, API_ALERTS);
  for (const Model__Alert *alert; (alert = api_next(&all));) {
    if (diagnosis_is_missing(&a->diagnosis, alert) && PB_GET(alert, next_try_ms, 0) <= controller_now_ms(a->ctx)) {
      diagnosis_start(&a->diagnosis, alert);
      return;
    }
  }
}

static void on_timer(void *arg) {
  struct alerts *a = arg;
  controller_run_in(&a->controller, EVERY);
  bool works = a->ctx->store->is_connected(a->ctx->host) && a->ctx->nodes->can_connect(a->ctx->host) && controller_leads(a->ctx) &&
               controller_now_ms(a->ctx) > a->ctx->started_ms + START_MS;
  if (a->controller.storing || a->notifier.running || a->ctx->cache->revision < a->controller.revision)
    return;
  if (a->has_result && a->ctx->store->is_connected(a->ctx->host))
    store_result(a);
  if (!works || a->has_result || a->controller.storing || update_records(a) || (a->diagnosis.over && store_diagnosis(a)))
    return;
  diagnose_next(a);
  send_next(a);
}

/* ---- tests ---- */

static void on_tested(void *arg, const char *error) {
  struct alerts *a = arg;
  alerts_sent_fn *done = a->tested;
  a->tested = NULL;
  done(a->tested_arg, error);
}

int alerts_test(const struct controller_set *set, alerts_sent_fn *done, void *arg, struct err *err) {
  struct alerts *a = controllers_find(set, &alerts_controller);
  if (!a)
    return err_set(err, ERR_UNAVAILABLE, "this API server does not send alerts");
  if (!notifier_has_targets(a->ctx))
    return err_set(
        err, ERR_UNPROCESSABLE,
        "no notification channels are configured: set webhook, email or apprise under [observability.alerts] in cluster.toml, then deploy");
  if (a->tester.running)
    return err_set(err, ERR_BUSY, "a test message is being sent: try again in a moment");
  const struct notifier_message message = {
      .state = NOTIFY_TEST, .id = "test", .text = "this is a test of orca's alerts", .since_ms = controller_now_ms(a->ctx)};
  notifier_send(&a->tester, &message, on_tested, a);
  a->tested = done;
  a->tested_arg = arg;
  return 0;
}

static void stop(void *arg) {
  struct alerts *a = arg;
  notifier_fini(&a->notifier);
  notifier_fini(&a->tester);
  conversation_free(a->diagnosis.conversation);
  if (a->tested)
    on_tested(a, "the API server is shutting down");
}

static void start(void *arg) {
  struct alerts *a = arg;
  a->ctx = a->notifier.ctx = a->tester.ctx = a->diagnosis.ctx = a->controller.ctx;
  controller_run_in(&a->controller, EVERY);
}

const struct controller_ops alerts_controller = {
    .size = sizeof(struct alerts),
    .start = start,
    .run = on_timer,
    .stored = on_stored,
    .stop = stop,
    .not_stored = "failed to store alerts",
};
