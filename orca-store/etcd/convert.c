#include "orca-store/etcd/convert.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"

#define REPLY_BYTES ((size_t)6 << 20) /* below the bus's limit of a message */

/* ---- memory that protobuf-c can free ---- */

static void set_bytes(ProtobufCBinaryData *to, protobuf_c_boolean *has, const char *before, size_t before_len, const void *data, size_t len) {
  to->data = xmalloc(before_len + len + 1);
  if (before_len)
    memcpy(to->data, before, before_len);
  if (len)
    memcpy(to->data + before_len, data, len);
  to->len = before_len + len;
  *has = 1;
}

static void *new_message(const ProtobufCMessageDescriptor *type) {
  ProtobufCMessage *m = xmalloc(type->sizeof_message);
  protobuf_c_message_init(type, m);
  return m;
}

/* ---- requests ---- */

/* One zero byte means "to the last key": here, to the last one with the prefix. */
static void set_end(ProtobufCBinaryData *to, protobuf_c_boolean *has, const char *prefix, const ProtobufCBinaryData *end) {
  bool last = end->len == 1 && !end->data[0];
  if (end->len)
    set_bytes(to, has, prefix, strlen(prefix), end->data, last ? 0 : end->len);
  if (last)
    to->data[to->len - 1]++;
}

/* A key, and the end of a range when there is one. */
#define SET_KEYS(to, prefix, from)                                                                                                                   \
  (set_bytes(&(to)->key, &(to)->has_key, prefix, strlen(prefix), (from)->key.data, (from)->key.len),                                                 \
   set_end(&(to)->range_end, &(to)->has_range_end, prefix, &(from)->range_end))

Etcd__RangeRequest *convert_range(const char *prefix, const Store__RangeRequest *from) {
  Etcd__RangeRequest *to = new_message(&etcd__range_request__descriptor);
  SET_KEYS(to, prefix, from);
  PB_SET(to, limit, (int64_t)PB_GET(from, limit, 0));
  if (!to->limit && !PB_GET(from, count_only, false))
    to->limit = CONVERT_RANGE_MAX;
  if (PB_GET(from, revision, 0))
    PB_SET(to, revision, (int64_t)from->revision);
  PB_SET(to, serializable, PB_GET(from, serializable, false));
  PB_SET(to, keys_only, PB_GET(from, keys_only, false));
  PB_SET(to, count_only, PB_GET(from, count_only, false));
  return to;
}

static void add_compare(Etcd__TxnRequest *to, const char *prefix, const Store__Compare *from) {
  static const Etcd__CompareResult results[] = {ETCD__COMPARE_RESULT__EQUAL, ETCD__COMPARE_RESULT__NOT_EQUAL, ETCD__COMPARE_RESULT__LESS,
                                                ETCD__COMPARE_RESULT__GREATER};
  Etcd__Compare *c = new_message(&etcd__compare__descriptor);
  SET_KEYS(c, prefix, from);
  PB_SET(c, result, results[PB_GET(from, result, STORE__COMPARE_RESULT__EQUAL)]);
  protobuf_c_boolean has;
  switch (from->target_case) {
  case STORE__COMPARE__TARGET_VERSION:
    PB_SET(c, target, ETCD__COMPARE_TARGET__VERSION);
    c->target_union_case = ETCD__COMPARE__TARGET_UNION_VERSION;
    c->version = (int64_t)from->version;
    break;
  case STORE__COMPARE__TARGET_CREATE_REVISION:
    PB_SET(c, target, ETCD__COMPARE_TARGET__CREATE);
    c->target_union_case = ETCD__COMPARE__TARGET_UNION_CREATE_REVISION;
    c->create_revision = (int64_t)from->create_revision;
    break;
  case STORE__COMPARE__TARGET_MOD_REVISION:
    PB_SET(c, target, ETCD__COMPARE_TARGET__MOD);
    c->target_union_case = ETCD__COMPARE__TARGET_UNION_MOD_REVISION;
    c->mod_revision = (int64_t)from->mod_revision;
    break;
  case STORE__COMPARE__TARGET_LEASE:
    PB_SET(c, target, ETCD__COMPARE_TARGET__LEASE);
    c->target_union_case = ETCD__COMPARE__TARGET_UNION_LEASE;
    c->lease = (int64_t)from->lease;
    break;
  default:
    PB_SET(c, target, ETCD__COMPARE_TARGET__VALUE);
    c->target_union_case = ETCD__COMPARE__TARGET_UNION_VALUE;
    set_bytes(&c->value, &has, "", 0, from->value.data, from->value.len);
  }
  to->compare[to->n_compare++] = c;
}

