#include "orca-apiserver/alerts/alerts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/alerts/alert_conditions.h"
#include "orca-apiserver/alerts/alert_rules.h"
#include "orca-apiserver/alerts/diagnosis.h"
#include "orca-apiserver/alerts/notifier.h"
#include "orca-apiserver/backup/backups.h"

#define EVERY (5 * NS_PER_SEC)
#define START_MS INT64_C(30000) /* after a start, agents and proxies come back first */
#define RETRY_MS INT64_C(60000)
#define RETRY_MAX_MS INT64_C(3600000)
#define CONDITIONS_MAX 1000u

struct alerts {
  struct api *api;
  struct loop_timer timer;
  struct notifier notifier;
  struct diagnosis diagnosis;
  char id[ALERT_ID_MAX]; /* whose message is being sent */
  enum notifier_state state;
  alerts_sent_fn *tested;
  void *tested_arg;
  bool storing, closing;
};

struct round { /* compares the records with what is wrong now */
  struct alerts *alerts;
  struct storec_txn *txn;
  struct api_smap seen; /* ids of conditions */
  size_t changes;
};

/* ---- records ---- */

static void on_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct alerts *a = arg;
  (void)succeeded; /* else a record has changed meanwhile, and the next round sees it */
  (void)revision;
  a->storing = false;
  if (a->closing)
    free(a);
  else if (err)
    log_warn("alerts were not stored", "error", err->msg);
}

static void commit(struct alerts *a, struct storec_txn *txn) {
  a->storing = true;
  a->api->commit(a->api->commit_arg, txn, on_stored, a);
}

static const Model__Alert *record_of(const struct api_cache *cache, const char *id, char key[KEY_MAX], uint64_t *mod) {
  key_named(key, KEY_ALERTS, id);
  const struct api_object *object = api_cache_object(cache, API_ALERTS, key);
  *mod = object ? object->mod : 0;
  return object ? (const Model__Alert *)(const void *)object->msg : NULL;
}

static void put(struct round *r, const char *key, uint64_t mod, const Model__Alert *alert) {
  storec_if_mod_revision(r->txn, key, mod);
  if (alert)
    storec_put_message(r->txn, key, &alert->base, 0);
  else
    storec_delete(r->txn, key);
  r->changes++;
}

static void on_condition(void *arg, const struct alert_condition *c) {
  struct round *r = arg;
  char key[KEY_MAX];
  uint64_t mod;
  void **slot = r->seen.count < CONDITIONS_MAX ? api_smap_slot(&r->seen, c->id) : NULL;
  if (!slot)
    return;
  *slot = r;
  const Model__Alert *old = record_of(&r->alerts->api->cache, c->id, key, &mod);
  if (old && !PB_GET(old, ended_ms, 0))
    return;
  static const Model__Alert none = MODEL__ALERT__INIT;
  Model__Alert alert = old ? *old : none; /* an end that was not told yet is none */
  alert.has_ended_ms = 0;
  if (!old) {
    alert.id = (char *)(uintptr_t)c->id;
    alert.project = *c->project ? (char *)(uintptr_t)c->project : NULL;
    alert.text = (char *)(uintptr_t)c->text;
    PB_SET(&alert, since_ms, api_now_ms(r->alerts->api));
    PB_SET(&alert, next_try_ms, alert.since_ms + c->delay_ms);
  }
  put(r, key, mod, &alert);
}

/* What is no longer wrong: its end is told to those who were told of its beginning. */
static void end_old(struct round *r) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&r->alerts->api->cache, API_ALERTS, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Alert *old = API_MSG(&all[i], Model__Alert);
    if (PB_GET(old, ended_ms, 0) || api_smap_get(&r->seen, PB_STR(old->id)))
      continue;
    Model__Alert alert = *old;
    PB_SET(&alert, ended_ms, api_now_ms(r->alerts->api));
    PB_SET(&alert, next_try_ms, 0);
    PB_SET(&alert, failures, 0);
    put(r, all[i].key, ((const struct api_object *)all[i].value)->mod, old->told_ms && !*PB_STR(old->silenced_by) ? &alert : NULL);
  }
}

static void keep(void *value) {
  (void)value;
}

/* Returns whether records have to change first. */
static bool update_records(struct alerts *a) {
  struct round r = {.alerts = a, .txn = storec_txn_new()};
  if (!r.txn)
    return true;
  alert_conditions(&a->api->cache, &a->api->stats, api_now_ms(a->api), on_condition, &r);
  alert_rules(&a->api->cache, a->api->history, api_now_ms(a->api), on_condition, &r);
  end_old(&r);
  api_smap_clear(&r.seen, keep);
  if (r.changes)
    commit(a, r.txn);
  else
    storec_txn_free(r.txn);
  return r.changes;
}

/* ---- messages ---- */

