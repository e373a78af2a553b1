#include "orca-apiserver/rest/http.h"

#include <errno.h>
#include <microhttpd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/log.h"
#include "orca-apiserver/access/api_addresses.h"
#include "orca-apiserver/rest/build_files.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/header_timeouts.h"
#include "orca-apiserver/rest/listeners.h"
#include "orca-apiserver/rest/routes.h"

#define CONNECTIONS_MAX 1024u
#define HEAD_MAX ((size_t)32 << 10)
#define IDLE_SECS 30u
#define BODY_LIMIT (300 * NS_PER_SEC)  /* time limit for a whole body */
#define BODIES_MAX ((size_t)256 << 20) /* of all that are being read */
#define BODIES_PER_TOKEN ((size_t)64 << 20)
#define ARCHIVE_LIMIT (1800 * NS_PER_SEC)
#define DELIVERY_MAX ((size_t)2 << 20) /* a webhook's body, which is read before anything is known of its sender */
#define CREDENTIALS_MAX ((size_t)16 << 10)
#define DRAIN_MAX (8 * (unsigned long long)API_BODY_MAX)
#define STREAMS_MAX 256
#define STREAMS_PER_TOKEN 64 /* so that the clients of one token leave some for others */
#define STREAM_PING (15 * NS_PER_SEC)
#define STREAM_CHUNK ((size_t)16 << 10)

struct exchange { /* one request on one connection */
  struct api_http *http;
  struct MHD_Connection *connection;
  struct api_request *request;
  bool admitted, dispatched, suspended, too_large, too_many, queued, upgraded;
  int64_t began;
  size_t archived;     /* bytes of its archive */
  struct err *refusal; /* why its archive was dropped; NULL: it was not */
  LIST_ENTRY(exchange) link;
};

struct api_socket {
  struct api_http *http;
  struct MHD_UpgradeResponseHandle *handle;
  const struct api_upgrade_ops *ops;
  void *arg;
  LIST_ENTRY(api_socket) link;
};

struct api_http {
  struct api *api;
  struct MHD_Daemon *mhd;
  int epoll_fd;
  struct loop_io io;
  struct loop_timer timer, ping;
  struct loop_hook hook;
  LIST_HEAD(, exchange) exchanges;
  struct api_header_timeouts heads;
  LIST_HEAD(, api_socket) sockets;
  uint16_t port;
  bool closing;
};

/* ---- answers ---- */

static bool carries_secret(const struct api_route *route) {
  static const char *const paths[] = {"/api/v1/secrets", "/api/v1/certificates/", "/api/v1/webhooks", "/api/v1/registries"};
  for (size_t i = 0; route && i < sizeof paths / sizeof *paths; i++)
    if (strncmp(route->path, paths[i], strlen(paths[i])) == 0)
      return true;
  return false;
}

static void add_headers(struct MHD_Response *response, const struct api_request *r) {
  MHD_add_response_header(response, "Content-Type", r->content_type);
  static const char *const usual[] = {"Cache-Control", "no-store", NULL};
  for (const char *const *h = r->headers ? r->headers : usual; *h; h += 2)
    MHD_add_response_header(response, h[0], h[1]);
  if (r->set_cookie[0])
    MHD_add_response_header(response, "Set-Cookie", r->set_cookie);
  if (r->location)
    MHD_add_response_header(response, "Location", r->location);
  if (r->etag)
    MHD_add_response_header(response, "ETag", r->etag);
  MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
  /* libmicrohttpd keeps what it read as long as the connection */
  if (r->last || carries_secret(r->route))
    MHD_add_response_header(response, "Connection", "close");
  if (r->status == 401)
    MHD_add_response_header(response, "WWW-Authenticate", "Bearer realm=\"orca\"");
  if (r->status == 426)
    MHD_add_response_header(response, "Upgrade", "websocket");
  if (r->allow[0])
    MHD_add_response_header(response, "Allow", r->allow);
  char masters[1024];
  api_master_urls(&r->api->cache, r->api->config->port_api, masters, sizeof masters);
  if (*masters && r->status / 100 == 2)
    MHD_add_response_header(response, "Orca-Masters", masters);
  if (r->retry_after) {
    char secs[16];
    snprintf(secs, sizeof secs, "%u", r->retry_after);
    MHD_add_response_header(response, "Retry-After", secs);
  }
}

