#include "orca-keeper/probe_attempt.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/err.h"
#include "common/packages/version.h"
#include "common/socket_address.h"
#include "orca-keeper/grpc_health.h"
#include "orca-keeper/https_status.h"
#include "proto/keeper.pb-c.h"

#define MAX_BODY ((size_t)4096)
#define EXEC_GRACE_NS (40 * NS_PER_SEC) /* the agent enforces the command's timeout from its start; this is for a slow Docker or agent */
#define REASON 256
#define MAX_PORTS ((size_t)32)
#define OWN_HEADERS ((size_t)2)
#define MAX_HEADERS (OWN_HEADERS + 33) /* a spec has at most 32, and the agent adds Host */

struct probe_attempt {
  struct probe_attempt_context context;
  probe_attempt_done *done;
  void *arg;
  char subject[128]; /* "/healthz", "port 5432" */
  struct http_request *request;
  struct grpc_health *health;
  struct https_status *https;
  bool passed; /* the HTTP status was good when the body began */
  struct loop_io io;
  int fd;                          /* tcp; -1 */
  uint32_t other_ports[MAX_PORTS]; /* tcp: still to be tried, the last one first */
  size_t other_port_count;
  char address[64];
  int64_t port_timeout; /* of each */
  struct bus_call *call;
  struct loop_timer timer; /* the timeout of a TCP attempt, or the delivery of an immediate result */
  bool immediate, quotes_body;
  enum keeper_outcome immediate_outcome;
  char immediate_reason[REASON];
};

static void close_socket(struct probe_attempt *t) {
  loop_timer_cancel(t->context.loop, &t->timer);
  if (t->fd >= 0) {
    loop_io_remove(t->context.loop, &t->io);
    close(t->fd);
  }
  t->fd = -1;
}

static void attempt_free(struct probe_attempt *t) {
  grpc_health_free(t->health);
  https_status_free(t->https);
  close_socket(t);
  free(t);
}

static void connect_to(struct probe_attempt *t, uint32_t port);

/* why: what the system or a parser has said of a connection that brought no answer. */
static enum keeper_outcome unanswered(const char *why) {
  return strstr(why, strerror(ECONNREFUSED)) ? KEEPER_REFUSED : KEEPER_NO_ANSWER;
}

static void finish(struct probe_attempt *t, enum keeper_outcome outcome, const char *reason) {
  bool success = outcome == KEEPER_PASSED;
  if (!success && t->other_port_count) {
    close_socket(t);
    t->immediate = false;
    connect_to(t, t->other_ports[--t->other_port_count]);
    return;
  }
  probe_attempt_done *done = t->done;
  void *arg = t->arg;
  char copy[REASON];
  snprintf(copy, sizeof copy, "%s", success ? "" : reason);
  attempt_free(t);
  done(arg, outcome, copy);
}

/* Delivers an immediate result from the loop: probe_attempt_start() must not call done. */
static void finish_in_loop(struct probe_attempt *t, bool success, const char *reason) {
  t->immediate = true;
  t->immediate_outcome = success ? KEEPER_PASSED : unanswered(reason);
  snprintf(t->immediate_reason, sizeof t->immediate_reason, "%.250s", reason);
  loop_timer_in(t->context.loop, &t->timer, 0);
}

/* ---- http ---- */

/* The body of a successful response has begun: stop reading. */
static bool on_data(void *arg, const uint8_t *data, size_t len) {
  (void)data;
  (void)len;
  struct probe_attempt *t = arg;
  t->passed = true;
  return false;
}

/* Appends ": " and the first line of an untrusted body, without control characters. */
static void quote_body(const struct http_answer *answer, char reason[REASON]) {
  const char *line = (const char *)answer->body + strspn((const char *)answer->body, " \t\r\n");
  size_t at = strlen(reason), len = strcspn(line, "\r\n");
  if (len)
    snprintf(reason + at, REASON - at, ": %.*s", (int)len, line);
  for (; reason[at]; at++)
    if ((unsigned char)reason[at] < ' ' || reason[at] == 0x7f)
      reason[at] = ' ';
}

