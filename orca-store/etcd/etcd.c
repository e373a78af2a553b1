#include "orca-store/etcd/etcd.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/packages/version.h"
#include "common/log.h"
#include "orca-store/etcd/convert.h"
#include "orca-store/etcd/etcd_error.h"
#include "orca-store/etcd/etcd_watch.h"
#include "orca-store/etcd/grpc.h"
#include "orca-store/kv/kv.h"
#include "orca-store/rpc/call_check.h"

#define MARK_SECONDS 600 /* a client has given up repeating a transaction long before */
#define MARK_LEASE_EVERY (300 * NS_PER_SEC)

struct etcd {
  struct etcd_options o;
  struct grpc *grpc;
  struct etcd_watches *watches;
  struct bus_listener *listener;
  char *prefix;  /* of the cluster's keys: "/orca/kv" */
  char why[256]; /* why there is no connection */
  bool served;
  int64_t mark_lease; /* 0: none yet */
  struct grpc_call *granting;
  struct loop_timer grant_again;
  struct request *requests;
};

/* One call of a client and the call of etcd that answers it. */
struct request {
  struct etcd *e;
  struct bus_call *call; /* NULL: the caller has disconnected */
  struct grpc_call *remote;
  Store__Call *q;
  enum acl_role role;
  const struct step *step;
  ProtobufCMessage *answer;
  struct request *next, *prev;
};

/* What is asked of etcd, and what is done with its answer. `done` frees the request, or starts another step. */
struct step {
  const char *path;
  const ProtobufCMessageDescriptor *type; /* of the answer */
  void (*done)(struct request *r);
};

/* ---- requests ---- */

static void request_free(struct request *r) {
  grpc_cancel(r->remote);
  if (r->answer)
    protobuf_c_message_free_unpacked(r->answer, NULL);
  if (r->prev)
    r->prev->next = r->next;
  else
    r->e->requests = r->next;
  if (r->next)
    r->next->prev = r->prev;
  store__call__free_unpacked(r->q, NULL);
  free(r);
}

static void request_fail(struct request *r, const struct err *err) {
  struct bus_call *call = r->call;
  request_free(r);
  bus_fail(call, err);
}

static void request_reply(struct request *r, const Store__Reply *reply) {
  bus_reply(r->call, &reply->base);
  request_free(r);
}

static void on_cancelled(void *arg) {
  request_free(arg);
}

static void on_message(void *arg, const uint8_t *data, size_t len) {
  struct request *r = arg;
  struct err err;
  if (r->answer)
    protobuf_c_message_free_unpacked(r->answer, NULL);
  if (!(r->answer = pb_unpack(r->step->type, data, len, &err)))
    request_fail(r, &err);
}

static void on_ended(void *arg, int status, const char *why) {
  struct request *r = arg;
  struct err err;
  r->remote = NULL;
  if (status || !r->answer) {
    etcd_error(status ? status : GRPC_UNAVAILABLE, why, &err);
    request_fail(r, &err);
  } else {
    r->step->done(r);
  }
}

/* Frees the message. */
static void ask(struct request *r, const struct step *step, ProtobufCMessage *message) {
  static const struct grpc_call_ops ops = {.message = on_message, .ended = on_ended};
  struct err err;
  if (r->answer)
    protobuf_c_message_free_unpacked(r->answer, NULL);
  r->answer = NULL;
  r->step = step;
  r->remote = grpc_start(r->e->grpc, step->path, message, false, &ops, r);
  bool up = grpc_is_up(r->e->grpc);
  protobuf_c_message_free_unpacked(message, NULL);
  if (r->remote)
    return;
  if (up)
    err_set(&err, ERR_MEMORY, "out of memory");
  else
    err_set(&err, ERR_UNAVAILABLE, "etcd is unreachable: %s", r->e->why);
  request_fail(r, &err);
}

#define NEW(name, type_) type_ *name = xmalloc(sizeof *name)

static void reply_done(struct request *r) {
  Store__Reply reply = STORE__REPLY__INIT;
  Store__Done done = STORE__DONE__INIT;
  reply.body_case = STORE__REPLY__BODY_DONE;
  reply.done = &done;
  request_reply(r, &reply);
}

/* ---- keys ---- */

static void range_done(struct request *r) {
  Store__Reply reply = STORE__REPLY__INIT;
  reply.body_case = STORE__REPLY__BODY_RANGE;
  reply.range = convert_range_reply(r->e->prefix, (Etcd__RangeResponse *)r->answer);
  Store__RangeReply *range = reply.range;
  request_reply(r, &reply);
  store__range_reply__free_unpacked(range, NULL);
}

