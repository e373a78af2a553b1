#include "orca-agent/docker/docker.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/json.h"
#include "common/list.h"
#include "common/log.h"
#include "orca-agent/docker/docker_lines.h"
#include "orca-agent/docker/docker_parse.h"

#define MAX_ANSWER ((size_t)32 << 20)
#define PING_TIMEOUT (5 * NS_PER_SEC)
#define INFO_TIMEOUT (30 * NS_PER_SEC) /* slow: Docker counts containers and queries plugins */
#define LIST_TIMEOUT (30 * NS_PER_SEC)
#define RETRY_FIRST (50 * NS_PER_MS)
#define RETRY_MAX NS_PER_SEC

struct docker_call {
  struct docker *d;
  struct http_request *request; /* NULL: it could not start; the timer reports that */
  struct loop_timer timer;
  docker_data_fn *data;
  docker_done_fn *done;
  void (*room)(void *arg);
  void *arg;
  struct err err;
  uint64_t generation;
  struct docker_call *next, *prev;
};

struct docker {
  struct loop *loop;
  struct http_client *http;
  char *socket_path;
  struct docker_call *calls;
  /* the link */
  const struct docker_link_ops *ops;
  void *ops_arg;
  char *filters;
  bool up, told_down, refused;
  struct loop_timer retry;
  int64_t retry_ns;
  struct docker_call *events;
  struct docker_lines lines;
  int64_t last_event_ns;
  struct docker_engine engine;
  uint64_t generation; /* incremented when the link is lost; calls with an older number end then */
};

struct docker *docker_new(struct loop *loop, struct http_client *http, const char *socket_path) {
  struct docker *d = xmalloc(sizeof *d);
  *d = (struct docker){.loop = loop, .http = http, .socket_path = xstrdup(socket_path), .lines = DOCKER_LINES_INIT, .engine.api = DOCKER_API_OLDEST};
  return d;
}

const struct docker_engine *docker_engine(const struct docker *d) {
  return &d->engine;
}

void docker_api_prefix(const struct docker *d, char out[DOCKER_API_PREFIX]) {
  snprintf(out, DOCKER_API_PREFIX, "/v1.%u", d->engine.api);
}

/* ---- calls ---- */

static void call_free(struct docker_call *call) {
  struct docker *d = call->d;
  loop_timer_cancel(d->loop, &call->timer);
  DLIST_REMOVE(d->calls, call);
  free(call);
}

static void on_done(void *arg, const struct http_answer *answer, const struct err *err) {
  struct docker_call *call = arg;
  call->request = NULL;
  struct docker_reply reply = {.message = "", .status = err ? 0 : answer->status};
  json_t *json = NULL;
  if (err) {
    reply.code = err->code == ERR_NONE ? ERR_INTERNAL : err->code;
    reply.message = err->msg;
  } else {
    bool succeeded = (answer->status >= 200 && answer->status < 300) || answer->status == 304;
    reply.code = succeeded ? ERR_NONE : docker_error_code(answer->status, ERR_INTERNAL);
    if (answer->len && strncmp(answer->content_type, "application/json", 16) == 0)
      json = docker_parse_json((const char *)answer->body, answer->len);
    reply.json = json;
    const char *message = json_text_or_null(json, "message");
    if (reply.code != ERR_NONE)
      reply.message = message ? message : "no reason was given";
  }
  call->done(call->arg, &reply);
  json_decref(json);
  call_free(call);
}

static bool on_data(void *arg, const uint8_t *data, size_t len) {
  struct docker_call *call = arg;
  return call->data(call->arg, data, len);
}

static void on_room(void *arg) {
  struct docker_call *call = arg;
  call->room(call->arg);
}

static void on_no_start(void *arg) {
  struct docker_call *call = arg;
  struct docker_reply reply = {.code = ERR_UNAVAILABLE, .message = call->err.msg};
  call->done(call->arg, &reply);
  call_free(call);
}

struct docker_call *docker_call(struct docker *d, const struct docker_options *o) {
  struct docker_call *call = xcalloc(1, sizeof *call);
  char *body = o->body ? allocated(json_dumps(o->body, JSON_COMPACT)) : NULL;
  json_decref(o->body);
  char api[DOCKER_API_PREFIX] = "";
  if (!o->any_version)
    docker_api_prefix(d, api);
  char *url = xasprintf("http://docker%s%s", api, o->path);
  *call = (struct docker_call){.d = d, .data = o->data, .done = o->done, .room = o->room, .arg = o->arg, .generation = d->generation};
  DLIST_PUSH(d->calls, call);
  call->timer = (struct loop_timer){.cb = on_no_start, .arg = call};
  const char *headers[8] = {NULL};
  size_t n = 0;
  if (body)
    headers[n++] = "Content-Type: application/json";
  else if (o->raw)
    headers[n++] = "Content-Type: application/octet-stream";
  else if (o->room)
    headers[n++] = "Content-Type: application/x-tar";
  for (const char *const *h = o->headers; h && *h && n < 7; h++)
    headers[n++] = *h;
  struct http_options options = {
      .method = o->method,
      .url = url,
      .unix_socket = d->socket_path,
      .headers = headers,
      .body = body ? body : o->raw,
      .body_len = body ? strlen(body) : o->raw_len,
      .timeout_ns = o->timeout_ns,
      .connect_timeout_ns = 5 * NS_PER_SEC,
      .max_body = MAX_ANSWER,
      .fresh_connection = o->fresh_connection,
      .room = o->room ? on_room : NULL,
      .data = o->data ? on_data : NULL,
      .done = on_done,
      .arg = call,
  };
  call->request = http_start(d->http, &options, &call->err);
  if (!call->request)
    loop_timer_in(d->loop, &call->timer, 0);
  free(body);
  free(url);
  return call;
}

