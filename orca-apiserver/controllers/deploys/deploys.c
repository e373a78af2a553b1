/* Follows deploys to their ends by deploy_round.h, as soon as something changes, and forgets old records.
 *
 * The master whose scheduler leads does it. Another one does what has been left undone for a while: the leader's apiserver may be down, or of an
 * earlier release. Threads: the loop's. */
#include "orca-apiserver/controllers/deploys/deploy_round.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/deploy_records.h"

#define EVERY NS_PER_SEC
#define IDLE (3600 * NS_PER_SEC)
#define LEFT_UNDONE (2 * NS_PER_SEC)
#define PER_SERVICE (50 * NS_PER_US) /* a round looks at all of them, so large deploys get fewer rounds */

struct deploys {
  struct controller controller;
  struct deploy_memory memory;
  int64_t undone_since; /* of the loop's clock; 0: the last round had nothing to store */
};

static bool is_our_turn(struct deploys *d) {
  const struct controller_context *ctx = d->controller.ctx;
  if (!d->undone_since)
    d->undone_since = loop_now(ctx->loop);
  return controller_leads(ctx) || loop_now(ctx->loop) - d->undone_since >= LEFT_UNDONE;
}

static void run(void *arg) {
  struct deploys *d = arg;
  const struct controller_context *ctx = d->controller.ctx;
  if (d->controller.storing || !ctx->store->is_connected(ctx->host) || ctx->cache->revision < d->controller.revision) {
    controller_run_in(&d->controller, EVERY);
    return;
  }
  struct storec_txn *txn = storec_txn_new();
  deploy_round(ctx->writer, ctx->keyring, ctx->stats, &d->memory, controller_monotonic_ms(ctx), txn);
  if (!storec_txn_ops(txn))
    deploys_forget_old(ctx->cache, controller_now_ms(ctx), txn);
  controller_run_in(&d->controller, d->memory.followed || storec_txn_ops(txn) ? EVERY : IDLE);
  if (!storec_txn_ops(txn))
    d->undone_since = 0;
  if (storec_txn_ops(txn) && is_our_turn(d))
    controller_commit(&d->controller, txn);
  else
    storec_txn_free(txn);
}

/* After a conflict, the change that caused it may have come while the transaction was open. */
static void on_stored(void *arg, bool succeeded, const struct err *err) {
  struct deploys *d = arg;
  if (!err)
    controller_run_within(&d->controller, succeeded ? 0 : 20 * NS_PER_MS);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct deploys *d = arg;
  (void)key;
  (void)old;
  bool rolls_back = kind == API_ROLLOUTS && rollout_is_reverted((const void *)now);
  bool is_progress = kind == API_SERVICES || kind == API_ROLLOUTS || kind == API_INSTANCES || kind == API_INSTANCE_STATUS || kind == API_BUILDS ||
                     kind == API_JOBS || kind == API_JOB_STATE || kind == API_JOB_RUNS;
  if (kind == API_DEPLOYS || kind == API_HANDOVERS || rolls_back || (is_progress && d->memory.followed))
    controller_run_within(&d->controller, d->memory.followed > 20 ? (int64_t)d->memory.followed * PER_SERVICE : 0);
}

static void on_synced(void *arg) {
  controller_run_in(arg, 0);
}

static void stop(void *arg) {
  struct deploys *d = arg;
  deploy_memory_fini(&d->memory);
}

const struct controller_ops deploys_controller = {
    .size = sizeof(struct deploys),
    .run = run,
    .stored = on_stored,
    .stop = stop,
    .changed = on_changed,
    .synced = on_synced,
    .not_stored = "failed to store a deploy result",
};