static void on_answer(void *arg, const struct http_answer *answer, const struct err *err) {
  struct probe_attempt *t = arg;
  char reason[REASON];
  t->request = NULL;
  if (t->passed || (!err && answer->status >= 200 && answer->status < 400)) {
    finish(t, KEEPER_PASSED, "");
  } else if (err) {
    snprintf(reason, sizeof reason, "http %.100s: %.120s", t->subject, err->code == ERR_TIMEOUT ? "timed out" : err->msg);
    finish(t, err->code == ERR_TOO_LARGE ? KEEPER_REFUSED : unanswered(err->msg), reason); /* only the body of an error is collected */
  } else {
    snprintf(reason, sizeof reason, "http %d from %.120s", answer->status, t->subject);
    if (t->quotes_body)
      quote_body(answer, reason);
    finish(t, KEEPER_REFUSED, reason);
  }
}

/* Returns whether the path can be sent unchanged in a request line. */
static bool path_usable(const char *path) {
  if (*path != '/' || strlen(path) > 1024)
    return false;
  for (; *path; path++)
    if ((unsigned char)*path <= ' ' || (unsigned char)*path >= 0x7f || *path == '#')
      return false;
  return true;
}

/* Appends "Name: value" to list for each header of the probe except Host, whose value it returns (borrowed; NULL: none). The caller frees the entries
 * from `first` on. */
static const char *headers_of(const Model__Probe *probe, char *list[MAX_HEADERS + 1], size_t first) {
  const char *host = NULL;
  for (size_t n = 0; n < probe->n_headers && first < MAX_HEADERS; n++) {
    const Model__Pair *header = probe->headers[n];
    if (strcasecmp(PB_STR(header->key), "host") == 0)
      host = PB_STR(header->value);
    else if (asprintf(&list[first], "%s: %s", PB_STR(header->key), PB_STR(header->value)) >= 0)
      first++;
  }
  list[first] = NULL;
  return host;
}

static void on_https_status(void *arg, int status, const char *why) {
  struct probe_attempt *t = arg;
  char reason[REASON];
  if (status)
    snprintf(reason, sizeof reason, "https %d from %.120s", status, t->subject);
  else
    snprintf(reason, sizeof reason, "https %.100s: %.120s", t->subject, why);
  finish(t, !status ? unanswered(why) : status >= 200 && status < 400 ? KEEPER_PASSED : KEEPER_REFUSED, reason);
}

/* host: NULL for the address. */
static int start_https(struct probe_attempt *t, const struct probe_attempt_params *params, uint32_t port, const char *host,
                       const char *const *headers, struct err *err) {
  union socket_address to;
  char authority[96];
  if (!socket_address_set(&to, params->address, port))
    return err_set(err, ERR_INVALID, "https: the container has no IP address");
  snprintf(authority, sizeof authority, strchr(params->address, ':') ? "[%.64s]:%u" : "%.64s:%u", params->address, port);
  const struct https_status_request request = {.to = &to, .host = host ? host : authority, .path = params->probe->path, .headers = headers};
  if (!(t->https = https_status_start(t->context.loop, &request, on_https_status, t, err)))
    return -1;
  loop_timer_in(t->context.loop, &t->timer, params->timeout);
  return 0;
}

static void start_http(struct probe_attempt *t, const struct probe_attempt_params *params, uint32_t port) {
  char agent[128], accept[] = "Accept: */*", *headers[MAX_HEADERS + 1] = {agent, accept};
  const char *path = params->probe->path;
  char url[1280];
  snprintf(agent, sizeof agent, "User-Agent: orca-keeper/%s", orca_version);
  snprintf(t->subject, sizeof t->subject, "%.120s", path);
  if (!path_usable(path)) {
    finish_in_loop(t, false, "invalid probe path");
    return;
  }
  snprintf(url, sizeof url, strchr(params->address, ':') ? "http://[%.64s]:%u%s" : "http://%.64s:%u%s", params->address, port, path);
  const char *host = headers_of(params->probe, headers, OWN_HEADERS);
  const struct http_options options = {.method = "GET",
                                       .url = url,
                                       .host = host,
                                       .headers = (const char *const *)headers,
                                       .timeout_ns = params->timeout,
                                       .max_body = MAX_BODY,
                                       .fresh_connection = true,
                                       .data = on_data,
                                       .done = on_answer,
                                       .arg = t};
  struct err err;
  bool started = PB_GET(params->probe, tls, false) ? start_https(t, params, port, host, options.headers, &err) == 0
                                                   : (t->request = http_start(t->context.http, &options, &err)) != NULL;
  for (size_t n = OWN_HEADERS; headers[n]; n++)
    free(headers[n]);
  if (!started)
    finish_in_loop(t, false, err.msg);
}

