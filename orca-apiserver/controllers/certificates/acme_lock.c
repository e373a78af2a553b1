#include "orca-apiserver/controllers/certificates/acme_lock.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/access/site_certs.h"

#define LEASE_NS (10 * NS_PER_SEC)

struct acme_lock {
  const struct controller_context *ctx;
  void (*changed)(void *arg);
  void *arg;
  struct storec_lease *lease; /* NULL: not wanted */
  uint64_t lease_id;
  bool held, writing, freed;
};

struct acme_lock *acme_lock_new(const struct controller_context *ctx, void (*changed)(void *arg), void *arg) {
  struct acme_lock *lock = xcalloc(1, sizeof *lock);
  *lock = (struct acme_lock){.ctx = ctx, .changed = changed, .arg = arg};
  return lock;
}

void acme_lock_release(struct acme_lock *lock) {
  storec_lease_free(lock->lease); /* the store deletes the record with the lease */
  lock->lease = NULL;
  lock->lease_id = 0;
  lock->held = false;
}

void acme_lock_free(struct acme_lock *lock) {
  acme_lock_release(lock);
  lock->freed = true;
  if (!lock->writing) /* else on_written() frees it */
    free(lock);
}

static void on_written(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct acme_lock *lock = arg;
  (void)revision;
  lock->writing = false;
  if (lock->freed) {
    free(lock);
    return;
  }
  lock->held = !err && succeeded && lock->lease_id;
  if (!lock->held)
    acme_lock_release(lock); /* another apiserver was first, or the store is not reachable: the owner asks again */
  lock->changed(lock->arg);
}

void acme_lock_put(const struct acme_lock *lock, struct storec_txn *txn, const Model__AcmeOrder *order) {
  Model__AcmeOrder content = MODEL__ACME_ORDER__INIT;
  Model__Certificate record = MODEL__CERTIFICATE__INIT;
  if (order)
    content = *order;
  content.node = lock->ctx->config->name;
  record.order = &content;
  storec_put_message(txn, KEY_CERTIFICATES SITE_ORDER_RECORD, &record.base, lock->lease_id);
}

static void on_granted(void *arg, uint64_t id) {
  struct acme_lock *lock = arg;
  uint64_t mod;
  if (lock->writing) {
    acme_lock_release(lock);
    lock->changed(lock->arg);
    return;
  }
  struct storec_txn *txn = storec_txn_new();
  lock->lease_id = id;
  lock->writing = true;
  site_cert_get(lock->ctx->cache, SITE_ORDER_RECORD, &mod);
  storec_if_mod_revision(txn, KEY_CERTIFICATES SITE_ORDER_RECORD, mod);
  acme_lock_put(lock, txn, NULL);
  lock->ctx->store->commit(lock->ctx->host, txn, on_written, lock);
}

static void on_lost(void *arg) {
  struct acme_lock *lock = arg;
  log_warn("lost the certificate ordering lock: the store did not respond in time");
  acme_lock_release(lock);
  lock->changed(lock->arg);
}

bool acme_lock_is_held(const struct acme_lock *lock) {
  return lock->held;
}

bool acme_lock_take(struct acme_lock *lock) {
  static const struct storec_lease_ops ops = {.granted = on_granted, .lost = on_lost};
  const Model__Certificate *record = site_cert_get(lock->ctx->cache, SITE_ORDER_RECORD, NULL);
  const char *holder = record && record->order ? PB_STR(record->order->node) : "";
  /* A record of this node is a previous process's: there is one apiserver on a node. */
  if (lock->held || lock->lease || lock->writing || (*holder && strcmp(holder, lock->ctx->config->name) != 0))
    return lock->held;
  lock->lease = lock->ctx->store->lease_new(lock->ctx->host, LEASE_NS, &ops, lock);
  return false;
}
