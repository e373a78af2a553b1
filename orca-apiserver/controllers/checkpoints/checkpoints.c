/* Runs checkpoint_round.h on the leading master. Deploys wait for it, so another master steps in after a few seconds. Threads: the loop's. */
#include "orca-apiserver/controllers/checkpoints/checkpoint_round.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define SOON (20 * NS_PER_MS)
#define PER_SERVICE (100 * NS_PER_US) /* a round looks at all services, so large clusters get fewer rounds */
#define POLL NS_PER_SEC
#define IDLE (60 * NS_PER_SEC)
#define LEFT_UNDONE (5 * NS_PER_SEC)

struct checkpoints {
  struct controller controller;
  int64_t undone_since; /* of the loop's clock; 0: the last round had nothing to store */
  bool waits;
};

static void run(void *arg) {
  struct checkpoints *self = arg;
  const struct controller_context *ctx = self->controller.ctx;
  controller_run_in(&self->controller, POLL);
  if (self->controller.storing || !ctx->store->is_connected(ctx->host) || ctx->cache->revision < self->controller.revision)
    return;
  if (cluster_is_held(ctx->cache))
    return;

  struct storec_txn *txn = storec_txn_new();
  self->waits = checkpoint_round(ctx->writer, ctx->keyring, txn);
  if (!storec_txn_ops(txn))
    self->undone_since = 0;
  else if (!self->undone_since)
    self->undone_since = loop_now(ctx->loop);

  if (storec_txn_ops(txn) && (controller_leads(ctx) || loop_now(ctx->loop) - self->undone_since >= LEFT_UNDONE)) {
    controller_commit(&self->controller, txn);
    return;
  }

  if (!self->waits && !storec_txn_ops(txn))
    controller_run_in(&self->controller, IDLE);
  storec_txn_free(txn);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct checkpoints *self = arg;
  (void)key;
  (void)old;
  (void)now;

  if (kind == API_SERVICES || kind == API_JOBS || kind == API_ROLLOUTS || kind == API_CHECKPOINTS || (kind == API_VOLUMES && self->waits))
    controller_run_within(&self->controller, SOON + (int64_t)self->controller.ctx->cache->tables[API_SERVICES].count * PER_SERVICE);
}

static void on_synced(void *arg) {
  controller_run_in(arg, 0);
}

const struct controller_ops checkpoints_controller = {
    .size = sizeof(struct checkpoints),
    .run = run,
    .changed = on_changed,
    .synced = on_synced,
    .not_stored = "failed to store a checkpoint",
    .after_commit = SOON,
    .after_error = POLL,
};