static Etcd__PutRequest *new_put(const char *prefix, const void *key, size_t key_len, const void *value, size_t len, int64_t lease) {
  Etcd__PutRequest *put = new_message(&etcd__put_request__descriptor);
  set_bytes(&put->key, &put->has_key, prefix, strlen(prefix), key, key_len);
  set_bytes(&put->value, &put->has_value, "", 0, value, len);
  if (lease)
    PB_SET(put, lease, lease);
  return put;
}

static Etcd__RequestOp *new_op(const char *prefix, const Store__Op *from) {
  Etcd__RequestOp *op = new_message(&etcd__request_op__descriptor);
  if (from->op_case == STORE__OP__OP_RANGE) {
    op->request_case = ETCD__REQUEST_OP__REQUEST_RANGE;
    op->range = convert_range(prefix, from->range);
  } else if (from->op_case == STORE__OP__OP_PUT) {
    const Store__Put *put = from->put;
    op->request_case = ETCD__REQUEST_OP__REQUEST_PUT;
    op->put = new_put(prefix, put->key.data, put->key.len, put->value.data, put->value.len, (int64_t)PB_GET(put, lease, 0));
  } else if (from->op_case == STORE__OP__OP_DELETE_RANGE) {
    op->request_case = ETCD__REQUEST_OP__REQUEST_DELETE_RANGE;
    op->delete_range = new_message(&etcd__delete_range_request__descriptor);
    SET_KEYS(op->delete_range, prefix, from->delete_range);
  }
  return op;
}

static void add_ops(Etcd__RequestOp ***list, size_t *count, const char *prefix, Store__Op *const *from, size_t n) {
  *list = xcalloc(n + 1, sizeof **list); /* and a marker */
  for (size_t i = 0; i < n; i++)
    (*list)[(*count)++] = new_op(prefix, from[i]);
}

static Etcd__TxnRequest *new_txn(const char *prefix, const Store__TxnRequest *from) {
  Etcd__TxnRequest *to = new_message(&etcd__txn_request__descriptor);
  to->compare = xcalloc(from->n_compare, sizeof *to->compare);
  for (size_t i = 0; i < from->n_compare; i++)
    add_compare(to, prefix, from->compare[i]);
  add_ops(&to->success, &to->n_success, prefix, from->success, from->n_success);
  add_ops(&to->failure, &to->n_failure, prefix, from->failure, from->n_failure);
  return to;
}

/* Adds an empty operation; the list has room for it. */
static Etcd__RequestOp *add_op(Etcd__RequestOp **list, size_t *count) {
  Etcd__RequestOp *op = new_message(&etcd__request_op__descriptor);
  list[(*count)++] = op;
  return op;
}

static void add_marker(Etcd__RequestOp **list, size_t *count, const char *marker, int64_t lease, const char *value) {
  Etcd__RequestOp *op = add_op(list, count);
  op->put = new_put("", marker, strlen(marker), value, 1, lease);
  op->request_case = ETCD__REQUEST_OP__REQUEST_PUT;
}

Etcd__TxnRequest *convert_txn(const char *prefix, const Store__TxnRequest *from, const char *marker, int64_t lease) {
  static const uint8_t none[] = {0};
  const Store__Compare unused = {.base = PROTOBUF_C_MESSAGE_INIT(&store__compare__descriptor),
                                 .has_key = 1,
                                 .key = {strlen(marker), (uint8_t *)(uintptr_t)marker},
                                 .range_end = {0, (uint8_t *)(uintptr_t)none},
                                 .target_case = STORE__COMPARE__TARGET_VERSION};
  Store__Compare *compare = (Store__Compare *)(uintptr_t)&unused;
  const Store__TxnRequest first = {.base = PROTOBUF_C_MESSAGE_INIT(&store__txn_request__descriptor), .n_compare = 1, .compare = &compare};
  Etcd__TxnRequest *inner = new_txn(prefix, from), *to = new_txn("", &first);
  add_marker(inner->success, &inner->n_success, marker, lease, "1");
  add_marker(inner->failure, &inner->n_failure, marker, lease, "0");
  Etcd__RequestOp *op = add_op(to->success, &to->n_success);
  op->request_case = ETCD__REQUEST_OP__REQUEST_TXN;
  op->txn = inner;
  op = add_op(to->failure, &to->n_failure);
  op->request_case = ETCD__REQUEST_OP__REQUEST_RANGE;
  op->range = new_message(&etcd__range_request__descriptor);
  set_bytes(&op->range->key, &op->range->has_key, "", 0, marker, strlen(marker));
  return to;
}

