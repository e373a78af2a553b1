#include "orca-store/rpc/store_rpc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "orca-store/rpc/call_check.h"
#include "orca-store/rpc/forward.h"
#include "orca-store/rpc/member_rpc.h"
#include "orca-store/rpc/snapshot_rpc.h"
#include "orca-store/rpc/watch_rpc.h"

/* A call that is answered later. */
struct answer {
  struct store_rpc *rpc;
  struct bus_call *call; /* NULL: the caller has disconnected */
  Store__Call *request;
};

struct store_rpc {
  struct loop *loop;
  struct bus *bus;
  struct store *store;
  const struct acl *acl;
  struct bus_listener *listener;
  struct watch_rpc *watches;
  struct peers *peers; /* NULL: the store is alone */
  struct forwards forwards;
};

/* ---------------------------------------------------------------- answers */

static void answer_free(struct answer *a) {
  if (a->request)
    store__call__free_unpacked(a->request, NULL);
  free(a);
}

static void answer_cancelled(void *arg) {
  ((struct answer *)arg)->call = NULL;
}

/* Takes ownership of request. */
static struct answer *answer_later(struct store_rpc *rpc, struct bus_call *call, Store__Call *request) {
  static const struct bus_answer_ops ops = {.cancelled = answer_cancelled};
  struct answer *a = xmalloc(sizeof *a);
  *a = (struct answer){.rpc = rpc, .call = call, .request = request};
  bus_answer_on(call, &ops, a);
  return a;
}

static void answer_fail(struct answer *a, const struct err *err) {
  if (a->call)
    bus_fail(a->call, err);
  answer_free(a);
}

static void answer_reply(struct answer *a, const Store__Reply *reply) {
  if (a->call)
    bus_reply(a->call, &reply->base);
  answer_free(a);
}

static void proposed(void *arg, const struct kv_result *result, const struct err *err) {
  struct answer *a = arg;
  if (err)
    answer_fail(a, err);
  else if (result->err.code != ERR_NONE)
    answer_fail(a, &result->err);
  else
    answer_reply(a, result->reply);
}

/* ---------------------------------------------------------------- ranges */

static void reply_range(struct store_rpc *rpc, struct bus_call *call, const Store__RangeRequest *range) {
  struct err err;
  Store__RangeReply *r = kv_range(store_kv(rpc->store), range, &err);
  if (!r) {
    store_check(rpc->store, &err);
    bus_fail(call, &err);
    return;
  }
  Store__Reply reply = STORE__REPLY__INIT;
  reply.body_case = STORE__REPLY__BODY_RANGE;
  reply.range = r;
  bus_reply(call, &reply.base);
  store__range_reply__free_unpacked(r, NULL);
}

static void range_may_read(void *arg, const struct err *err) {
  struct answer *a = arg;
  if (err) {
    answer_fail(a, err);
    return;
  }
  if (a->call)
    reply_range(a->rpc, a->call, a->request->range);
  answer_free(a);
}

/* These functions take ownership of `request`; its raw bytes are written to the log. */
static void on_range(struct store_rpc *rpc, struct bus_call *call, Store__Call *request) {
  if (PB_GET(request->range, serializable, false)) {
    reply_range(rpc, call, request->range);
    store__call__free_unpacked(request, NULL);
    return;
  }
  store_read(rpc->store, range_may_read, answer_later(rpc, call, request));
}

/* ---------------------------------------------------------------- transactions */

static void propose(struct store_rpc *rpc, struct bus_call *call, const uint8_t *body, size_t len, size_t weight) {
  store_propose(rpc->store, body, len, weight, proposed, answer_later(rpc, call, NULL));
}

/* ---------------------------------------------------------------- leases */