/* ---- tcp ---- */

static void tcp_failed(struct probe_attempt *t, enum keeper_outcome outcome, const char *why) {
  char reason[REASON];
  snprintf(reason, sizeof reason, "tcp %.60s: %.120s", t->subject, why);
  finish(t, outcome, reason);
}

static void on_connected(void *arg, uint32_t events) {
  (void)events;
  struct probe_attempt *t = arg;
  int error = 0;
  socklen_t len = sizeof error;
  char text[96];
  if (getsockopt(t->fd, SOL_SOCKET, SO_ERROR, &error, &len) < 0)
    error = errno;
  if (error == ECONNREFUSED)
    tcp_failed(t, KEEPER_REFUSED, "connection refused: nothing is listening on the port, or only on 127.0.0.1");
  else if (error)
    tcp_failed(t, KEEPER_NO_ANSWER, strerror_r(error, text, sizeof text));
  else
    finish(t, KEEPER_PASSED, "");
}

static void connect_to(struct probe_attempt *t, uint32_t port) {
  union socket_address to;
  struct err err;
  char text[96], reason[REASON];
  snprintf(t->subject, sizeof t->subject, "port %u", port);
  if (!socket_address_set(&to, t->address, port)) {
    finish_in_loop(t, false, "tcp: the container has no IP address");
    return;
  }
  t->fd = socket(to.sa.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  int error = t->fd < 0 || connect(t->fd, &to.sa, socket_address_len(&to)) < 0 ? errno : 0;
  if (t->fd < 0 || (error && error != EINPROGRESS)) {
    snprintf(reason, sizeof reason, "tcp %.60s: %.120s", t->subject, strerror_r(error, text, sizeof text));
    finish_in_loop(t, false, reason);
  } else if (!error) {
    finish_in_loop(t, true, "");
  } else {
    t->io = (struct loop_io){.cb = on_connected, .arg = t};
    if (loop_io_add(t->context.loop, &t->io, t->fd, EPOLLOUT, &err) < 0)
      finish_in_loop(t, false, err.msg);
    else
      loop_timer_in(t->context.loop, &t->timer, t->port_timeout);
  }
}

static void start_tcp(struct probe_attempt *t, const struct probe_attempt_params *params, uint32_t port) {
  for (; t->other_port_count < params->probe->n_other_ports && t->other_port_count < MAX_PORTS; t->other_port_count++)
    t->other_ports[t->other_port_count] = params->probe->other_ports[t->other_port_count];
  snprintf(t->address, sizeof t->address, "%.63s", params->address);
  t->port_timeout = params->timeout / (int64_t)(t->other_port_count + 1);
  connect_to(t, port);
}

static void grpc_ended(struct probe_attempt *t, enum keeper_outcome outcome, const char *why);

static void on_timer(void *arg) {
  struct probe_attempt *t = arg;
  if (t->immediate)
    finish(t, t->immediate_outcome, t->immediate_reason);
  else if (t->https)
    on_https_status(t, 0, "timed out");
  else if (t->health)
    grpc_ended(t, KEEPER_NO_ANSWER, "timed out");
  else
    tcp_failed(t, KEEPER_NO_ANSWER, "timed out");
}

/* ---- grpc ---- */

static void grpc_ended(struct probe_attempt *t, enum keeper_outcome outcome, const char *why) {
  char reason[REASON];
  snprintf(reason, sizeof reason, "grpc %.100s: %.120s", t->subject, why);
  finish(t, outcome, reason);
}

static void on_health(void *arg, bool serving, const char *why) {
  grpc_ended(arg, serving ? KEEPER_PASSED : KEEPER_REFUSED, why);
}

static void start_grpc(struct probe_attempt *t, const struct probe_attempt_params *params, uint32_t port) {
  union socket_address to;
  struct err err;
  char authority[96], reason[REASON];
  snprintf(t->subject, sizeof t->subject, "%.60s port %u", params->probe->grpc, port);
  snprintf(authority, sizeof authority, strchr(params->address, ':') ? "[%.64s]:%u" : "%.64s:%u", params->address, port);
  if (!socket_address_set(&to, params->address, port)) {
    finish_in_loop(t, false, "grpc: the container has no IP address");
    return;
  }
  t->health = grpc_health_start(t->context.loop, &to.sa, socket_address_len(&to), authority, params->probe->grpc, on_health, t, &err);
  if (t->health) {
    loop_timer_in(t->context.loop, &t->timer, params->timeout);
    return;
  }
  snprintf(reason, sizeof reason, "grpc %.60s: %.120s", t->subject, err.msg);
  finish_in_loop(t, false, reason);
}

/* ---- exec ---- */

static void exec_done(void *arg, const uint8_t *body, size_t len) {
  struct probe_attempt *t = arg;
  char reason[REASON];
  struct err err;
  t->call = NULL;
  Keeper__Reply *reply = (Keeper__Reply *)pb_unpack(&keeper__reply__descriptor, body, len, &err);
  enum keeper_outcome outcome = KEEPER_NO_ANSWER;
  if (!reply || reply->body_case != KEEPER__REPLY__BODY_EXEC) {
    outcome = KEEPER_NOT_ASKED;
    snprintf(reason, sizeof reason, "exec: invalid response from the agent");
  } else {
    const Keeper__ExecResult *result = reply->exec;
    const char *output = PB_STR(result->output);
    outcome = PB_GET(result, timed_out, 0) ? KEEPER_NO_ANSWER : PB_GET(result, exit_code, -1) == 0 ? KEEPER_PASSED : KEEPER_REFUSED;
    if (PB_GET(result, timed_out, 0))
      snprintf(reason, sizeof reason, "exec %.60s: timed out", t->subject);
    else
      snprintf(reason, sizeof reason, "exec %.60s: exit %d%s%.120s", t->subject, PB_GET(result, exit_code, -1), *output ? ": " : "", output);
  }
  pb_free(reply);
  finish(t, outcome, reason);
}

static void exec_failed(void *arg, const struct err *why) {
  struct probe_attempt *t = arg;
  char reason[REASON];
  t->call = NULL;
  snprintf(reason, sizeof reason, "exec: %.200s", why->msg);
  finish(t, why->code == ERR_UNPROCESSABLE ? KEEPER_NO_ANSWER : KEEPER_NOT_ASKED, reason);
}

static void start_exec(struct probe_attempt *t, const struct probe_attempt_params *params) {
  static const struct bus_call_ops ops = {.done = exec_done, .failed = exec_failed};
  Keeper__Call call = KEEPER__CALL__INIT;
  Keeper__Exec exec = KEEPER__EXEC__INIT;
  call.body_case = KEEPER__CALL__BODY_EXEC;
  call.exec = &exec;
  exec.instance = (char *)(uintptr_t)params->instance;
  exec.container_id = (char *)(uintptr_t)params->container_id;
  exec.n_argv = params->probe->n_exec;
  exec.argv = params->probe->exec;
  PB_SET(&exec, timeout_ms, (uint32_t)(params->timeout / NS_PER_MS));
  snprintf(t->subject, sizeof t->subject, "%.120s", params->probe->exec[0]);
  t->call = bus_call(t->context.agent, &call.base, params->timeout + EXEC_GRACE_NS, &ops, t);
}

/* ---- */

struct probe_attempt *probe_attempt_start(const struct probe_attempt_context *context, const struct probe_attempt_params *params,
                                          probe_attempt_done *done, void *arg) {
  struct probe_attempt *t = xcalloc(1, sizeof *t);
  t->context = *context;
  t->done = done;
  t->arg = arg;
  t->fd = -1;
  t->quotes_body = params->quotes_body;
  t->timer = (struct loop_timer){.cb = on_timer, .arg = t};
  uint32_t port = PB_GET(params->probe, port, 0);
  if (params->probe->n_exec)
    start_exec(t, params);
  else if (PB_GET(params->probe, tcp, 0))
    start_tcp(t, params, port);
  else if (params->probe->grpc)
    start_grpc(t, params, port);
  else if (params->probe->path && *params->probe->path)
    start_http(t, params, port);
  else
    finish_in_loop(t, false, "the probe defines no check");
  return t;
}

void probe_attempt_cancel(struct probe_attempt *t) {
  if (!t)
    return;
  http_cancel(t->request);
  if (t->call)
    bus_call_cancel(t->call);
  attempt_free(t);
}
