/* Advances the stored operations on the leading master, and deletes old ones. Threads: the loop's. */
#include <inttypes.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/operation_access.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/backups/pending_restores.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define SOON (100 * NS_PER_MS)
#define POLL NS_PER_SEC
#define IDLE (60 * NS_PER_SEC)

static const struct operation_kind *const kinds[] = {&restore_cluster_kind, &restore_backups_kind, &db_upgrade_kind,    &db_import_kind,
                                                     &db_restore_kind,      &drill_node_kind,      &drill_address_kind, &drill_backup_kind,
                                                     &rehearsal_kind,       &data_rollback_kind,   &preview_data_kind};

struct operations {
  struct controller controller;
  struct database_checks checks;
  struct operation_tasks tasks;
  unsigned term;       /* counts how often this process has given up its tasks */
  int64_t next_expiry; /* by the loop's clock. Searching for old records is too slow for every round */
  bool any_running;
};

static const struct operation_kind *kind_of(const Model__Operation *operation) {
  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
    if (strcmp(kinds[i]->name, PB_STR(operation->kind)) == 0)
      return kinds[i];
  return NULL;
}

/* A record from a cluster backup is older than the services and volumes, so neither continuing nor cleaning up is safe. */
static bool predates_recovery(const struct api_cache *cache, const Model__Operation *operation) {
  const Model__Operation *recovery = operation_newest(cache, OPERATION_RESTORE_CLUSTER);
  return recovery && recovery->created_revision > operation->created_revision;
}

/* Returns whether another process or term ran the previous round. */
static bool take_over(const struct operations *self, Model__Operation *operation) {
  const struct controller_context *ctx = self->controller.ctx;
  AUTO_FREE char *runner = xasprintf("%s/%" PRId64 "/%u", ctx->config->name, ctx->started_ms, self->term);
  bool took_over = operation->runner && strcmp(operation->runner, runner) != 0;

  api_set_text(&operation->runner, runner);
  if (took_over)
    PB_SET(operation, failovers, operation->failovers + 1);
  return took_over;
}

static void check_caller(const struct operation_round *round) {
  struct api_principal who;
  Model__Operation *operation = round->operation;
  if (operation->rehearsal && operation->rehearsal->automatic)
    return;

  if (!operation->irreversible && !operation_caller(round->cache, operation, round->now_ms, &who))
    operation_fail(operation, "token %s was deleted, has expired or no longer has the required permissions", PB_STR(operation->by));
}

static void run_kind(const struct operation_kind *kind, const struct operation_round *round) {
  Model__Operation *operation = round->operation;

  if (!operation->cancel_requested && !operation->failing)
    kind->advance(round);
  else if (kind->cancel)
    kind->cancel(round);
  else
    operation_end_cleanup(operation, round->now_ms);
}

static void advance(struct operations *self, const Model__Operation *stored, struct storec_txn *txn) {
  const struct controller_context *ctx = self->controller.ctx;
  const struct operation_kind *kind = kind_of(stored);
  if (!kind) /* a master of a later release continues it */
    return;
  if (tasks_must_wait(&self->tasks, stored))
    return;

  AUTO_PB Model__Operation *operation = api_copy_or_new(stored, &model__operation__descriptor);
  const struct operation_round round = {.cache = ctx->cache,
                                        .stats = ctx->stats,
                                        .keyring = ctx->keyring,
                                        .writer = ctx->writer,
                                        .now_ms = controller_now_ms(ctx),
                                        .monotonic_ms = controller_monotonic_ms(ctx),
                                        .operation = operation,
                                        .txn = txn,
                                        .checks = &self->checks,
                                        .tasks = &self->tasks,
                                        .took_over = take_over(self, operation)};
  if (kind == &restore_cluster_kind) { /* it continues whatever happens to its caller's token */
    run_kind(kind, &round);
  } else if (predates_recovery(ctx->cache, operation)) {
    operation_end(operation, OPERATION(FAILED),
                  "the cluster was restored from a backup, so nothing was cleaned up: check the operation's services, volumes and nodes",
                  round.now_ms);
  } else {
    check_caller(&round);
    run_kind(kind, &round);
  }

  /* The event of an operation on several projects is visible only to tokens for all projects. */
  if (operation->ended_ms)
    writer_service_event(ctx->writer, txn, NULL, "operation.ended", operation_project(operation), "", "operation %s %s", operation->id,
                         operation_state_name(operation->state));
  if (storec_txn_ops(txn) || !pb_equal(&operation->base, &stored->base))
    operation_put(ctx->cache, operation, txn);
}

static void drop_tasks(struct operations *self) {
  database_checks_clear(&self->checks);
  tasks_clear(&self->tasks);
  self->term++;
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
    drop_tasks(self);
    return;
  }
  tasks_sweep(&self->tasks);

  struct storec_txn *txn = storec_txn_new();
  bool expires = loop_now(ctx->loop) >= self->next_expiry;
  self->any_running = false;
  for (const Model__Operation *operation; !storec_txn_ops(txn) && (operation = api_next(&all));) {
    self->any_running |= operation->state == OPERATION(RUNNING);
    if (operation->state == OPERATION(RUNNING))
      advance(self, operation, txn);
    else if (expires && operation_has_expired(ctx->cache, operation, controller_now_ms(ctx)) && !recovery_holds_volumes(ctx->cache, operation))
      api_put_at(txn, all.key, all.mod, NULL);
  }

  if (storec_txn_ops(txn)) {
    controller_commit(&self->controller, txn);
    return;
  }

  database_checks_sweep(&self->checks); /* only now has every operation had its round */
  storec_txn_free(txn);
  if (expires)
    self->next_expiry = loop_now(ctx->loop) + IDLE;
  if (!self->any_running)
    controller_run_in(&self->controller, IDLE);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct operations *self = arg;
  (void)key;
  (void)old;
  (void)now;

  if (kind == API_OPERATIONS || kind == API_LEADER || self->any_running)
    controller_run_within(&self->controller, SOON);
}

static void start(void *arg) {
  struct operations *self = arg;
  self->checks.controller = &self->controller;
  self->tasks.controller = &self->controller;
}

static void stop(void *arg) {
  drop_tasks(arg);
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
