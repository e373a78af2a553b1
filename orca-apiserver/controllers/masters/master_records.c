/* Keeps in the records of all masters what they must know of each other, whichever release has written them and whichever masters have left since:
 * the current master key (gateway/master_keys.h), and the hosts of [api] listen that stand for all masters (access/api_addresses.h).
 *
 * Every master does this; of two that see the same gap, one transaction conflicts. Threads: the loop's. */
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/access/api_addresses.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/gateway/master_keys.h"

#define AGAIN NS_PER_SEC

struct master_records {
  struct controller controller;
};

static void run(void *arg) {
  struct master_records *m = arg;
  const struct controller_context *ctx = m->controller.ctx;
  if (m->controller.storing || !ctx->store->is_connected(ctx->host))
    return; /* it runs again after the transaction, and after the reconnection */
  struct storec_txn *txn = storec_txn_new();
  struct api_records all = api_records(ctx->cache, API_MASTERS);
  for (const Model__Master *stored; (stored = api_next(&all));) {
    struct err err;
    Model__Master *master = (Model__Master *)(void *)pb_clone(&stored->base);
    if (master_keys_renew(ctx->cache, ctx->keyring, master, &err) < 0)
      log_error("failed to distribute the master key", "master", PB_STR(master->name), "error", err.msg);
    api_addresses_remember(ctx->cache, master);
    if (!pb_equal(&master->base, &stored->base))
      api_put_at(txn, all.key, all.mod, &master->base);
    pb_free(master);
  }
  if (!storec_txn_ops(txn)) {
    storec_txn_free(txn);
    return;
  }
  secrets_if_key_stays(ctx->cache, txn);
  controller_commit(&m->controller, txn);
}

static void run_soon(void *arg) {
  controller_run_within(arg, 0);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  const struct controller_context *ctx = ((struct master_records *)arg)->controller.ctx;
  (void)old;
  (void)now;
  bool keys = kind == API_MASTERS || (kind == API_SECRETS && strcmp(key, KEY_SECRETS_CURRENT) == 0);
  if (kind == API_CLUSTER || (keys && ctx->store->is_connected(ctx->host)))
    run_soon(arg);
}

const struct controller_ops masters_controller = {
    .size = sizeof(struct master_records),
    .run = run,
    .changed = on_changed,
    .synced = run_soon,
    .not_stored = "failed to update the master records",
    .after_commit = AGAIN,
    .after_error = AGAIN,
};
