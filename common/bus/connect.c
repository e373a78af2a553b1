#include "common/bus/internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

/* DEALER: one socket per connection, never reconnected by libzmq:
 *
 *   waiting ──retry──▶ connecting ──handshake, PING, PONG──▶ up
 *      ▲                   │ refused, no answer for 3 heartbeats │ disconnected, silent, refused, cut
 *      └──next address─────┴─────────────────────────────────────┘
 *
 * Each connection uses a new socket, so that no message of an old one can arrive in a new one. */

#define BACKOFF_MIN (2 * NS_PER_MS)
#define BACKOFF_MAX NS_PER_SEC

#define EVENTS                                                                                                                                       \
  (ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH | ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL | ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL |    \
   ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_CLOSED)

static int transmit(struct bus_conn *conn, const uint8_t *header, size_t len, zframe_t **body) {
  if (!conn->socket.handle)
    return ENOTCONN;
  bus_touched(conn->bus, &conn->socket);
  int code = bus_socket_send_copy(&conn->socket, header, len, true);
  return code ? code : bus_socket_send(&conn->socket, body, false);
}

static void send_ping(struct bus_conn *conn) {
  struct bus_frame frame = {.kind = BUS__KIND__PING, .session = conn->session};
  bus_conn_send(conn, &frame, NULL);
}

static void on_tick(void *arg) {
  struct bus_conn *conn = arg;
  struct bus *bus = conn->bus;
  int64_t now = loop_now(bus->loop), almost = bus_conn_heartbeat(conn) - bus->heartbeat / 8;
  if (bus_conn_break_if_silent(conn))
    return;
  /* Send pings also while calls are open: a slow answer must not look like a silent peer. */
  if (now - conn->last_sent >= almost || now - conn->last_received >= almost)
    send_ping(conn);
  loop_timer_in(bus->loop, &conn->tick, bus->heartbeat);
}

static int configure(struct bus_conn *conn, const struct bus_address *to, struct err *err) {
  struct bus_socket *s = &conn->socket;
  bus_socket_common(s, to->endpoint);
  zsock_set_immediate(s->handle, 1);
  zsock_set_reconnect_ivl(s->handle, -1);
  zsock_set_curve_serverkey(s->handle, to->server_key);
  int code = bus_socket_connect(s, to->endpoint);
  return code ? err_set(err, ERR_INVALID, "connect to %s: %s", to->endpoint, bus_strerror(code)) : 0;
}

static void close_sockets(struct bus_conn *conn, int linger_ms) {
  bus_socket_close_monitored(conn->bus, &conn->socket, &conn->monitor, linger_ms);
  loop_timer_cancel(conn->bus->loop, &conn->tick);
  loop_timer_cancel(conn->bus->loop, &conn->retry);
}

static void start(struct bus_conn *conn) {
  struct bus *bus = conn->bus;
  struct err err;
  conn->session = bus_random();
  conn->peer_session = 0;
  conn->last_received = conn->last_sent = loop_now(bus->loop);
  if (bus_socket_open(bus, &conn->socket, ZMQ_DEALER, &err) < 0 || bus_socket_monitor(bus, &conn->socket, &conn->monitor, EVENTS, &err) < 0 ||
      configure(conn, &conn->addresses[conn->address_at], &err) < 0)
    bus_conn_break(conn, err.code, "%s", err.msg);
  else
    loop_timer_in(bus->loop, &conn->retry, BUS_SILENT * bus_conn_heartbeat(conn));
}

static void on_retry(void *arg) {
  struct bus_conn *conn = arg;
  if (conn->socket.handle)
    bus_conn_break(conn, ERR_UNAVAILABLE, "no response to the first ping");
  else
    start(conn);
}

/* Up means: the other side has answered our ping. */
static void note_up(struct bus_conn *conn) {
  if (conn->tick_on)
    return;
  conn->tick_on = true;
  conn->up_since = loop_now(conn->bus->loop);
  loop_timer_cancel(conn->bus->loop, &conn->retry);
  loop_timer_in(conn->bus->loop, &conn->tick, conn->bus->heartbeat);
}

static bool read_batch(struct bus_conn *conn) {
  bool worked = false;
  for (unsigned n = 0; n < BUS_BATCH && !conn->gone && !conn->broken && bus_socket_readable(&conn->socket); n++) {
    zframe_t *parts[2];
    unsigned count = bus_socket_receive(&conn->socket, parts, 2);
    if (!count)
      break;
    worked = true;
    if (count == 2) {
      bus_conn_receive(conn, zframe_data(parts[0]), zframe_size(parts[0]), zframe_data(parts[1]), zframe_size(parts[1]));
    } else {
      conn->bus->counters.received++;
      bus_conn_misbehaved(conn, "sent a message that does not have two parts");
    }
    bus_parts_free(parts, 2);
    if (!conn->gone && conn->up)
      note_up(conn);
  }
  return worked;
}

static void on_event(struct bus_conn *conn, unsigned event) {
  switch (event) {
  case ZMQ_EVENT_HANDSHAKE_SUCCEEDED:
    send_ping(conn);
    break;
  case ZMQ_EVENT_HANDSHAKE_FAILED_AUTH:
    bus_report(conn->bus, &conn->last_report, bus_peer_name(conn), "rejected this node's key");
    bus_conn_break(conn, ERR_DENIED, "rejected this node's key");
    break;
  case ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL:
  case ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL:
    bus_report(conn->bus, &conn->last_report, bus_peer_name(conn), "did not complete the handshake: check that its key matches the configured key");
    bus_conn_break(conn, ERR_UNAVAILABLE, "handshake failed");
    break;
  default:
    bus_conn_break(conn, ERR_UNAVAILABLE, conn->up ? "disconnected" : "not reachable");
  }
}