static void txn_done(struct request *r) {
  Store__Reply reply = STORE__REPLY__INIT;
  struct err err;
  reply.body_case = STORE__REPLY__BODY_TXN;
  reply.txn = convert_txn_reply(r->e->prefix, (Etcd__TxnResponse *)r->answer);
  if (!reply.txn) {
    err_set(&err, ERR_UNAVAILABLE, "invalid transaction response from etcd");
    request_fail(r, &err);
    return;
  }
  Store__TxnReply *txn = reply.txn;
  request_reply(r, &reply);
  store__txn_reply__free_unpacked(txn, NULL);
}

static void start_txn(struct request *r) {
  static const struct step step = {"/etcdserverpb.KV/Txn", &etcd__txn_response__descriptor, txn_done};
  const Store__TxnRequest *t = r->q->txn;
  uint8_t id[16];
  char marker[512];
  struct err err;
  if (t->id.len == sizeof id) {
    memcpy(id, t->id.data, sizeof id);
  } else if (crypto_random(id, sizeof id, &err) < 0) {
    request_fail(r, &err);
    return;
  }
  if (!r->e->mark_lease) {
    err_set(&err, ERR_UNAVAILABLE, "etcd has not granted a lease yet: %s", r->e->why);
    request_fail(r, &err);
    return;
  }
  int n = snprintf(marker, sizeof marker, "%s/txn/", r->e->o.config->store_prefix);
  for (size_t i = 0; i < sizeof id; i++)
    n += snprintf(marker + n, sizeof marker - (size_t)n, "%02x", id[i]);
  Etcd__TxnRequest *request = convert_txn(r->e->prefix, t, marker, r->e->mark_lease);
  ask(r, &step, &request->base);
}

static void start_compact(struct request *r) {
  static const struct step step = {"/etcdserverpb.KV/Compact", &etcd__range_response__descriptor, reply_done};
  NEW(request, Etcd__CompactionRequest);
  etcd__compaction_request__init(request);
  PB_SET(request, revision, (int64_t)PB_GET(r->q->compact, revision, 0));
  ask(r, &step, &request->base);
}

/* ---- leases ---- */

static void reply_lease(struct request *r, int64_t id, int64_t seconds) {
  Store__Reply reply = STORE__REPLY__INIT;
  Store__Lease lease = STORE__LEASE__INIT;
  uint64_t ttl = seconds > 0 ? (uint64_t)seconds * 1000 : 0;
  PB_SET(&lease, id, (uint64_t)id);
  PB_SET(&lease, ttl_ms, ttl);
  PB_SET(&lease, left_ms, ttl);
  reply.body_case = STORE__REPLY__BODY_LEASE;
  reply.lease = &lease;
  request_reply(r, &reply);
}

static void granted(struct request *r) {
  const Etcd__LeaseGrantResponse *a = (Etcd__LeaseGrantResponse *)r->answer;
  reply_lease(r, PB_GET(a, id, 0), PB_GET(a, ttl, 0));
}

static ProtobufCMessage *new_grant(int64_t id, int64_t seconds) {
  NEW(request, Etcd__LeaseGrantRequest);
  etcd__lease_grant_request__init(request);
  PB_SET(request, id, id);
  PB_SET(request, ttl, seconds);
  return &request->base;
}

static void start_grant(struct request *r) {
  static const struct step step = {"/etcdserverpb.Lease/LeaseGrant", &etcd__lease_grant_response__descriptor, granted};
  const Store__LeaseGrant *g = r->q->lease_grant;
  ask(r, &step, new_grant((int64_t)PB_GET(g, id, 0), (int64_t)((PB_GET(g, ttl_ms, 0) + 999) / 1000)));
}

static void kept_alive(struct request *r) {
  const Etcd__LeaseKeepAliveResponse *a = (Etcd__LeaseKeepAliveResponse *)r->answer;
  reply_lease(r, PB_GET(a, id, 0), PB_GET(a, ttl, 0));
}

static void start_keep_alive(struct request *r) {
  static const struct step step = {"/etcdserverpb.Lease/LeaseKeepAlive", &etcd__lease_keep_alive_response__descriptor, kept_alive};
  NEW(request, Etcd__LeaseKeepAliveRequest);
  etcd__lease_keep_alive_request__init(request);
  PB_SET(request, id, (int64_t)PB_GET(r->q->lease_keep_alive, id, 0));
  ask(r, &step, &request->base);
}

