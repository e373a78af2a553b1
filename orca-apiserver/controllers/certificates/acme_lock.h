/* The cluster's right to order certificates: the record /certs/.order, bound to a lease. One apiserver at a time has it, so there is one order for
 * each name. The record also has the challenge of the current order, so that every apiserver passes it on to its proxies. Threads: the loop's. */
#ifndef ORCA_APISERVER_ACME_LOCK_H
#define ORCA_APISERVER_ACME_LOCK_H

#include <stdbool.h>

#include "orca-apiserver/controllers/controller.h"

struct acme_lock;

/* changed: called when the lock is held, and when it is lost. */
struct acme_lock *acme_lock_new(const struct controller_context *ctx, void (*changed)(void *arg), void *arg);
void acme_lock_free(struct acme_lock *lock); /* gives the lock back */

/* Returns whether it is held; else asks for it, unless another apiserver has it. */
bool acme_lock_take(struct acme_lock *lock);
bool acme_lock_is_held(const struct acme_lock *lock);
void acme_lock_release(struct acme_lock *lock);

/* Adds the record with this challenge to the transaction; order NULL: without one. Only while the lock is held. */
void acme_lock_put(const struct acme_lock *lock, struct storec_txn *txn, const Model__AcmeOrder *order);

#endif
