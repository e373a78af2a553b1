/* Tells an outside monitor that the masters work: [observability.alerts] heartbeat.
 *
 * Each one follows a write to the store that succeeds only while this master's scheduler leads. So none is sent without a quorum, a leading
 * scheduler and an open gateway, whatever the cache still says. Threads: the loop's. */
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/controllers/alerts/notifier.h"
#include "orca-apiserver/controllers/table.h"

#define EVERY (250 * NS_PER_MS)
#define IDLE_EVERY (2 * NS_PER_SEC)
#define DEFAULT_INTERVAL_MS UINT64_C(30000)
#define RETRY_MS INT64_C(10000)
#define GRACE_MS INT64_C(25000) /* more than a request to the monitor may take */

struct heartbeat {
  struct controller controller;
  const struct controller_context *ctx;
  struct notifier notifier;
  bool beginning;  /* the try is being stored */
  bool has_result; /* and it is not stored yet */
};

static const Model__Heartbeat *record(const struct heartbeat *h, uint64_t *mod) {
  static const Model__Heartbeat none = MODEL__HEARTBEAT__INIT;
  const Model__Heartbeat *stored = api_record_at(h->ctx->cache, API_HEARTBEAT, KEY_HEARTBEAT, mod);
  return stored ? stored : &none;
}

static void store_result(struct heartbeat *h) {
  uint64_t mod;
  Model__Heartbeat beat = *record(h, &mod);
  char *error = h->notifier.error;
  if (*error && strcmp(error, PB_STR(beat.error)) != 0)
    log_warn("failed to send the heartbeat", "error", error);
  beat.error = *error ? error : NULL;
  if (!*error)
    PB_SET(&beat, sent_ms, controller_now_ms(h->ctx));
  struct storec_txn *txn = storec_txn_new();
  api_put_at(txn, KEY_HEARTBEAT, mod, &beat.base);
  h->has_result = false; /* if it is lost, the next one counts */
  controller_commit(&h->controller, txn);
}

static void on_sent(void *arg, const char *error) {
  struct heartbeat *h = arg;
  (void)error;
  h->has_result = true;
  controller_run_in(&h->controller, 0);
}

static void on_stored(void *arg, bool succeeded, const struct err *err) {
  struct heartbeat *h = arg;
  if (h->beginning && succeeded)
    notifier_send_heartbeat(&h->notifier, on_sent, h);
  else if (err)
    controller_run_in(&h->controller, IDLE_EVERY);
  h->beginning = false;
}

static int64_t interval_ms(const Model__AlertTargets *settings) {
  return (int64_t)PB_GET(settings, heartbeat_interval_ms, DEFAULT_INTERVAL_MS);
}

/* Changed settings are tried at once, and so is one after the clock was set back. */
static bool is_due(const struct heartbeat *h, const Model__AlertTargets *settings) {
  uint64_t mod, settings_mod;
  const Model__Heartbeat *beat = record(h, &mod);
  int64_t passed = controller_now_ms(h->ctx) - beat->tried_ms;
  (void)api_cache_cluster(h->ctx->cache, &settings_mod);
  return settings_mod > mod || passed < 0 || passed >= interval_ms(settings) || (*PB_STR(beat->error) && passed >= RETRY_MS);
}

static void begin_try(struct heartbeat *h, const Model__AlertTargets *settings) {
  uint64_t mod, leader_mod;
  Model__Heartbeat beat = *record(h, &mod);
  struct storec_txn *txn = storec_txn_new();
  PB_SET(&beat, tried_ms, controller_now_ms(h->ctx));
  PB_SET(&beat, overdue_ms, beat.tried_ms + interval_ms(settings) + GRACE_MS);
  (void)api_record_at(h->ctx->cache, API_LEADER, KEY_SCHEDULER_LEADER, &leader_mod);
  storec_if_mod_revision(txn, KEY_SCHEDULER_LEADER, leader_mod);
  api_put_at(txn, KEY_HEARTBEAT, mod, &beat.base);
  h->beginning = true;
  controller_commit(&h->controller, txn);
}

static void remove_record(struct heartbeat *h) {
  uint64_t mod;
  if (!api_record_at(h->ctx->cache, API_HEARTBEAT, KEY_HEARTBEAT, &mod))
    return;
  struct storec_txn *txn = storec_txn_new();
  api_put_at(txn, KEY_HEARTBEAT, mod, NULL);
  controller_commit(&h->controller, txn);
}

static void on_timer(void *arg) {
  struct heartbeat *h = arg;
  const struct controller_context *ctx = h->ctx;
  const Model__AlertTargets *settings = api_settings(ctx->cache)->alerts;
  bool enabled = settings && *PB_STR(settings->heartbeat);
  controller_run_in(&h->controller, enabled ? EVERY : IDLE_EVERY);
  if (h->controller.storing || h->notifier.running || !ctx->store->is_connected(ctx->host) || ctx->cache->revision < h->controller.revision)
    return;
  if (h->has_result)
    store_result(h);
  else if (!enabled && controller_leads(ctx))
    remove_record(h);
  else if (enabled && controller_leads(ctx) && ctx->nodes->can_connect(ctx->host) && is_due(h, settings))
    begin_try(h, settings);
}

static void start(void *arg) {
  struct heartbeat *h = arg;
  h->ctx = h->notifier.ctx = h->controller.ctx;
  controller_run_in(&h->controller, IDLE_EVERY);
}

static void stop(void *arg) {
  struct heartbeat *h = arg;
  notifier_fini(&h->notifier);
}

const struct controller_ops heartbeat_controller = {
    .size = sizeof(struct heartbeat),
    .start = start,
    .run = on_timer,
    .stored = on_stored,
    .stop = stop,
    .not_stored = "heartbeat skipped: the store is not accepting writes",
};
