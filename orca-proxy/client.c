#include "orca-proxy/conn.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "orca-proxy/h2/h2.h"
#include "orca-proxy/l4/proxy_header.h"
#include "orca-proxy/tls/client_hello.h"

#define LINGER_BYTES ((size_t)1 << 20) /* input discarded before closing the connection of a client that still sends */

static void leave_idle_ring(struct client *c) {
  if (!c->idle_next)
    return;
  c->idle_next->idle_prev = c->idle_prev;
  c->idle_prev->idle_next = c->idle_next;
  c->idle_next = c->idle_prev = NULL;
}

static void enter_ring(struct client *ring, struct client *c) {
  c->idle_next = ring;
  c->idle_prev = ring->idle_prev;
  ring->idle_prev->idle_next = c;
  ring->idle_prev = c;
}

static void become_idle(struct worker *w, struct client *c) {
  c->state = CLIENT_IDLE;
  leave_idle_ring(c);
  enter_ring(&w->idle, c);
  wheel_set(&w->wheel, &c->sock.timer, w->now_ms + (w->draining ? LIMIT_DRAIN_IDLE : LIMIT_IDLE));
}

void client_set_busy(struct worker *w, struct client *c, bool busy) {
  if (busy && c->idle_next) {
    leave_idle_ring(c);
    wheel_clear(&c->sock.timer);
  } else if (!busy && !c->idle_next) {
    enter_ring(&w->idle, c);
    wheel_set(&w->wheel, &c->sock.timer, w->now_ms + (w->draining ? LIMIT_DRAIN_IDLE : LIMIT_IDLE));
  }
}

void client_drain(struct worker *w) {
  for (struct client *c = w->idle.idle_next; c != &w->idle; c = c->idle_next)
    wheel_set(&w->wheel, &c->sock.timer, w->now_ms + LIMIT_DRAIN_IDLE);
}

void client_close(struct worker *w, struct client *c) {
  if (c->sock.closed)
    return;
  if (c->sock.kind == SOCK_H2) {
    h2_stream_done(w, c);
    return;
  }
  if (c->h2)
    h2_close(w, c);
  leave_idle_ring(c);
  if (c->state == CLIENT_HANDSHAKE && !c->given_up)
    w->handshaking_count--;
  if (c->computing) { /* client_handshakes_done() closes it */
    atomic_store_explicit(&c->given_up, true, memory_order_relaxed);
    wheel_clear(&c->sock.timer);
    return;
  }
  if (c->in)
    block_put(w, c->in);
  c->in = NULL;
  c->in_len = 0;
  sock_close(w, &c->sock);
  atomic_store_explicit(&w->clients, atomic_load_explicit(&w->clients, memory_order_relaxed) - 1, memory_order_relaxed);
}

/* Discards remaining input before closing: closing with unread bytes would reset the connection, and the client could lose the answer (RFC 9112
 * section 9.6). */
void client_linger(struct worker *w, struct client *c) {
  if (c->sock.kind == SOCK_H2) {
    h2_stream_done(w, c);
    return;
  }
  if (c->h2)
    h2_close(w, c);
  if (c->in)
    block_put(w, c->in);
  c->in = NULL;
  c->in_len = 0;
  if (c->sock.failed || c->sock.closed || (w->stopping && !w->draining)) {
    client_close(w, c);
    return;
  }
  leave_idle_ring(c);
  c->state = CLIENT_LINGER;
  sock_end(&c->sock);
  wheel_set(&w->wheel, &c->sock.timer, w->now_ms + LIMIT_LINGER);
  if (!c->running)
    client_run(w, c);
}

static void discard_input(struct worker *w, struct client *c) {
  while (c->sock.readable) {
    ssize_t n = sock_read(&c->sock, w->in, IO_MAX);
    if (n < 0 && !c->sock.failed)
      return;
    if (n <= 0 || (c->lingered += (size_t)n) > LINGER_BYTES) {
      client_close(w, c);
      return;
    }
  }
}

void client_exchange_done(struct worker *w, struct client *c, bool keep) {
  if (c->sock.kind == SOCK_H2) {
    h2_stream_done(w, c);
    return;
  }
  if (c->sock.failed) {
    client_close(w, c);
    return;
  }
  if (!keep) {
    if (c->sock.hung_up && !c->sock.readable)
      client_close(w, c);
    else
      client_linger(w, c);
    return;
  }
  become_idle(w, c);
  if (!c->running && (c->in_len || c->sock.readable))
    client_run(w, c);
}

