/* The store's client, used by apiserver, scheduler and orca-storectl (store.proto).
 *
 * It follows the leader, retries what is safe until the deadline (each transaction carries an id, so a repeated one
 * gets its first answer) and keeps mirrors across reconnections without a missed or doubled revision. Values are bytes
 * here: this library does not know the model.
 * Threads: the loop's. */
#ifndef ORCA_COMMON_STOREC_STOREC_H
#define ORCA_COMMON_STOREC_STOREC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/bus/bus.h"
#include "common/err.h"
#include "proto/store.pb-c.h"

struct storec;
struct storec *storec_new(struct bus *bus, struct loop *loop, const struct bus_address *stores, size_t count, struct err *err);
void storec_free(struct storec *c); /* ends open calls with ERR_CANCELLED; free mirrors, leases and streams before */
bool storec_is_up(const struct storec *c);
/* The stores have no leader, for longer than an election takes: most masters can't be reached. Calls fail with ERR_NO_LEADER then. */
bool storec_has_no_leader(const struct storec *c);

/* ---- transactions, built piece by piece; all data is copied ---- */

struct storec_txn;
struct storec_txn *storec_txn_new(void);                                                     /* never NULL */
void storec_txn_free(struct storec_txn *txn);                                                /* frees a transaction that was not committed */
void storec_if_mod_revision(struct storec_txn *txn, const char *key, uint64_t mod_revision); /* 0: must not exist */
void storec_if_unchanged_since(struct storec_txn *txn, const char *key, uint64_t revision);  /* also met when it does not exist */
/* No key with this prefix was created or changed; one may have been deleted. */
void storec_if_prefix_unchanged_since(struct storec_txn *txn, const char *prefix, uint64_t revision);
void storec_if_exists(struct storec_txn *txn, const char *key);
/* One key is changed once in a txn: a later put or delete of the same key takes the place of an earlier one. */
void storec_put(struct storec_txn *txn, const char *key, const void *value, size_t len, uint64_t lease);
void storec_put_message(struct storec_txn *txn, const char *key, const ProtobufCMessage *value, uint64_t lease);
void storec_delete(struct storec_txn *txn, const char *key);
void storec_delete_prefix(struct storec_txn *txn, const char *prefix);
size_t storec_txn_ops(const struct storec_txn *txn);
const Store__TxnRequest *storec_txn_request(const struct storec_txn *txn); /* the request so far, borrowed: for simulators and tests */
/* Commits and frees txn. done: err is NULL when the store has decided; succeeded tells whether all conditions were met, revision is the store's
 * afterwards. */
typedef void storec_txn_fn(void *arg, bool succeeded, uint64_t revision, const struct err *err);
void storec_commit(struct storec *c, struct storec_txn *txn, int64_t timeout_ns, storec_txn_fn *done, void *arg);
/* Asks the leader for the revision, by a linearizable read: it is at least that of every transaction that was answered before this call. key: any
 * that the caller may read. */
void storec_read_revision(struct storec *c, const char *key, int64_t timeout_ns, storec_txn_fn *done, void *arg);

/* Any call of store.proto, for storectl. reply is borrowed; NULL with err. */
typedef void storec_reply_fn(void *arg, const Store__Reply *reply, const struct err *err);
void storec_call(struct storec *c, const Store__Call *call, int64_t timeout_ns, storec_reply_fn *done, void *arg);

/* A call that is answered by a stream (watch, snapshot), for storectl. Not retried. item may be called any number of times, then done once (err NULL:
 * its good end); storec_stream_free() before that ends it without another word. After done the handle is still the caller's to free. */
struct storec_stream;
typedef void storec_item_fn(void *arg, const Store__Item *item);
typedef void storec_end_fn(void *arg, const struct err *err);
struct storec_stream *storec_stream_new(struct storec *c, const Store__Call *call, storec_item_fn *item, storec_end_fn *done, void *arg);
void storec_stream_free(struct storec_stream *s);

/* ---- a mirror: the state of some prefixes, then every change, in order (one watch over all of them) ----
 *
 * First `put` for every key there is, then `synced` once, then changes; `end_of_revision` after the last change of each revision, and when the store
 * says that one has passed without a change here. After a reconnection it continues from the next revision. When that history is compacted, it reads
 * the prefixes again and reports the difference as puts and deletes. `synced` is called again after each reconnection, once it has caught up. */
struct storec_mirror_ops {
  void (*put)(void *arg, const char *key, const uint8_t *value, size_t len, uint64_t mod_revision);
  void (*del)(void *arg, const char *key, uint64_t mod_revision);
  void (*end_of_revision)(void *arg, uint64_t revision);
  void (*synced)(void *arg, uint64_t revision);
  void (*lost)(void *arg, const struct err *why); /* the connection is lost; the mirrored state may be stale. May be NULL */
};
struct storec_mirror;
struct storec_mirror *storec_mirror_new(struct storec *c, const char *const *prefixes, size_t count, const struct storec_mirror_ops *ops, void *arg);
/* Reads this one of its prefixes in pages of `keys`, for large values: etcd limits a page by its keys only. The prefix is borrowed. */
void storec_mirror_limit_pages(struct storec_mirror *m, const char *prefix, uint32_t keys);
void storec_mirror_free(struct storec_mirror *m);
/* The store has this revision, and the owner waits for it: `end_of_revision` reaches it soon, also if it changed none of the prefixes. Takes NULL. */
void storec_mirror_expect(struct storec_mirror *m, uint64_t revision);

/* ---- leases ---- a lease kept alive for as long as the handle lives; `lost` when it has ended (then it is granted again: `granted` again). */
struct storec_lease_ops {
  void (*granted)(void *arg, uint64_t id);
  void (*lost)(void *arg);
};
struct storec_lease;
struct storec_lease *storec_lease_new(struct storec *c, int64_t ttl_ns, const struct storec_lease_ops *ops, void *arg);
void storec_lease_free(struct storec_lease *l); /* revokes it */

#endif
