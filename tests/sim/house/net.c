#include "tests/sim/house/net.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/time.h"

#define HEARTBEATS (3 * NS_PER_SEC)
#define RETRY_FIRST (10 * NS_PER_MS)
#define CREDIT_STEP 16u

enum frame_kind { FRAME_CALL, FRAME_REPLY, FRAME_FAIL, FRAME_ITEM, FRAME_CANCEL, FRAME_CREDIT };

struct frame {
  enum frame_kind kind;
  uint64_t id; /* of the call */
  int64_t due, timeout;
  struct err err;
  struct frame *next;
  bool has_body;
  size_t len;
  uint8_t body[];
};

struct bus_call {
  struct bus_conn *conn;
  uint64_t id;
  bool made; /* by this end; else it is answered here */
  const struct bus_call_ops *ops;
  const struct bus_answer_ops *answer_ops;
  void *arg;
  struct loop_timer end; /* of a call that was made */
  int64_t deadline;
  unsigned credit; /* answered: items that may be pushed; made: items that were taken since credit was given */
  bool starved;
  struct bus_call *next;
};

struct address {
  char endpoint[320], key[BUS_KEY_LEN + 1];
};

struct bus_conn {
  struct bus *bus;
  const struct bus_conn_ops *ops;
  void *arg, *data;
  const struct bus_listener *listener; /* NULL: this end connects */
  struct bus_conn *peer;               /* NULL: lost, though this end may not know yet */
  bool up;
  char who[320], key[BUS_KEY_LEN + 1];
  uint64_t tag;
  struct address *addresses;
  size_t address_count, address;
  int64_t retry;
  struct loop_timer connect, arrival, watch;
  struct frame *inbox, **inbox_end;
  int64_t last_due;
  struct bus_call *calls;
  struct bus_conn *next;
};

struct bus_listener {
  struct bus *bus;
  char endpoint[320];
  bus_allow_fn *allow;
  const struct bus_conn_ops *ops;
  void *arg;
  struct bus_listener *next;
};

struct bus {
  struct loop *loop;
  unsigned machine;
  char key[BUS_KEY_LEN + 1];
  bool silent, closing;
  struct bus_conn *conns;
  struct bus *next;
};

static struct {
  bool cut[NET_MACHINES][NET_MACHINES], off[NET_MACHINES];
  struct bus *buses;
  struct bus_listener *listeners;
  uint64_t next_id;
} net;

/* ---- the network ---- */

void net_begin(void) {
  memset(&net, 0, sizeof net);
}

bool net_reaches(unsigned a, unsigned b) {
  return !net.off[a] && !net.off[b] && !net.cut[a][b];
}

static bool reaches_peer(const struct bus_conn *c) {
  return c->peer && net_reaches(c->bus->machine, c->peer->bus->machine);
}

static void watch(struct bus_conn *c, int64_t delay) {
  if (!loop_timer_is_set(&c->watch))
    loop_timer_in(c->bus->loop, &c->watch, delay);
}

static void look_at_connections(void) {
  for (struct bus *bus = net.buses; bus; bus = bus->next)
    for (struct bus_conn *c = bus->conns; c; c = c->next)
      if (c->up && !reaches_peer(c))
        watch(c, HEARTBEATS - sim_delay(0, NS_PER_SEC));
}

void net_cut(unsigned a, unsigned b, bool cut) {
  net.cut[a][b] = net.cut[b][a] = cut;
  look_at_connections();
}

void net_set_power(unsigned machine, bool on) {
  net.off[machine] = !on;
  look_at_connections();
}

static int64_t latency(const struct bus_conn *c) {
  if (c->bus->machine == c->peer->bus->machine)
    return sim_delay(20 * NS_PER_US, NS_PER_MS);
  return sim_delay(200 * NS_PER_US, sim_chance(2) ? 300 * NS_PER_MS : 5 * NS_PER_MS);
}

static void send_frame(struct bus_conn *c, enum frame_kind kind, uint64_t id, const ProtobufCMessage *body, const struct err *err, int64_t number) {
  struct bus_conn *to = c->peer;
  if (!to || !c->up || c->bus->silent)
    return;
  size_t len = body ? protobuf_c_message_get_packed_size(body) : 0;
  struct frame *f = calloc(1, sizeof *f + len);
  if (!f)
    abort();
  *f = (struct frame){.kind = kind, .id = id, .timeout = number, .has_body = body, .len = len, .due = time_now() + latency(c)};
  if (body)
    protobuf_c_message_pack(body, f->body);
  if (err)
    f->err = *err;
  if (f->due < to->last_due)
    f->due = to->last_due;
  to->last_due = f->due;
  *to->inbox_end = f;
  to->inbox_end = &f->next;
  if (to->inbox == f)
    loop_timer_at(to->bus->loop, &to->arrival, f->due);
}

