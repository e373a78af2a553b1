#include "orca-proxy/conn.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "orca-proxy/h2/h2_link.h"
#include "orca-proxy/l4/client_ip.h"

static void unlink_idle(struct upstream *u) {
  struct endpoint *e = u->endpoint;
  if (u->idle_prev)
    u->idle_prev->idle_next = u->idle_next;
  else
    e->idle = u->idle_next;
  if (u->idle_next)
    u->idle_next->idle_prev = u->idle_prev;
  u->idle_next = u->idle_prev = NULL;
  e->idle_count--;
}

void upstream_connected(struct worker *w, struct upstream *u) {
  u->state = UPSTREAM_BUSY;
  if (u->endpoint->closing_since)
    wheel_set(&w->wheel, &u->sock.timer, w->now_ms); /* for leaving_check() */
  else
    wheel_clear(&u->sock.timer);
}

void upstream_attach(struct upstream *u, struct endpoint *e) {
  u->endpoint = e;
  u->next = e->upstreams;
  if (u->next)
    u->next->link = &u->next;
  u->link = &e->upstreams;
  e->upstreams = u;
}

static void detach(struct upstream *u) {
  if (!u->link)
    return;
  *u->link = u->next;
  if (u->next)
    u->next->link = u->link;
  u->link = NULL;
}

void upstream_close(struct worker *w, struct upstream *u) {
  if (u->sock.closed)
    return;
  detach(u);
  if (u->sock.kind == SOCK_CALL) {
    h2_call_close(w, u);
    return;
  }
  if (u->state == UPSTREAM_IDLE)
    unlink_idle(u);
  if (u->in)
    block_put(w, u->in);
  u->in = NULL;
  u->exchange = NULL;
  sock_close(w, &u->sock);
}

void upstream_close_idle(struct worker *w, struct endpoint *e) {
  if (e->links)
    h2_link_close_all(w, e);
  while (e->idle)
    upstream_close(w, e->idle);
}

/* Returns whether there is nothing to read: no data and no end of the connection. If there is, the connection is of no more use. */
static bool is_quiet(struct sock *s, bool always) {
  uint8_t byte;
  if ((always || s->readable) && !((s->tls ? tls_read(s->tls, &byte, 1) : recv(s->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT)) < 0 && errno == EAGAIN)) {
    s->failed = true;
    return false;
  }
  s->readable = false;
  return !s->hung_up && !s->failed;
}

static bool may_reuse(const struct worker *w, struct upstream *u, bool repeatable) {
  if (repeatable)
    return true;
  const struct endpoint *e = u->endpoint;
  return e->keeps_since && w->now_ms - e->keeps_since >= REUSE_PROOF_MS && w->now_ms - u->idle_since < REUSE_UNSAFE_MS && is_quiet(&u->sock, true);
}

/* Returns a socket that is connected, or will be soon; -1 with errno. */
static int open_socket(const struct worker *w, const union table_addr *to, uint32_t client_ip) {
  bool is_api = to->sa.sa_family == AF_UNIX;
  const struct sockaddr *sa = is_api ? (const struct sockaddr *)&w->shared->api_socket : &to->sa;
  socklen_t len = is_api ? sizeof w->shared->api_socket : to->sa.sa_family == AF_INET ? sizeof to->in : sizeof to->in6;
  int one = 1, fd = socket(to->sa.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd >= 0 && (is_api || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one) == 0) &&
      (!client_ip || client_ip_announce(fd, client_ip) == 0) && (connect(fd, sa, len) == 0 || (!is_api && errno == EINPROGRESS)))
    return fd;
  int why = errno;
  if (fd >= 0)
    close(fd);
  errno = why;
  return -1;
}

int upstream_connect(const struct worker *w, const struct endpoint *e) {
  return open_socket(w, &e->addr, 0);
}

static struct upstream *reuse(struct upstream *u) {
  unlink_idle(u);
  u->state = UPSTREAM_BUSY;
  u->reused = true;
  wheel_clear(&u->sock.timer);
  return u;
}

/* The request's host, by which some servers choose their certificate and their site; "" for an IP address (RFC 6066 section 3). */
static void server_name_of(const struct exchange *x, char name[TARGET_HOST_MAX]) {
  struct in_addr ip;
  size_t len;
  struct span host = serial_request_value(x->request->data, x->head_len, "Host");
  if (!host.len || !target_host(host, name, &len) || *name == '[' || inet_pton(AF_INET, name, &ip) == 1)
    *name = 0;
}

