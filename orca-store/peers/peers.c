#include "orca-store/peers/peers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/daemon/masters.h"
#include "common/log.h"
#include "orca-store/peers/wire.h"

#define LISTEN_AGAIN_NS (50 * NS_PER_MS)

struct peer {
  struct peers *peers;
  uint64_t id; /* 0: not known yet, the first message tells */
  char key[BUS_KEY_LEN + 1], next_key[BUS_KEY_LEN + 1], endpoint[MASTERS_ENDPOINT_MAX];
  struct bus_conn *conn;  /* ours to it */
  struct bus_call *heard; /* its messages arrive here; NULL: not connected */
  struct loop_timer again;
  struct bus_call *listener; /* it listens to us here; NULL: it does not */
};

struct peers {
  struct bus *bus;
  struct loop *loop;
  const struct peers_ops *ops;
  void *arg;
  uint8_t cluster_id[32];
  size_t cluster_id_len;
  uint64_t id;
  char key[BUS_KEY_LEN + 1], endpoint[MASTERS_ENDPOINT_MAX];
  uint16_t port;
  struct bus_listener *socket;
  struct raft_members own, told; /* by this member's log; by another member's */
  uint64_t own_index, told_index;
  struct peer *list[RAFT_MEMBERS_MAX];
  size_t count;
};

static int update(struct peers *p, struct err *err);

static struct peer *by_id(const struct peers *p, uint64_t id) {
  for (size_t i = 0; i < p->count; i++)
    if (id && p->list[i]->id == id)
      return p->list[i];
  return NULL;
}

static struct peer *by_key(const struct peers *p, const char *key) {
  for (size_t i = 0; i < p->count; i++)
    if (strcmp(p->list[i]->key, key) == 0 || (*key && strcmp(p->list[i]->next_key, key) == 0))
      return p->list[i];
  return NULL;
}

/* ---------------------------------------------------------------- listening to a peer */

static bool is_from(const struct peers *p, struct peer *peer, const Raft__Message *m) {
  uint64_t from = PB_GET(m, from, 0);
  if (m->cluster_id.len != p->cluster_id_len || memcmp(m->cluster_id.data, p->cluster_id, p->cluster_id_len) != 0)
    return false;
  if (!peer->id && from != p->id && !by_id(p, from))
    peer->id = from;
  return from && from == peer->id;
}

static void on_membership(struct peers *p, const Raft__Membership *m) {
  uint8_t packed[RAFT_MEMBERS_BYTES];
  struct err err;
  uint64_t index = PB_GET(m, index, 0);
  size_t len = m->members ? protobuf_c_message_get_packed_size(&m->members->base) : sizeof packed + 1;
  if (index <= p->own_index || index <= p->told_index || len > sizeof packed)
    return;
  protobuf_c_message_pack(&m->members->base, packed);
  if (raft_members_decode(packed, len, &p->told, &err) < 0)
    return;
  p->told_index = index;
  if (update(p, &err) < 0)
    log_error("the other members cannot be reached", "error", err.msg);
}

static void on_message(void *arg, const uint8_t *body, size_t len) {
  struct peer *peer = arg;
  struct peers *p = peer->peers;
  struct raft_msg msg;
  struct raft_entry *entries = NULL;
  struct err err;
  Raft__Message *m = (Raft__Message *)pb_unpack(&raft__message__descriptor, body, len, &err);
  if (m && m->body_case == RAFT__MESSAGE__BODY_MEMBERSHIP) {
    if (is_from(p, peer, m))
      on_membership(p, m->membership);
    protobuf_c_message_free_unpacked(&m->base, NULL);
    return;
  }
  int rc = !m                    ? -1
           : is_from(p, peer, m) ? wire_to_msg(m, &msg, &entries, &err)
                                 : err_set(&err, ERR_DENIED, "the message belongs to another cluster or member");
  if (rc < 0)
    bus_conn_refused(peer->conn, err.msg);
  else
    p->ops->message(p->arg, &msg, m);
  free(entries);
  if (m)
    protobuf_c_message_free_unpacked(&m->base, NULL);
}

