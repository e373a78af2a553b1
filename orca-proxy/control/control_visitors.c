/* The forward auth service behind auth = "team". A worker hands over each request with one end of a socket pair, and reads the response from the
 * other end. The pair of an admitted request stays open: the worker closes it when the request ends, and this side closes it to abort the request.
 *
 * Requests with the same ticket, origin and project share a `struct visitor`, and its calls to a master. */
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "orca-proxy/control/control_internal.h"
#include "orca-proxy/http/team_login.h"

#define TICK (250 * NS_PER_MS)
#define CACHE_TIME (2 * NS_PER_SEC)    /* of an admission */
#define CALL_TIMEOUT (2 * NS_PER_SEC)  /* then the next master is asked */
#define WAIT_TIME (8 * NS_PER_SEC)     /* of a new request: longer than an election, and shorter than LIMIT_ASK */
#define STREAM_GRACE (30 * NS_PER_SEC) /* of an admitted request while no master answers */
#define VISITORS_MAX 4096u
#define UNVERIFIED_MAX 512u
#define UNVERIFIED_PER_CLIENT_MAX 64u

struct visit {
  LIST_ENTRY(visit) link;
  struct visit *next_incoming;
  struct control *control;
  int fd;
  struct loop_io io;
  int64_t deadline;
  bool admitted;
  struct team_request request;
};

struct visitor {
  struct visitor *next;
  struct control *control;
  uint8_t key[32];
  uint8_t client[16]; /* of its first request */
  LIST_HEAD(, visit) visits;
  struct bus_call *call;
  size_t master; /* that the call went to */
  int64_t asked_at, admitted_at;
  Node__Reply *admission; /* NULL: none */
};

/* ---- requests ---- */

static void visit_free(struct visit *visit) {
  close(visit->fd);
  free(visit);
}

static void visit_end(struct visit *visit) {
  LIST_REMOVE(visit, link);
  loop_io_remove(visit->control->loop, &visit->io);
  visit_free(visit);
}

static void on_worker_closed(void *arg, uint32_t events) {
  (void)events;
  visit_end(arg);
}

/* A response fits into the empty socket. If it is not sent, the worker sees the end of the stream and returns 503. */
static void send_response(int fd, const uint8_t *response, size_t len) {
  if (!len || send(fd, response, len, MSG_NOSIGNAL) != (ssize_t)len)
    shutdown(fd, SHUT_RDWR);
}

static void send_retry(const struct control *c, const struct team_request *request, int fd) {
  uint8_t response[TEAM_RESPONSE_MAX];
  send_response(fd, response, team_response_retry(request, c->shared.node, response));
}

/* result: NULL if there is none. Ends the visit unless it is admitted. */
static void respond(struct visit *visit, const Node__Visitor *result) {
  uint8_t random[32] = {0}, response[TEAM_RESPONSE_MAX];
  struct err err;
  bool allowed = result && result->access == NODE__VISITOR_ACCESS__VISITOR_ALLOWED;
  if (!allowed && crypto_random(random, sizeof random, &err) < 0)
    result = NULL;

  if (!visit->admitted)
    send_response(visit->fd, response, team_response(&visit->request, result, random, visit->control->shared.node, response));

  visit->admitted = allowed && !visit->request.is_callback;
  if (!visit->admitted)
    visit_end(visit);
}

/* ---- calls to masters ---- */

static void visitor_free(struct visitor *visitor) {
  struct visitor **at = &visitor->control->visitors.list;
  while (*at != visitor)
    at = &(*at)->next;
  *at = visitor->next;

  for (struct visit *visit = LIST_FIRST(&visitor->visits), *next; visit; visit = next) {
    next = LIST_NEXT(visit, link);
    visit_end(visit);
  }
  if (visitor->call)
    bus_call_cancel(visitor->call);
  pb_free(visitor->admission);
  free(visitor);
}

