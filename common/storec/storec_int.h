/* Shared by the files of the store's client; private to them. */
#ifndef ORCA_COMMON_STOREC_STOREC_INT_H
#define ORCA_COMMON_STOREC_STOREC_INT_H

#include "common/storec/storec.h"

/* A user of the connection, notified when it comes up and when it is lost. */
struct storec_user {
  void (*up)(void *arg);
  void (*down)(void *arg, const struct err *why);
  void *arg;
  struct storec_user *next, *prev;
};

struct storec {
  struct bus *bus;
  struct loop *loop;
  struct bus_conn *conn;
  size_t stores;
  uint64_t last_id[2];     /* of a transaction: a pseudorandom sequence with a random start */
  struct storec_op *first; /* calls that have not been answered */
  int64_t no_leader_since; /* 0: the leader answered last */
  struct storec_user *users, *users_next;
};

void storec_user_add(struct storec *c, struct storec_user *u);
void storec_user_remove(struct storec *c, struct storec_user *u);

/* A call in its own words: retried over reconnections until its deadline. Takes call. The handle is good until done was called. */
struct storec_op *storec_op_new(struct storec *c, Store__Call *call, int64_t timeout_ns, storec_reply_fn *done, void *arg);
void storec_op_cancel(struct storec_op *op); /* frees it without a callback */

/* [prefix, the first key behind it) in the wire's terms; bytes are malloced. */
void storec_prefix_range(const char *prefix, ProtobufCBinaryData *key, ProtobufCBinaryData *end);
ProtobufCBinaryData storec_bytes(const void *data, size_t len);
uint32_t storec_hash(const char *s, size_t len);
Store__Call *storec_new_call(void);

#endif