static void listen_again(struct peer *peer) {
  peer->heard = NULL;
  if (bus_conn_is_up(peer->conn))
    loop_timer_in(peer->peers->loop, &peer->again, LISTEN_AGAIN_NS);
}

static void on_refused(void *arg, const struct err *why) {
  struct peer *peer = arg;
  if (bus_conn_is_up(peer->conn))
    log_debug("a member does not talk to this one yet", "member", peer->endpoint, "error", why->msg);
  listen_again(peer);
}

static void on_end(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  listen_again(arg);
}

static void listen_to(void *arg) {
  static const struct bus_call_ops ops = {.done = on_end, .failed = on_refused, .item = on_message};
  struct peer *peer = arg;
  struct peers *p = peer->peers;
  if (peer->heard || !bus_conn_is_up(peer->conn))
    return;
  Raft__Call call = RAFT__CALL__INIT;
  Raft__Listen listen = RAFT__LISTEN__INIT;
  PB_SET(&listen, from, p->id);
  listen.has_cluster_id = 1;
  listen.cluster_id = (ProtobufCBinaryData){p->cluster_id_len, p->cluster_id};
  call.body_case = RAFT__CALL__BODY_LISTEN;
  call.listen = &listen;
  peer->heard = bus_call(peer->conn, &call.base, 0, &ops, peer);
}

static void on_up(void *arg, struct bus_conn *conn) {
  (void)conn;
  listen_to(arg);
}

/* ---------------------------------------------------------------- peers that connect */

static void listener_left(void *arg) {
  ((struct peer *)arg)->listener = NULL;
}

static void tell_membership(struct peers *p, struct peer *peer) {
  uint8_t packed[RAFT_MEMBERS_BYTES];
  struct err err;
  size_t len = raft_members_encode(&p->own, packed, sizeof packed);
  Raft__Members *members = (Raft__Members *)pb_unpack(&raft__members__descriptor, packed, len, &err);
  Raft__Message message = RAFT__MESSAGE__INIT;
  Raft__Membership membership = RAFT__MEMBERSHIP__INIT;
  if (!members || !p->own_index || !peer->id) {
    if (members)
      protobuf_c_message_free_unpacked(&members->base, NULL);
    return;
  }
  PB_SET(&membership, index, p->own_index);
  membership.members = members;
  PB_SET(&message, to, peer->id);
  message.body_case = RAFT__MESSAGE__BODY_MEMBERSHIP;
  message.membership = &membership;
  peers_send_wire(p, &message);
  protobuf_c_message_free_unpacked(&members->base, NULL);
}

static void on_listen(struct peers *p, struct peer *peer, struct bus_call *call, const Raft__Listen *listen) {
  static const struct bus_answer_ops ops = {.cancelled = listener_left};
  struct err err;
  if (listen->cluster_id.len != p->cluster_id_len || memcmp(listen->cluster_id.data, p->cluster_id, p->cluster_id_len) != 0) {
    err_set(&err, ERR_DENIED, "this store belongs to another cluster");
    bus_fail(call, &err);
    return;
  }
  if (peer->listener) {
    err_set(&err, ERR_CONFLICT, "the member opened a new stream");
    struct bus_call *old = peer->listener;
    peer->listener = NULL;
    bus_fail(old, &err);
  }
  peer->listener = call;
  bus_answer_on(call, &ops, peer);
  tell_membership(p, peer);
}

static void on_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  struct peers *p = arg;
  struct err err;
  struct peer *peer = by_key(p, bus_peer_key(conn));
  Raft__Call *q = (Raft__Call *)pb_unpack(&raft__call__descriptor, body, len, &err);
  if (q && !peer)
    err_set(&err, ERR_DENIED, "not a member");
  if (!q || !peer) {
    bus_conn_refused(conn, err.msg);
    bus_fail(call, &err);
  } else if (q->body_case == RAFT__CALL__BODY_LISTEN) {
    on_listen(p, peer, call, q->listen);
  } else if (q->body_case == RAFT__CALL__BODY_FORWARDED) {
    p->ops->forwarded(p->arg, call, PB_STR(q->forwarded->role), q->forwarded->call.data, q->forwarded->call.len);
  } else {
    err_set(&err, ERR_UNSUPPORTED, "this orca-store does not support the call");
    bus_fail(call, &err);
  }
  if (q)
    protobuf_c_message_free_unpacked(&q->base, NULL);
}