static void suspend(struct exchange *x) {
  x->suspended = true;
  MHD_suspend_connection(x->connection);
}

static ssize_t next_piece(void *cls, uint64_t pos, char *to, size_t max) {
  (void)pos;
  struct exchange *x = cls;
  struct api_request *r = x->request;
  if (!r->out.len && !r->stream_over && !x->http->closing) {
    buf_reset(&r->out);
    if (!api_auth_is_known(&x->http->api->cache, &r->who, api_now_ms(x->http->api)) || r->stream->fill(r->stream_arg, &r->out) == API_PIECE_LAST)
      r->stream_over = true;
  }
  if (r->out.len) {
    size_t n = r->out.len < max ? r->out.len : max;
    memcpy(to, r->out.data, n);
    buf_consume(&r->out, n);
    return (ssize_t)n;
  }
  if (r->stream_over || x->http->closing)
    return MHD_CONTENT_READER_END_OF_STREAM;
  suspend(x);
  return 0;
}

static void start_ping(struct api_http *h) {
  if (!loop_timer_is_set(&h->ping))
    loop_timer_in(h->api->loop, &h->ping, STREAM_PING);
}

static bool has_too_many(const struct api *api, const struct api_principal *who) {
  size_t same = 0;
  for (const struct api_request *r = api->streams; r; r = r->next_stream)
    same += strcmp(r->who.token_id, who->token_id) == 0;
  return api->stream_count >= STREAMS_MAX || same >= STREAMS_PER_TOKEN;
}

/* ---- upgraded connections ---- */

static void run_soon(struct api_http *h) {
  /* Without its own thread, MHD can't wake itself: it runs in the loop's next round. */
  loop_timer_in(h->api->loop, &h->timer, 0);
}

void api_socket_close(struct api_socket *s) {
  struct api_http *h = s->http;
  LIST_REMOVE(s, link);
  MHD_upgrade_action(s->handle, MHD_UPGRADE_ACTION_CLOSE);
  free(s);
  run_soon(h);
}

static void drop_upgrade(struct api_request *r) {
  const struct api_upgrade_ops *ops = r->upgrade;
  r->upgrade = NULL;
  if (ops)
    ops->drop(r->upgrade_arg);
}

static void on_upgrade(void *cls, struct MHD_Connection *c, void *con_cls, const char *early, size_t early_len, MHD_socket fd,
                       struct MHD_UpgradeResponseHandle *handle) {
  (void)c;
  (void)con_cls;
  struct exchange *x = cls;
  struct api_request *r = x->request;
  x->upgraded = true;
  struct api_socket *s = xcalloc(1, sizeof *s);
  *s = (struct api_socket){.http = x->http, .handle = handle, .ops = r->upgrade, .arg = r->upgrade_arg};
  LIST_INSERT_HEAD(&x->http->sockets, s, link);
  r->upgrade = NULL;
  s->ops->open(s->arg, s, fd, early, early_len);
}

static struct MHD_Response *upgrade_response(struct exchange *x) {
  struct MHD_Response *response = MHD_create_response_for_upgrade(on_upgrade, x);
  if (!response)
    return NULL;
  MHD_add_response_header(response, "Upgrade", "websocket");
  MHD_add_response_header(response, "Sec-WebSocket-Accept", x->request->accept);
  MHD_add_response_header(response, "Sec-WebSocket-Protocol", x->request->upgrade_protocol);
  return response;
}

static enum MHD_Result queue_answer(struct exchange *x) {
  struct api_request *r = x->request;
  struct api *api = x->http->api;
  if (r->stream && has_too_many(api, &r->who)) {
    r->stream->free(r->stream_arg);
    r->stream = NULL;
    api_fail_with(r, ERR_BUSY, "too many streams are open");
  }

  if (r->stream && r->write_timeout_secs) {
    if (MHD_set_connection_option(x->connection, MHD_CONNECTION_OPTION_TIMEOUT, r->write_timeout_secs) != MHD_YES)
      return MHD_NO;
    r->last = true; /* later requests must not inherit the timeout */
  }

