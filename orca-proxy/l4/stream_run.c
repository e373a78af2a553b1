/* A connection to a `node_port`: a tunnel between a client and an instance.
 *
 * Nothing is read from the client until an instance has accepted the connection, so that another one can be tried. Then each way is a flow: what its
 * receiver does not take waits in one block or one pipe, and nothing more is read meanwhile. The end of one way is passed on, and the other way goes
 * on. Instances that leave the route table keep their connections. While the only instance is replaced, new connections wait. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "orca-proxy/conn.h"
#include "orca-proxy/l4/client_ip.h"
#include "orca-proxy/l4/proxy_header.h"

#define LIMIT_QUIET (24 * INT64_C(3600000)) /* without a byte either way; LIMIT_STREAM where data waits, or one way has ended */
#define LOOK_AGAIN 50                       /* for a successor, in milliseconds */
#define KEEPALIVE_IDLE 60                   /* seconds; a peer that has vanished is noticed two minutes later */
#define KEEPALIVE_EVERY 15
#define KEEPALIVE_PROBES 8

struct stream {
  struct client *client;
  struct upstream *up;
  struct endpoint *endpoint; /* counted there */
  uint32_t service;
  uint16_t target;    /* port of the instances; 0: that of the route */
  uint32_t client_ip; /* announced during the handshake; 0: none */
  uint64_t counted_in, counted_out;
  bool counted_open;
  uint32_t tried[BALANCE_ATTEMPTS]; /* slots */
  unsigned attempts;
  struct flow in, out; /* to the instance, to the client */
  uint64_t moved;
  int64_t moved_ms;   /* when that has last grown */
  int64_t wait_by_ms; /* for the successor of the only instance; 0: it has not waited */
};

static int keep_alive(int fd) {
  const int on = 1, idle = KEEPALIVE_IDLE, every = KEEPALIVE_EVERY, probes = KEEPALIVE_PROBES;
  return setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on) < 0 || setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle) < 0 ||
                 setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &every, sizeof every) < 0 ||
                 setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes) < 0
             ? -1
             : 0;
}

static void count_bytes(struct worker *w, struct stream *s) {
  struct service_counters *c = counters_of(w, s->service);
  if (!c)
    return;
  uint64_t in = atomic_load_explicit(&c->bytes_in, memory_order_relaxed), out = atomic_load_explicit(&c->bytes_out, memory_order_relaxed);
  atomic_store_explicit(&c->bytes_in, in + s->in.moved - s->counted_in, memory_order_relaxed);
  atomic_store_explicit(&c->bytes_out, out + s->out.moved - s->counted_out, memory_order_relaxed);
  s->counted_in = s->in.moved;
  s->counted_out = s->out.moved;
}

/* ---- ending ---- */

static void leave_instance(struct worker *w, struct stream *s) {
  struct endpoint *e = s->endpoint;
  if (s->up)
    upstream_close(w, s->up);
  s->up = NULL;
  s->endpoint = NULL;
  if (e)
    endpoint_release(w, e, &e->streams);
}

static void reset_on_close(const struct sock *s) {
  (void)setsockopt(s->fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger)); /* else it is closed as usual */
}

/* cut: something is lost, so both sides get a reset instead of an end. */
static void end_stream(struct worker *w, struct stream *s, bool cut) {
  struct client *c = s->client;
  bool all_read = s->in.ended_by_eof;
  count_bytes(w, s);
  if (cut) {
    reset_on_close(&c->sock);
    if (s->up)
      reset_on_close(&s->up->sock);
  }
  flow_fini(w, &s->in);
  flow_fini(w, &s->out);
  leave_instance(w, s);
  c->stream = NULL;
  w->stream_count--;
  if (s->counted_open)
    count_open(counters_of(w, s->service), -1);
  free(s);
  if (cut || all_read)
    client_close(w, c);
  else
    client_linger(w, c);
}

/* ---- connecting ---- */

