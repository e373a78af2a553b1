#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/storec/storec_int.h"

#define FEW_OPS 16
#define FILTER_BYTES 16384

struct storec_txn {
  Store__TxnRequest *request;
  size_t size_compare, size_success;
  uint8_t *filter; /* a Bloom filter of the keys that were added after the first FEW_OPS, so that few new keys need a long search */
};

struct storec_txn *storec_txn_new(void) {
  struct storec_txn *txn = xcalloc(1, sizeof *txn);
  txn->request = xmalloc(sizeof *txn->request);
  store__txn_request__init(txn->request);
  return txn;
}

void storec_txn_free(struct storec_txn *txn) {
  if (!txn)
    return;
  store__txn_request__free_unpacked(txn->request, NULL);
  free(txn->filter);
  free(txn);
}

size_t storec_txn_ops(const struct storec_txn *txn) {
  return txn->request->n_success;
}

static void add_compare(struct storec_txn *txn, const char *key, Store__CompareResult result, uint64_t mod_revision) {
  Store__Compare *c = xmalloc(sizeof *c);
  store__compare__init(c);
  PB_SET(c, key, storec_bytes(key, strlen(key)));
  PB_SET(c, result, result);
  c->target_case = STORE__COMPARE__TARGET_MOD_REVISION;
  c->mod_revision = mod_revision;
  ARRAY_PUSH(txn->request->compare, txn->request->n_compare, txn->size_compare) = c;
}

void storec_if_mod_revision(struct storec_txn *txn, const char *key, uint64_t mod_revision) {
  add_compare(txn, key, STORE__COMPARE_RESULT__EQUAL, mod_revision);
}

void storec_if_unchanged_since(struct storec_txn *txn, const char *key, uint64_t revision) {
  add_compare(txn, key, STORE__COMPARE_RESULT__LESS, revision + 1);
}

void storec_if_prefix_unchanged_since(struct storec_txn *txn, const char *prefix, uint64_t revision) {
  storec_if_unchanged_since(txn, prefix, revision);
  Store__Compare *c = txn->request->compare[txn->request->n_compare - 1];
  free(c->key.data);
  c->has_range_end = 1;
  storec_prefix_range(prefix, &c->key, &c->range_end);
}

void storec_if_exists(struct storec_txn *txn, const char *key) {
  add_compare(txn, key, STORE__COMPARE_RESULT__GREATER, 0);
}

static bool same_key(const Store__Op *op, const char *key, size_t len) {
  const ProtobufCBinaryData *k = NULL;
  if (op->op_case == STORE__OP__OP_PUT)
    k = &op->put->key;
  else if (op->op_case == STORE__OP__OP_DELETE_RANGE && !op->delete_range->has_range_end)
    k = &op->delete_range->key;
  return k && k->len == len && memcmp(k->data, key, len) == 0;
}

/* Returns how many of the first operations may have this key already. */
static size_t note_key(struct storec_txn *txn, const char *key, size_t len) {
  size_t count = txn->request->n_success;
  if (count < FEW_OPS)
    return count;
  if (!txn->filter)
    txn->filter = xcalloc(FILTER_BYTES, 1);
  uint32_t hash = storec_hash(key, len);
  uint8_t *byte = &txn->filter[(hash >> 6) % FILTER_BYTES], bits = (uint8_t)(1u << (hash & 7) | 1u << (hash >> 3 & 7));
  bool seen = (*byte & bits) == bits;
  *byte |= bits;
  return seen ? count : FEW_OPS;
}

/* A new operation at the end; an earlier one on the same key gives way. */
static Store__Op *add_op(struct storec_txn *txn, const char *key) {
  Store__TxnRequest *r = txn->request;
  size_t len = strlen(key);
  for (size_t i = 0, count = note_key(txn, key, len); i < count; i++)
    if (same_key(r->success[i], key, len)) {
      store__op__free_unpacked(r->success[i], NULL);
      memmove(r->success + i, r->success + i + 1, (r->n_success - i - 1) * sizeof(Store__Op *));
      r->n_success--;
      break;
    }
  Store__Op *op = xmalloc(sizeof *op);
  store__op__init(op);
  ARRAY_PUSH(r->success, r->n_success, txn->size_success) = op;
  return op;
}