static void grant(struct store_rpc *rpc, struct bus_call *call, Store__LeaseGrant *g) {
  struct err err;
  struct buf packed = BUF_INIT(4096);
  if (!PB_GET(g, id, 0)) {
    uint64_t id;
    if (crypto_random(&id, sizeof id, &err) < 0) {
      bus_fail(call, &err);
      return;
    }
    PB_SET(g, id, (id >> 1) | 1); /* positive as a signed number too, for clients that use one */
  }
  Store__Call request = STORE__CALL__INIT;
  request.body_case = STORE__CALL__BODY_LEASE_GRANT;
  request.lease_grant = g;
  if (pb_pack(&request.base, &packed) < 0) {
    err_set(&err, ERR_MEMORY, "out of memory");
    bus_fail(call, &err);
  } else {
    propose(rpc, call, packed.data, packed.len, 1);
  }
  buf_free(&packed);
}

static void keep_alive_may_read(void *arg, const struct err *err) {
  struct answer *a = arg;
  if (err) {
    answer_fail(a, err);
    return;
  }
  Store__Reply reply = STORE__REPLY__INIT;
  Store__Lease lease = STORE__LEASE__INIT;
  uint64_t id = PB_GET(a->request->lease_keep_alive, id, 0), ttl = 0;
  bool alive = id && store_keep_alive(a->rpc->store, id, &ttl);
  PB_SET(&lease, id, id);
  PB_SET(&lease, ttl_ms, alive ? ttl : 0);
  PB_SET(&lease, left_ms, alive ? ttl : 0);
  reply.body_case = STORE__REPLY__BODY_LEASE;
  reply.lease = &lease;
  answer_reply(a, &reply);
}

/* A revocation deletes the keys bound to the lease, so the caller must have write access to them. */
static int check_revoke(struct store_rpc *rpc, enum acl_role role, uint64_t id, struct err *err) {
  ProtobufCBinaryData *keys;
  size_t n;
  if (acl_may_operate(role))
    return 0;
  if (kv_lease_keys(store_kv(rpc->store), id, &keys, &n, err) < 0)
    return -1;
  int rc = 0;
  for (size_t i = 0; i < n; i++) {
    if (rc == 0)
      rc = acl_check_write(role, &keys[i], NULL, err);
    free(keys[i].data);
  }
  free(keys);
  return rc;
}

struct lease_list {
  struct store_rpc *rpc;
  Store__Leases *leases;
  size_t size;
};

static void list_lease(void *arg, uint64_t id, uint64_t ttl_ms) {
  struct lease_list *list = arg;
  Store__Leases *all = list->leases;
  all->leases = xgrow(all->leases, &list->size, all->n_leases + 1, sizeof(Store__Lease *));
  Store__Lease *l = xmalloc(sizeof *l);
  store__lease__init(l);
  all->leases[all->n_leases++] = l;
  PB_SET(l, id, id);
  PB_SET(l, ttl_ms, ttl_ms);
  int64_t left = store_lease_left_ms(list->rpc->store, id);
  if (left >= 0)
    PB_SET(l, left_ms, (uint64_t)left);
}

#define MAX_LEASE_LIST ((size_t)4 << 20) /* limit of listed keys in bytes; further leases are listed without keys */

static void leases_may_read(void *arg, const struct err *err) {
  struct answer *a = arg;
  if (err) {
    answer_fail(a, err);
    return;
  }
  Store__Leases leases = STORE__LEASES__INIT;
  Store__Reply reply = STORE__REPLY__INIT;
  struct lease_list list = {.rpc = a->rpc, .leases = &leases};
  struct err failed;
  struct kv *kv = store_kv(a->rpc->store);
  int rc = kv_leases(kv, list_lease, &list, &failed);
  size_t bytes = 0;
  for (size_t i = 0; rc == 0 && bytes < MAX_LEASE_LIST && i < leases.n_leases; i++) {
    Store__Lease *l = leases.leases[i];
    rc = kv_lease_keys(kv, l->id, &l->keys, &l->n_keys, &failed);
    for (size_t k = 0; rc == 0 && k < l->n_keys; k++)
      bytes += l->keys[k].len + 4;
  }
  reply.body_case = STORE__REPLY__BODY_LEASES;
  reply.leases = &leases;
  if (rc < 0) {
    store_check(a->rpc->store, &failed);
    answer_fail(a, &failed);
  } else {
    answer_reply(a, &reply);
  }
  for (size_t i = 0; i < leases.n_leases; i++)
    store__lease__free_unpacked(leases.leases[i], NULL);
  free(leases.leases);
}