static bool waits_for_successor(struct worker *w, struct stream *s) {
  const struct table_service *service = table_service(w->table, s->service);
  if (!service || service->count || !service->replacing || !waiting_is_expected(w, service))
    return false;
  if (!s->wait_by_ms)
    s->wait_by_ms = w->now_ms + service->restart_wait_ms;
  s->attempts = 0;
  wheel_set(&w->wheel, &s->client->sock.timer, w->now_ms + LOOK_AGAIN);
  return w->now_ms < s->wait_by_ms;
}

/* Returns false when there is no instance: the stream has ended, or waits without an upstream. */
static bool connect_instance(struct worker *w, struct stream *s) {
  while (s->attempts < BALANCE_ATTEMPTS) {
    const struct table_service *service = table_service(w->table, s->service);
    struct endpoint *e = service ? stream_choose(w, service, s->tried, s->attempts) : NULL;
    int why;
    if (!e)
      break;

    int64_t client_ip = service->preserve_client_ip ? client_ip_of(s->client->sock.fd) : 0;
    if (client_ip < 0) /* its buffered data must not arrive from the node's address */
      break;

    s->client_ip = (uint32_t)client_ip;
    s->tried[s->attempts++] = e->slot;
    s->endpoint = e;
    e->streams.outstanding++;
    s->up = upstream_open(w, e, s->target, s->client_ip, &why);
    if (s->up && keep_alive(s->up->sock.fd) == 0) {
      s->up->stream = s;
      wheel_clear(&s->client->sock.timer); /* the upstream's limits the attempt */
      s->up->sock.writable = false;        /* until it is connected */
      flow_start(&s->in, &s->client->sock, &s->up->sock, BODY_RAW, BODY_RAW, 0);
      flow_start(&s->out, &s->up->sock, &s->client->sock, BODY_RAW, BODY_RAW, 0);
      return true;
    }
    balance_failed(&e->streams, w->now_ms);
    leave_instance(w, s);
  }
  if (!waits_for_successor(w, s))
    end_stream(w, s, true);
  return false;
}

static void attempt_failed(struct worker *w, struct stream *s) {
  balance_failed(&s->endpoint->streams, w->now_ms);
  leave_instance(w, s);
  (void)connect_instance(w, s); /* its events go on with it */
}

void stream_connect_timeout(struct worker *w, struct stream *s) {
  attempt_failed(w, s);
}

/* With `proxy_protocol`, the instance is first told whose connection it is. Returns false when that can't be sent. */
static bool introduce(struct worker *w, struct stream *s) {
  const struct table_service *service = table_service(w->table, s->service);
  struct sockaddr_storage from = {0}, to = {0};
  socklen_t from_len = sizeof from, to_len = sizeof to;
  uint8_t header[PROXY_HEADER_WRITTEN_MAX], none[1];
  size_t used;
  if (!service || !service->rules || !PB_GET(service->rules->from, proxy_protocol, false))
    return true;
  if (getpeername(s->client->sock.fd, (struct sockaddr *)&from, &from_len) < 0 ||
      getsockname(s->client->sock.fd, (struct sockaddr *)&to, &to_len) < 0)
    return false;
  size_t len = proxy_header_write(&from, &to, header);
  return len && flow_feed(w, &s->in, header, len, none, 0, &used) == FLOW_OK;
}

static bool is_connected(struct worker *w, struct stream *s) {
  struct upstream *u = s->up;
  int why = 0;
  socklen_t len = sizeof why;
  if (u->state != UPSTREAM_CONNECTING)
    return true;
  if (!u->sock.writable && !u->sock.readable)
    return false;
  if (getsockopt(u->sock.fd, SOL_SOCKET, SO_ERROR, &why, &len) < 0 || why || (s->client_ip && client_ip_announce(u->sock.fd, 0) < 0)) {
    attempt_failed(w, s);
    return false;
  }
  upstream_connected(w, u);
  balance_answered(&s->endpoint->streams);
  s->moved_ms = w->now_ms;
  if (introduce(w, s))
    return true;
  end_stream(w, s, true);
  return false;
}

