/* Runs the accepted entries of commands.toml on the leading master, one step in each transaction. Threads: the loop's. */
#include "orca-apiserver/controllers/commands/command_step.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define SOON (50 * NS_PER_MS)
#define POLL (500 * NS_PER_MS) /* while an entry is open */

static bool may_act(const struct controller *controller) {
  const struct controller_context *ctx = controller->ctx;
  bool is_current = !controller->storing && ctx->store->is_connected(ctx->host) && ctx->cache->revision >= controller->revision;
  return is_current && controller_leads(ctx) && !cluster_is_held(ctx->cache);
}

static void run(void *arg) {
  struct controller *controller = arg;
  const struct controller_context *ctx = controller->ctx;
  struct storec_txn *txn = storec_txn_new();

  struct api_records all = api_records(ctx->cache, API_COMMANDS);
  for (const Model__CommandRun *record; !storec_txn_ops(txn) && (record = api_next(&all));) {
    if (!command_run_is_open(record))
      continue;

    controller_run_in(controller, POLL);
    if (may_act(controller))
      command_step(ctx->writer, record, controller_now_ms(ctx), txn);
  }

  if (storec_txn_ops(txn))
    controller_commit(controller, txn);
  else
    storec_txn_free(txn);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  (void)key;
  (void)old;
  (void)now;
  if (kind == API_COMMANDS)
    controller_run_within(arg, SOON);
}

static void on_synced(void *arg) {
  controller_run_within(arg, SOON);
}

const struct controller_ops commands_controller = {
    .size = sizeof(struct controller),
    .run = run,
    .changed = on_changed,
    .synced = on_synced,
    .not_stored = "failed to store the progress of a command",
    .after_commit = SOON,
    .after_error = POLL,
};