/* The next tick asks another master. */
static void on_failed(void *arg, const struct err *why) {
  struct visitor *visitor = arg;
  log_debug("a master could not check a team login", "error", why->msg);
  visitor->call = NULL;
  visitor->control->visitors.master = visitor->master + 1;
}

static void on_reply(void *arg, const uint8_t *body, size_t len) {
  struct visitor *visitor = arg;
  struct err err;
  Node__Reply *reply = (Node__Reply *)pb_unpack(&node__reply__descriptor, body, len, &err);
  if (!reply || reply->body_case != NODE__REPLY__BODY_VISITOR) {
    pb_free(reply);
    err_set(&err, ERR_INVALID, "the reply is malformed");
    on_failed(visitor, &err);
    return;
  }

  visitor->call = NULL;
  for (struct visit *visit = LIST_FIRST(&visitor->visits), *next; visit; visit = next) {
    next = LIST_NEXT(visit, link);
    respond(visit, reply->visitor);
  }

  if (reply->visitor->access != NODE__VISITOR_ACCESS__VISITOR_ALLOWED || reply->visitor->cookie) {
    pb_free(reply);
    visitor_free(visitor);
    return;
  }

  pb_free(visitor->admission);
  visitor->admission = reply;
  visitor->admitted_at = visitor->asked_at;
}

/* The visitor must have a visit. */
static void ask_master(struct visitor *visitor) {
  static const struct bus_call_ops ops = {.done = on_reply, .failed = on_failed};
  struct control *c = visitor->control;
  if (!control_link_connected(c, c->visitors.master))
    c->visitors.master = 0;

  struct bus_conn *conn = control_link_connected(c, c->visitors.master);
  if (!conn || visitor->call)
    return;

  struct team_request *request = &LIST_FIRST(&visitor->visits)->request;
  Node__CheckVisitor check = NODE__CHECK_VISITOR__INIT;
  check.origin = request->origin;
  if (request->is_callback) {
    check.code = request->ticket;
    check.verifier = request->verifier;
  } else {
    check.cookie = request->ticket;
    check.project = request->project;
  }

  Node__Call call = NODE__CALL__INIT;
  call.body_case = NODE__CALL__BODY_CHECK_VISITOR;
  call.check_visitor = &check;
  visitor->master = c->visitors.master;
  visitor->asked_at = loop_now(c->loop);
  visitor->call = bus_call(conn, &call.base, CALL_TIMEOUT, &ops, visitor);
}

static bool is_cached(const struct visitor *visitor) {
  return visitor->admission && loop_now(visitor->control->loop) - visitor->admitted_at < CACHE_TIME;
}

static void refresh(struct visitor *visitor) {
  int64_t now = loop_now(visitor->control->loop);
  for (struct visit *visit = LIST_FIRST(&visitor->visits), *next; visit; visit = next) {
    next = LIST_NEXT(visit, link);
    if (now >= (visit->admitted ? visitor->admitted_at + STREAM_GRACE : visit->deadline))
      respond(visit, NULL);
  }

  if (!LIST_EMPTY(&visitor->visits))
    ask_master(visitor);
  else if (!visitor->admission || now >= visitor->admitted_at + STREAM_GRACE) /* until then, it is exempt from UNVERIFIED_MAX */
    visitor_free(visitor);
}

static void on_tick(void *arg) {
  struct control *c = arg;
  for (struct visitor *visitor = c->visitors.list, *next; visitor; visitor = next) {
    next = visitor->next;
    if (!is_cached(visitor))
      refresh(visitor);
  }

  if (c->visitors.list)
    loop_timer_in(c->loop, &c->visitors.tick, TICK);
}

/* ---- new requests ---- */

static void key_of(const struct team_request *request, uint8_t key[32]) {
  const char *const parts[] = {request->is_callback ? "code" : "cookie", request->origin, request->project, request->ticket, request->verifier};
  struct crypto_sha256 hash;

  crypto_sha256_start(&hash);
  for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
    crypto_sha256_add(&hash, parts[i], strlen(parts[i]) + 1);
  crypto_sha256_end(&hash, key);
}

