#include <stdio.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-proxy/control/control_internal.h"

#define RETRY_DELAY (1 * NS_PER_SEC)
#define DRAINING_MAX 4096 /* names in one acknowledgement */

struct bus_conn *control_link_conn(const struct control *c) {
  return master_links_primary(c->link.masters);
}

struct bus_conn *control_link_connected(const struct control *c, size_t i) {
  return c->link.masters ? master_links_connected(c->link.masters, i) : NULL;
}

static void retry_later(struct control *c) {
  if (!loop_timer_is_set(&c->link.retry))
    loop_timer_in(c->loop, &c->link.retry, RETRY_DELAY);
}

/* ---- acknowledgements, to all masters ---- */

static void send_ack(struct control_ack *a);

static void ack_done(void *arg, const uint8_t *body, size_t len) {
  struct control_ack *a = arg;
  (void)body;
  (void)len;
  if (a->due)
    send_ack(a);
  else
    a->conn = NULL;
}

static void ack_failed(void *arg, const struct err *why) {
  struct control_ack *a = arg;
  log_debug("the acknowledgement did not arrive", "error", why->msg);
  a->control->link.ack_failed = true;
  if (bus_conn_is_up(a->conn))
    retry_later(a->control);
  a->conn = NULL;
}

static void send_ack(struct control_ack *a) {
  static const struct bus_call_ops ops = {.done = ack_done, .failed = ack_failed};
  struct control *c = a->control;
  const char *draining[DRAINING_MAX];
  size_t n = control_predecessor_list(c, draining, drain_list(c->drain, draining, DRAINING_MAX), DRAINING_MAX);
  Node__RouteAck ack = NODE__ROUTE_ACK__INIT;
  Node__Call call = NODE__CALL__INIT;
  PB_SET(&ack, version, drain_version(c->drain));
  ack.n_draining = n < DRAINING_MAX ? n : DRAINING_MAX;
  ack.draining = (char **)(uintptr_t)draining;
  const char *fault = *control_listen_fault(c) ? control_listen_fault(c) : control_dns_fault(c);
  if (*fault)
    ack.fault = (char *)(uintptr_t)fault;
  if (certificate_ends_s(c->certificate))
    PB_SET(&ack, certificate_ends_ms, certificate_ends_s(c->certificate) * 1000);
  if (c->sites)
    PB_SET(&ack, sites_version, sites_version(c->sites));
  call.body_case = NODE__CALL__BODY_ROUTE_ACK;
  call.route_ack = &ack;
  /* The apiserver treats missing names as drained. If the list does not fit into one message, acknowledge the version later, when it is shorter. */
  if (n > DRAINING_MAX)
    PB_SET(&ack, version, c->link.acked);
  c->link.acked = ack.version;
  a->due = n > DRAINING_MAX;
  if (!bus_call(a->conn, &call.base, CONTROL_CALL_TIMEOUT, &ops, a))
    a->conn = NULL;
}

static struct control_ack *ack_for(struct control *c, const struct bus_conn *conn) {
  for (size_t i = 0; i < MASTERS_MAX; i++)
    if (c->link.acks[i].conn == conn)
      return &c->link.acks[i];
  return NULL;
}

void control_link_ack(struct control *c) {
  struct bus_conn *conn;
  c->link.ack_failed = false;
  for (size_t i = 0; (conn = control_link_connected(c, i)); i++) {
    struct control_ack *a = ack_for(c, conn);
    if (conn == control_link_conn(c) && !c->link.stream)
      continue; /* after its hello */
    if (a) {
      a->due = true;
    } else if ((a = ack_for(c, NULL))) {
      *a = (struct control_ack){.control = c, .conn = conn};
      send_ack(a);
    }
  }
}

/* ---- routes from the apiserver ---- */

static void open_stream(struct control *c);

static int follow_masters(struct control *c, const Node__Masters *masters, struct err *err) {
  struct master_list list = {0};
  for (size_t i = 0; masters && i < masters->n_masters; i++) {
    const Node__MasterAddress *m = masters->masters[i];
    if (!master_list_add_with_next(&list, PB_STR(m->name), PB_STR(m->address), PB_STR(m->gateway_key), PB_STR(m->next_gateway_key)))
      log_warn("ignoring an unusable master", "name", PB_STR(m->name), "address", PB_STR(m->address));
  }
  return master_links_follow(c->link.masters, &list, err);
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct control *c = arg;
  struct err err;
  Node__Item *item = (Node__Item *)pb_unpack(&node__item__descriptor, body, len, &err);
  bool ok = item != NULL;
  if (ok && item->body_case == NODE__ITEM__BODY_SITES) {
    if (control_sites_apply(c, item->sites, &err) < 0)
      log_error("rejected the certificates", "error", err.msg);
    node__item__free_unpacked(item, NULL);
    return;
  }
  if (ok && item->body_case != NODE__ITEM__BODY_ROUTES) {
    ok = false;
    err_set(&err, ERR_INVALID, "the message is not a route table");
  }
  if (ok)
    follow_masters(c, item->routes->masters, &err); /* in use also if it could not be saved */
  if (ok && item->routes->masters)
    certificate_follow_ca(c->certificate, PB_STR(item->routes->masters->ca_sha256));
  bool settings = ok && (PB_GET(item->routes, full, false) || PB_GET(item->routes, settings_changed, false));
  ok = ok && control_tables_apply(c, item->routes, &err) == 0;
  if (item)
    node__item__free_unpacked(item, NULL);
  if (ok) {
    if (settings || routes_reshaped(c->routes))
      control_listen_follow(c);
    else
      control_udp_follow(c, NULL);
    if (settings)
      control_dns_follow(c);
    return;
  }
  /* Keep the current routes: a new stream sends a full table. */
  log_error("rejected the route table", "error", err.msg);
  bus_call_cancel(c->link.stream);
  c->link.stream = NULL;
  retry_later(c);
}