  struct MHD_Response *response;
  if (r->upgrade) {
    response = upgrade_response(x);
  } else if (r->stream) {
    response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, STREAM_CHUNK, next_piece, x, NULL);
  } else {
    size_t len;
    uint8_t *data = buf_take(&r->out, &len);
    response = MHD_create_response_from_buffer(data ? len : 0, data, data ? MHD_RESPMEM_MUST_FREE : MHD_RESPMEM_PERSISTENT);
    if (!response)
      free(data);
  }
  if (!response)
    return MHD_NO;
  if (!r->upgrade)
    add_headers(response, r);
  enum MHD_Result rc = MHD_queue_response(x->connection, (unsigned)r->status, response);
  MHD_destroy_response(response);
  x->queued = true;
  if (r->status >= 100 && r->status < 600)
    api->requests[r->status / 100]++;
  if (r->stream) {
    api_stream_link(r);
    start_ping(x->http);
  }
  return rc;
}

static void wake(struct api_request *r) {
  struct exchange *x = r->transport;
  if (!x || !x->suspended)
    return;
  x->suspended = false;
  MHD_resume_connection(x->connection);
  run_soon(x->http);
}

/* Sends a comment on idle streams, to detect clients that have disconnected. */
static void ping(void *arg) {
  struct api_http *h = arg;
  for (struct api_request *r = h->api->streams; r; r = r->next_stream) {
    if (!r->out.len && strcmp(r->content_type, "text/event-stream") == 0)
      buf_add_str(&r->out, ": still here\n\n");
    api_stream_wake(r);
  }
  if (h->api->streams)
    start_ping(h);
}

/* ---- requests ---- */

static enum MHD_Result add_query(void *cls, enum MHD_ValueKind kind, const char *key, const char *value) {
  (void)kind;
  return api_request_add_query(cls, key, value) == 0 ? MHD_YES : MHD_NO;
}

/* Returns the last X-Forwarded-For: the client's proxy adds its own after those that the client sent. */
static enum MHD_Result last_forwarded(void *cls, enum MHD_ValueKind kind, const char *key, const char *value) {
  (void)kind;
  const char **last = cls;
  if (strcasecmp(key, "X-Forwarded-For") == 0)
    *last = value ? value : "";
  return MHD_YES;
}