/* ---------------------------------------------------------------- members */

static void changed(void *arg, const struct kv_result *result, const struct err *err) {
  struct answer *a = arg;
  Store__Reply reply = STORE__REPLY__INIT;
  Store__Done done = STORE__DONE__INIT;
  (void)result;
  reply.body_case = STORE__REPLY__BODY_DONE;
  reply.done = &done;
  if (err)
    answer_fail(a, err);
  else
    answer_reply(a, &reply);
}

static void change_members(struct store_rpc *rpc, struct bus_call *call, const Store__Call *q) {
  struct raft_change change;
  struct raft_member member;
  struct err err;
  if (member_rpc_change(rpc->store, rpc->peers, q, &change, &member, &err) < 0) {
    bus_fail(call, &err);
    return;
  }
  struct answer *a = answer_later(rpc, call, NULL);
  if (q->body_case == STORE__CALL__BODY_MEMBER_REMOVE && PB_GET(q->member_remove, dry_run, false))
    changed(a, NULL, NULL);
  else
    store_change(rpc->store, &change, changed, a);
}

static void transfer(struct store_rpc *rpc, struct bus_call *call, const Store__MemberTransfer *q) {
  uint64_t to;
  struct err err;
  Store__Reply reply = STORE__REPLY__INIT;
  Store__Done done = STORE__DONE__INIT;
  if (member_rpc_find(rpc->store, PB_STR(q->name), &to, &err) < 0) {
    bus_fail(call, &err);
    return;
  }
  reply.body_case = STORE__REPLY__BODY_DONE;
  reply.done = &done;
  bus_reply(call, &reply.base);
  store_transfer(rpc->store, to);
}

/* ---------------------------------------------------------------- dispatch */

static void reply_status(struct store_rpc *rpc, struct bus_call *call) {
  Store__Reply reply = STORE__REPLY__INIT;
  Store__StatusReply status = STORE__STATUS_REPLY__INIT;
  store_status(rpc->store, &status);
  status.backend = (char *)(uintptr_t) "raft";
  PB_SET(&status, watchers, (uint32_t)watch_rpc_count(rpc->watches));
  const struct bus_counters *c = bus_counters(rpc->bus);
  PB_SET(&status, refused, c->refused_malformed + c->refused_too_large + c->refused_unauthorized);
  reply.body_case = STORE__REPLY__BODY_STATUS;
  reply.status = &status;
  bus_reply(call, &reply.base);
}

/* Limit the size, because many calls may wait at once. Transactions may be longer and have their own limit. */
#define MAX_CALL ((size_t)256 << 10)