static bool allow(void *arg, const char *public_key, char who[64], uint64_t *tag) {
  const struct peers *p = arg;
  struct peer *peer = by_key(p, public_key);
  if (!peer)
    return false;
  snprintf(who, 64, "store at %.50s", peer->endpoint);
  *tag = 0;
  return true;
}

/* ---------------------------------------------------------------- the membership */

static void peer_free(struct peer *peer) {
  struct err err;
  loop_timer_cancel(peer->peers->loop, &peer->again);
  if (peer->heard)
    bus_call_cancel(peer->heard);
  bus_conn_free(peer->conn);
  if (peer->listener) {
    err_set(&err, ERR_DENIED, "no longer a member");
    bus_fail(peer->listener, &err);
  }
  free(peer);
}

static struct peer *peer_new(struct peers *p, const struct raft_member *m, const char *endpoint, struct err *err) {
  static const struct bus_conn_ops ops = {.up = on_up};
  struct peer *peer = xcalloc(1, sizeof *peer);
  *peer = (struct peer){.peers = p, .id = m->id};
  peer->again = (struct loop_timer){.cb = listen_to, .arg = peer};
  snprintf(peer->key, sizeof peer->key, "%s", m->key);
  snprintf(peer->endpoint, sizeof peer->endpoint, "%s", endpoint);
  snprintf(peer->next_key, sizeof peer->next_key, "%s", m->next_key);
  const struct bus_address addresses[] = {{peer->endpoint, peer->key}, {peer->endpoint, peer->next_key}};
  peer->conn = bus_connect(p->bus, addresses, *peer->next_key ? 2 : 1, &ops, peer, err);
  if (peer->conn)
    return peer;
  free(peer);
  return NULL;
}

static int follow_one(struct peers *p, const struct raft_member *m, struct err *err) {
  char endpoint[MASTERS_ENDPOINT_MAX];
  if (masters_endpoint(m->address, p->port, endpoint, err) < 0)
    return -1;
  struct peer *old = by_key(p, m->key);
  if (old && strcmp(old->endpoint, endpoint) == 0 && strcmp(old->key, m->key) == 0 && strcmp(old->next_key, m->next_key) == 0) {
    old->id = m->id ? m->id : old->id;
    return 0;
  }
  struct peer *fresh = peer_new(p, m, endpoint, err);
  if (!fresh)
    return -1;
  for (size_t i = 0; i < p->count; i++)
    if (p->list[i] == old) {
      p->list[i] = fresh;
      peer_free(old);
      return 0;
    }
  if (p->count == RAFT_MEMBERS_MAX) {
    peer_free(fresh);
    return err_set(err, ERR_TOO_LARGE, "more than %d members", RAFT_MEMBERS_MAX);
  }
  p->list[p->count++] = fresh;
  return 0;
}

static bool has_key(const struct raft_members *members, const char *key) {
  for (size_t i = 0; i < members->n; i++)
    if (strcmp(members->m[i].key, key) == 0)
      return true;
  return false;
}

/* The members of both memberships; of one that is in both, the newer record. */
static size_t merge(const struct peers *p, const struct raft_member *ret[2 * RAFT_MEMBERS_MAX]) {
  bool newer = p->told_index > p->own_index;
  size_t count = 0;
  for (size_t i = 0; newer && i < p->told.n; i++)
    ret[count++] = &p->told.m[i];
  for (size_t i = 0; i < p->own.n; i++)
    if (!newer || !(raft_members_find(&p->told, p->own.m[i].id) || has_key(&p->told, p->own.m[i].key)))
      ret[count++] = &p->own.m[i];
  return count;
}

/* This store has an earlier key in the entries from before its replacement. */
static bool is_other(const struct peers *p, const struct raft_member *m) {
  return m->key[0] && m->id != p->id && !raft_member_has_key(m, p->key);
}