static void set_from(struct api_request *r, struct MHD_Connection *c) {
  const char *forwarded = NULL;
  MHD_get_connection_values(c, MHD_HEADER_KIND, last_forwarded, &forwarded);
  const union MHD_ConnectionInfo *info = MHD_get_connection_info(c, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
  api_client_address_make(info ? info->client_addr : NULL, forwarded, MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Forwarded") != NULL, &r->from);
  r->who.local = r->from.local && api_host_is_local(MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_HOST));
}

static enum MHD_Result add_if_match(void *arg, enum MHD_ValueKind kind, const char *name, const char *value) {
  struct api_request *r = arg;
  (void)kind;
  if (strcasecmp(name, "If-Match") != 0)
    return MHD_YES;

  const char *tags = value ? value : "";
  char *list = r->if_match ? xasprintf("%s, %s", r->if_match, tags) : xstrdup(tags);
  free(r->if_match);
  r->if_match = list;
  return MHD_YES;
}

static const char *header(struct api_request *r, const char *name) {
  return MHD_lookup_connection_value(((struct exchange *)r->transport)->connection, MHD_HEADER_KIND, name);
}

static struct api_header_timeout *head_of(struct MHD_Connection *c) {
  return MHD_get_connection_info(c, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static void on_connection(void *cls, struct MHD_Connection *c, void **context, enum MHD_ConnectionNotificationCode what) {
  struct api_http *h = cls;
  if (what == MHD_CONNECTION_NOTIFY_STARTED)
    *context = api_header_timeout_new(&h->heads, MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd);
  else
    api_header_timeout_free(*context);
}

static struct exchange *exchange_new(struct api_http *h, struct MHD_Connection *c, const char *method, const char *url) {
  struct exchange *x = xcalloc(1, sizeof *x);
  x->request = api_request_new(h->api, method, url);
  x->http = h;
  x->connection = c;
  x->began = loop_now(h->api->loop);
  api_header_timeout_arm(&h->heads, head_of(c), false);
  x->request->transport = x;
  x->request->wake = wake;
  x->request->header = header;
  set_from(x->request, c);
  MHD_get_connection_values(c, MHD_GET_ARGUMENT_KIND, add_query, x->request);
  MHD_get_connection_values(c, MHD_HEADER_KIND, add_if_match, x->request);
  const char *source = MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Orca-Source");
  x->request->source = source ? xstrdup(source) : NULL;
  const char *last = MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Last-Event-ID");
  if (last && strlen(last) < 64)
    x->request->last_event_id = xstrdup(last);
  LIST_INSERT_HEAD(&h->exchanges, x, link);
  return x;
}

static void completed(void *cls, struct MHD_Connection *c, void **con_cls, enum MHD_RequestTerminationCode why) {
  (void)why;
  struct api_http *h = cls;
  struct exchange *x = *con_cls;
  if (!x)
    return;
  if (!x->upgraded)
    api_header_timeout_arm(&h->heads, head_of(c), true);
  *con_cls = NULL;
  if (x->request->stream)
    api_stream_unlink(x->request);
  drop_upgrade(x->request);
  x->request->transport = NULL;
  x->request->wake = NULL;
  x->request->header = NULL;
  api_request_unref(x->request);
  LIST_REMOVE(x, link);
  free(x->refusal);
  free(x);
}

static bool takes_archive(const struct api_request *r) {
  return r->route->takes && strcmp(r->route->takes, API_ARCHIVE) == 0;
}

static bool is_delivery(const struct api_request *r) {
  return r->route && r->route->permission == API_PERM_SIGNED;
}

static bool takes_credentials(const struct api_request *r) {
  return r->route && (r->route->permission == API_PERM_LOGIN || r->route->permission == API_PERM_ACCOUNT);
}

static size_t body_max(const struct api_request *r) {
  if (takes_archive(r))
    return API_ARCHIVE_MAX;
  if (takes_credentials(r))
    return CREDENTIALS_MAX;
  return is_delivery(r) ? DELIVERY_MAX : API_BODY_MAX;
}

static void reject_large_body(struct api_request *r) {
  if (takes_credentials(r))
    api_fail_with(r, ERR_TOO_LARGE, "body: larger than %zu KiB", CREDENTIALS_MAX >> 10);
  else
    api_fail_with(r, ERR_TOO_LARGE, "body: larger than %zu MiB", body_max(r) >> 20);
}

/* Called when the head is complete, and again if the request had to wait: refuses requests before their body is read. */
static enum MHD_Result admit(struct exchange *x) {
  struct api_request *r = x->request;
  struct MHD_Connection *c = x->connection;
  if (x->http->closing)
    return MHD_NO;
  x->admitted = !r->answered && api_admit(x->http->api, r, MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_AUTHORIZATION));
  if (r->answered)
    return queue_answer(x);
  if (!x->admitted) {
    suspend(x);
    return MHD_YES;
  }
  const char *length = MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_CONTENT_LENGTH);
  unsigned long long announced = length ? strtoull(length, NULL, 10) : 0;
  if (length && MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_TRANSFER_ENCODING)) {
    r->last = true; /* the end of the body is ambiguous, so the connection can't be reused */
    api_fail_with(r, ERR_INVALID, "the Content-Length and Transfer-Encoding headers cannot be combined");
    return queue_answer(x);
  }
  size_t most = body_max(r);
  if (announced > DRAIN_MAX && announced > most) {
    reject_large_body(r);
    return queue_answer(x);
  }
  x->too_large = announced > most;
  return MHD_YES;
}

/* Limits the memory of all bodies that are being received: one token could send many and never end them. */
static bool has_room(const struct exchange *x, size_t more) {
  size_t all = more, same = more;
  for (const struct exchange *y = LIST_FIRST(&x->http->exchanges); y; y = LIST_NEXT(y, link)) {
    all += y->request->body.len;
    same += strcmp(y->request->who.token_id, x->request->who.token_id) == 0 ? y->request->body.len : 0;
  }
  return all <= BODIES_MAX && same <= BODIES_PER_TOKEN;
}

/* Deliveries have no token and so share one budget: slow ones give way, the oldest first, or they would keep all others out. */
static bool displace_delivery(const struct exchange *x) {
  struct exchange *oldest = NULL;
  for (struct exchange *y = LIST_FIRST(&x->http->exchanges); y; y = LIST_NEXT(y, link)) /* the newest first */
    if (y != x && is_delivery(y->request) && !y->dispatched && y->request->body.len)
      oldest = y;
  if (!oldest)
    return false;
  oldest->too_many = true;
  buf_free(&oldest->request->body);
  return true;
}

