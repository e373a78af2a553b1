#include "common/storec/storec.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/storec/storec_int.h"

#define RETRY_NS (20 * NS_PER_MS)
#define ELECTION_NS (3 * NS_PER_SEC) /* takes less */

struct storec_op {
  struct storec *c;
  Store__Call *call;
  int64_t deadline;
  storec_reply_fn *done;
  void *arg;
  struct bus_call *sent; /* NULL: waits for the connection, or for `again` */
  struct loop_timer end, again;
  struct storec_op *next, *prev;
};

/* ---------------------------------------------------------------- bytes */

ProtobufCBinaryData storec_bytes(const void *data, size_t len) {
  return (ProtobufCBinaryData){len, xmemdup(data, len)};
}

uint32_t storec_hash(const char *s, size_t len) {
  uint64_t h = UINT64_C(0xcbf29ce484222325);
  for (size_t i = 0; i < len; i++)
    h = (h ^ (uint8_t)s[i]) * UINT64_C(0x100000001b3);
  return (uint32_t)(h ^ h >> 29);
}

void storec_prefix_range(const char *prefix, ProtobufCBinaryData *key, ProtobufCBinaryData *end) {
  size_t n = strlen(prefix);
  *key = storec_bytes(prefix, n ? n : 1);
  *end = storec_bytes(prefix, n);
  while (end->len && end->data[end->len - 1] == 0xff)
    end->len--;
  if (end->len) {
    end->data[end->len - 1]++;
  } else {
    end->data[0] = 0; /* everything from the key on */
    end->len = 1;
  }
}

Store__Call *storec_new_call(void) {
  Store__Call *call = xmalloc(sizeof *call);
  store__call__init(call);
  return call;
}

/* ---------------------------------------------------------------- calls */

static void op_free(struct storec_op *op) {
  struct storec *c = op->c;
  loop_timer_cancel(c->loop, &op->end);
  loop_timer_cancel(c->loop, &op->again);
  if (op->prev)
    op->prev->next = op->next;
  else
    c->first = op->next;
  if (op->next)
    op->next->prev = op->prev;
  store__call__free_unpacked(op->call, NULL);
  free(op);
}

static void op_finish(struct storec_op *op, const Store__Reply *reply, const struct err *err) {
  storec_reply_fn *done = op->done;
  void *arg = op->arg;
  if (op->sent)
    bus_call_cancel(op->sent);
  op_free(op);
  done(arg, reply, err);
}

static void op_retry_later(struct storec_op *op) {
  loop_timer_in(op->c->loop, &op->again, RETRY_NS);
}

static bool needs_leader(const Store__Call *call) {
  return call->body_case == STORE__CALL__BODY_TXN || call->body_case == STORE__CALL__BODY_LEASE_GRANT ||
         call->body_case == STORE__CALL__BODY_LEASE_KEEP_ALIVE ||
         (call->body_case == STORE__CALL__BODY_MEMBER_LIST && PB_GET(call->member_list, at_leader, false)) ||
         (call->body_case == STORE__CALL__BODY_RANGE && !PB_GET(call->range, serializable, false));
}

bool storec_has_no_leader(const struct storec *c) {
  return c->no_leader_since && loop_now(c->loop) - c->no_leader_since > ELECTION_NS;
}

static void op_done(void *arg, const uint8_t *body, size_t len) {
  struct storec_op *op = arg;
  op->sent = NULL;
  struct err err;
  if (needs_leader(op->call))
    op->c->no_leader_since = 0;
  Store__Reply *reply = (Store__Reply *)pb_unpack(&store__reply__descriptor, body, len, &err);
  op_finish(op, reply, reply ? NULL : &err);
  if (reply)
    store__reply__free_unpacked(reply, NULL);
}

static void op_failed(void *arg, const struct err *why) {
  struct storec_op *op = arg;
  op->sent = NULL;
  struct storec *c = op->c;
  switch (why->code) {
  case ERR_NO_LEADER:
    if (!c->no_leader_since)
      c->no_leader_since = loop_now(c->loop);
    if (storec_has_no_leader(c)) {
      struct err err;
      err_set(&err, ERR_NO_LEADER, "no quorum: changes are rejected until a majority of masters is reachable");
      op_finish(op, NULL, &err);
      return;
    }
    /* This store does not know the leader, or an election is in progress: try another one, if there is one. */
    if (c->stores > 1 && bus_conn_is_up(c->conn))
      bus_conn_cut(c->conn);
    op_retry_later(op);
    return;
  case ERR_BUSY: /* it has more to write than it can hold */
    op_retry_later(op);
    return;
  case ERR_UNAVAILABLE:
    if (bus_conn_is_up(c->conn))
      op_retry_later(op);
    return; /* `up` sends it again */
  default:
    op_finish(op, NULL, why);
  }
}

static void op_send(struct storec_op *op) {
  static const struct bus_call_ops ops = {.done = op_done, .failed = op_failed};
  struct storec *c = op->c;
  if (op->sent || !bus_conn_is_up(c->conn))
    return;
  int64_t left = op->deadline - loop_now(c->loop);
  if (left <= 0)
    return; /* its timer is due in this round */
  op->sent = bus_call(c->conn, &op->call->base, left, &ops, op);
}

static void op_again(void *arg) {
  op_send(arg);
}

static void op_end(void *arg) {
  struct storec_op *op = arg;
  struct err err;
  if (op->sent || bus_conn_is_up(op->c->conn))
    err_set(&err, ERR_TIMEOUT, "the store did not respond in time");
  else
    err_set(&err, ERR_UNAVAILABLE, "the store cannot be reached");
  op_finish(op, NULL, &err);
}