/* Keeps bytes that the client has sent after the current request. */
static bool keep_sent_ahead(struct worker *w, struct client *c, const uint8_t *data, size_t len) {
  c->in_len = len;
  c->in_seen = 0;
  if (len == 0) {
    if (c->in)
      block_put(w, c->in);
    c->in = NULL;
    return true;
  }
  if (!c->in && !(c->in = block_get(w))) {
    c->in_len = 0;
    return false;
  }
  assert(data);
  memmove(c->in->data, data, len);
  return true;
}

static void start_request(struct worker *w, struct client *c, uint8_t *rest, size_t len) {
  leave_idle_ring(c);
  c->state = CLIENT_BUSY;
  c->has_asked = true;
  size_t used;
  struct refusal no;
  if (exchange_answer_site(w, c, &w->head)) {
    if (c->state == CLIENT_IDLE && !c->sock.closed && !keep_sent_ahead(w, c, rest, len))
      client_close(w, c);
    return;
  }
  struct exchange *x = exchange_new(w, c, &w->head, rest, len, &used, &no);
  if (!x) {
    exchange_refuse(w, c, &w->head, &no);
    if (c->state == CLIENT_IDLE && !c->sock.closed && !keep_sent_ahead(w, c, rest, len))
      client_close(w, c);
    return;
  }
  if (!keep_sent_ahead(w, c, rest + used, len - used))
    c->sock.failed = true; /* no memory for bytes sent ahead: close the connection */
  exchange_begin(w, x);
}

/* HTTP/2 with prior knowledge (RFC 9113 section 3.3). Only as the first bytes of a connection: behind another proxy, later ones may be part of what
 * that one took for a body. Returns false when the data is something else. */
static bool begin_plain_h2(struct worker *w, struct client *c, const uint8_t *data, size_t len) {
  static const char preface[] = "PRI * HTTP/2.0\r\n";
  if (c->front != FRONT_HTTP || c->has_asked || len < sizeof preface - 1 || memcmp(data, preface, sizeof preface - 1) != 0)
    return false;
  struct block *in = c->in; /* data may lie in it */
  c->in = NULL;
  c->in_len = c->in_seen = 0;
  become_idle(w, c);
  if (h2_begin(w, c) && h2_take(w, c, data, len))
    worker_again(w, c);
  if (in)
    block_put(w, in);
  return true;
}

/* Reads and starts one request. Returns false when no complete request is available. */
static bool next_request(struct worker *w, struct client *c) {
  uint8_t *data;
  size_t len;
  if (c->in_seen < c->in_len) {
    data = c->in->data; /* sent ahead */
    len = c->in_len;
  } else if (!c->sock.readable) {
    return false;
  } else {
    size_t have = c->in_len;
    data = have ? c->in->data : w->in;
    ssize_t n = sock_read(&c->sock, data + have, have ? HEAD_MAX - have : FIRST_READ);
    if (n <= 0) {
      if (n == 0 || c->sock.failed)
        client_close(w, c);
      return false;
    }
    len = have + (size_t)n;
    if (have) {
      c->in_len = len;
      if (!head_may_be_complete(data, len, have) && len < HEAD_MAX) {
        c->in_seen = len;
        return true;
      }
    }
  }
  switch (head_parse_request(&w->head, data, len)) {
  case HEAD_OK:
    start_request(w, c, data + w->head.size, len - w->head.size);
    return true;
  case HEAD_BAD:
    if (begin_plain_h2(w, c, data, len))
      return false;
    exchange_refuse(w, c, NULL, &(struct refusal){.status = (unsigned)w->head.bad_status, .why = w->head.why ? w->head.why : "not an HTTP request"});
    return false;
  case HEAD_PARTIAL:
    break;
  }
  if (data == w->in && !keep_sent_ahead(w, c, data, len)) {
    client_close(w, c);
    return false;
  }
  c->in_seen = len;
  if (c->state == CLIENT_IDLE) {
    leave_idle_ring(c);
    c->state = CLIENT_HEAD;
    enter_ring(&w->heads, c);
    wheel_set(&w->wheel, &c->sock.timer, w->now_ms + LIMIT_HEAD);
  }
  return true;
}

/* ---- TLS ---- */

#define TLS_HANDSHAKE 0x16 /* the first byte of a TLS connection (RFC 8446 section 5.1) */

static void leave_handshake(struct worker *w, struct client *c) {
  w->handshaking_count--;
  become_idle(w, c);
}