/* Takes value.data. */
static void put_bytes(struct storec_txn *txn, const char *key, ProtobufCBinaryData value, uint64_t lease) {
  Store__Op *op = add_op(txn, key);
  Store__Put *put = xmalloc(sizeof *put);
  store__put__init(put);
  op->op_case = STORE__OP__OP_PUT;
  op->put = put;
  put->has_key = put->has_value = 1;
  put->value = value;
  put->key = storec_bytes(key, strlen(key));
  if (lease)
    PB_SET(put, lease, lease);
}

void storec_put(struct storec_txn *txn, const char *key, const void *value, size_t len, uint64_t lease) {
  put_bytes(txn, key, storec_bytes(value, len), lease);
}

void storec_put_message(struct storec_txn *txn, const char *key, const ProtobufCMessage *value, uint64_t lease) {
  size_t len = protobuf_c_message_get_packed_size(value);
  ProtobufCBinaryData packed = {len, xmalloc(len)};
  protobuf_c_message_pack(value, packed.data);
  put_bytes(txn, key, packed, lease);
}

static Store__DeleteRange *add_delete(struct storec_txn *txn, const char *key) {
  Store__Op *op = add_op(txn, key);
  Store__DeleteRange *d = xmalloc(sizeof *d);
  store__delete_range__init(d);
  op->op_case = STORE__OP__OP_DELETE_RANGE;
  op->delete_range = d;
  d->has_key = 1;
  return d;
}

void storec_delete(struct storec_txn *txn, const char *key) {
  add_delete(txn, key)->key = storec_bytes(key, strlen(key));
}

void storec_delete_prefix(struct storec_txn *txn, const char *prefix) {
  Store__DeleteRange *d = add_delete(txn, prefix);
  d->has_range_end = 1;
  storec_prefix_range(prefix, &d->key, &d->range_end);
}

struct commit {
  storec_txn_fn *done;
  void *arg;
};

static void committed(void *arg, const Store__Reply *reply, const struct err *err) {
  struct commit *commit = arg;
  struct err wrong;
  if (!err && reply->body_case != STORE__REPLY__BODY_TXN) {
    err_set(&wrong, ERR_INTERNAL, "unexpected store response to a transaction");
    err = &wrong;
  }
  if (err)
    commit->done(commit->arg, false, 0, err);
  else
    commit->done(commit->arg, PB_GET(reply->txn, succeeded, 0), PB_GET(reply->txn, revision, 0), NULL);
  free(commit);
}

void storec_commit(struct storec *c, struct storec_txn *txn, int64_t timeout_ns, storec_txn_fn *done, void *arg) {
  struct commit *commit = xmalloc(sizeof *commit);
  *commit = (struct commit){done, arg};
  Store__Call *call = storec_new_call();
  call->body_case = STORE__CALL__BODY_TXN;
  call->txn = txn->request;
  free(txn->filter);
  free(txn);
  storec_op_new(c, call, timeout_ns, committed, commit);
}

static void revision_read(void *arg, const Store__Reply *reply, const struct err *err) {
  struct commit *commit = arg;
  struct err wrong;
  if (!err && reply->body_case != STORE__REPLY__BODY_RANGE) {
    err_set(&wrong, ERR_INTERNAL, "unexpected store response to a range request");
    err = &wrong;
  }
  commit->done(commit->arg, !err, err ? 0 : PB_GET(reply->range, revision, 0), err);
  free(commit);
}

void storec_read_revision(struct storec *c, const char *key, int64_t timeout_ns, storec_txn_fn *done, void *arg) {
  struct commit *commit = xmalloc(sizeof *commit);
  *commit = (struct commit){done, arg};
  Store__Call *call = storec_new_call();
  call->body_case = STORE__CALL__BODY_RANGE;
  call->range = xmalloc(sizeof *call->range);
  store__range_request__init(call->range);
  PB_SET(call->range, key, storec_bytes(key, strlen(key)));
  PB_SET(call->range, count_only, true);
  storec_op_new(c, call, timeout_ns, revision_read, commit);
}

const Store__TxnRequest *storec_txn_request(const struct storec_txn *txn) {
  return txn->request;
}
