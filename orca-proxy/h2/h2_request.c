#include "orca-proxy/h2/h2_request.h"

#include <string.h>

#include "orca-proxy/http/head.h"

#define KEPT_MAX 4096 /* bytes of a buffer that is used again */

void h2_request_init(struct h2_request *r) {
  *r = (struct h2_request){.path = BUF_INIT(HEAD_MAX), .fields = BUF_INIT(HEAD_MAX), .cookies = BUF_INIT(HEAD_MAX)};
}

void h2_request_fini(struct h2_request *r) {
  buf_free(&r->path);
  buf_free(&r->fields);
  buf_free(&r->cookies);
}

static void empty(struct buf *b) {
  if (b->size > KEPT_MAX)
    buf_free(b);
  else
    buf_reset(b);
}

void h2_request_reset(struct h2_request *r) {
  empty(&r->path);
  empty(&r->fields);
  empty(&r->cookies);
  r->method[0] = r->authority[0] = 0;
  r->websocket = r->has_length = r->too_large = false;
}

static bool is(const uint8_t *name, size_t len, const char *text) {
  return strlen(text) == len && memcmp(name, text, len) == 0;
}

static void copy(struct h2_request *r, char *out, size_t size, const uint8_t *value, size_t len) {
  if (len >= size || memchr(value, 0, len)) {
    r->too_large = true;
    return;
  }
  memcpy(out, value, len);
  out[len] = 0;
}

void h2_add_field_line(struct buf *lines, const uint8_t *name, size_t name_len, const uint8_t *value, size_t value_len) {
  size_t len = name_len + value_len + 4;
  if (buf_reserve(lines, len) < 0)
    return;

  uint8_t *at = mempcpy(lines->data + lines->len, name, name_len);
  at = mempcpy(at, ": ", 2);
  if (value_len)
    at = mempcpy(at, value, value_len);
  memcpy(at, "\r\n", 3);
  lines->len += len;
}

void h2_request_add(struct h2_request *r, const uint8_t *name, size_t name_len, const uint8_t *value, size_t value_len) {
  if (r->too_large)
    return;
  if (name_len && name[0] == ':') {
    if (is(name, name_len, ":method"))
      copy(r, r->method, sizeof r->method, value, value_len);
    else if (is(name, name_len, ":authority"))
      copy(r, r->authority, sizeof r->authority, value, value_len);
    else if (is(name, name_len, ":path"))
      buf_add(&r->path, value, value_len);
    else if (is(name, name_len, ":protocol"))
      r->websocket = is(value, value_len, "websocket");
  } else if (is(name, name_len, "cookie")) { /* RFC 9113 section 8.2.3: several become one */
    if (r->cookies.len)
      buf_add_str(&r->cookies, "; ");
    buf_add(&r->cookies, value, value_len);
  } else if (is(name, name_len, "host")) {
    if (!r->authority[0])
      copy(r, r->authority, sizeof r->authority, value, value_len);
  } else {
    r->has_length |= is(name, name_len, "content-length");
    h2_add_field_line(&r->fields, name, name_len, value, value_len);
  }
  if (r->path.len + r->fields.len + r->cookies.len > HEAD_MAX - 1024 || buf_failed(&r->path) || buf_failed(&r->fields) || buf_failed(&r->cookies))
    r->too_large = true;
}

struct text {
  char *at, *end;
};

static void put(struct text *t, const void *data, size_t len) {
  if (len && len <= (size_t)(t->end - t->at)) {
    memcpy(t->at, data, len);
    t->at += len;
  }
}

static void put_str(struct text *t, const char *s) {
  put(t, s, strlen(s));
}

size_t h2_request_write(struct h2_request *r, bool ended, const char *ws_key, char *out, size_t cap) {
  struct text t = {out, out + cap};
  if (r->too_large || r->path.len + r->fields.len + r->cookies.len + 1024 > cap)
    return 0;
  put_str(&t, r->websocket ? "GET" : r->method);
  put_str(&t, " ");
  if (r->path.len)
    put(&t, r->path.data, r->path.len);
  else
    put_str(&t, r->authority); /* CONNECT */
  put_str(&t, " HTTP/1.1\r\n");
  if (r->authority[0]) {
    put_str(&t, "host: ");
    put_str(&t, r->authority);
    put_str(&t, "\r\n");
  }
  put(&t, r->fields.data, r->fields.len);
  if (r->cookies.len) {
    put_str(&t, "cookie: ");
    put(&t, r->cookies.data, r->cookies.len);
    put_str(&t, "\r\n");
  }
  if (r->websocket) {
    put_str(&t, "connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-key: ");
    put_str(&t, ws_key);
    put_str(&t, "\r\n");
  } else if (!ended && !r->has_length) {
    put_str(&t, "transfer-encoding: chunked\r\n");
  }
  put_str(&t, "\r\n");
  return (size_t)(t.at - out);
}