/* ---- answers ---- */

Store__KeyValue *convert_key_value(size_t prefix_len, const Etcd__KeyValue *from) {
  Store__KeyValue *to = new_message(&store__key_value__descriptor);
  size_t cut = from->key.len < prefix_len ? from->key.len : prefix_len;
  set_bytes(&to->key, &to->has_key, "", 0, from->key.data + cut, from->key.len - cut);
  set_bytes(&to->value, &to->has_value, "", 0, from->value.data, from->value.len);
  PB_SET(to, create_revision, (uint64_t)PB_GET(from, create_revision, 0));
  PB_SET(to, mod_revision, (uint64_t)PB_GET(from, mod_revision, 0));
  PB_SET(to, version, (uint64_t)PB_GET(from, version, 0));
  PB_SET(to, lease, (uint64_t)PB_GET(from, lease, 0));
  return to;
}

static uint64_t revision_of(const Etcd__Header *header) {
  return header ? (uint64_t)PB_GET(header, revision, 0) : 0;
}

Store__RangeReply *convert_range_reply(const char *prefix, const Etcd__RangeResponse *from) {
  Store__RangeReply *to = new_message(&store__range_reply__descriptor);
  size_t bytes = 0;
  to->kvs = xcalloc(from->n_kvs, sizeof *to->kvs);
  for (size_t i = 0; i < from->n_kvs && bytes < REPLY_BYTES; i++) {
    bytes += from->kvs[i]->key.len + from->kvs[i]->value.len + 64;
    to->kvs[to->n_kvs++] = convert_key_value(strlen(prefix), from->kvs[i]);
  }
  PB_SET(to, revision, revision_of(from->header));
  PB_SET(to, more, PB_GET(from, more, false) || to->n_kvs < from->n_kvs);
  PB_SET(to, count, (uint64_t)PB_GET(from, count, 0));
  return to;
}

static Store__OpReply *new_reply(const char *prefix, const Etcd__ResponseOp *from) {
  Store__OpReply *to = new_message(&store__op_reply__descriptor);
  if (from->response_case == ETCD__RESPONSE_OP__RESPONSE_RANGE) {
    to->reply_case = STORE__OP_REPLY__REPLY_RANGE;
    to->range = convert_range_reply(prefix, from->range);
  } else if (from->response_case == ETCD__RESPONSE_OP__RESPONSE_DELETE_RANGE) {
    to->reply_case = STORE__OP_REPLY__REPLY_DELETED;
    to->deleted = (uint64_t)PB_GET(from->delete_range, deleted, 0);
  } else {
    to->reply_case = STORE__OP_REPLY__REPLY_PUT;
    to->put = 1;
  }
  return to;
}

static Store__TxnReply *new_txn_reply(const char *prefix, const Etcd__TxnResponse *from) {
  Store__TxnReply *to = new_message(&store__txn_reply__descriptor);
  to->replies = xcalloc(from->n_responses, sizeof *to->replies);
  for (size_t i = 0; i + 1 < from->n_responses; i++) /* the last one is the marker's */
    to->replies[to->n_replies++] = new_reply(prefix, from->responses[i]);
  PB_SET(to, succeeded, PB_GET(from, succeeded, false));
  return to;
}

Store__TxnReply *convert_txn_reply(const char *prefix, const Etcd__TxnResponse *from) {
  const Etcd__ResponseOp *only = from->n_responses == 1 ? from->responses[0] : NULL;
  Store__TxnReply *to = NULL;
  if (only && only->response_case == ETCD__RESPONSE_OP__RESPONSE_TXN) {
    to = new_txn_reply(prefix, only->txn);
    PB_SET(to, revision, revision_of(from->header));
  } else if (only && only->response_case == ETCD__RESPONSE_OP__RESPONSE_RANGE && only->range->n_kvs == 1) {
    to = new_message(&store__txn_reply__descriptor);
    const Etcd__KeyValue *marker = only->range->kvs[0];
    PB_SET(to, revision, (uint64_t)PB_GET(marker, mod_revision, 0));
    PB_SET(to, succeeded, marker->value.len == 1 && marker->value.data[0] == '1');
  }
  return to;
}