/* A connection serves the host that its handshake has named. */
static struct upstream *get_with_tls(struct worker *w, struct endpoint *e, const struct exchange *x, bool repeatable, int *sys_errno) {
  char name[TARGET_HOST_MAX];
  server_name_of(x, name);
  struct upstream *u = e->idle;
  while (u && !(u->sock.tls && !u->sock.failed && strcmp(tls_server_name(u->sock.tls), name) == 0))
    u = u->idle_next;
  if (u && may_reuse(w, u, repeatable))
    return reuse(u);
  if (!(u = upstream_open(w, e, 0, 0, sys_errno)))
    return NULL;
  u->sock.layered = true;
  if ((u->sock.tls = tls_stream_to_instance(u->sock.fd, name)))
    return u;
  upstream_close(w, u);
  *sys_errno = ENOMEM;
  return NULL;
}

struct upstream *upstream_get(struct worker *w, struct endpoint *e, const struct exchange *x, bool repeatable, int *sys_errno) {
  uint16_t own = ntohs(e->addr.sa.sa_family == AF_INET6 ? e->addr.in6.sin6_port : e->addr.in.sin_port);
  uint16_t port = x->port == own ? 0 : x->port; /* another port speaks plain HTTP/1 */
  if (e->h2 && !port)
    return h2_call_open(w, e, sys_errno);
  if (e->tls && !port)
    return get_with_tls(w, e, x, repeatable, sys_errno);
  struct upstream *u = e->idle;
  while (u && u->port != port)
    u = u->idle_next;
  return u && !u->sock.tls && may_reuse(w, u, repeatable) ? reuse(u) : upstream_open(w, e, port, 0, sys_errno);
}

struct upstream *upstream_open(struct worker *w, struct endpoint *e, uint16_t port, uint32_t client_ip, int *sys_errno) {
  union table_addr to = e->addr;
  if (port && to.sa.sa_family == AF_INET)
    to.in.sin_port = htons(port);
  else if (port && to.sa.sa_family == AF_INET6)
    to.in6.sin6_port = htons(port);
  *sys_errno = 0;
  struct upstream *u = calloc(1, sizeof *u);
  if (!u) {
    *sys_errno = ENOMEM;
    return NULL;
  }
  u->sock = (struct sock){.kind = SOCK_UPSTREAM, .writable = true, .fd = open_socket(w, &to, client_ip)};
  if (u->sock.fd < 0 || sock_register(w, &u->sock) < 0) {
    *sys_errno = errno;
    if (u->sock.fd >= 0)
      close(u->sock.fd);
    free(u);
    return NULL;
  }
  u->state = UPSTREAM_CONNECTING;
  u->port = port;
  upstream_attach(u, e);
  wheel_set(&w->wheel, &u->sock.timer, w->now_ms + LIMIT_CONNECT);
  return u;
}

void upstream_keep(struct worker *w, struct upstream *u) {
  struct endpoint *e = u->endpoint;
  u->exchange = NULL;
  /* Data that arrives before the next request does not belong to its answer: do not reuse the connection. */
  if (u->sock.kind == SOCK_CALL || !e->in_table || !is_quiet(&u->sock, false) /* after a splice it is unknown whether there is more data */ ||
      u->in_len || e->idle_count >= UPSTREAM_IDLE_MAX || w->stopping) {
    upstream_close(w, u);
    return;
  }
  u->state = UPSTREAM_IDLE;
  u->idle_since = w->now_ms;
  if (!e->keeps_since)
    e->keeps_since = w->now_ms;
  u->idle_prev = NULL;
  u->idle_next = e->idle;
  if (e->idle)
    e->idle->idle_prev = u;
  e->idle = u;
  e->idle_count++;
  wheel_set(&w->wheel, &u->sock.timer, w->now_ms + LIMIT_UPSTREAM_IDLE);
}

void upstream_event(struct worker *w, struct upstream *u) {
  if (u->sock.tls) /* either may have waited for the other */
    u->sock.readable = u->sock.writable = true;
  if (u->state == UPSTREAM_IDLE) {
    if (u->sock.tls ? is_quiet(&u->sock, false) : !u->sock.readable && !u->sock.hung_up && !u->sock.failed)
      return;
    if (w->now_ms - u->idle_since < REUSE_UNSAFE_MS)
      u->endpoint->keeps_since = 0;
    upstream_close(w, u);
  } else if (u->exchange) {
    exchange_run(w, u->exchange);
  } else if (u->stream) {
    stream_run(w, u->stream);
  }
}

void upstream_timeout(struct worker *w, struct upstream *u) {
  if (u->state == UPSTREAM_IDLE)
    upstream_close(w, u);
  else if (u->state == UPSTREAM_CONNECTING && u->exchange)
    exchange_connect_timeout(w, u->exchange);
  else if (u->state == UPSTREAM_CONNECTING && u->stream)
    stream_connect_timeout(w, u->stream);
  else if (u->link)
    leaving_check(w, u);
}
