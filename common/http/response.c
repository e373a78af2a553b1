#include "common/http/response.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"

static void refuse(struct http_response *r, const char *fault) {
  if (r->state == HTTP_RESPONSE_BAD)
    return;

  r->state = HTTP_RESPONSE_BAD;
  r->fault = fault;
}

static int on_status_line(llhttp_t *parser) {
  struct http_response *r = parser->data;
  if (parser->http_major != 1 || parser->status_code < 100 || parser->status_code == 101) {
    refuse(r, "unexpected HTTP version or status");
    return -1;
  }

  if (parser->status_code >= 200)
    r->status = parser->status_code;
  return 0;
}

static int on_head(llhttp_t *parser) {
  struct http_response *r = parser->data;
  if (r->status)
    r->state = HTTP_RESPONSE_BODY;

  /* 1: no body follows, whatever the headers say (RFC 9112 section 6.3). */
  return !r->status || r->status == 204 || r->status == 304;
}

/* Overwrites only bytes that llhttp has already passed. */
static int on_body(llhttp_t *parser, const char *at, size_t len) {
  struct http_response *r = parser->data;
  if (len == 0)
    return 0;

  memmove(r->out, at, len);
  r->out += len;
  r->body_end = (const uint8_t *)at + len;
  return 0;
}

static int on_complete(llhttp_t *parser) {
  struct http_response *r = parser->data;
  if (r->status)
    r->state = HTTP_RESPONSE_DONE;
  return HPE_PAUSED;
}

static void start_message(struct http_response *r) {
  static const llhttp_settings_t settings = {
      .on_status_complete = on_status_line, .on_headers_complete = on_head, .on_body = on_body, .on_message_complete = on_complete};
  llhttp_init(&r->parser, HTTP_RESPONSE, &settings);
}

void http_response_init(struct http_response *r) {
  *r = (struct http_response){.state = HTTP_RESPONSE_HEAD};
  start_message(r);
}

/* Parses up to the end of one message, and returns how many bytes that took. */
static size_t parse(struct http_response *r, const uint8_t *data, size_t len) {
  r->parser.data = r;
  r->body_end = NULL;
  llhttp_errno_t rc = llhttp_execute(&r->parser, (const char *)data, len);
  if (rc == HPE_PAUSED) {
    len = (size_t)(llhttp_get_error_pos(&r->parser) - (const char *)data);
    start_message(r);
  } else if (rc != HPE_OK) {
    refuse(r, llhttp_get_error_reason(&r->parser));
  }

  r->framing = r->body_end ? (size_t)(data + len - r->body_end) : r->framing + len;
  return len;
}

size_t http_response_decode(struct http_response *r, uint8_t *data, size_t len) {
  size_t at = 0;
  r->out = data;

  while (at < len && r->state != HTTP_RESPONSE_BAD) {
    size_t allowed = HTTP_RESPONSE_FRAMING_MAX - r->framing;
    if (r->state == HTTP_RESPONSE_DONE)
      refuse(r, "unexpected data after the response");
    else if (allowed == 0)
      refuse(r, "the headers are too large");
    else
      at += parse(r, data + at, len - at < allowed ? len - at : allowed);
  }
  return (size_t)(r->out - data);
}

void http_response_end(struct http_response *r) {
  if (r->state == HTTP_RESPONSE_BODY) {
    r->parser.data = r;
    llhttp_finish(&r->parser); /* calls on_complete() if the body has no length */
  }

  if (r->state != HTTP_RESPONSE_DONE)
    refuse(r, "the connection was closed before the end of the response");
}

/* ---- blocking reads ---- */

static ssize_t read_before(int fd, int64_t deadline_ms, uint8_t *data, size_t len, struct err *err) {
  for (;;) {
    int64_t left_ms = deadline_ms - monotonic_ms();
    if (left_ms <= 0)
      return err_set(err, ERR_TIMEOUT, "timed out waiting for the response");

    int ready = poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, left_ms < INT_MAX ? (int)left_ms : INT_MAX);
    if (ready == 0)
      continue;

    ssize_t n = ready < 0 ? -1 : read(fd, data, len);
    if (n >= 0)
      return n;
    if (errno != EINTR)
      return err_errno(err, errno, "reading the response");
  }
}

int http_response_read(int fd, int64_t timeout_ms, struct buf *body, struct err *err) {
  int64_t deadline_ms = timeout_ms < 0 ? INT64_MAX : monotonic_ms() + timeout_ms;
  struct http_response r;
  http_response_init(&r);

  while (r.state == HTTP_RESPONSE_HEAD || r.state == HTTP_RESPONSE_BODY) {
    uint8_t piece[4096];
    ssize_t n = read_before(fd, deadline_ms, piece, sizeof piece, err);
    if (n < 0)
      return -1;
    if (n == 0)
      http_response_end(&r);

    size_t len = http_response_decode(&r, piece, (size_t)n);
    size_t room = body->cap - body->len;
    if (buf_add(body, piece, len < room ? len : room) < 0)
      return err_set(err, ERR_MEMORY, "out of memory for the response");
  }

  if (r.state == HTTP_RESPONSE_BAD)
    return err_set(err, ERR_INVALID, "invalid HTTP response: %s", r.fault);
  return r.status;
}