static void on_sent(void *arg, const char *error) {
  struct alerts *a = arg;
  char key[KEY_MAX], text[400];
  uint64_t mod;
  const Model__Alert *old = record_of(&a->api->cache, a->id, key, &mod);
  struct storec_txn *txn = old && !a->storing ? storec_txn_new() : NULL;
  int64_t now = api_now_ms(a->api);
  if (*error)
    log_warn("an alert was not sent to everyone", "id", a->id, "error", error);
  if (!txn)
    return; /* it is sent again */
  Model__Alert alert = *old;
  snprintf(text, sizeof text, "%s", error);
  alert.error = *text ? text : NULL;
  if (*error) {
    PB_SET(&alert, failures, old->failures + 1);
    int64_t wait = RETRY_MS << (old->failures < 6 ? old->failures : 6);
    PB_SET(&alert, next_try_ms, now + (wait < RETRY_MAX_MS ? wait : RETRY_MAX_MS));
  } else {
    PB_SET(&alert, told_ms, now);
    PB_SET(&alert, failures, 0);
  }
  storec_if_mod_revision(txn, key, mod);
  if (!*error && a->state == NOTIFY_ENDED)
    storec_delete(txn, key);
  else
    storec_put_message(txn, key, &alert.base, 0);
  commit(a, txn);
}

static void send_next(struct alerts *a) {
  size_t count;
  struct err err;
  const struct api_smap_entry *all = api_cache_all(&a->api->cache, API_ALERTS, &count);
  for (size_t i = 0; i < count && notifier_has_targets(a->api) && !a->notifier.running; i++) {
    const Model__Alert *alert = API_MSG(&all[i], Model__Alert);
    bool ended = PB_GET(alert, ended_ms, 0);
    int64_t due = PB_GET(alert, next_try_ms, 0), now = api_now_ms(a->api);
    if (*PB_STR(alert->silenced_by) || (!ended && alert->told_ms) || due > now)
      continue;
    if (!ended && diagnosis_is_missing(&a->diagnosis, alert) && now < due + DIAGNOSIS_WAIT_MS)
      continue;
    snprintf(a->id, sizeof a->id, "%s", PB_STR(alert->id));
    a->state = ended ? NOTIFY_ENDED : NOTIFY_BEGUN;
    if (notifier_send(&a->notifier, alert, a->state, on_sent, a, &err) < 0)
      on_sent(a, err.msg);
    return;
  }
}

/* ---- diagnoses ---- */

/* Returns whether a record has to change first. */
static bool store_diagnosis(struct alerts *a) {
  struct diagnosis *d = &a->diagnosis;
  char key[KEY_MAX];
  uint64_t mod;
  const Model__Alert *old = record_of(&a->api->cache, d->id, key, &mod);
  struct storec_txn *txn = old ? storec_txn_new() : NULL;
  if (txn) {
    Model__Alert alert = *old;
    alert.diagnosis = d->text[0] ? d->text : NULL;
    PB_SET(&alert, diagnosed_ms, api_now_ms(a->api));
    storec_if_mod_revision(txn, key, mod);
    storec_put_message(txn, key, &alert.base, 0);
    commit(a, txn);
  }
  diagnosis_taken(d);
  return txn != NULL;
}

static void diagnose_next(struct alerts *a) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&a->api->cache, API_ALERTS, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Alert *alert = API_MSG(&all[i], Model__Alert);
    if (diagnosis_is_missing(&a->diagnosis, alert) && PB_GET(alert, next_try_ms, 0) <= api_now_ms(a->api)) {
      diagnosis_start(&a->diagnosis, alert);
      return;
    }
  }
}

static void on_timer(void *arg) {
  struct alerts *a = arg;
  loop_timer_in(a->api->loop, &a->timer, EVERY);
  bool works = a->api->store_connected && a->api->gateway && api_leads(a->api) && api_now_ms(a->api) > a->api->started_ms + START_MS;
  if (!works || a->storing || a->notifier.running || update_records(a) || (a->diagnosis.over && store_diagnosis(a)))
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

int alerts_test(struct alerts *a, alerts_sent_fn *done, void *arg, struct err *err) {
  char id[] = "test", text[] = "this is a test of orca's alerts";
  Model__Alert alert = MODEL__ALERT__INIT;
  if (!notifier_has_targets(a->api))
    return err_set(err, ERR_UNPROCESSABLE, "nobody is named: set webhook or email under [observability.alerts] in cluster.toml, and deploy it");
  if (a->notifier.running)
    return err_set(err, ERR_BUSY, "a message is being sent: try again in a moment");
  alert.id = id;
  alert.text = text;
  PB_SET(&alert, since_ms, api_now_ms(a->api));
  a->tested = done;
  a->tested_arg = arg;
  return notifier_send(&a->notifier, &alert, NOTIFY_TEST, on_tested, a, err);
}

struct alerts *alerts_open(struct api *api, struct err *err) {
  struct alerts *a = calloc(1, sizeof *a);
  if (!a) {
    err_set(err, ERR_MEMORY, "no memory for alerts");
    return NULL;
  }
  a->api = api;
  a->timer = (struct loop_timer){.cb = on_timer, .arg = a};
  notifier_init(&a->notifier, api);
  diagnosis_init(&a->diagnosis, api);
  loop_timer_in(api->loop, &a->timer, EVERY);
  return a;
}

void alerts_close(struct alerts *a) {
  if (!a)
    return;
  a->closing = true;
  loop_timer_cancel(a->api->loop, &a->timer);
  notifier_fini(&a->notifier);
  diagnosis_fini(&a->diagnosis);
  if (a->tested)
    on_tested(a, "the apiserver ends");
  if (!a->storing) /* else on_stored() frees it */
    free(a);
}
