#include "orca-proxy/http/serial.h"

#include <stdio.h>
#include <string.h>

struct out {
  uint8_t *at, *end;
  bool full;
};

static inline void put(struct out *o, const void *data, size_t len) {
  if (len == 0)
    return;
  if (len > (size_t)(o->end - o->at)) {
    o->full = true;
    return;
  }
  memcpy(o->at, data, len);
  o->at += len;
}

#define PUT(o, literal) put((o), "" literal, sizeof(literal) - 1)

static inline void put_span(struct out *o, struct span s) {
  put(o, s.at, s.len);
}

static void put_number(struct out *o, uint64_t v) {
  char text[20];
  size_t n = sizeof text;
  do
    text[--n] = (char)('0' + v % 10);
  while (v /= 10);
  put(o, text + n, sizeof text - n);
}

/* Copies adjacent fields in one piece if they are already formatted as "Name: value CR LF". */
static void put_fields(struct out *o, const struct head *h, const bool drop[FIELD_ID_COUNT]) {
  const uint8_t *from = NULL, *to = NULL;
  for (unsigned i = 0; i < h->count; i++) {
    const struct head_field *f = &h->fields[i];
    if (drop[f->id] || f->named_by_connection)
      continue;
    const uint8_t *end = f->value.at + f->value.len;
    if (f->value.at == f->name.at + f->name.len + 2 && f->value.at[-1] == ' ' && end[0] == '\r') {
      if (to != f->name.at) {
        put(o, from, (size_t)(to - from));
        from = f->name.at;
      }
      to = end + 2;
      continue;
    }
    put(o, from, (size_t)(to - from));
    from = to = NULL;
    put_span(o, f->name);
    PUT(o, ": ");
    put_span(o, f->value);
    PUT(o, "\r\n");
  }
  put(o, from, (size_t)(to - from));
}

/* All values of a list field, joined, each followed by ", ". */
static void put_list(struct out *o, const struct head *h, enum field_id id) {
  for (int i = h->first[id]; i >= 0 && i < (int)h->count; i++)
    if (h->fields[i].id == id && h->fields[i].value.len) {
      put_span(o, h->fields[i].value);
      PUT(o, ", ");
    }
}

static bool is_scheme(struct span s) {
  return span_is_nocase(s, "https") || span_is_nocase(s, "http");
}

/* "proto" of the first element of Forwarded (RFC 7239), without quotes; NULL when there is none. */
static struct span forwarded_proto(const struct head *h) {
  struct span list = head_value(h, FIELD_FORWARDED);
  size_t end = 0;
  while (end < list.len && list.at[end] != ',')
    end++;
  for (size_t i = 0; i + 6 < end; i++) {
    struct span name = {list.at + i, 6};
    if ((i && list.at[i - 1] != ';' && list.at[i - 1] != ' ') || !span_is_nocase(name, "proto="))
      continue;
    size_t from = i + 6 + (list.at[i + 6] == '"'), to = from;
    while (to < end && list.at[to] != ';' && list.at[to] != '"' && list.at[to] != ' ')
      to++;
    return (struct span){list.at + from, to - from};
  }
  return (struct span){NULL, 0};
}

/* Returns the client's scheme: according to a trusted proxy, else that of its connection. All forwarding fields must contain the same one: otherwise
 * applications may redirect to https endlessly. */
static struct span scheme_of(const struct head *h, const struct serial_peer *peer) {
  struct span said = {NULL, 0}, list = peer->trusted ? head_value(h, FIELD_X_FORWARDED_PROTO) : said;
  if (peer->trusted && (!head_next_token(&list, &said) || !is_scheme(said)))
    said = forwarded_proto(h);
  return said.len && is_scheme(said) ? said : (struct span){(const uint8_t *)peer->proto, strlen(peer->proto)};
}

bool serial_is_https(const struct head *h, const struct serial_peer *peer) {
  return span_is_nocase(scheme_of(h, peer), "https");
}

/* The value of a forwarding field, if the peer may set it. */
static struct span trusted_value(const struct head *h, const struct serial_peer *peer, enum field_id id) {
  return peer->trusted ? head_value(h, id) : (struct span){NULL, 0};
}

