/* The start of an exchange: a request is made ready for an instance, or answered by the proxy itself. */
#include "orca-proxy/http/ask.h"

#include <llhttp.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-proxy/http/body_buffer.h"
#include "orca-proxy/http/team_login.h"

/* RFC 6455 section 4.2.2, point 5.4. */
static void websocket_accept(struct span key, char out[29]) {
  static const char guid[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  uint8_t text[24 + sizeof guid - 1], digest[SHA_DIGEST_LENGTH];
  memcpy(text, key.at, 24);
  memcpy(text + 24, guid, sizeof guid - 1);
  SHA1(text, sizeof text, digest);
  EVP_EncodeBlock((unsigned char *)out, digest, sizeof digest);
}

struct serial_peer exchange_peer(const struct worker *w, const struct client *c) {
  bool trusted = c->front != FRONT_API && w->table->trusted_count && cidr_has(w->table->trusted, w->table->trusted_count, c->addr);
  return (struct serial_peer){.ip = c->ip, .ip_len = c->ip_len, .is_v6 = c->is_v6, .trusted = trusted, .proto = c->https ? "https" : "http"};
}

/* Changes w->path. */
static bool is_for_api(struct worker *w, const struct client *c, const struct head *h) {
  struct target t;
  const char *why;
  return c->front == FRONT_API || (target_parse(&t, h, w->path, &why) &&
                                   (team_is_callback(&t) || table_lookup(w->table, t.host, t.host_len, t.path).service == w->table->api));
}

/* Sends the n bytes of w->out: an answer of the proxy's own. */
static void send_own(struct worker *w, struct client *c, const struct head *h, unsigned status, size_t n, bool keep) {
  struct iovec iov = {.iov_base = w->out, .iov_len = n};
  ssize_t sent = sock_write(&c->sock, &iov, 1, false);
  if (w->shared->log) {
    struct accesslog_entry e = {
        .client = c->ip, .service = "", .instance = "", .minor = h ? h->minor : 1, .status = status, .bytes_out = n, .attempts = 0};
    if (h) {
      e.method = h->method;
      e.host = h->host;
      e.target = is_for_api(w, c, h) ? target_without_query(h->target) : h->target;
    }
    accesslog_add(w->shared->log, &e);
  }
  if (sent == (ssize_t)n && keep)
    client_exchange_done(w, c, true);
  else if (sent == (ssize_t)n)
    client_linger(w, c);
  else
    client_close(w, c);
}

void exchange_refuse(struct worker *w, struct client *c, const struct head *h, const struct refusal *no) {
  bool keep = h && h->keep_alive && h->body == BODY_NONE && no->status != 400 && !w->stopping;
  struct page page = {.status = no->status,
                      .detail = no->why,
                      .node = w->shared->node,
                      .fields = no->fields,
                      .html = no->html,
                      .accept = h ? head_value(h, FIELD_ACCEPT) : (struct span){NULL, 0},
                      .to_head = h && h->method_id == HTTP_HEAD,
                      .keep_alive = keep};
  page.grpc = h && page_is_for_grpc(head_content_type(h));
  size_t n = page_write(w->out, BLOCK_SIZE, &page);
  if (no->service)
    exchange_record_refusal(w, c, h, no->service, no->status, n);
  send_own(w, c, h, no->status, n, keep);
}

bool exchange_answer_site(struct worker *w, struct client *c, const struct head *h) {
  struct target t;
  const char *why;
  if (c->front != FRONT_HTTP || !w->sites || !sites_answer(w->sites) || !target_parse(&t, h, w->path, &why))
    return false;
  bool keep = h->keep_alive && h->body == BODY_NONE && !w->stopping;
  const char *answer = sites_challenge(w->sites, t.path), *connection = keep ? "" : "Connection: close\r\n";
  if (answer) {
    int n = snprintf((char *)w->out, sizeof w->out, "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nContent-Length: %zu\r\n%s\r\n%s",
                     strlen(answer), connection, h->method_id == HTTP_HEAD ? "" : answer);
    send_own(w, c, h, 200, (size_t)n, keep);
    return true;
  }
  if (!sites_has(w->sites, t.host) || team_is_callback(&t))
    return false;
  const struct table_service *s = table_lookup(w->table, t.host, t.host_len, t.path).service;
  struct serial_peer peer = exchange_peer(w, c);
  if (!s || s->stays_http || serial_is_https(h, &peer))
    return false;
  char port[8] = "";
  uint16_t https_port = atomic_load_explicit(&w->shared->https_port, memory_order_relaxed);
  if (https_port != 443)
    snprintf(port, sizeof port, ":%u", https_port);
  int n = snprintf((char *)w->out, sizeof w->out, "HTTP/1.1 308 Permanent Redirect\r\nLocation: https://%s%s%.*s%.*s\r\nContent-Length: 0\r\n%s\r\n",
                   t.host, port, (int)t.path.len, (const char *)t.path.at, (int)t.query.len, t.query.len ? (const char *)t.query.at : "", connection);
  exchange_record_refusal(w, c, h, s, 308, (size_t)n);
  send_own(w, c, h, 308, (size_t)n, keep);
  return true;
}

static struct exchange *new_exchange(struct worker *w) {
  struct exchange *x = w->free_exchanges;
  if (x) {
    w->free_exchanges = x->next;
    w->free_exchange_count--;
    memset(x, 0, offsetof(struct exchange, record));
  } else if (!(x = calloc(1, sizeof *x))) {
    return NULL;
  }
  x->request = block_get(w);
  if (x->request)
    return x;
  x->next = w->free_exchanges;
  w->free_exchanges = x;
  w->free_exchange_count++;
  return NULL;
}

static void discard(struct worker *w, struct exchange *x) {
  password_check_free(x->check);
  ask_free(w, x->ask);
  ask_free(w, x->team);
  body_buffer_free(x->buffer);
  flow_fini(w, &x->body);
  block_put(w, x->request);
  x->next = w->free_exchanges;
  w->free_exchanges = x;
  w->free_exchange_count++;
}

/* Names the request for logs and traces (W3C Trace Context), where the client has not. Returns the fields for the instance, written to out. */
static struct span identify(const struct head *h, char id[33], bool *own_trace, char out[160]) {
  uint8_t random[24];
  char span[17];
  struct err err;
  bool has_id = false, has_trace = false;
  int len = 0;
  for (unsigned i = 0; i < h->count; i++) {
    has_id |= span_is_nocase(h->fields[i].name, "x-request-id");
    has_trace |= span_is_nocase(h->fields[i].name, "traceparent");
  }
  if ((has_id && has_trace) || crypto_random(random, sizeof random, &err) < 0)
    return (struct span){NULL, 0};
  crypto_hex(random, 16, id);
  crypto_hex(random + 16, 8, span);
  *own_trace = !has_trace;
  if (!has_trace)
    len += snprintf(out, 160, "traceparent: 00-%s-%s-01\r\n", id, span);
  if (!has_id)
    len += snprintf(out + len, 160 - (size_t)len, "X-Request-Id: %s\r\n", id);
  else
    id[0] = 0;
  return (struct span){(const uint8_t *)out, (size_t)len};
}

/* The address of a trusted proxy's client by X-Forwarded-For, written to out. Empty: it names none. */
static struct span client_behind(const struct worker *w, const struct client *c, const struct head *h, char out[INET6_ADDRSTRLEN]) {
  uint8_t addr[16];
  rules_client_address(h, w->table->trusted, w->table->trusted_count, c->addr, addr);
  if (memcmp(addr, c->addr, sizeof addr) == 0)
    return (struct span){NULL, 0};
  client_address_text(addr, out);
  return (struct span){(const uint8_t *)out, strlen(out)};
}

const char *exchange_too_large(struct worker *w, const struct table_service *s, uint64_t limit) {
  static const char *const units[] = {"", "Ki", "Mi", "Gi", "Ti"};
  size_t unit = 0;
  for (; unit + 1 < sizeof units / sizeof *units && limit % 1024 == 0; limit /= 1024)
    unit++;
  bool has_key = s && s != w->table->api && s != w->table->fallback;
  snprintf(w->fields, sizeof w->fields,
           has_key ? "the request body exceeds this service's limit: [service.proxy] max_body = \"%llu%s\""
                   : "the request body is larger than %llu %sB",
           (unsigned long long)limit, units[unit]);
  return w->fields;
}

static struct exchange *refused(struct refusal *no, unsigned status, const char *why) {
  *no = (struct refusal){.status = status, .why = why};
  return NULL;
}

/* Makes the exchange for a request whose service is known. m: its route. */
static struct exchange *prepare(struct worker *w, struct client *c, struct head *h, const struct target *t, struct table_match m,
                                struct serial_peer peer, uint8_t *rest, size_t len, size_t *used, struct refusal *no) {
  const struct table_service *s = m.service;
  bool grpc = s->h2 && s->rules->from->protocol == MODEL__PROXY_PROTOCOL__PROXY_GRPC && page_is_for_grpc(head_content_type(h));
  uint64_t max_body = grpc ? s->grpc_max_body : s->max_body;
  if (h->body == BODY_LENGTH && max_body && h->length > max_body)
    return refused(no, 413, exchange_too_large(w, s, max_body));
  struct service_state *state = state_of(w, s->id);
  if (!state || (state->open > BLOCKS_MAX / 2 && blocks_are_scarce(w)))
    return refused(no, 503, "the request queue for this service is full");
  struct admission a = {.path = t->path};
  if (s->strip_prefix && t->path.at[0] == '/') {
    a.path = target_strip(t->path, m.prefix_len);
    peer.prefix = (struct span){t->path.at, m.prefix_len >= t->path.len ? t->path.len : t->path.len - a.path.len};
  }
  char client[INET6_ADDRSTRLEN];
  if (peer.trusted)
    peer.client = client_behind(w, c, h, client);
  if (team_is_callback(t) && !admit_callback(w, c, h, t, &a, no))
    return NULL;
  if (s->rules && !admit(w, c, h, t, s, &a, no))
    return NULL;
  if (!s->rules && s != w->table->api) /* admit() does it for the others */
    team_strip_credentials(h, w->cookies);
  struct exchange *x = new_exchange(w);
  if (!x) {
    admission_free(w, &a);
    return refused(no, 503, "out of memory");
  }
  x->check = a.check;
  x->ask = a.ask;
  x->team = a.team;
  x->awaits_login = a.team != NULL;
  x->sticky = a.sticky;
  x->grpc = grpc;
  if (s->rules && PB_GET(s->rules->from, compress, false) && h->minor && h->method_id != HTTP_HEAD)
    x->coding = compress_accepted(h);
  x->for_browser = s->rules && page_is_for_browser(head_value(h, FIELD_ACCEPT));
  if (h->upgrade && !h->upgrade_websocket && s->h2) /* HTTP/2 has no upgrades */
    h->upgrade = false;
  char ids[160];
  if (s->rules && PB_GET(s->rules->from, request_ids, false))
    peer.fields = identify(h, x->request_id, &x->own_trace, ids);
  if (s->rules && h->body != BODY_NONE && !h->upgrade && !grpc && PB_GET(s->rules->from, buffer_requests, false)) {
    x->buffer = body_buffer_new(w);
    if (!x->buffer) {
      discard(w, x);
      return refused(no, 503, "out of memory");
    }
    peer.without_framing = true;
  }
  x->request_len = serial_request(x->request->data, SERIAL_MAX, h, t, a.path, &peer);
  x->head_len = x->request_len;
  if (!x->request_len) {
    discard(w, x);
    return refused(no, 431, "the request headers are too large");
  }
  x->body.limit = h->body == BODY_CHUNKED ? max_body : 0;
  flow_start(&x->body, &c->sock, x->buffer ? &x->buffer->sock : NULL, h->body, x->buffer ? BODY_LENGTH : h->body, h->length);
  x->body.state = FLOW_OFF;
  bool bad;
  x->request_len += flow_encode(&x->body, x->request->data + x->request_len, BLOCK_SIZE - LOGGED_TARGET_MAX - x->request_len, rest, len, used, &bad);
  if (bad) {
    bool over = x->body.limit && x->body.decoded > x->body.limit;
    discard(w, x);
    return over ? refused(no, 413, exchange_too_large(w, s, max_body)) : refused(no, 400, "malformed chunked body");
  }
  if (request_is_kept(w)) {
    x->target_len = h->target.len < LOGGED_TARGET_MAX ? h->target.len : LOGGED_TARGET_MAX;
    memcpy(x->request->data + BLOCK_SIZE - x->target_len, h->target.at, x->target_len);
  }
  state->open++;
  count_open(counters_of(w, s->id), 1);
  x->client = c;
  exchange_record_begin(w, x, h, t->authority, s);
  x->minor = h->minor;
  x->to_head = h->method_id == HTTP_HEAD;
  x->idempotent = h->idempotent;
  x->expects_continue = h->expects_continue;
  x->websocket = h->upgrade_websocket;
  x->replayable = true;
  x->keep_client = h->keep_alive;
  x->service = s->id;
  x->timeout_ms = grpc ? s->grpc_timeout_ms : s->timeout_ms;
  x->start_us = w->now_us;
  x->progress_ms = w->now_ms;
  if (x->websocket)
    websocket_accept(head_value(h, FIELD_WS_KEY), x->ws_accept);
  return x;
}

struct exchange *exchange_new(struct worker *w, struct client *c, struct head *h, uint8_t *rest, size_t len, size_t *used, struct refusal *no) {
  struct target t;
  *used = 0;
  if (h->method_id == HTTP_CONNECT || h->method_id == HTTP_TRACE)
    return refused(no, 405, "CONNECT and TRACE are not supported");
  const char *why;
  if (!target_parse(&t, h, w->path, &why))
    return refused(no, 400, why);
  struct table_match m = {.service = w->table->api};
  if (c->front != FRONT_API)
    m = table_lookup(w->table, t.host, t.host_len, t.path);
  const struct table_service *s = m.service;
  uint16_t port = m.host_known || c->front != FRONT_HTTP ? 0 : w->table->http_default.port;
  if (!m.host_known && c->front != FRONT_API)
    s = port ? table_service(w->table, w->table->http_default.service) : w->table->fallback;
  struct serial_peer peer = exchange_peer(w, c);
  if (s && s == w->table->api && !serial_is_https(h, &peer))
    return refused(no, 403, "the API is served over HTTPS only: check its certificate with `orcactl cert list`");
  if (team_is_callback(&t)) /* no service's rules, error pages or request log may see the code */
    s = w->table->api;
  if (!s)
    return refused(no, 404, m.host_known ? "no service has a route to this path" : "no service is configured for this hostname");
  m.service = s;
  struct exchange *x = prepare(w, c, h, &t, m, peer, rest, len, used, no);
  if (x)
    x->port = port;
  no->service = s;
  return x;
}