/* Checks a call's arguments and permissions. */
static int check_call(struct store_rpc *rpc, enum acl_role role, const Store__Call *q, size_t len, struct err *err) {
  if (len > MAX_CALL && q->body_case != STORE__CALL__BODY_TXN)
    return err_set(err, ERR_TOO_LARGE, "a call other than txn is limited to %zu bytes", MAX_CALL);
  switch (q->body_case) {
  case STORE__CALL__BODY_RANGE:
    return call_check_range(role, q->range, err);
  case STORE__CALL__BODY_TXN:
    return call_check_txn(role, q->txn, err);
  case STORE__CALL__BODY_WATCH:
    return watch_rpc_check(rpc->watches, role, q->watch, err);
  case STORE__CALL__BODY_LEASE_REVOKE:
    return check_revoke(rpc, role, PB_GET(q->lease_revoke, id, 0), err);
  case STORE__CALL__BODY_COMPACT:
    return call_need_operator(role, "compact", err);
  case STORE__CALL__BODY_SNAPSHOT:
    return call_need_operator(role, "copy the store", err);
  case STORE__CALL__BODY_LEASE_LIST:
    return call_need_operator(role, "list leases", err);
  case STORE__CALL__BODY_LOG_LEVEL:
    return call_check_log_level(role, q->log_level, err);
  case STORE__CALL__BODY_MEMBER_ADD:
  case STORE__CALL__BODY_MEMBER_REMOVE:
  case STORE__CALL__BODY_MEMBER_PROMOTE:
  case STORE__CALL__BODY_MEMBER_TRANSFER:
    return role == ACL_APISERVER ? 0 : call_need_operator(role, "change the members", err);
  case STORE__CALL__BODY_LEASE_GRANT:
  case STORE__CALL__BODY_LEASE_KEEP_ALIVE:
  case STORE__CALL__BODY_STATUS:
  case STORE__CALL__BODY_MEMBER_LIST:
    return 0;
  case STORE__CALL__BODY__NOT_SET:
  case _STORE__CALL__BODY__CASE_IS_INT_SIZE:
    break;
  }
  return err_set(err, ERR_UNSUPPORTED, "this orca-store does not support the call");
}

static void later(struct store_rpc *rpc, struct bus_call *call, Store__Call *request, store_read_fn *fn) {
  store_read(rpc->store, fn, answer_later(rpc, call, request));
}

/* Whether this member can answer by itself, leader or not. */
static bool is_local(const Store__Call *q) {
  switch (q->body_case) {
  case STORE__CALL__BODY_RANGE:
    return PB_GET(q->range, serializable, false);
  case STORE__CALL__BODY_WATCH:
  case STORE__CALL__BODY_STATUS:
  case STORE__CALL__BODY_SNAPSHOT:
  case STORE__CALL__BODY_LOG_LEVEL:
    return true;
  case STORE__CALL__BODY_MEMBER_LIST:
    return !PB_GET(q->member_list, at_leader, false);
  default:
    return false;
  }
}

static void serve(struct store_rpc *rpc, struct bus_call *call, enum acl_role role, const uint8_t *body, size_t len, bool may_forward) {
  struct err err;
  struct bus_conn *conn = bus_call_conn(call);
  /* Its daemons would take the old state for the present one, and wait for their own changes. Without a store they leave the work to other masters.
   */
  if (may_forward && (role == ACL_APISERVER || role == ACL_SCHEDULER) && store_is_stuck(rpc->store)) {
    err_set(&err, ERR_UNAVAILABLE, "the store's disk on this master is full");
    bus_fail(call, &err);
    bus_conn_cut(conn);
    return;
  }
  Store__Call *q = (Store__Call *)pb_unpack(&store__call__descriptor, body, len, &err);
  if (!q || check_call(rpc, role, q, len, &err) < 0) {
    if (q) {
      store_check(rpc->store, &err);
      store__call__free_unpacked(q, NULL);
    }
    if (!q || err.code == ERR_DENIED)
      bus_conn_refused(conn, err.msg);
    bus_fail(call, &err);
    return;
  }
  if (may_forward && !is_local(q) && !store_is_leader(rpc->store)) {
    forward_call(&rpc->forwards, rpc->peers, store_leader(rpc->store), call, acl_role_name(role), body, len, loop_now(rpc->loop));
    store__call__free_unpacked(q, NULL);
    return;
  }
  switch (q->body_case) {
  case STORE__CALL__BODY_RANGE:
    on_range(rpc, call, q);
    return;
  case STORE__CALL__BODY_LEASE_KEEP_ALIVE:
    later(rpc, call, q, keep_alive_may_read);
    return;
  case STORE__CALL__BODY_LEASE_LIST:
    later(rpc, call, q, leases_may_read);
    return;
  case STORE__CALL__BODY_TXN:
    propose(rpc, call, body, len, kv_txn_weight(q->txn));
    break;
  case STORE__CALL__BODY_LEASE_GRANT:
    grant(rpc, call, q->lease_grant);
    break;
  case STORE__CALL__BODY_LEASE_REVOKE:
  case STORE__CALL__BODY_COMPACT:
    propose(rpc, call, body, len, 0);
    break;
  case STORE__CALL__BODY_WATCH:
    watch_rpc_start(rpc->watches, call, q->watch);
    break;
  case STORE__CALL__BODY_STATUS:
    reply_status(rpc, call);
    break;
  case STORE__CALL__BODY_SNAPSHOT:
    snapshot_rpc_send(rpc->store, call, q->snapshot);
    break;
  case STORE__CALL__BODY_LOG_LEVEL:
    call_set_log_level(call, q->log_level);
    break;
  case STORE__CALL__BODY_MEMBER_LIST:
    member_rpc_list(rpc->store, rpc->peers, call);
    break;
  case STORE__CALL__BODY_MEMBER_ADD:
  case STORE__CALL__BODY_MEMBER_REMOVE:
  case STORE__CALL__BODY_MEMBER_PROMOTE:
    change_members(rpc, call, q);
    break;
  case STORE__CALL__BODY_MEMBER_TRANSFER:
    transfer(rpc, call, q->member_transfer);
    break;
  case STORE__CALL__BODY__NOT_SET:
  case _STORE__CALL__BODY__CASE_IS_INT_SIZE:
    break; /* refused by check_call */
  }
  store__call__free_unpacked(q, NULL);
}