struct docker_call *docker_ask(struct docker *d, docker_done_fn *done, void *arg, int64_t timeout_ns, json_t *body, const char *method,
                               const char *path, ...) {
  char *text;
  va_list ap;
  va_start(ap, path);
  if (vasprintf(&text, path, ap) < 0)
    out_of_memory();
  va_end(ap);
  const struct docker_options options = {.method = method, .path = text, .body = body, .timeout_ns = timeout_ns, .done = done, .arg = arg};
  struct docker_call *call = docker_call(d, &options);
  free(text);
  return call;
}

void docker_list(struct docker *d, docker_done_fn *done, void *arg, const char *path, const char *cluster_id, const char *node) {
  char filters[512], escaped[3 * sizeof filters]; /* so that it always fits */
  if (node)
    snprintf(filters, sizeof filters, "{\"label\":[\"" AGENT_LABEL_CLUSTER "=%s\",\"" AGENT_LABEL_NODE "=%s\"]}", cluster_id, node);
  else
    snprintf(filters, sizeof filters, "{\"label\":[\"" AGENT_LABEL_CLUSTER "=%s\"]}", cluster_id);
  http_escape(filters, escaped, sizeof escaped);
  docker_ask(d, done, arg, LIST_TIMEOUT, NULL, "GET", "%sfilters=%s", path, escaped);
}

/* A unix socket connects immediately or fails: EAGAIN means a full backlog, so Docker hangs. */
int docker_connect(const char *socket_path, struct err *err) {
  struct sockaddr_un to = {.sun_family = AF_UNIX};
  if (strlen(socket_path) >= sizeof to.sun_path)
    return err_set(err, ERR_INVALID, "%s: socket path is too long", socket_path);
  memcpy(to.sun_path, socket_path, strlen(socket_path) + 1);
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd >= 0 && connect(fd, (struct sockaddr *)&to, sizeof to) == 0)
    return fd;
  err_errno(err, errno, "%s", socket_path);
  if (fd >= 0)
    close(fd);
  return -1;
}

int docker_upload(struct docker_call *call, const void *data, size_t len) {
  return call->request ? http_upload(call->request, data, len) : -1;
}

void docker_cancel(struct docker_call *call) {
  if (!call)
    return;
  if (call->request)
    http_cancel(call->request);
  call_free(call);
}

static struct docker_call *older_than(struct docker *d, uint64_t generation) {
  struct docker_call *call = d->calls;
  while (call && call->generation >= generation)
    call = call->next;
  return call;
}

static void end_all(struct docker *d, enum err_code code, const char *why) {
  /* Callbacks may start new calls, which are kept, and cancel others. */
  uint64_t generation = ++d->generation;
  for (struct docker_call *call; (call = older_than(d, generation));) {
    call->generation = generation;
    if (call->request)
      http_cancel(call->request);
    call->request = NULL;
    struct docker_reply reply = {.code = code, .message = why};
    call->done(call->arg, &reply);
    call_free(call);
  }
}

void docker_free(struct docker *d) {
  if (!d)
    return;
  for (struct docker_call *call = d->calls, *next; call; call = next) {
    next = call->next;
    if (call->arg == d) /* the link's own */
      docker_cancel(call);
  }
  end_all(d, ERR_CANCELLED, "closed locally");
  while (d->calls)
    docker_cancel(d->calls);
  loop_timer_cancel(d->loop, &d->retry);
  docker_lines_fini(&d->lines);
  free(d->socket_path);
  free(d->filters);
  free(d);
}

/* ---- the link ---- */

static void link_lost(struct docker *d, const char *why) {
  bool was_up = d->up;
  d->up = false;
  /* Copy `why`: it may belong to a call that is freed here. */
  char text[256];
  snprintf(text, sizeof text, "%s", why);
  end_all(d, ERR_UNAVAILABLE, text);
  docker_lines_fini(&d->lines);
  if (was_up)
    d->retry_ns = 0;
  d->retry_ns = d->retry_ns ? d->retry_ns * 2 : RETRY_FIRST;
  if (d->retry_ns > RETRY_MAX)
    d->retry_ns = RETRY_MAX;
  loop_timer_in(d->loop, &d->retry, d->retry_ns);
  if (was_up || !d->told_down) {
    d->told_down = true;
    d->ops->down(d->ops_arg, text);
  }
}