/* Answers plain HTTP on a TLS port with a plain HTTP error. Returns whether the handshake continues. */
static bool check_first_byte(struct worker *w, struct client *c) {
  uint8_t first;
  ssize_t n = recv(c->sock.fd, &first, 1, MSG_PEEK | MSG_DONTWAIT);
  if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
    c->sock.readable = false;
    return false;
  }
  if (n == 1 && first == TLS_HANDSHAKE) {
    c->hello = true;
    return true;
  }
  if (n == 1 && first >= 'A' && first <= 'Z') {
    tls_stream_free(c->sock.tls);
    c->sock.tls = NULL;
    c->sock.layered = c->https = false;
    leave_handshake(w, c);
    exchange_refuse(w, c, NULL, &(struct refusal){.status = 400, .why = "this port requires TLS: use an https:// URL"});
    return false;
  }
  client_close(w, c);
  return false;
}

static bool passes_tls_on(const struct worker *w, enum front front) {
  return front == FRONT_HTTPS && w->table && w->table->tls_default.port;
}

static bool is_own_name(const struct worker *w, struct span name) {
  char host[TARGET_HOST_MAX];
  size_t len;
  return target_host(name, host, &len) && table_lookup(w->table, host, len, (struct span){(const uint8_t *)"/", 1}).host_known;
}

/* Looks at the ClientHello without taking it, and makes the connection a tunnel unless a service has its name. Returns whether the handshake
 * continues. */
static bool check_name(struct worker *w, struct client *c) {
  struct span name;
  ssize_t n = recv(c->sock.fd, w->in, IO_MAX, MSG_PEEK | MSG_DONTWAIT);
  enum client_hello hello = n > 0 ? client_hello_read(w->in, (size_t)n, &name) : CLIENT_HELLO_PARTIAL;
  if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR) || (hello == CLIENT_HELLO_PARTIAL && n == (ssize_t)IO_MAX)) {
    client_close(w, c);
    return false;
  }
  if (hello == CLIENT_HELLO_PARTIAL) {
    c->sock.readable = false;
    return false;
  }
  if (hello == CLIENT_HELLO_NAMED && is_own_name(w, name))
    return c->hello = true;
  tls_stream_free(c->sock.tls);
  c->sock.tls = NULL;
  c->sock.layered = c->https = false;
  c->sock.readable = c->sock.writable = true;
  leave_handshake(w, c);
  leave_idle_ring(c);
  (void)stream_adopt(w, c, w->table->tls_default.service, w->table->tls_default.port); /* the caller sees whether it is closed */
  return false;
}

static uint64_t certified_for(const struct tls_stream *t) {
  const char *name = tls_certified_for(t);
  char host[TARGET_HOST_MAX];
  size_t len;
  return name && target_host((struct span){(const uint8_t *)name, strlen(name)}, host, &len) ? crypto_table_hash(host, len) : 0;
}

static bool continue_handshake(struct worker *w, struct client *c) {
  if (c->computing)
    return false;
  if (c->sock.failed) {
    client_close(w, c);
    return false;
  }
  if (!c->hello && !(passes_tls_on(w, c->front) ? check_name(w, c) : check_first_byte(w, c)))
    return c->state != CLIENT_HANDSHAKE;
  if (!c->sock.tls) { /* there is no certificate yet */
    client_close(w, c);
    return false;
  }
  c->computing = true;
  c->sock.readable = c->sock.writable = false; /* until there are events that the step may have missed */
  handshakes_add(&w->handshakes, c);
  return false;
}

void client_handshakes_done(struct worker *w) {
  for (struct client *c = handshakes_take(&w->handshakes), *next; c; c = next) {
    next = c->next_handshake;
    c->computing = false;
    if (c->given_up || c->sock.failed || c->handshake_result < 0) {
      client_close(w, c);
    } else if (c->handshake_result) {
      c->sock.readable = c->sock.writable = true;
      leave_handshake(w, c);
      c->certified_for = certified_for(c->sock.tls);
      if (!tls_has_h2(c->sock.tls) || h2_begin(w, c))
        client_run(w, c);
    } else if (c->sock.readable) {
      client_run(w, c);
    }
  }
}

static void begin_handshake(struct worker *w, struct client *c) {
  if (w->handshaking_count >= HANDSHAKES_MAX)
    client_close(w, w->handshaking.idle_next);
  w->handshaking_count++;
  c->state = CLIENT_HANDSHAKE;
  enter_ring(&w->handshaking, c);
  wheel_set(&w->wheel, &c->sock.timer, w->now_ms + LIMIT_HANDSHAKE);
}

/* ---- events ---- */

bool client_address_text(const uint8_t addr[16], char out[INET6_ADDRSTRLEN]) {
  static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
  bool is_v6 = memcmp(addr, mapped, sizeof mapped) != 0;
  inet_ntop(is_v6 ? AF_INET6 : AF_INET, is_v6 ? addr : addr + 12, out, INET6_ADDRSTRLEN);
  return is_v6;
}