/* An archive counts until its request is answered; by then a build holds it. */
static int store_archive(struct exchange *x, const char *data, size_t len, struct err *err) {
  struct api_request *r = x->request;
  struct build_load all = {0}, own = {0};
  for (const struct exchange *y = LIST_FIRST(&x->http->exchanges); y; y = LIST_NEXT(y, link)) {
    if (!y->archived || y->too_large || y->refusal || y->request->answered)
      continue;
    build_load_add(&all, y->archived);
    if (strcmp(y->request->who.name, r->who.name) == 0)
      build_load_add(&own, y->archived);
  }
  if (build_uploads_fit(r->who.name, all, own, err) < 0 || (r->archive < 0 && (r->archive = build_file_new(err)) < 0))
    return -1;
  return file_write_all(r->archive, data, len) < 0 ? err_errno(err, errno, "the master failed to save the build context") : 0;
}

static void take_archive(struct exchange *x, const char *data, size_t len) {
  struct api_request *r = x->request;
  struct err err;
  x->archived += len;
  x->too_large |= x->archived > API_ARCHIVE_MAX;
  if (!x->too_large && !x->refusal && store_archive(x, data, len, &err) < 0) {
    x->refusal = xmalloc(sizeof err);
    *x->refusal = err;
  }
  if (r->archive >= 0 && (x->too_large || x->refusal)) {
    close(r->archive);
    r->archive = -1;
  }
}

/* Reads and drops the body of a refused request: most clients read no response before they have sent everything. */
static void take_body(struct exchange *x, const char *data, size_t len) {
  struct api_request *r = x->request;
  if (x->too_large || x->too_many || !r->route->takes)
    return;
  while ((is_delivery(r) || takes_credentials(r)) && !has_room(x, len) && displace_delivery(x))
    ;
  x->too_many = !has_room(x, len);
  x->too_large = !x->too_many && (r->body.len + len > body_max(r) || buf_add(&r->body, data, len) < 0);
  if (x->too_large || x->too_many)
    buf_free(&r->body);
}

static enum MHD_Result on_request(void *cls, struct MHD_Connection *c, const char *url, const char *method, const char *version, const char *upload,
                                  size_t *upload_len, void **con_cls) {
  (void)version;
  struct api_http *h = cls;
  struct exchange *x = *con_cls;
  if (!x) {
    x = exchange_new(h, c, method, url);
    *con_cls = x;
  }
  struct api_request *r = x->request;
  if (x->queued)
    return MHD_YES;
  if (!x->admitted)
    return admit(x);
  if (*upload_len) {
    bool archive = takes_archive(r);
    if (loop_now(h->api->loop) - x->began > (archive ? ARCHIVE_LIMIT : BODY_LIMIT))
      return MHD_NO;
    if (archive)
      take_archive(x, upload, *upload_len);
    else
      take_body(x, upload, *upload_len);
    *upload_len = 0;
    return MHD_YES;
  }
  if (x->too_large)
    reject_large_body(r);
  else if (x->refusal)
    api_fail(r, x->refusal);
  else if (x->too_many)
    api_fail_with(r, ERR_BUSY, "too many large requests at once: try again in a moment");
  else if (!r->answered && !x->dispatched) {
    x->dispatched = true;
    api_dispatch(h->api, r);
  }
  if (r->answered)
    return queue_answer(x);
  if (h->closing)
    return MHD_NO;
  suspend(x);
  return MHD_YES;
}

/* ---- the loop ---- */

static void run(void *arg) {
  struct api_http *h = arg;
  MHD_run(h->mhd);
}

static void on_epoll(void *arg, uint32_t events) {
  (void)events;
  run(arg);
}

static bool before_wait(void *arg) {
  struct api_http *h = arg;
  MHD_UNSIGNED_LONG_LONG ms;
  if (MHD_get_timeout(h->mhd, &ms) != MHD_YES) {
    if (h->timer.at > loop_now(h->api->loop)) /* else run_soon() has set it, perhaps in another hook of this round */
      loop_timer_cancel(h->api->loop, &h->timer);
    return false;
  }
  if (ms == 0) {
    run(h);
    return true;
  }
  int64_t at = loop_now(h->api->loop) + (int64_t)ms * NS_PER_MS;
  /* An early timer only checks again, which costs less than moving it for every request. */
  if (!loop_timer_is_set(&h->timer) || h->timer.at > at)
    loop_timer_at(h->api->loop, &h->timer, at);
  return false;
}