/* ---- the ends of calls ---- */

static void call_unlink(struct bus_call *call) {
  struct bus_call **at = &call->conn->calls;
  while (*at != call)
    at = &(*at)->next;
  *at = call->next;
  loop_timer_cancel(call->conn->bus->loop, &call->end);
}

static void call_failed(struct bus_call *call, const struct err *why) {
  call_unlink(call);
  if (call->ops->failed)
    call->ops->failed(call->arg, why);
  free(call);
}

static void call_cancelled(struct bus_call *call) {
  call_unlink(call);
  if (call->answer_ops && call->answer_ops->cancelled)
    call->answer_ops->cancelled(call->arg);
  free(call);
}

static void end_calls(struct bus_conn *c, enum err_code code, const char *text) {
  struct err why;
  err_set(&why, code, "%s", text);
  for (struct bus_call *call; (call = c->calls);) {
    if (call->made)
      call_failed(call, &why);
    else
      call_cancelled(call);
  }
}

static void on_end(void *arg) {
  struct bus_call *call = arg;
  struct err why;
  bool was_sent = call->deadline != 0;
  err_set(&why, was_sent ? ERR_TIMEOUT : ERR_UNAVAILABLE, was_sent ? "no answer in time" : "not connected");
  if (was_sent)
    send_frame(call->conn, FRAME_CANCEL, call->id, NULL, NULL, 0);
  call_failed(call, &why);
}

static struct bus_call *find_call(struct bus_conn *c, uint64_t id, bool made) {
  struct bus_call *call = c->calls;
  while (call && (call->id != id || call->made != made))
    call = call->next;
  return call;
}

/* ---- connections ---- */

static void conn_free(struct bus_conn *c) {
  struct bus_conn **at = &c->bus->conns;
  while (*at != c)
    at = &(*at)->next;
  *at = c->next;
  loop_timer_cancel(c->bus->loop, &c->connect);
  free(c->addresses);
  free(c);
}

static void try_later(struct bus_conn *c) {
  loop_timer_in(c->bus->loop, &c->connect, c->retry + sim_delay(0, c->retry));
  c->retry = c->retry * 2 < NS_PER_SEC ? c->retry * 2 : NS_PER_SEC;
}

/* Forgets the other end, which hears of it soon, or by its missing heartbeats. */
static void part(struct bus_conn *c) {
  struct bus_conn *peer = c->peer;
  c->peer = NULL;
  c->up = false;
  loop_timer_cancel(c->bus->loop, &c->arrival);
  loop_timer_cancel(c->bus->loop, &c->watch);
  for (struct frame *f; (f = c->inbox);) {
    c->inbox = f->next;
    free(f);
  }
  c->inbox_end = &c->inbox;
  if (!peer)
    return;
  peer->peer = NULL;
  if (peer->up) {
    loop_timer_cancel(peer->bus->loop, &peer->watch);
    watch(peer, net_reaches(c->bus->machine, peer->bus->machine) ? sim_delay(NS_PER_MS / 10, 10 * NS_PER_MS) : HEARTBEATS);
  } else if (!peer->listener) {
    try_later(peer);
  }
}

static void go_down(struct bus_conn *c) {
  struct err why;
  bool was_up = c->up;
  err_set(&why, ERR_UNAVAILABLE, "disconnected");
  part(c);
  end_calls(c, ERR_UNAVAILABLE, "disconnected");
  if (was_up && c->ops->down)
    c->ops->down(c->arg, c, &why);
  if (c->listener)
    conn_free(c);
  else if (!c->bus->closing)
    try_later(c);
}

static void on_watch(void *arg) {
  struct bus_conn *c = arg;
  if (c->inbox && !c->peer) /* what was sent before arrives first */
    watch(c, NS_PER_MS);
  else if (!reaches_peer(c))
    go_down(c);
}

static void on_arrival(void *arg);