/* The port that the client has asked for, which is not the proxy's own behind NAT. */
static struct span port_of(struct span authority, struct span proto) {
  size_t at = authority.len;
  while (at && authority.at[at - 1] >= '0' && authority.at[at - 1] <= '9')
    at--;
  if (at && at < authority.len && authority.at[at - 1] == ':')
    return (struct span){authority.at + at, authority.len - at};
  return proto.len == strlen("https") ? SPAN("443") : SPAN("80");
}

static struct span without_final_slashes(struct span path) {
  while (path.len && path.at[path.len - 1] == '/')
    path.len--;
  return path;
}

static void put_prefix(struct out *o, struct span earlier, struct span own) {
  if (!earlier.len && !own.len)
    return;
  PUT(o, "\r\nX-Forwarded-Prefix: ");
  put_span(o, own.len ? without_final_slashes(earlier) : earlier);
  put_span(o, own);
}

static void put_forwarding(struct out *o, const struct head *h, const struct target *t, const struct serial_peer *peer) {
  PUT(o, "X-Forwarded-For: ");
  if (peer->trusted)
    put_list(o, h, FIELD_X_FORWARDED_FOR);
  put(o, peer->ip, peer->ip_len);
  PUT(o, "\r\nX-Forwarded-Proto: ");
  struct span proto = scheme_of(h, peer);
  put_span(o, proto);
  struct span host = trusted_value(h, peer, FIELD_X_FORWARDED_HOST);
  if (!host.len)
    host = t->authority;
  if (host.len) {
    PUT(o, "\r\nX-Forwarded-Host: ");
    put_span(o, host);
  }
  struct span port = trusted_value(h, peer, FIELD_X_FORWARDED_PORT), client = trusted_value(h, peer, FIELD_X_REAL_IP);
  PUT(o, "\r\nX-Forwarded-Port: ");
  put_span(o, port.len ? port : port_of(host, proto));
  put_prefix(o, trusted_value(h, peer, FIELD_X_FORWARDED_PREFIX), without_final_slashes(peer->prefix));
  PUT(o, "\r\nX-Real-IP: ");
  put_span(o, peer->client.len ? peer->client : client.len ? client : (struct span){(const uint8_t *)peer->ip, peer->ip_len});
  PUT(o, "\r\nForwarded: ");
  if (peer->trusted)
    put_list(o, h, FIELD_FORWARDED);
  if (peer->is_v6) {
    PUT(o, "for=\"[");
    put(o, peer->ip, peer->ip_len);
    PUT(o, "]\"");
  } else {
    PUT(o, "for=");
    put(o, peer->ip, peer->ip_len);
  }
  if (t->authority.len) { /* RFC 7239 section 4: a port or an IPv6 literal needs quotes */
    PUT(o, ";host=\"");
    put_span(o, t->authority);
    PUT(o, "\"");
  }
  PUT(o, ";proto=");
  put_span(o, proto);
  PUT(o, "\r\nVia: 1."); /* RFC 9110 section 7.6.3; appended to the received values */
  put(o, h->minor ? "1" : "0", 1);
  PUT(o, " orca\r\n");
}

static void put_body_fields(struct out *o, enum body_kind body, uint64_t length) {
  if (body == BODY_LENGTH) {
    PUT(o, "Content-Length: ");
    put_number(o, length);
    PUT(o, "\r\n");
  } else if (body == BODY_CHUNKED) {
    PUT(o, "Transfer-Encoding: chunked\r\n");
  }
}

static void put_upgrade(struct out *o, const struct head *h) {
  PUT(o, "Connection: Upgrade\r\nUpgrade: ");
  put_span(o, h->upgrade_websocket ? SPAN("websocket") : head_value(h, FIELD_UPGRADE));
  PUT(o, "\r\n");
}

struct span serial_request_value(const uint8_t *head, size_t len, const char *name) {
  char mark[32];
  size_t mark_len = (size_t)snprintf(mark, sizeof mark, "\r\n%.24s: ", name);
  const uint8_t *line = memmem(head, len, mark, mark_len), *value = line ? line + mark_len : NULL;
  const uint8_t *end = value ? memchr(value, '\r', len - (size_t)(value - head)) : NULL;
  return end ? (struct span){value, (size_t)(end - value)} : (struct span){NULL, 0};
}