__attribute__((format(printf, 2, 0))) static void on_log(void *cls, const char *fmt, va_list ap) {
  char text[256];
  vsnprintf(text, sizeof text, fmt, ap);
  text[strcspn(text, "\r\n")] = 0;
  log_debug("http", "what", text);
  run_soon(cls); /* it may have given up a connection, which it closes in its next run */
}

static int hex(char c) {
  return c >= '0' && c <= '9' ? c - '0' : (c | 32) >= 'a' && (c | 32) <= 'f' ? (c | 32) - 'a' + 10 : -1;
}

/* libmicrohttpd's own function would cut "a%00b" to "a". Invalid text stays encoded and so matches no name. */
static size_t unescape(void *cls, struct MHD_Connection *c, char *text) {
  (void)cls;
  (void)c;
  char *to = text;
  for (const char *from = text; *from;) {
    int high = *from == '%' ? hex(from[1]) : -1, low = high >= 0 ? hex(from[2]) : -1;
    if (low < 0 || (high == 0 && low == 0)) {
      *to++ = *from++;
      continue;
    }
    *to++ = (char)(high << 4 | low);
    from += 3;
  }
  *to = 0;
  return (size_t)(to - text);
}

struct api_http *api_http_open(struct api *api, const char *address, uint16_t port, struct err *err) {
  struct api_http *h = xcalloc(1, sizeof *h);
  h->api = api;
  api_header_timeouts_init(&h->heads, api->loop);
  char text[80];
  snprintf(text, sizeof text, "%s:%u", address, port);
  int fd = api_listen_on(text, &h->port, err);
  if (fd < 0) {
    free(h);
    return NULL;
  }
  h->mhd = MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_ALLOW_UPGRADE | MHD_USE_ERROR_LOG, 0, NULL, NULL, on_request, h,
                            MHD_OPTION_EXTERNAL_LOGGER, on_log, h, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS_MAX,
                            MHD_OPTION_CONNECTION_MEMORY_LIMIT, HEAD_MAX, MHD_OPTION_CONNECTION_TIMEOUT, IDLE_SECS, MHD_OPTION_NOTIFY_COMPLETED,
                            completed, h, MHD_OPTION_NOTIFY_CONNECTION, on_connection, h, MHD_OPTION_STRICT_FOR_CLIENT, 1,
                            MHD_OPTION_UNESCAPE_CALLBACK, unescape, NULL, MHD_OPTION_SIGPIPE_HANDLED_BY_APP, 1, MHD_OPTION_END);
  if (!h->mhd) {
    err_set(err, ERR_INTERNAL, "libmicrohttpd failed to start on %s:%u", address, h->port);
    close(fd);
    free(h);
    return NULL;
  }
  h->epoll_fd = MHD_get_daemon_info(h->mhd, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
  h->io = (struct loop_io){.cb = on_epoll, .arg = h};
  h->timer = (struct loop_timer){.cb = run, .arg = h};
  h->ping = (struct loop_timer){.cb = ping, .arg = h};
  h->hook = (struct loop_hook){.cb = before_wait, .arg = h};
  if (loop_io_add(api->loop, &h->io, h->epoll_fd, EPOLLIN, err) < 0) {
    MHD_stop_daemon(h->mhd);
    free(h);
    return NULL;
  }
  loop_hook_add(api->loop, &h->hook);
  return h;
}

void api_http_accepted(void *arg, int fd, const struct sockaddr *from, socklen_t len) {
  struct api_http *h = arg;
  if (MHD_add_connection(h->mhd, fd, from, len) != MHD_YES)
    log_debug("refused a connection"); /* connection limit; libmicrohttpd has closed it */
}

void api_http_close(struct api_http *h) {
  if (!h)
    return;
  h->closing = true;
  loop_hook_remove(h->api->loop, &h->hook);
  loop_io_remove(h->api->loop, &h->io);
  loop_timer_cancel(h->api->loop, &h->ping);
  for (struct api_socket *s; (s = LIST_FIRST(&h->sockets));)
    s->ops->shutdown(s->arg);
  loop_timer_cancel(h->api->loop, &h->timer);
  for (struct exchange *x = LIST_FIRST(&h->exchanges); x; x = LIST_NEXT(x, link)) /* MHD aborts when it is stopped with suspended connections */
    if (x->suspended) {
      x->suspended = false;
      MHD_resume_connection(x->connection);
    }
  MHD_stop_daemon(h->mhd);
  api_header_timeouts_fini(&h->heads);
  free(h);
}