static struct bus_conn *conn_new(struct bus *bus, const struct bus_conn_ops *ops, void *arg) {
  struct bus_conn *c = calloc(1, sizeof *c);
  if (!c)
    abort();
  *c = (struct bus_conn){.bus = bus, .ops = ops, .arg = arg, .retry = RETRY_FIRST, .next = bus->conns};
  c->arrival = (struct loop_timer){.cb = on_arrival, .arg = c};
  c->watch = (struct loop_timer){.cb = on_watch, .arg = c};
  c->inbox_end = &c->inbox;
  bus->conns = c;
  return c;
}

static const struct bus_listener *find_listener(const struct bus_conn *c) {
  const struct address *to = &c->addresses[c->address % c->address_count];
  bool local = strncmp(to->endpoint, "ipc:", 4) == 0;
  for (const struct bus_listener *l = net.listeners; l; l = l->next)
    if (strcmp(l->endpoint, to->endpoint) == 0 && (local ? l->bus->machine == c->bus->machine : net_reaches(c->bus->machine, l->bus->machine)))
      return l;
  return NULL;
}

/* The listener's end is up first. */
static void on_accept(void *arg) {
  struct bus_conn *c = arg, *peer = c->peer;
  if (!peer) {
    conn_free(c);
    return;
  }
  c->up = true;
  peer->last_due = time_now() + sim_delay(NS_PER_MS / 10, 3 * NS_PER_MS);
  loop_timer_at(peer->bus->loop, &peer->connect, peer->last_due);
  if (c->ops->up)
    c->ops->up(c->arg, c);
}

static void on_connect(void *arg) {
  struct bus_conn *c = arg;
  if (c->peer) { /* accepted */
    c->up = true;
    c->retry = RETRY_FIRST;
    if (c->ops->up)
      c->ops->up(c->arg, c);
    return;
  }
  const struct bus_listener *l = find_listener(c);
  char who[64] = "";
  uint64_t tag = 0;
  bool local = l && strncmp(l->endpoint, "ipc:", 4) == 0; /* its keys are files */
  c->address++;
  if (!l || (!local && !l->allow(l->arg, c->bus->key, who, &tag))) {
    try_later(c);
    return;
  }
  struct bus_conn *other = conn_new(l->bus, l->ops, l->arg);
  other->listener = l;
  snprintf(other->who, sizeof other->who, "%s", who);
  snprintf(other->key, sizeof other->key, "%s", c->bus->key);
  other->tag = tag;
  other->peer = c;
  other->connect = (struct loop_timer){.cb = on_accept, .arg = other};
  c->peer = other;
  loop_timer_in(l->bus->loop, &other->connect, sim_delay(NS_PER_MS / 10, 3 * NS_PER_MS));
}

struct bus_conn *bus_connect(struct bus *bus, const struct bus_address *addresses, size_t count, const struct bus_conn_ops *ops, void *arg,
                             struct err *err) {
  (void)err;
  struct bus_conn *c = conn_new(bus, ops, arg);
  c->addresses = calloc(count, sizeof *c->addresses);
  c->address_count = count;
  for (size_t i = 0; i < count; i++) {
    snprintf(c->addresses[i].endpoint, sizeof c->addresses[i].endpoint, "%s", addresses[i].endpoint);
    snprintf(c->addresses[i].key, sizeof c->addresses[i].key, "%s", addresses[i].server_key);
  }
  snprintf(c->who, sizeof c->who, "%s", addresses[0].endpoint);
  c->connect = (struct loop_timer){.cb = on_connect, .arg = c};
  loop_timer_in(bus->loop, &c->connect, sim_delay(NS_PER_MS / 10, 3 * NS_PER_MS));
  return c;
}

void bus_conn_free(struct bus_conn *c) {
  if (!c)
    return;
  part(c);
  end_calls(c, ERR_CANCELLED, "closed");
  conn_free(c);
}

void bus_conn_cut(struct bus_conn *c) {
  if (!c->up)
    return;
  struct bus_conn *peer = c->peer;
  c->peer = NULL;
  loop_timer_cancel(c->bus->loop, &c->watch);
  loop_timer_in(c->bus->loop, &c->watch, 0);
  if (peer) {
    peer->peer = NULL;
    loop_timer_cancel(peer->bus->loop, &peer->watch);
    watch(peer, sim_delay(NS_PER_MS / 10, 10 * NS_PER_MS));
  }
}