/* Requests always have room beside them. */
static bool has_room(const struct worker *w) {
  return w->stream_count < w->shared->clients_max / 2 && !blocks_are_scarce(w);
}

bool stream_adopt(struct worker *w, struct client *c, uint32_t service, uint16_t target) {
  struct stream *s = has_room(w) && keep_alive(c->sock.fd) == 0 ? calloc(1, sizeof *s) : NULL;
  if (!s) {
    client_close(w, c);
    return false;
  }
  w->stream_count++;
  c->front = FRONT_PORT;
  c->state = CLIENT_PORT;
  c->stream = s;
  s->client = c;
  s->service = service;
  s->target = target;
  struct service_counters *counters = counters_of(w, service);
  count_open(counters, 1);
  s->counted_open = counters != NULL;
  if (counters)
    atomic_store_explicit(&counters->port_connections, atomic_load_explicit(&counters->port_connections, memory_order_relaxed) + 1,
                          memory_order_relaxed);
  return true;
}

void stream_accept(struct worker *w, int fd, uint32_t service, uint16_t target) {
  struct client *c = has_room(w) ? calloc(1, sizeof *c) : NULL;
  if (c)
    *c = (struct client){.sock = {.kind = SOCK_CLIENT, .fd = fd, .readable = true, .writable = true}, .state = CLIENT_PORT};
  if (!c || sock_register(w, &c->sock) < 0) {
    free(c);
    close(fd);
    return;
  }
  atomic_store_explicit(&w->clients, worker_connections(w) + 1, memory_order_relaxed);
  if (stream_adopt(w, c, service, target))
    stream_run(w, c->stream);
}

/* ---- moving data ---- */

/* back: the other way. Returns false when data is lost. */
static bool pump(struct worker *w, struct flow *f, struct flow *back, bool *more) {
  enum flow_result r = flow_pump_tunnel(w, f, more);
  if (r == FLOW_FROM_FAILED) { /* the sender has reset the connection: what it sent before is passed on, and it takes nothing more */
    f->in_done = f->ended_by_eof = true;
    back->state = FLOW_DONE;
    r = flow_pump_tunnel(w, f, more);
  }
  if (r == FLOW_TO_FAILED && f->to->failed) { /* the receiver takes nothing more, but may have sent something before */
    f->state = FLOW_DONE;
    r = FLOW_OK;
  }
  return r == FLOW_OK;
}

void stream_run(struct worker *w, struct stream *s) {
  struct client *c = s->client;
  bool more = false;
  if (!s->up && c->sock.failed) {
    end_stream(w, s, true);
    return;
  }
  if ((!s->up && !connect_instance(w, s)) || !is_connected(w, s))
    return;
  if (!pump(w, &s->in, &s->out, &more) || !pump(w, &s->out, &s->in, &more)) {
    end_stream(w, s, true);
    return;
  }
  if (s->in.state == FLOW_DONE && (s->out.state == FLOW_DONE || c->sock.failed)) {
    end_stream(w, s, false);
    return;
  }
  if (more)
    worker_again(w, c);
  if (s->moved != s->in.moved + s->out.moved) {
    s->moved = s->in.moved + s->out.moved;
    count_bytes(w, s);
    s->moved_ms = w->now_ms;
  }
  bool quiet = s->in.state == FLOW_ON && s->out.state == FLOW_ON && !flow_blocked(&s->in) && !flow_blocked(&s->out);
  wheel_set(&w->wheel, &c->sock.timer, s->moved_ms + (quiet ? LIMIT_QUIET : LIMIT_STREAM));
}

void stream_timeout(struct worker *w, struct stream *s) {
  if (s->up)
    end_stream(w, s, true);
  else
    stream_run(w, s);
}

void stream_end(struct worker *w, struct stream *s) {
  end_stream(w, s, flow_blocked(&s->in) || flow_blocked(&s->out));
}

void stream_cut(struct worker *w, struct stream *s) {
  end_stream(w, s, true);
}

int64_t stream_moved_ms(const struct stream *s) {
  return s->moved_ms;
}