bool bus_connector_pump(struct bus_conn *conn) {
  bool worked = read_batch(conn);
  unsigned event;
  while (!conn->gone && !conn->broken && (event = bus_monitor_next(&conn->monitor))) {
    /* Read the messages that arrived before the connection ended. */
    worked = true;
    if (event == ZMQ_EVENT_DISCONNECTED || event == ZMQ_EVENT_CLOSED)
      for (unsigned n = 0; n < 16 && read_batch(conn); n++)
        ;
    if (!conn->gone)
      on_event(conn, event);
  }
  return worked;
}

void bus_connector_lost(struct bus_conn *conn) {
  struct bus *bus = conn->bus;
  bool was_up = conn->up;
  struct err why = conn->why, lost = conn->why;
  lost.code = ERR_UNAVAILABLE;
  err_context(&lost, "%s", bus_peer_name(conn));
  /* A normal close: messages sent before may still be delivered. */
  close_sockets(conn, was_up ? BUS_LINGER_MS : 0);
  bus_conn_drop_queue(conn);
  conn->tick_on = false;
  /* The connection is still marked as broken: calls made by the callbacks below fail. */
  bus_conn_drop_calls(conn, &lost);
  if (!conn->gone && was_up && conn->ops->down)
    conn->ops->down(conn->arg, conn, &why);
  if (conn->gone)
    return;
  conn->broken = false;
  bus->counters.reconnects++;
  conn->address_at = (conn->address_at + 1) % conn->address_count;
  /* Delay reconnections to a peer that accepts connections and closes them at once. */
  if (was_up && loop_now(bus->loop) - conn->up_since > NS_PER_SEC)
    conn->backoff = 0;
  /* Longer by a quarter each time: who comes back after t is met again within t / 4, be it a process that starts beside us or a machine. */
  conn->backoff = conn->backoff ? conn->backoff + conn->backoff / 4 : BACKOFF_MIN;
  if (conn->backoff > BACKOFF_MAX)
    conn->backoff = BACKOFF_MAX;
  int64_t delay =
      conn->backoff + (int64_t)(bus_random() % (uint64_t)(conn->backoff / 4)); /* randomized, so that many nodes do not reconnect at the same time */
  if (bus_conn_heartbeat(conn) > bus->heartbeat)                               /* thousands of handshakes at once would all time out */
    delay += (int64_t)(bus_random() % (uint64_t)bus_conn_heartbeat(conn));
  loop_timer_in(bus->loop, &conn->retry, delay);
}

/* ---- the connector itself ---- */

void bus_accept_long_heartbeat(struct bus *bus, bool accept) {
  for (struct bus_conn *c = bus->connectors; c && !accept; c = c->next)
    if (bus_conn_heartbeat(c) > bus->heartbeat) /* the shorter limit counts from now */
      c->last_received = loop_now(bus->loop);
  bus->accepts_long_heartbeat = accept;
}

static bool key_is_valid(const char *key) {
  uint8_t raw[32];
  return bus_key_decode(key, raw);
}

struct bus_conn *bus_connect(struct bus *bus, const struct bus_address *addresses, size_t count, const struct bus_conn_ops *ops, void *arg,
                             struct err *err) {
  for (size_t i = 0; i < count; i++)
    if (!addresses[i].endpoint || !key_is_valid(addresses[i].server_key)) {
      err_set(err, ERR_INVALID, "connect to %s: invalid public key", addresses[i].endpoint ? addresses[i].endpoint : "?");
      return NULL;
    }
  if (!count) {
    err_set(err, ERR_INVALID, "connect: no address");
    return NULL;
  }
  struct bus_conn *conn = xcalloc(1, sizeof *conn);
  conn->addresses = xcalloc(count, sizeof *conn->addresses);
  for (size_t i = 0; i < count; i++)
    conn->addresses[conn->address_count++] = (struct bus_address){xstrdup(addresses[i].endpoint), xstrdup(addresses[i].server_key)};
  bus_conn_init(conn, bus);
  conn->ops = ops;
  conn->arg = arg;
  conn->transmit = transmit;
  conn->tick = (struct loop_timer){.cb = on_tick, .arg = conn};
  conn->retry = (struct loop_timer){.cb = on_retry, .arg = conn};
  conn->next = bus->connectors;
  if (conn->next)
    conn->next->prev = conn;
  bus->connectors = conn;
  start(conn);
  /* Only the first address is tried here; an invalid one is a configuration error and reported immediately. */
  if (conn->broken && conn->why.code == ERR_INVALID) {
    if (err)
      *err = conn->why;
    bus_conn_free(conn);
    return NULL;
  }
  return conn;
}

void bus_conn_free(struct bus_conn *conn) {
  if (!conn || conn->gone || conn->listener)
    return;
  struct bus *bus = conn->bus;
  struct err why;
  err_set(&why, ERR_CANCELLED, "closed locally");
  bool was_up = conn->up;
  conn->up = false;
  conn->gone = true;
  if (bus->connector_cursor == conn)
    bus->connector_cursor = conn->next;
  if (conn->prev)
    conn->prev->next = conn->next;
  else
    bus->connectors = conn->next;
  if (conn->next)
    conn->next->prev = conn->prev;
  if (was_up && !conn->broken)
    bus_conn_flush(conn);
  close_sockets(conn, was_up ? BUS_LINGER_MS : 0);
  bus_conn_drop_calls(conn, &why);
  bus_conn_fail_orphans(conn, &why);
  bus_conn_defer_free(conn);
}