void bus_conn_refused(struct bus_conn *c, const char *what) {
  house_fault("a message of %s was refused: %s", bus_peer_name(c), what);
}

bool bus_conn_is_up(const struct bus_conn *c) {
  return c->up;
}

const char *bus_peer_name(const struct bus_conn *c) {
  return c->who;
}

const char *bus_peer_key(const struct bus_conn *c) {
  return c->key;
}

const char *bus_peer_address(const struct bus_conn *c) {
  (void)c;
  return "";
}

uint64_t bus_peer_tag(const struct bus_conn *c) {
  return c->tag;
}

void bus_conn_set_data(struct bus_conn *c, void *data) {
  c->data = data;
}

void *bus_conn_data(const struct bus_conn *c) {
  return c->data;
}

/* ---- listeners ---- */

struct bus_listener *bus_listen(struct bus *bus, const char *endpoint, bus_allow_fn *allow, const struct bus_conn_ops *ops, void *arg,
                                struct err *err) {
  (void)err;
  struct bus_listener *l = calloc(1, sizeof *l);
  if (!l)
    abort();
  *l = (struct bus_listener){.bus = bus, .allow = allow, .ops = ops, .arg = arg, .next = net.listeners};
  snprintf(l->endpoint, sizeof l->endpoint, "%s", endpoint);
  net.listeners = l;
  return l;
}

const char *bus_listener_endpoint(const struct bus_listener *l) {
  return l->endpoint;
}

/* Simulated clusters are too small for a longer heartbeat. */
void bus_listener_offer_heartbeat(struct bus_listener *l, uint32_t ms) {
  (void)l;
  (void)ms;
}

void bus_accept_long_heartbeat(struct bus *bus, bool accept) {
  (void)bus;
  (void)accept;
}

void bus_listener_recheck(struct bus_listener *l) {
  char who[64];
  uint64_t tag;
  for (struct bus_conn *c = l->bus->conns; c; c = c->next)
    if (c->listener == l && !l->allow(l->arg, c->key, who, &tag))
      bus_conn_cut(c);
}

void bus_listener_free(struct bus_listener *l) {
  struct bus_listener **at = &net.listeners;
  if (!l)
    return;
  while (*at != l)
    at = &(*at)->next;
  *at = l->next;
  for (struct bus_conn *c = l->bus->conns, *next; c; c = next) {
    next = c->next;
    if (c->listener == l)
      go_down(c);
  }
  free(l);
}

/* ---- calls ---- */

struct bus_call *bus_call(struct bus_conn *c, const ProtobufCMessage *body, int64_t timeout_ns, const struct bus_call_ops *ops, void *arg) {
  struct bus_call *call = calloc(1, sizeof *call);
  if (!call)
    return NULL;
  *call = (struct bus_call){.conn = c, .id = ++net.next_id, .made = true, .ops = ops, .arg = arg, .next = c->calls};
  call->end = (struct loop_timer){.cb = on_end, .arg = call};
  c->calls = call;
  if (!c->up) {
    loop_timer_in(c->bus->loop, &call->end, 0);
    return call;
  }
  call->deadline = timeout_ns ? time_now() + timeout_ns : INT64_MAX;
  if (timeout_ns)
    loop_timer_at(c->bus->loop, &call->end, call->deadline);
  send_frame(c, FRAME_CALL, call->id, body, NULL, call->deadline);
  return call;
}

void bus_call_cancel(struct bus_call *call) {
  if (!call)
    return;

  send_frame(call->conn, FRAME_CANCEL, call->id, NULL, NULL, 0);
  call_unlink(call);
  free(call);
}

void bus_call_hold(struct bus_call *call) {
  (void)call;
  house_fault("the simulated bus holds no streams");
}

void bus_call_resume(struct bus_call *call) {
  (void)call;
}

void bus_answer_on(struct bus_call *call, const struct bus_answer_ops *ops, void *arg) {
  call->answer_ops = ops;
  call->arg = arg;
}

static void answered(struct bus_call *call) {
  call_unlink(call);
  free(call);
}

void bus_reply(struct bus_call *call, const ProtobufCMessage *body) {
  send_frame(call->conn, FRAME_REPLY, call->id, body, NULL, 0);
  answered(call);
}

void bus_fail(struct bus_call *call, const struct err *why) {
  send_frame(call->conn, FRAME_FAIL, call->id, NULL, why, 0);
  answered(call);
}

