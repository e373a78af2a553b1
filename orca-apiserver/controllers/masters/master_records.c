#include "orca-apiserver/controllers/masters/master_records.h"

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/access/api_addresses.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/gateway/master_keys.h"
#include "orca-apiserver/rest/worker.h"

#define AGAIN NS_PER_SEC

struct master_records {
  struct worker worker;
};

static void run(void *arg) {
  struct master_records *m = arg;
  struct api *api = m->worker.api;
  if (m->worker.storing || !api->store_connected)
    return; /* it runs again after the transaction, and after the reconnection */
  struct storec_txn *txn = storec_txn_new();
  struct api_records all = api_records(&api->cache, API_MASTERS);
  for (const Model__Master *stored; (stored = api_next(&all));) {
    struct err err;
    Model__Master *master = (Model__Master *)(void *)pb_clone(&stored->base);
    if (master_keys_renew(&api->cache, &api->keyring, master, &err) < 0)
      log_error("the master key could not be passed on", "master", PB_STR(master->name), "error", err.msg);
    api_addresses_remember(&api->cache, master);
    if (!pb_equal(&master->base, &stored->base))
      api_put_at(txn, all.key, all.mod, &master->base);
    pb_free(master);
  }
  if (!storec_txn_ops(txn)) {
    storec_txn_free(txn);
    return;
  }
  secrets_if_key_stays(&api->cache, txn);
  worker_commit(&m->worker, txn);
}

static void stop(void *arg) {
  ((struct master_records *)arg)->worker.api->master_records = NULL;
}

void master_records_open(struct api *api) {
  static const struct worker_ops ops = {
      .run = run, .stop = stop, .not_stored = "the masters' records were not brought up to date", .after_commit = AGAIN, .after_error = AGAIN};
  api->master_records = worker_new(api, sizeof *api->master_records, &ops);
}

void master_records_changed(struct master_records *m) {
  if (m)
    worker_run_within(&m->worker, 0);
}
