/* Advances the stored operations on the leading master, and deletes old ones. Threads: the loop's. */
#include "common/cleanup.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define SOON (100 * NS_PER_MS)
#define POLL NS_PER_SEC
#define IDLE (60 * NS_PER_SEC)
#define KEPT_MS (INT64_C(7) * 86400000)

static const struct operation_kind *const kinds[] = {&restore_cluster_kind};

struct operations {
  struct controller controller;
  struct database_checks checks;
  bool any_running;
};

static const struct operation_kind *kind_of(const Model__Operation *operation) {
  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
    if (strcmp(kinds[i]->name, PB_STR(operation->kind)) == 0)
      return kinds[i];
  return NULL;
}

static void advance(struct operations *self, const Model__Operation *stored, struct storec_txn *txn) {
  const struct controller_context *ctx = self->controller.ctx;
  const struct operation_kind *kind = kind_of(stored);
  if (!kind) /* a master of a later release continues it */
    return;

  AUTO_PB Model__Operation *operation = api_copy_or_new(stored, &model__operation__descriptor);
  const struct operation_round round = {ctx->cache, ctx->stats, ctx->writer, controller_now_ms(ctx), operation, txn, &self->checks};
  if (!operation->cancel_requested)
    kind->advance(&round);
  else if (kind->cancel)
    kind->cancel(&round);
  else
    operation_end(operation, OPERATION(CANCELLED), NULL, round.now_ms);

  if (operation->ended_ms)
    writer_service_event(ctx->writer, txn, NULL, "operation.ended", "", "", "operation %s %s", operation->id, operation_state_name(operation->state));
  if (storec_txn_ops(txn) || !pb_equal(&operation->base, &stored->base))
    operation_put(ctx->cache, operation, txn);
}

/* An open operation stays, because only its record can resume it. */
static bool has_expired(const Model__Operation *operation, int64_t now_ms) {
  return !operation_is_open(operation) && now_ms - operation->ended_ms > KEPT_MS;
}

static void run(void *arg) {
  struct operations *self = arg;
  const struct controller_context *ctx = self->controller.ctx;
  struct api_records all = api_records(ctx->cache, API_OPERATIONS);
  if (!all.count)
    return;

  controller_run_in(&self->controller, POLL);
  if (self->controller.storing || !ctx->store->is_connected(ctx->host) || ctx->cache->revision < self->controller.revision)
    return;
  if (!controller_leads(ctx) || cluster_is_held(ctx->cache)) {
    database_checks_clear(&self->checks);
    return;
  }

  struct storec_txn *txn = storec_txn_new();
  self->any_running = false;
  for (const Model__Operation *operation; !storec_txn_ops(txn) && (operation = api_next(&all));) {
    self->any_running |= operation->state == OPERATION(RUNNING);
    if (operation->state == OPERATION(RUNNING))
      advance(self, operation, txn);
    else if (has_expired(operation, controller_now_ms(ctx)))
      api_put_at(txn, all.key, all.mod, NULL);
  }
  database_checks_sweep(&self->checks);

  if (storec_txn_ops(txn)) {
    controller_commit(&self->controller, txn);
    return;
  }
  storec_txn_free(txn);
  if (!self->any_running)
    controller_run_in(&self->controller, IDLE);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct operations *self = arg;
  (void)key;
  (void)old;
  (void)now;

  if (kind == API_OPERATIONS || self->any_running)
    controller_run_within(&self->controller, SOON);
}

static void start(void *arg) {
  struct operations *self = arg;
  self->checks.controller = &self->controller;
}

static void stop(void *arg) {
  struct operations *self = arg;
  database_checks_clear(&self->checks);
}

const struct controller_ops operations_controller = {
    .size = sizeof(struct operations),
    .start = start,
    .run = run,
    .stop = stop,
    .changed = on_changed,
    .not_stored = "failed to store an operation's progress",
    .after_commit = SOON,
    .after_error = POLL,
};