struct storec_op *storec_op_new(struct storec *c, Store__Call *call, int64_t timeout_ns, storec_reply_fn *done, void *arg) {
  if (call->body_case == STORE__CALL__BODY_TXN && !call->txn->has_id) { /* an id makes it safe to send again */
    c->last_id[0] = c->last_id[0] * UINT64_C(6364136223846793005) + 1;  /* repeats after 2^64; stores use these bytes as a hash */
    PB_SET(call->txn, id, storec_bytes(c->last_id, sizeof c->last_id));
  }
  struct storec_op *op = xcalloc(1, sizeof *op);
  *op = (struct storec_op){.c = c, .call = call, .deadline = loop_now(c->loop) + timeout_ns, .done = done, .arg = arg};
  op->end = (struct loop_timer){.cb = op_end, .arg = op};
  op->again = (struct loop_timer){.cb = op_again, .arg = op};
  op->next = c->first;
  if (op->next)
    op->next->prev = op;
  c->first = op;
  loop_timer_at(c->loop, &op->end, op->deadline);
  op_send(op);
  return op;
}

void storec_op_cancel(struct storec_op *op) {
  if (!op)
    return;
  if (op->sent)
    bus_call_cancel(op->sent);
  op_free(op);
}

void storec_call(struct storec *c, const Store__Call *call, int64_t timeout_ns, storec_reply_fn *done, void *arg) {
  storec_op_new(c, (Store__Call *)pb_clone(&call->base), timeout_ns, done, arg);
}

/* ---------------------------------------------------------------- the connection */

void storec_user_add(struct storec *c, struct storec_user *u) {
  u->prev = NULL;
  u->next = c->users;
  if (u->next)
    u->next->prev = u;
  c->users = u;
}

void storec_user_remove(struct storec *c, struct storec_user *u) {
  if (c->users_next == u)
    c->users_next = u->next;
  if (u->prev)
    u->prev->next = u->next;
  else if (c->users == u)
    c->users = u->next;
  if (u->next)
    u->next->prev = u->prev;
  u->next = u->prev = NULL;
}

static void conn_up(void *arg, struct bus_conn *conn) {
  struct storec *c = arg;
  (void)conn;
  for (struct storec_op *op = c->first; op; op = op->next)
    if (!loop_timer_is_set(&op->again))
      op_send(op);
  for (struct storec_user *u = c->users; u; u = c->users_next) {
    c->users_next = u->next;
    u->up(u->arg);
  }
}

static void conn_down(void *arg, struct bus_conn *conn, const struct err *why) {
  struct storec *c = arg;
  (void)conn;
  for (struct storec_user *u = c->users; u; u = c->users_next) {
    c->users_next = u->next;
    u->down(u->arg, why);
  }
}

struct storec *storec_new(struct bus *bus, struct loop *loop, const struct bus_address *stores, size_t count, struct err *err) {
  static const struct bus_conn_ops ops = {.up = conn_up, .down = conn_down};
  struct storec *c = xcalloc(1, sizeof *c);
  c->bus = bus;
  c->loop = loop;
  c->stores = count;
  if (crypto_random(c->last_id, sizeof c->last_id, err) < 0 || !(c->conn = bus_connect(bus, stores, count, &ops, c, err))) {
    free(c);
    return NULL;
  }
  return c;
}

void storec_free(struct storec *c) {
  if (!c)
    return;
  struct err err;
  err_set(&err, ERR_CANCELLED, "the client was closed");
  while (c->first)
    op_finish(c->first, NULL, &err);
  bus_conn_free(c->conn);
  free(c);
}

bool storec_is_up(const struct storec *c) {
  return bus_conn_is_up(c->conn);
}

/* ---------------------------------------------------------------- streams */

struct storec_stream {
  struct storec *c;
  struct bus_call *call;
  storec_item_fn *item;
  storec_end_fn *done;
  void *arg;
};

static void stream_item(void *arg, const uint8_t *body, size_t len) {
  struct storec_stream *s = arg;
  struct err err;
  Store__Item *item = (Store__Item *)pb_unpack(&store__item__descriptor, body, len, &err);
  if (item) {
    s->item(s->arg, item);
    store__item__free_unpacked(item, NULL);
    return;
  }
  bus_call_cancel(s->call);
  s->call = NULL;
  s->done(s->arg, &err);
}

static void stream_done(void *arg, const uint8_t *body, size_t len) {
  struct storec_stream *s = arg;
  (void)body;
  (void)len;
  s->call = NULL;
  s->done(s->arg, NULL);
}

static void stream_failed(void *arg, const struct err *why) {
  struct storec_stream *s = arg;
  s->call = NULL;
  s->done(s->arg, why);
}

struct storec_stream *storec_stream_new(struct storec *c, const Store__Call *call, storec_item_fn *item, storec_end_fn *done, void *arg) {
  static const struct bus_call_ops ops = {.done = stream_done, .failed = stream_failed, .item = stream_item};
  struct storec_stream *s = xcalloc(1, sizeof *s);
  *s = (struct storec_stream){.c = c, .item = item, .done = done, .arg = arg};
  s->call = bus_call(c->conn, &call->base, 0, &ops, s);
  return s;
}

void storec_stream_free(struct storec_stream *s) {
  if (!s)
    return;
  if (s->call)
    bus_call_cancel(s->call);
  free(s);
}
