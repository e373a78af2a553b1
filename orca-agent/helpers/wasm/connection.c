#include "orca-agent/helpers/wasm/connection.h"

#include <arpa/inet.h>
#include <errno.h>
#include <llhttp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/clock.h"
#include "orca-agent/helpers/wasm/request_log.h"
#include "orca-agent/helpers/wasm/server.h"

#define HEAD_MAX ((size_t)256 << 10) /* bytes of a request's line and headers */
#define HEADERS_MAX 200
#define READ_SIZE 16384

struct connection {
  int fd;
  char peer[INET_ADDRSTRLEN];
  bool trigger, complete, keep_alive;
  llhttp_t parser;
  llhttp_settings_t settings;
  struct buf in;     /* bytes that were read and not parsed */
  struct buf target; /* of the request that is read, as are the following */
  struct buf head;   /* names and values, each with a NUL */
  struct buf body;
  size_t header_count;
  int refused; /* status of the answer to a request that is too large */
  struct buf out;
  size_t sent;
};

/* ---- parsing ---- */

static int take(struct connection *c, struct buf *to, const char *at, size_t len, int status) {
  if (buf_add(to, at, len) == 0)
    return 0;
  c->refused = status;
  return -1;
}

static int on_url(llhttp_t *p, const char *at, size_t len) {
  struct connection *c = p->data;
  return take(c, &c->target, at, len, 414);
}

static int on_head(llhttp_t *p, const char *at, size_t len) {
  struct connection *c = p->data;
  return take(c, &c->head, at, len, 431);
}

static int on_name_end(llhttp_t *p) {
  struct connection *c = p->data;
  c->refused = ++c->header_count > HEADERS_MAX ? 431 : 0;
  return c->refused ? -1 : take(c, &c->head, "", 1, 431);
}

static int on_value_end(llhttp_t *p) {
  struct connection *c = p->data;
  return take(c, &c->head, "", 1, 431);
}

static int on_headers(llhttp_t *p) {
  struct connection *c = p->data;
  if (p->content_length > SERVER_BODY_MAX) {
    c->refused = 413;
    return -1;
  }
  c->keep_alive = llhttp_should_keep_alive(p);
  return 0;
}

static int on_body(llhttp_t *p, const char *at, size_t len) {
  struct connection *c = p->data;
  return take(c, &c->body, at, len, 413);
}

static int on_complete(llhttp_t *p) {
  struct connection *c = p->data;
  c->complete = true;
  return HPE_PAUSED;
}

struct connection *connection_new(int fd, bool trigger) {
  struct connection *c = calloc(1, sizeof *c);
  if (!c) {
    close(fd);
    return NULL;
  }
  struct sockaddr_in from = {0};
  if (getpeername(fd, (struct sockaddr *)&from, &(socklen_t){sizeof from}) == 0)
    inet_ntop(AF_INET, &from.sin_addr, c->peer, sizeof c->peer);
  c->fd = fd;
  c->trigger = trigger;
  c->in = BUF_INIT(HEAD_MAX);
  c->target = BUF_INIT(HEAD_MAX);
  c->head = BUF_INIT(HEAD_MAX);
  c->body = BUF_INIT(SERVER_BODY_MAX);
  c->out = BUF_INIT(WASM_OUTPUT_MAX + (1 << 20));
  llhttp_settings_init(&c->settings);
  c->settings.on_url = on_url;
  c->settings.on_header_field = c->settings.on_header_value = on_head;
  c->settings.on_header_field_complete = on_name_end;
  c->settings.on_header_value_complete = on_value_end;
  c->settings.on_headers_complete = on_headers;
  c->settings.on_body = on_body;
  c->settings.on_message_complete = on_complete;
  llhttp_init(&c->parser, HTTP_REQUEST, &c->settings);
  c->parser.data = c;
  return c;
}

void connection_free(struct connection *c) {
  close(c->fd);
  buf_free(&c->in);
  buf_free(&c->target);
  buf_free(&c->head);
  buf_free(&c->body);
  buf_free(&c->out);
  free(c);
}

int connection_fd(const struct connection *c) {
  return c->fd;
}

/* ---- answering ---- */

static void add_body(struct connection *c, const uint8_t *body, size_t len, bool to_head) {
  buf_printf(&c->out, "Content-Length: %zu\r\n%s\r\n", len, c->keep_alive ? "" : "Connection: close\r\n");
  if (!to_head)
    buf_add(&c->out, body, len);
}

static void answer_text(struct connection *c, int status, const char *text) {
  const char *reason = status == 400   ? "Bad Request"
                       : status == 413 ? "Content Too Large"
                       : status == 414 ? "URI Too Long"
                       : status == 431 ? "Request Header Fields Too Large"
                       : status == 504 ? "Gateway Timeout"
                                       : "Internal Server Error";
  buf_printf(&c->out, "HTTP/1.1 %d %s\r\nContent-Type: text/plain\r\n", status, reason);
  add_body(c, (const uint8_t *)text, strlen(text), c->parser.method == HTTP_HEAD);
}

/* The cause is for the log; clients learn only that it failed. Triggers are orca's own: they get the cause. */
static int answer_failed(struct connection *c, const struct wasm_call *call, const char *why) {
  int status = call->outcome == WASM_TIMEOUT ? 504 : 500;
  answer_text(c, status, c->trigger ? why : call->outcome == WASM_TIMEOUT ? "The function timed out.\n" : "The function failed.\n");
  return status;
}