static void revoke(struct request *r) {
  static const struct step step = {"/etcdserverpb.Lease/LeaseRevoke", &etcd__range_response__descriptor, reply_done};
  NEW(request, Etcd__LeaseRevokeRequest);
  etcd__lease_revoke_request__init(request);
  PB_SET(request, id, (int64_t)PB_GET(r->q->lease_revoke, id, 0));
  ask(r, &step, &request->base);
}

/* A revocation deletes the keys bound to the lease, so the caller must have write access to them. */
static void may_revoke(struct request *r) {
  const Etcd__LeaseTimeToLiveResponse *a = (Etcd__LeaseTimeToLiveResponse *)r->answer;
  size_t cut = strlen(r->e->prefix);
  struct err err;
  for (size_t i = 0; i < a->n_keys; i++) {
    bool ours = a->keys[i].len > cut && memcmp(a->keys[i].data, r->e->prefix, cut) == 0;
    ProtobufCBinaryData key = {ours ? a->keys[i].len - cut : 1, ours ? a->keys[i].data + cut : (uint8_t *)(uintptr_t) "?"};
    if (acl_check_write(r->role, &key, NULL, &err) < 0) {
      request_fail(r, &err);
      return;
    }
  }
  revoke(r);
}

static void start_revoke(struct request *r) {
  static const struct step step = {"/etcdserverpb.Lease/LeaseTimeToLive", &etcd__lease_time_to_live_response__descriptor, may_revoke};
  NEW(request, Etcd__LeaseTimeToLiveRequest);
  etcd__lease_time_to_live_request__init(request);
  PB_SET(request, id, (int64_t)PB_GET(r->q->lease_revoke, id, 0));
  PB_SET(request, keys, true);
  ask(r, &step, &request->base);
}

static void listed(struct request *r) {
  const Etcd__LeaseLeasesResponse *a = (Etcd__LeaseLeasesResponse *)r->answer;
  Store__Reply reply = STORE__REPLY__INIT;
  Store__Leases leases = STORE__LEASES__INIT;
  Store__Lease *all = xcalloc(a->n_leases + 1, sizeof *all), **list = xcalloc(a->n_leases + 1, sizeof *list);
  for (size_t i = 0; i < a->n_leases; i++) {
    store__lease__init(list[i] = &all[i]);
    PB_SET(&all[i], id, (uint64_t)PB_GET(a->leases[i], id, 0));
  }
  leases.n_leases = a->n_leases;
  leases.leases = list;
  reply.body_case = STORE__REPLY__BODY_LEASES;
  reply.leases = &leases;
  request_reply(r, &reply);
  free(all);
  free(list);
}

static void start_list(struct request *r) {
  static const struct step step = {"/etcdserverpb.Lease/LeaseLeases", &etcd__lease_leases_response__descriptor, listed};
  NEW(request, Etcd__LeaseLeasesRequest);
  etcd__lease_leases_request__init(request);
  ask(r, &step, &request->base);
}

/* ---- status ---- */

static void reply_status(struct request *r, const Etcd__StatusResponse *a) {
  struct etcd *e = r->e;
  Store__Reply reply = STORE__REPLY__INIT;
  Store__StatusReply status = STORE__STATUS_REPLY__INIT;
  char fault[300] = "";
  const struct bus_counters *c = bus_counters(e->o.bus);
  status.node = status.leader_node = e->o.config->name; /* every store of etcd's takes writes */
  status.version = (char *)(uintptr_t)orca_version;
  status.backend = (char *)(uintptr_t) "etcd";
  PB_SET(&status, leader, a != NULL);
  PB_SET(&status, watchers, (uint32_t)etcd_watch_count(e->watches));
  PB_SET(&status, refused, c->refused_malformed + c->refused_too_large + c->refused_unauthorized);
  if (a) {
    PB_SET(&status, term, PB_GET(a, raft_term, 0));
    PB_SET(&status, commit_index, PB_GET(a, raft_index, 0));
    PB_SET(&status, applied_index, PB_GET(a, raft_applied_index, 0));
    PB_SET(&status, revision, a->header ? (uint64_t)PB_GET(a->header, revision, 0) : 0);
    PB_SET(&status, db_size, (uint64_t)PB_GET(a, db_size, 0));
    PB_SET(&status, db_used, (uint64_t)PB_GET(a, db_size_in_use, 0));
    if (a->n_errors)
      snprintf(fault, sizeof fault, "etcd: %s", a->errors[0]);
  } else {
    snprintf(fault, sizeof fault, "etcd is unreachable: %s", e->why);
  }
  status.fault = *fault ? fault : NULL;
  reply.body_case = STORE__REPLY__BODY_STATUS;
  reply.status = &status;
  request_reply(r, &reply);
}