size_t serial_request(uint8_t *buf, size_t cap, const struct head *h, const struct target *t, struct span path, const struct serial_peer *peer) {
  static const bool drop[FIELD_ID_COUNT] = {[FIELD_HOST] = true,
                                            [FIELD_CONNECTION] = true,
                                            [FIELD_CONTENT_LENGTH] = true,
                                            [FIELD_TRANSFER_ENCODING] = true,
                                            [FIELD_TE] = true,
                                            [FIELD_UPGRADE] = true,
                                            [FIELD_KEEP_ALIVE] = true,
                                            [FIELD_PROXY_CONNECTION] = true,
                                            [FIELD_PROXY_AUTHORIZATION] = true,
                                            [FIELD_HTTP2_SETTINGS] = true,
                                            [FIELD_EXPECT] = true,
                                            [FIELD_FORWARDED] = true,
                                            [FIELD_X_FORWARDED_FOR] = true,
                                            [FIELD_X_FORWARDED_PROTO] = true,
                                            [FIELD_X_FORWARDED_HOST] = true,
                                            [FIELD_X_FORWARDED_PORT] = true,
                                            [FIELD_X_FORWARDED_PREFIX] = true,
                                            [FIELD_X_REAL_IP] = true};
  struct out o = {buf, buf + cap, false};
  put_span(&o, h->method);
  PUT(&o, " ");
  put_span(&o, path);
  put_span(&o, t->query);
  PUT(&o, " HTTP/1.1\r\nHost: ");
  put_span(&o, t->authority);
  PUT(&o, "\r\n");
  put_fields(&o, h, drop);
  if (h->body == BODY_NONE && h->first[FIELD_CONTENT_LENGTH] >= 0)
    PUT(&o, "Content-Length: 0\r\n");
  if (!peer->without_framing)
    put_body_fields(&o, h->body, h->length);
  if (h->expects_continue && !peer->without_framing)
    PUT(&o, "Expect: 100-continue\r\n");
  if (h->upgrade)
    put_upgrade(&o, h);
  put_forwarding(&o, h, t, peer);
  put_span(&o, peer->fields);
  PUT(&o, "\r\n");
  return o.full ? 0 : (size_t)(o.at - buf);
}

size_t serial_answer(uint8_t *buf, size_t cap, const struct head *h, const struct serial_answer *how) {
  static const bool drop[FIELD_ID_COUNT] = {
      [FIELD_CONNECTION] = true, [FIELD_CONTENT_LENGTH] = true, [FIELD_TRANSFER_ENCODING] = true, [FIELD_TE] = true,
      [FIELD_UPGRADE] = true,    [FIELD_KEEP_ALIVE] = true,     [FIELD_PROXY_CONNECTION] = true};
  struct out o = {buf, buf + cap, false};
  PUT(&o, "HTTP/1.1 ");
  char status[4] = {(char)('0' + h->status / 100), (char)('0' + h->status / 10 % 10), (char)('0' + h->status % 10), ' '};
  put(&o, status, sizeof status);
  put_span(&o, h->reason);
  PUT(&o, "\r\n");
  put_fields(&o, h, drop);
  if (h->upgrade)
    put_upgrade(&o, h);
  if (h->status < 200) {
    PUT(&o, "\r\n");
    return o.full ? 0 : (size_t)(o.at - buf);
  }
  put_span(&o, how->fields);
  /* No body follows but its length may be told: to HEAD, with 304, or a length of zero. */
  if (how->body == BODY_NONE && h->first[FIELD_CONTENT_LENGTH] >= 0 && h->status != 204)
    put_body_fields(&o, BODY_LENGTH, h->length);
  put_body_fields(&o, how->body, h->length);
  if (!how->keep_alive)
    PUT(&o, "Connection: close\r\n");
  else if (how->http10)
    PUT(&o, "Connection: keep-alive\r\n");
  PUT(&o, "\r\n");
  return o.full ? 0 : (size_t)(o.at - buf);
}