static void on_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  struct store_rpc *rpc = arg;
  serve(rpc, call, (enum acl_role)bus_peer_tag(conn), body, len, rpc->peers != NULL);
}

void store_rpc_forwarded(struct store_rpc *rpc, struct bus_call *call, const char *role_name, const uint8_t *body, size_t len) {
  for (int role = 0; role < ACL_ROLE_COUNT; role++)
    if (strcmp(acl_role_name((enum acl_role)role), role_name) == 0) {
      serve(rpc, call, (enum acl_role)role, body, len, false);
      return;
    }
  struct err err;
  err_set(&err, ERR_DENIED, "no such role");
  bus_fail(call, &err);
}

void store_rpc_leader_changed(struct store_rpc *rpc) {
  if (rpc)
    forward_leader_changed(&rpc->forwards, store_is_leader(rpc->store) ? 0 : store_leader(rpc->store));
}

void store_rpc_set_peers(struct store_rpc *rpc, struct peers *peers) {
  rpc->peers = peers;
}

static bool allow(void *arg, const char *public_key, char who[64], uint64_t *tag) {
  struct store_rpc *rpc = arg;
  enum acl_role role;
  if (!acl_find(rpc->acl, public_key, &role))
    return false;
  snprintf(who, 64, "%s", acl_role_name(role));
  *tag = role;
  return true;
}

struct store_rpc *store_rpc_new(struct loop *loop, struct bus *bus, struct store *store, const struct acl *acl, const char *endpoint,
                                struct err *err) {
  static const struct bus_conn_ops ops = {.call = on_call};
  struct store_rpc *rpc = xcalloc(1, sizeof *rpc);
  rpc->watches = watch_rpc_new(loop, store);
  rpc->loop = loop;
  rpc->bus = bus;
  rpc->store = store;
  rpc->acl = acl;
  rpc->listener = bus_listen(bus, endpoint, allow, &ops, rpc, err);
  if (!rpc->listener) {
    watch_rpc_free(rpc->watches);
    free(rpc);
    return NULL;
  }
  return rpc;
}

void store_rpc_free(struct store_rpc *rpc) {
  if (!rpc)
    return;
  watch_rpc_free(rpc->watches);
  bus_listener_free(rpc->listener);
  free(rpc);
}

void store_rpc_recheck(struct store_rpc *rpc) {
  bus_listener_recheck(rpc->listener);
}

void store_rpc_changed(struct store_rpc *rpc, bool compacted) {
  if (rpc)
    watch_rpc_changed(rpc->watches, compacted);
}
