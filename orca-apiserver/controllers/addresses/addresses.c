/* Gives each service its address (address_plan.h). Until then its name leads to its instances. Threads: the loop's. */
#include <stdio.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "common/overlay/overlay.h"
#include "orca-apiserver/controllers/addresses/address_plan.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/records.h"

#define AFTER_ERROR NS_PER_SEC

struct addresses {
  struct controller controller;
  bool exhausted; /* the log has said so */
};

static void store(struct addresses *a, const struct address_plan *plan) {
  struct storec_txn *txn = storec_txn_new();
  char key[KEY_MAX];
  api_put_at(txn, KEY_ADDRESS_POOL, plan->pool_mod, &plan->pool.base);
  for (size_t i = 0; i < plan->count; i++) {
    Model__ServiceAddress record = MODEL__SERVICE_ADDRESS__INIT;
    PB_SET(&record, index, plan->changes[i].index);
    snprintf(key, sizeof key, KEY_ADDRESSES "%s", plan->changes[i].service);
    if (record.index)
      storec_put_message(txn, key, &record.base, 0);
    else
      storec_delete(txn, key);
  }
  controller_commit(&a->controller, txn);
}

static void run(void *arg) {
  struct addresses *a = arg;
  const struct controller_context *ctx = a->controller.ctx;
  struct address_plan plan;
  if (a->controller.storing || !ctx->store->is_connected(ctx->host) || ctx->cache->revision < a->controller.revision)
    return;
  if (!controller_leads(ctx) && api_record_at(ctx->cache, API_ADDRESS_POOL, KEY_ADDRESS_POOL, NULL)) /* the pool is to be there before a deploy */
    return;
  if (address_plan_make(ctx->cache, ctx->config->local_dns, ctx->started_ms, &plan))
    store(a, &plan);
  if (plan.exhausted && !a->exhausted)
    log_warn("service IP addresses are exhausted: additional service names resolve directly to their instances", "most",
             log_u64(OVERLAY_SERVICES - 1));
  a->exhausted = plan.exhausted;
}

static void run_now(void *arg) {
  controller_run_in(arg, 0);
}

static bool changes_names(const Model__Service *old, const Model__Service *now) {
  return !old || !now || old->revision != now->revision || old->replicas < now->replicas;
}

static void changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  (void)key;
  bool comes_or_goes = kind == API_SERVICES ? changes_names((const void *)old, (const void *)now) : kind == API_REMOVED && (!old || !now);
  if (comes_or_goes || kind == API_ADDRESS_POOL || kind == API_CLUSTER || kind == API_NODES || kind == API_LEADER)
    run_now(arg);
}

/* After a conflict, the other master's change of the pool may have arrived already, or is still to come. */
static void stored(void *arg, bool succeeded, const struct err *err) {
  if (!err)
    controller_run_in(arg, succeeded ? 0 : AFTER_ERROR / 10);
}

const struct controller_ops addresses_controller = {
    .size = sizeof(struct addresses),
    .start = run_now,
    .run = run,
    .stored = stored,
    .changed = changed,
    .synced = run_now,
    .not_stored = "failed to store service IP addresses",
    .after_error = AFTER_ERROR,
};