int bus_push(struct bus_call *call, const ProtobufCMessage *item) {
  call->starved = !call->credit;
  if (call->starved)
    return 1;
  call->credit--;
  send_frame(call->conn, FRAME_ITEM, call->id, item, NULL, 0);
  return 0;
}

struct bus_conn *bus_call_conn(const struct bus_call *call) {
  return call->conn;
}

int64_t bus_call_deadline(const struct bus_call *call) {
  return call->deadline;
}

/* ---- what arrives ---- */

static void take_call(struct bus_conn *c, const struct frame *f) {
  struct bus_call *call = calloc(1, sizeof *call);
  if (!call)
    abort();
  *call = (struct bus_call){.conn = c, .id = f->id, .deadline = f->timeout, .credit = BUS_STREAM_CREDIT, .next = c->calls};
  c->calls = call;
  c->ops->call(c->arg, c, call, f->body, f->len);
}

static void take_item(struct bus_call *call, const struct frame *f) {
  struct bus_conn *c = call->conn;
  if (++call->credit == CREDIT_STEP) {
    call->credit = 0;
    send_frame(c, FRAME_CREDIT, f->id, NULL, NULL, CREDIT_STEP);
  }
  if (call->ops->item)
    call->ops->item(call->arg, f->body, f->len);
}

static void take_frame(struct bus_conn *c, const struct frame *f) {
  struct bus_call *call = f->kind == FRAME_CALL ? NULL : find_call(c, f->id, f->kind != FRAME_CANCEL && f->kind != FRAME_CREDIT);
  if (f->kind == FRAME_CALL) {
    take_call(c, f);
    return;
  }
  if (!call) /* it has ended here */
    return;
  switch (f->kind) {
  case FRAME_REPLY:
    call_unlink(call);
    if (call->ops->done)
      call->ops->done(call->arg, f->has_body ? f->body : NULL, f->len);
    free(call);
    break;
  case FRAME_FAIL:
    call_failed(call, &f->err);
    break;
  case FRAME_ITEM:
    take_item(call, f);
    break;
  case FRAME_CANCEL:
    call_cancelled(call);
    break;
  case FRAME_CREDIT:
    call->credit += (unsigned)f->timeout;
    if (call->starved && call->answer_ops && call->answer_ops->ready) {
      call->starved = false;
      call->answer_ops->ready(call->arg);
    }
    break;
  case FRAME_CALL:
    break;
  }
}

static void on_arrival(void *arg) {
  struct bus_conn *c = arg;
  if (c->peer && !reaches_peer(c)) { /* it is sent again until it arrives */
    loop_timer_in(c->bus->loop, &c->arrival, 50 * NS_PER_MS);
    return;
  }
  struct frame *f = c->inbox;
  c->inbox = f->next;
  if (c->inbox)
    loop_timer_at(c->bus->loop, &c->arrival, c->inbox->due);
  else
    c->inbox_end = &c->inbox;
  take_frame(c, f); /* may free the connection */
  free(f);
}

/* ---- buses ---- */

void net_pad_key(const char *key, char out[BUS_KEY_LEN + 1]) {
  memset(out, 'x', BUS_KEY_LEN);
  memcpy(out, key, strnlen(key, BUS_KEY_LEN));
  out[BUS_KEY_LEN] = 0;
}

struct bus *net_bus(struct loop *loop, unsigned machine, const char *key) {
  struct bus *bus = calloc(1, sizeof *bus);
  if (!bus)
    abort();
  *bus = (struct bus){.loop = loop, .machine = machine, .next = net.buses};
  net_pad_key(key, bus->key);
  net.buses = bus;
  return bus;
}

unsigned net_machine(const struct bus *bus) {
  return bus->machine;
}

const char *net_key(const struct bus *bus) {
  return bus->key;
}

void net_silence(struct bus *bus) {
  bus->silent = true;
}

void bus_free(struct bus *bus) {
  struct bus **at = &net.buses;
  if (!bus)
    return;
  bus->closing = true;
  while (bus->conns) {
    struct bus_conn *c = bus->conns;
    if (c->up)
      go_down(c);
    if (bus->conns == c)
      bus_conn_free(c);
  }
  while (*at != bus)
    at = &(*at)->next;
  *at = bus->next;
  free(bus);
}

const struct bus_counters *bus_counters(const struct bus *bus) {
  static const struct bus_counters none;
  (void)bus;
  return &none;
}