static void status_done(struct request *r) {
  reply_status(r, (Etcd__StatusResponse *)r->answer);
}

static void start_status(struct request *r) {
  static const struct step step = {"/etcdserverpb.Maintenance/Status", &etcd__status_response__descriptor, status_done};
  if (!grpc_is_up(r->e->grpc)) {
    reply_status(r, NULL);
    return;
  }
  NEW(request, Etcd__StatusRequest);
  etcd__status_request__init(request);
  ask(r, &step, &request->base);
}

/* ---- dispatch ---- */

static int check_call(struct etcd *e, enum acl_role role, const Store__Call *q, struct err *err) {
  switch (q->body_case) {
  case STORE__CALL__BODY_RANGE:
    return call_check_range(role, q->range, err);
  case STORE__CALL__BODY_TXN:
    return call_check_txn(role, q->txn, err);
  case STORE__CALL__BODY_WATCH:
    return etcd_watch_check(e->watches, role, q->watch, err);
  case STORE__CALL__BODY_COMPACT:
    if (call_need_operator(role, "compact", err) < 0)
      return -1;
    return PB_GET(q->compact, revision, 0) ? 0 : err_set(err, ERR_COMPACTED, "revision 0 is already compacted");
  case STORE__CALL__BODY_LEASE_LIST:
    return call_need_operator(role, "list leases", err);
  case STORE__CALL__BODY_LOG_LEVEL:
    return call_check_log_level(role, q->log_level, err);
  case STORE__CALL__BODY_LEASE_GRANT:
    return kv_check_grant(q->lease_grant, err);
  case STORE__CALL__BODY_LEASE_KEEP_ALIVE:
  case STORE__CALL__BODY_LEASE_REVOKE:
  case STORE__CALL__BODY_STATUS:
    return 0;
  case STORE__CALL__BODY_SNAPSHOT:
  case STORE__CALL__BODY_MEMBER_LIST:
  case STORE__CALL__BODY_MEMBER_ADD:
  case STORE__CALL__BODY_MEMBER_REMOVE:
  case STORE__CALL__BODY_MEMBER_PROMOTE:
  case STORE__CALL__BODY_MEMBER_TRANSFER:
    return err_set(err, ERR_UNSUPPORTED, "the cluster's state is in etcd: use etcdctl for its snapshots and members");
  default:
    return err_set(err, ERR_UNSUPPORTED, "this orca-store does not support the call");
  }
}

static void start(struct request *r) {
  static const struct step range = {"/etcdserverpb.KV/Range", &etcd__range_response__descriptor, range_done};
  Etcd__RangeRequest *request;
  switch (r->q->body_case) {
  case STORE__CALL__BODY_RANGE:
    request = convert_range(r->e->prefix, r->q->range);
    ask(r, &range, &request->base);
    return;
  case STORE__CALL__BODY_TXN:
    start_txn(r);
    return;
  case STORE__CALL__BODY_COMPACT:
    start_compact(r);
    return;
  case STORE__CALL__BODY_LEASE_GRANT:
    start_grant(r);
    return;
  case STORE__CALL__BODY_LEASE_KEEP_ALIVE:
    start_keep_alive(r);
    return;
  case STORE__CALL__BODY_LEASE_REVOKE:
    start_revoke(r);
    return;
  case STORE__CALL__BODY_LEASE_LIST:
    start_list(r);
    return;
  default:
    start_status(r); /* the rest was refused by check_call() */
  }
}

static void on_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled};
  struct etcd *e = arg;
  struct err err;
  enum acl_role role = (enum acl_role)bus_peer_tag(conn);
  Store__Call *q = (Store__Call *)pb_unpack(&store__call__descriptor, body, len, &err);
  if (!q || check_call(e, role, q, &err) < 0) {
    if (!q || err.code == ERR_DENIED)
      bus_conn_refused(conn, err.msg);
    bus_fail(call, &err);
  } else if (q->body_case == STORE__CALL__BODY_WATCH) {
    etcd_watch_start(e->watches, call, q->watch);
  } else if (q->body_case == STORE__CALL__BODY_LOG_LEVEL) {
    call_set_log_level(call, q->log_level);
  } else {
    struct request *r = xmalloc(sizeof *r);
    *r = (struct request){.e = e, .call = call, .q = q, .role = role, .next = e->requests};
    if (e->requests)
      e->requests->prev = r;
    e->requests = r;
    bus_answer_on(call, &ops, r);
    start(r);
    return; /* the request has q */
  }
  if (q)
    store__call__free_unpacked(q, NULL);
}