/* Makes the list of peers equal to the memberships. */
static int update(struct peers *p, struct err *err) {
  static const struct bus_conn_ops ops = {.call = on_call};
  const struct raft_member *members[2 * RAFT_MEMBERS_MAX];
  size_t count = merge(p, members);
  for (size_t i = 0; i < p->count;) {
    bool stays = false;
    for (size_t k = 0; k < count; k++)
      stays |= strcmp(members[k]->key, p->list[i]->key) == 0;
    if (stays) {
      i++;
      continue;
    }
    struct peer *left = p->list[i];
    p->list[i] = p->list[--p->count];
    peer_free(left);
  }
  for (size_t i = 0; i < count; i++)
    if (is_other(p, members[i]) && follow_one(p, members[i], err) < 0)
      return -1;
  if (p->count && !p->socket && !(p->socket = bus_listen(p->bus, p->endpoint, allow, &ops, p, err)))
    return -1;
  if (p->socket)
    bus_listener_recheck(p->socket);
  return 0;
}

int peers_follow(struct peers *p, const struct raft_members *members, uint64_t index, struct err *err) {
  bool known = has_key(members, p->key);
  for (size_t i = 0; i < members->n; i++)
    known |= members->m[i].key[0] != 0;
  if (!known)
    return 0;
  p->own = *members;
  p->own_index = index;
  return update(p, err);
}

/* ---------------------------------------------------------------- sending */

void peers_send_wire(struct peers *p, Raft__Message *m) {
  struct peer *peer = by_id(p, PB_GET(m, to, 0));
  if (!peer || !peer->listener)
    return;
  m->has_cluster_id = 1;
  m->cluster_id = (ProtobufCBinaryData){p->cluster_id_len, p->cluster_id};
  PB_SET(m, from, p->id);
  if (bus_push(peer->listener, &m->base) < 0)
    log_error("a message to another member is too large", "member", peer->endpoint);
}

void peers_send(struct peers *p, const struct raft_msg *msg) {
  struct wire_message w;
  struct peer *peer = by_id(p, msg->to);
  if (!peer || !peer->listener)
    return;
  wire_from_msg(&w, msg, p->cluster_id, p->cluster_id_len);
  peers_send_wire(p, &w.message);
  wire_free(&w);
}

struct bus_call *peers_forward(struct peers *p, uint64_t to, const char *role, const uint8_t *body, size_t len, int64_t timeout_ns,
                               const struct bus_call_ops *ops, void *arg) {
  struct peer *peer = by_id(p, to);
  if (!peer || !bus_conn_is_up(peer->conn))
    return NULL;
  Raft__Call call = RAFT__CALL__INIT;
  Raft__Forwarded forwarded = RAFT__FORWARDED__INIT;
  forwarded.role = (char *)(uintptr_t)role;
  forwarded.has_call = 1;
  forwarded.call = (ProtobufCBinaryData){len, (uint8_t *)(uintptr_t)body};
  call.body_case = RAFT__CALL__BODY_FORWARDED;
  call.forwarded = &forwarded;
  return bus_call(peer->conn, &call.base, timeout_ns, ops, arg);
}

bool peers_is_connected(const struct peers *p, uint64_t id) {
  const struct peer *peer = by_id(p, id);
  return peer && peer->heard && peer->listener;
}

/* ---------------------------------------------------------------- beginning and end */

struct peers *peers_new(const struct peers_options *o, struct err *err) {
  if (o->cluster_id_len > sizeof(((struct peers *)NULL)->cluster_id)) {
    err_set(err, ERR_INVALID, "the cluster ID is too long");
    return NULL;
  }
  struct peers *p = xmalloc(sizeof *p);
  *p =
      (struct peers){.bus = o->bus, .loop = o->loop, .ops = o->ops, .arg = o->arg, .cluster_id_len = o->cluster_id_len, .id = o->id, .port = o->port};
  memcpy(p->cluster_id, o->cluster_id, o->cluster_id_len);
  snprintf(p->key, sizeof p->key, "%s", o->key);
  snprintf(p->endpoint, sizeof p->endpoint, "%s", o->endpoint);
  return p;
}

void peers_free(struct peers *p) {
  if (!p)
    return;
  while (p->count)
    peer_free(p->list[--p->count]);
  bus_listener_free(p->socket);
  free(p);
}