static int answer(struct connection *c, const struct wasm_call *call, char *why, size_t size) {
  struct cgi_answer a;
  struct err err;
  if (call->outcome != WASM_OK) {
    wasm_outcome_explain(call, why, size);
    return answer_failed(c, call, why);
  }
  if (call->output_too_large) {
    snprintf(why, size, "the output is larger than %zu MiB", WASM_OUTPUT_MAX >> 20);
    return answer_failed(c, call, why);
  }
  if (c->trigger) {
    buf_add_str(&c->out, "HTTP/1.1 200 OK\r\n");
    add_body(c, call->output.data, call->output.len, false);
    return 200;
  }
  if (cgi_answer_read(call->output.data, call->output.len, &a, &c->out, &err) < 0) {
    snprintf(why, size, "%.290s", err.msg);
    return answer_failed(c, call, why);
  }
  add_body(c, a.body, a.body_len, c->parser.method == HTTP_HEAD || a.status == 204 || a.status == 304);
  return a.status;
}

static void run_request(struct connection *c, struct wasm_module *module, const struct cgi_env *own) {
  struct cgi_header headers[HEADERS_MAX];
  const char *at = buf_str(&c->head);
  for (size_t i = 0; i < c->header_count; i++) {
    headers[i].name = at;
    headers[i].value = at += strlen(at) + 1;
    at += strlen(at) + 1;
  }
  struct cgi_request request = {.method = llhttp_method_name(c->parser.method),
                                .target = buf_str(&c->target),
                                .peer = *c->peer ? c->peer : NULL,
                                .headers = headers,
                                .header_count = c->header_count,
                                .body_len = c->body.len,
                                .trigger = c->trigger};
  struct cgi_env env;
  struct err err;
  if (cgi_env_make(&request, own, &env, &err) < 0) {
    answer_text(c, err.code == ERR_INVALID ? 400 : 500, err.msg);
    return;
  }
  struct wasm_call call = {.names = env.names,
                           .values = env.values,
                           .env_count = env.count,
                           .input = c->body.data,
                           .input_len = c->body.len,
                           .request = &request,
                           .output = BUF_INIT(WASM_OUTPUT_MAX),
                           .log = BUF_INIT(WASM_LOG_MAX)};
  char why[300] = "";
  int64_t start = clock_ns(CLOCK_MONOTONIC) / 1000;
  wasm_module_call(module, &call);
  int64_t took = clock_ns(CLOCK_MONOTONIC) / 1000 - start;
  int status = answer(c, &call, why, sizeof why);
  ssize_t n = send(c->fd, c->out.data, c->out.len, MSG_NOSIGNAL | MSG_DONTWAIT); /* before the log: the client need not wait for that */
  c->sent = n > 0 ? (size_t)n : 0;
  request_log(&(struct request_entry){.method = request.method, .target = request.target, .status = status, .us = took, .why = why}, &call);
  cgi_env_free(&env);
  buf_free(&call.output);
  buf_free(&call.log);
}

static void begin_request(struct connection *c) {
  buf_reset(&c->target);
  buf_reset(&c->head);
  if (c->body.size > READ_SIZE)
    buf_free(&c->body);
  buf_reset(&c->body);
  if (c->out.size > 4 * READ_SIZE)
    buf_free(&c->out);
  buf_reset(&c->out);
  c->header_count = c->sent = 0;
  c->complete = false;
}

/* ---- the connection ---- */

/* Parses what is in `in`. Returns false when the connection ends after the answer. */
static void parse(struct connection *c) {
  enum llhttp_errno rc = llhttp_execute(&c->parser, (const char *)c->in.data, c->in.len);
  if (rc == HPE_OK) {
    buf_reset(&c->in);
    return;
  }
  if (rc == HPE_PAUSED && c->complete) {
    buf_consume(&c->in, (size_t)(llhttp_get_error_pos(&c->parser) - (const char *)c->in.data));
    llhttp_resume(&c->parser);
    return;
  }
  c->keep_alive = false;
  answer_text(c, c->refused ? c->refused : 400, c->refused ? "The request is too large.\n" : "Invalid HTTP request.\n");
}

/* 1: all was sent; 0: the socket is full; -1: the connection is gone. */
static int send_rest(struct connection *c) {
  while (c->sent < c->out.len) {
    ssize_t n = send(c->fd, c->out.data + c->sent, c->out.len - c->sent, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n < 0 && errno != EINTR)
      return errno == EAGAIN ? 0 : -1;
    c->sent += n > 0 ? (size_t)n : 0;
  }
  return 1;
}

enum connection_state connection_run(struct connection *c, struct wasm_module *module, const struct cgi_env *env, bool last) {
  for (;;) {
    if (c->out.len) {
      int rc = buf_failed(&c->out) ? -1 : send_rest(c);
      if (rc <= 0)
        return rc < 0 ? CONNECTION_ENDED : CONNECTION_WRITES;
      if (!c->keep_alive || last)
        return CONNECTION_ENDED;
      begin_request(c);
    }
    if (c->in.len == 0) {
      if (buf_reserve(&c->in, READ_SIZE) < 0)
        return CONNECTION_ENDED;
      ssize_t n = recv(c->fd, c->in.data, READ_SIZE, MSG_DONTWAIT);
      if (n < 0 && errno == EINTR)
        continue;
      if (n <= 0)
        return n < 0 && errno == EAGAIN ? CONNECTION_READS : CONNECTION_ENDED;
      c->in.len = (size_t)n;
    }
    parse(c);
    if (c->complete && !c->out.len) {
      if (last)
        c->keep_alive = false;
      run_request(c, module, env);
    }
  }
}