static bool allow(void *arg, const char *public_key, char who[64], uint64_t *tag) {
  const struct etcd *e = arg;
  enum acl_role role;
  if (!acl_find(e->o.acl, public_key, &role))
    return false;
  snprintf(who, 64, "%s", acl_role_name(role));
  *tag = role;
  return true;
}

/* ---- the lease of the marks of transactions: a new one before the last has ended, so that old marks go ---- */

static void grant_message(void *arg, const uint8_t *data, size_t len) {
  struct etcd *e = arg;
  struct err err;
  Etcd__LeaseGrantResponse *a = (Etcd__LeaseGrantResponse *)pb_unpack(&etcd__lease_grant_response__descriptor, data, len, &err);
  if (!a)
    return;
  e->mark_lease = PB_GET(a, id, 0);
  etcd__lease_grant_response__free_unpacked(a, NULL);
}

static void grant_ended(void *arg, int status, const char *why) {
  struct etcd *e = arg;
  struct err err;
  char text[300];
  e->granting = NULL;
  loop_timer_in(e->o.loop, &e->grant_again, status ? NS_PER_SEC : MARK_LEASE_EVERY);
  if (status) {
    etcd_error(status, why, &err);
    if (strcmp(e->why, err.msg) != 0)
      log_warn("etcd refused a lease", "error", err.msg);
    snprintf(e->why, sizeof e->why, "%.255s", err.msg);
  } else if (!e->served) {
    e->served = true;
    snprintf(text, sizeof text, "serving from etcd, key prefix %s", e->o.config->store_prefix);
    e->o.up(e->o.arg, text);
  }
}

static void grant_mark_lease(void *arg) {
  static const struct grpc_call_ops ops = {.message = grant_message, .ended = grant_ended};
  struct etcd *e = arg;
  ProtobufCMessage *request = e->granting ? NULL : new_grant(0, MARK_SECONDS);
  if (!request)
    return;
  e->granting = grpc_start(e->grpc, "/etcdserverpb.Lease/LeaseGrant", request, false, &ops, e);
  protobuf_c_message_free_unpacked(request, NULL);
  if (!e->granting && grpc_is_up(e->grpc))
    loop_timer_in(e->o.loop, &e->grant_again, NS_PER_SEC);
}

static void on_up(void *arg) {
  struct etcd *e = arg;
  if (e->served)
    log_info("etcd is reachable again");
  grant_mark_lease(e);
}

static void on_down(void *arg, const char *why) {
  struct etcd *e = arg;
  if (strcmp(e->why, why) != 0)
    log_warn("etcd is unreachable", "error", why);
  snprintf(e->why, sizeof e->why, "%s", why);
}

/* ---- from outside ---- */

static int open_etcd(struct etcd *e, struct err *err) {
  static const struct bus_conn_ops ops = {.call = on_call};
  const struct node_config *c = e->o.config;
  const struct grpc_options options = {.loop = e->o.loop,
                                       .endpoints = c->store_endpoints,
                                       .endpoint_count = c->store_endpoint_count,
                                       .ca = c->store_ca,
                                       .cert = c->store_cert,
                                       .key = c->store_cert_key,
                                       .up = on_up,
                                       .down = on_down,
                                       .arg = e};
  e->prefix = xasprintf("%s/kv", c->store_prefix);
  if (!(e->grpc = grpc_new(&options, err)))
    return -1;
  e->watches = etcd_watches_new(e->o.loop, e->grpc, c->store_prefix, c->name);
  return (e->listener = bus_listen(e->o.bus, e->o.listen, allow, &ops, e, err)) ? 0 : -1;
}

struct etcd *etcd_new(const struct etcd_options *options, struct err *err) {
  struct etcd *e = xcalloc(1, sizeof *e);
  *e = (struct etcd){.o = *options, .why = "not connected yet", .grant_again = {.cb = grant_mark_lease, .arg = e}};
  if (open_etcd(e, err) == 0)
    return e;
  etcd_free(e);
  return NULL;
}

void etcd_free(struct etcd *e) {
  struct err err;
  if (!e)
    return;
  err_set(&err, ERR_UNAVAILABLE, "the store is stopping");
  while (e->requests)
    request_fail(e->requests, &err);
  etcd_watches_free(e->watches);
  bus_listener_free(e->listener);
  loop_timer_cancel(e->o.loop, &e->grant_again);
  grpc_cancel(e->granting);
  grpc_free(e->grpc);
  free(e->prefix);
  free(e);
}

void etcd_recheck(struct etcd *e) {
  bus_listener_recheck(e->listener);
}