/* After the clock was set back, new events would look older than the last one: forget its time. */
static void check_clock(struct docker *d) {
  if (d->last_event_ns > loop_wall(d->loop) + NS_PER_SEC)
    d->last_event_ns = 0;
}

static bool on_event_line(void *arg, const char *text, size_t len) {
  struct docker *d = arg;
  json_t *json = docker_parse_json(text, len);
  if (!json_is_object(json)) {
    json_decref(json);
    return false;
  }
  json_int_t at = json_int(json, "timeNano");
  check_clock(d);
  /* Skip events that Docker repeats because of `since`. */
  bool fresh = at == 0 || at > d->last_event_ns;
  if (at > d->last_event_ns)
    d->last_event_ns = at;
  if (fresh)
    d->ops->event(d->ops_arg, json);
  json_decref(json);
  return true;
}

static bool on_event_data(void *arg, const uint8_t *data, size_t len) {
  struct docker *d = arg;
  return docker_lines_feed(&d->lines, data, len, on_event_line, d);
}

/* The caller frees the call after this returns. */
static void on_events_end(void *arg, const struct docker_reply *reply) {
  struct docker *d = arg;
  d->events->generation = UINT64_MAX; /* so that link_lost() leaves it alone */
  d->events = NULL;
  char why[256];
  snprintf(why, sizeof why, "the connection was lost (%s)", reply->code == ERR_NONE ? "the event stream ended" : reply->message);
  link_lost(d, why);
}

/* The link is not up yet; the call that ends here frees itself. */
static void contact_failed(struct docker *d, const char *why) {
  d->retry_ns = d->retry_ns ? d->retry_ns : RETRY_FIRST;
  loop_timer_in(d->loop, &d->retry, d->retry_ns);
  d->retry_ns = d->retry_ns * 2 < RETRY_MAX ? d->retry_ns * 2 : RETRY_MAX;
  if (!d->told_down) {
    d->told_down = true;
    d->ops->down(d->ops_arg, why);
  }
}

/* Reports once that the engine is not supported. This replaces an earlier error that nothing answers on the socket. */
static void refused(struct docker *d, const struct err *why) {
  d->told_down = d->refused;
  d->refused = true;
  contact_failed(d, why->msg);
}

static void read_events(struct docker *d) {
  /* Subscribe to events before requesting the list: a change in between is then seen twice instead of never. */
  check_clock(d);
  if (!d->last_event_ns)
    d->last_event_ns = loop_wall(d->loop);
  char path[1024], escaped[768];
  if (http_escape(d->filters, escaped, sizeof escaped) < 0)
    return;
  snprintf(path, sizeof path, "/events?since=%" PRId64 ".%09" PRId64 "&filters=%s", d->last_event_ns / NS_PER_SEC, d->last_event_ns % NS_PER_SEC,
           escaped);
  d->lines = DOCKER_LINES_INIT;
  d->events = docker_call(d, &(struct docker_options){.method = "GET", .path = path, .data = on_event_data, .done = on_events_end, .arg = d});
  d->up = true;
  d->told_down = d->refused = false;
  d->retry_ns = 0;
  d->ops->up(d->ops_arg, d->engine.version);
}

/* Docker does not say where containerd keeps the images. */
static void find_images(struct docker_engine *engine) {
  char config[16384]; /* `root` comes before its first table */
  if (file_read_start(DOCKER_CONTAINERD_CONFIG, config, sizeof config) < 0 && errno != ENOENT && engine->containerd_store)
    log_warn("assuming that images are stored in containerd's default directory", "file", DOCKER_CONTAINERD_CONFIG, "error", strerror(errno));
  docker_engine_containerd(config, engine);
}

static void on_info(void *arg, const struct docker_reply *reply) {
  struct docker *d = arg;
  struct err err;
  if (reply->code != ERR_NONE) {
    contact_failed(d, reply->message);
  } else if (docker_engine_info(reply->json, &d->engine, &err) < 0) {
    refused(d, &err);
  } else {
    find_images(&d->engine);
    read_events(d);
  }
}

static void on_version(void *arg, const struct docker_reply *reply) {
  struct docker *d = arg;
  struct err err;
  if (reply->code != ERR_NONE)
    contact_failed(d, reply->message);
  else if (docker_engine_version(reply->json, &d->engine, &err) < 0)
    refused(d, &err);
  else
    docker_ask(d, on_info, d, INFO_TIMEOUT, NULL, "GET", "/info");
}

static void ping(void *d) {
  docker_call(d, &(struct docker_options){
                     .method = "GET", .path = "/version", .any_version = true, .timeout_ns = PING_TIMEOUT, .done = on_version, .arg = d});
}

bool docker_is_up(const struct docker *d) {
  return d->up;
}

void docker_link_start(struct docker *d, const char *filters, const struct docker_link_ops *ops, void *arg) {
  d->filters = xstrdup(filters);
  d->ops = ops;
  d->ops_arg = arg;
  d->retry = (struct loop_timer){.cb = ping, .arg = d};
  loop_timer_in(d->loop, &d->retry, 0);
}