static void stream_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct control *c = arg;
  c->link.stream = NULL;
  retry_later(c);
}

static void stream_failed(void *arg, const struct err *why) {
  struct control *c = arg;
  c->link.stream = NULL;
  if (!control_link_conn(c)) /* the next connection opens it again */
    return;
  log_warn("the route stream closed", "error", why->msg);
  if (why->code != ERR_UNAVAILABLE || !master_links_move(c->link.masters, why))
    retry_later(c);
}

static void open_stream(struct control *c) {
  static const struct bus_call_ops ops = {.done = stream_done, .failed = stream_failed, .item = on_item};
  if (c->link.stream || !control_link_conn(c))
    return;
  char address[128], boot[DAEMON_BOOT_MAX];
  snprintf(address, sizeof address, "%s:%u", c->daemon->config.address, control_listen_port(c));
  Node__ProxyHello hello = NODE__PROXY_HELLO__INIT;
  Node__Call call = NODE__CALL__INIT;
  PB_SET(&hello, version, routes_version(c->routes));
  hello.http_address = address;
  PB_SET(&hello, takes_sites, 1);
  daemon_boot(boot);
  hello.boot = boot;
  call.body_case = NODE__CALL__BODY_PROXY_HELLO;
  call.proxy_hello = &hello;
  c->link.stream = bus_call(control_link_conn(c), &call.base, 0, &ops, c);
  control_link_ack(c);
}

static void on_retry(void *arg) {
  struct control *c = arg;
  open_stream(c);
  if (c->link.ack_failed)
    control_link_ack(c);
}

/* ---- requests of the apiserver ---- */

static void on_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  struct control *c = arg;
  struct err err;
  Node__Call *said = (Node__Call *)pb_unpack(&node__call__descriptor, body, len, &err);
  if (!said) {
    bus_conn_refused(conn, err.msg);
    bus_fail(call, &err);
    return;
  }
  if (said->body_case == NODE__CALL__BODY_WATCH_FIGURES)
    control_stats_watch(c, said->watch_figures);
  bool keep = said->body_case == NODE__CALL__BODY_KEEP_MASTERS;
  if (said->body_case == NODE__CALL__BODY_READ_LOGS && PB_GET(said->read_logs, requests, false)) {
    control_requests_read(c, call, said->read_logs);
  } else if (keep && follow_masters(c, said->keep_masters, &err) < 0) {
    bus_fail(call, &err);
  } else if (keep || said->body_case == NODE__CALL__BODY_WATCH_FIGURES || said->body_case == NODE__CALL__BODY_PING) {
    Node__Done done = NODE__DONE__INIT;
    Node__Reply reply = NODE__REPLY__INIT;
    reply.body_case = NODE__REPLY__BODY_DONE;
    reply.done = &done;
    bus_reply(call, &reply.base);
  } else {
    err_set(&err, ERR_UNSUPPORTED, "the proxy does not support this call");
    bus_fail(call, &err);
  }
  node__call__free_unpacked(said, NULL);
}

/* ---- connections ---- */

static void on_primary(void *arg, struct bus_conn *conn) {
  struct control *c = arg;
  open_stream(c);
  control_stats_repeat(c);
  certificate_connected(c->certificate, conn);
}

static void on_lost(void *arg, struct bus_conn *conn, const struct err *why) {
  struct control *c = arg;
  if (c->link.stream)
    bus_call_cancel(c->link.stream);
  c->link.stream = NULL;
  certificate_connected(c->certificate, NULL);
  if (!control_link_connected(c, 0))
    log_warn("no master is reachable: keeping the current routes", "peer", bus_peer_name(conn), "error", why->msg);
}

static struct bus_call *standby_hello(void *arg, struct bus_conn *conn, const struct bus_call_ops *stream, void *stream_arg) {
  Node__StandbyHello hello = NODE__STANDBY_HELLO__INIT;
  Node__Call call = NODE__CALL__INIT;
  char boot[DAEMON_BOOT_MAX];
  daemon_boot(boot);
  hello.boot = boot;
  call.body_case = NODE__CALL__BODY_STANDBY_HELLO;
  call.standby_hello = &hello;
  struct bus_call *sent = bus_call(conn, &call.base, 0, stream, stream_arg);
  control_link_ack(arg); /* this master does not know yet what is served */
  control_stats_repeat(arg);
  return sent;
}

int control_connect(struct control *c, struct err *err) {
  static const struct master_links_ops ops = {.primary = on_primary, .lost = on_lost, .hello = standby_hello, .call = on_call};
  if (c->daemon->config.master_count == 0)
    return 0;
  if (!(c->link.bus = daemon_bus(c->daemon, err)) || !(c->link.masters = master_links_open(c->daemon, c->link.bus, "proxy", &ops, c, err)))
    return -1;
  bus_accept_long_heartbeat(c->link.bus, true);
  control_stats_start(c);
  return 0;
}

void control_link_init(struct control *c) {
  c->link.retry = (struct loop_timer){.cb = on_retry, .arg = c};
}

void control_link_close(struct control *c) {
  if (c->certificate)
    certificate_connected(c->certificate, NULL);
  struct master_links *masters = c->link.masters;
  c->link.masters = NULL;
  master_links_free(masters);
  loop_timer_cancel(c->loop, &c->link.retry);
  bus_free(c->link.bus);
  c->link.bus = NULL;
}