/* Returns NULL at a limit, or without memory. */
static struct visitor *find_or_add_visitor(struct control *c, const struct team_request *request) {
  uint8_t key[32];
  key_of(request, key);

  unsigned all = 0, unverified = 0, of_client = 0;
  for (struct visitor *other = c->visitors.list; other; other = other->next) {
    if (memcmp(other->key, key, sizeof key) == 0)
      return other;
    all++;
    unverified += !other->admission;
    of_client += !other->admission && memcmp(other->client, request->client, sizeof other->client) == 0;
  }
  if (all >= VISITORS_MAX || unverified >= UNVERIFIED_MAX || of_client >= UNVERIFIED_PER_CLIENT_MAX)
    return NULL;

  struct visitor *visitor = malloc(sizeof *visitor);
  if (!visitor)
    return NULL;

  *visitor = (struct visitor){.next = c->visitors.list, .control = c};
  memcpy(visitor->key, key, sizeof key);
  memcpy(visitor->client, request->client, sizeof visitor->client);
  c->visitors.list = visitor;
  if (!loop_timer_is_set(&c->visitors.tick))
    loop_timer_in(c->loop, &c->visitors.tick, TICK);
  return visitor;
}

static void visit_start(struct control *c, struct visit *visit) {
  if (c->ending) {
    send_retry(c, &visit->request, visit->fd);
    visit_free(visit);
    return;
  }

  struct err err;
  struct visitor *visitor = find_or_add_visitor(c, &visit->request);
  if (!visitor || loop_io_add(c->loop, &visit->io, visit->fd, EPOLLIN, &err) < 0) {
    visit_free(visit);
    return;
  }

  LIST_INSERT_HEAD(&visitor->visits, visit, link);
  visit->deadline = loop_now(c->loop) + WAIT_TIME;
  if (is_cached(visitor))
    respond(visit, visitor->admission->visitor);
  else
    ask_master(visitor);
}

static void take_incoming(void *arg) {
  struct control *c = arg;
  for (struct visit *visit = atomic_exchange(&c->visitors.incoming, NULL), *next; visit; visit = next) {
    next = visit->next_incoming;
    visit_start(c, visit);
  }
}

bool control_visitors_ask(void *arg, const struct team_request *request, int fd) {
  struct control *c = arg;
  if (atomic_load(&c->shared.draining) || atomic_load(&c->shared.stopping)) { /* the loop no longer runs */
    send_retry(c, request, fd);
    close(fd);
    return true;
  }

  struct visit *visit = malloc(sizeof *visit);
  if (!visit) {
    close(fd);
    return false;
  }

  *visit = (struct visit){.control = c, .fd = fd, .io = {.cb = on_worker_closed, .arg = visit}, .request = *request};
  while (!atomic_compare_exchange_weak(&c->visitors.incoming, &visit->next_incoming, visit))
    ;
  return loop_post(c->loop, take_incoming, c) == 0;
}

/* ---- life cycle ---- */

void control_visitors_init(struct control *c) {
  c->visitors.tick = (struct loop_timer){.cb = on_tick, .arg = c};
}

void control_visitors_release(struct control *c) {
  take_incoming(c);

  for (struct visitor *visitor = c->visitors.list; visitor; visitor = visitor->next)
    for (struct visit *visit = LIST_FIRST(&visitor->visits), *next; visit; visit = next) {
      next = LIST_NEXT(visit, link);
      if (visit->admitted)
        continue;

      send_retry(c, &visit->request, visit->fd);
      visit_end(visit);
    }
}

void control_visitors_close(struct control *c) {
  take_incoming(c);
  loop_post_cancel(c->loop, take_incoming, c);
  loop_timer_cancel(c->loop, &c->visitors.tick);

  for (struct visitor *visitor = c->visitors.list, *next; visitor; visitor = next) {
    next = visitor->next;
    visitor_free(visitor);
  }
}