static void set_address(struct client *c) {
  c->is_v6 = client_address_text(c->addr, c->ip);
  c->ip_len = (uint8_t)strlen(c->ip);
}

/* Reads a header of the PROXY protocol, if there is one. false: nothing else can be read yet, or ever. */
static bool read_preface(struct worker *w, struct client *c) {
  uint8_t data[PROXY_HEADER_MAX];
  size_t len;
  ssize_t n = recv(c->sock.fd, data, sizeof data, MSG_PEEK | MSG_DONTWAIT);
  if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
    c->sock.readable = false;
    return false;
  }
  enum proxy_header r = n > 0 ? proxy_header_parse(data, (size_t)n, &len, c->addr) : PROXY_HEADER_BAD;
  if (r == PROXY_HEADER_PARTIAL) {
    c->sock.readable = false;
    return false;
  }
  if (r == PROXY_HEADER_BAD || (len && recv(c->sock.fd, data, len, MSG_DONTWAIT) != (ssize_t)len)) {
    client_close(w, c);
    return false;
  }
  c->preface = false;
  set_address(c);
  return true;
}

void client_run(struct worker *w, struct client *c) {
  if (c->running || c->sock.closed || (c->preface && !read_preface(w, c)))
    return;
  c->running = true;
  bool more = true;
  for (unsigned turn = 0; more && !c->sock.closed; turn++) {
    switch (c->state) {
    case CLIENT_HANDSHAKE:
      more = continue_handshake(w, c);
      break;
    case CLIENT_IDLE:
    case CLIENT_HEAD:
      if (c->sock.failed)
        client_close(w, c);
      else if (turn == PUMP_ROUNDS)
        worker_again(w, c);
      else
        more = next_request(w, c);
      more = more && turn < PUMP_ROUNDS && c->state != CLIENT_BUSY;
      break;
    case CLIENT_BUSY:
      exchange_run(w, c->exchange);
      more = c->state == CLIENT_IDLE || c->state == CLIENT_LINGER;
      break;
    case CLIENT_LINGER:
      discard_input(w, c);
      more = false;
      break;
    case CLIENT_H2:
      h2_run(w, c);
      more = false;
      break;
    case CLIENT_DONE:
      more = false;
      break;
    case CLIENT_PORT:
      stream_run(w, c->stream);
      more = c->state == CLIENT_LINGER;
      break;
    }
  }
  c->running = false;
}

void client_timeout(struct worker *w, struct client *c) {
  switch (c->state) {
  case CLIENT_HEAD:
    exchange_refuse(w, c, NULL, &(struct refusal){.status = 408, .why = "the request headers were not received within 10 s"});
    break;
  case CLIENT_BUSY:
    exchange_timeout(w, c->exchange);
    break;
  case CLIENT_IDLE:
    if (w->draining)
      client_linger(w, c);
    else
      client_close(w, c);
    break;
  case CLIENT_HANDSHAKE:
  case CLIENT_LINGER:
    client_close(w, c);
    break;
  case CLIENT_H2:
    h2_timeout(w, c);
    break;
  case CLIENT_DONE:
    h2_stream_timeout(w, c);
    break;
  case CLIENT_PORT:
    stream_timeout(w, c->stream);
    break;
  }
}

void client_accept(struct worker *w, int fd, const struct sockaddr *peer, enum front front) {
  struct client *c = calloc(1, sizeof *c);
  if (!c || !cidr_addr(peer, c->addr)) {
    free(c);
    close(fd);
    return;
  }
  c->sock = (struct sock){.kind = SOCK_CLIENT, .fd = fd, .readable = true, .writable = true};
  set_address(c);
  c->preface = w->table && w->table->trusted_count && cidr_has(w->table->trusted, w->table->trusted_count, c->addr);
  c->front = front;
  struct tls_server *tls = front == FRONT_API ? w->tls : front == FRONT_HTTPS && w->sites ? sites_tls(w->sites) : NULL;
  if (tls)
    c->sock.tls = tls_stream_new(tls, fd);
  c->sock.layered = c->https = c->sock.tls;
  if ((front != FRONT_HTTP && !c->sock.tls && !passes_tls_on(w, front)) || sock_register(w, &c->sock) < 0) {
    tls_stream_free(c->sock.tls);
    close(fd);
    free(c);
    return;
  }
  atomic_store_explicit(&w->clients, atomic_load_explicit(&w->clients, memory_order_relaxed) + 1, memory_order_relaxed);
  if (front != FRONT_HTTP)
    begin_handshake(w, c);
  else
    become_idle(w, c);
  client_run(w, c);
}
