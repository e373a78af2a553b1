#include "orca-proxy/http/ask.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "orca-proxy/http/team_login.h"

#define QUESTION_MAX 16384
#define ANSWER_MAX 16384

struct ask {
  struct sock sock; /* first */
  struct exchange *exchange;
  union table_addr to;
  size_t len, sent, got;
  bool is_team;
  union {
    char question[QUESTION_MAX];
    struct team_request team;
  };
  uint8_t answer[ANSWER_MAX];
};

static bool is_passed_on(struct span name) {
  static const char *const names[] = {"cookie", "authorization", "accept", "accept-language", "user-agent", "x-requested-with", "traceparent"};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (span_is_nocase(name, names[i]))
      return true;
  return false;
}

#define TEXT(s) (int)(s).len, (const char *)(s).at

struct ask *ask_new(struct worker *w, const struct rules *r, const struct head *h, const struct target *t, const struct serial_peer *peer) {
  const char *url = r->forward_auth, *host = url + strlen("http://"), *path = host + strcspn(host, "/");
  struct ask *a = malloc(sizeof *a);
  (void)w;
  if (!a)
    return NULL;
  a->sock = (struct sock){.kind = SOCK_ASK, .fd = -1};
  a->to = r->auth_addr;
  a->is_team = false;
  a->exchange = NULL;
  a->sent = a->got = 0;
  int n =
      snprintf(a->question, QUESTION_MAX,
               "GET %s HTTP/1.1\r\nHost: %.*s\r\nConnection: close\r\nX-Forwarded-Method: %.*s\r\nX-Forwarded-Proto: %s\r\nX-Forwarded-Host: %.*s\r\n"
               "X-Forwarded-Uri: %.*s%.*s\r\nX-Forwarded-For: %.*s\r\n",
               *path ? path : "/", (int)(path - host), host, TEXT(h->method), serial_is_https(h, peer) ? "https" : "http", TEXT(t->authority),
               TEXT(t->path), TEXT(t->query), (int)peer->ip_len, peer->ip);
  size_t len = n > 0 ? (size_t)n : QUESTION_MAX;
  for (unsigned i = 0; i < h->count && len < QUESTION_MAX; i++)
    if (is_passed_on(h->fields[i].name))
      len += (size_t)snprintf(a->question + len, QUESTION_MAX - len, "%.*s: %.*s\r\n", TEXT(h->fields[i].name), TEXT(h->fields[i].value));
  if (len + 3 > QUESTION_MAX) {
    free(a);
    return NULL;
  }
  memcpy(a->question + len, "\r\n", 2);
  a->len = len + 2;
  return a;
}

struct ask *ask_new_team(const struct team_request *request) {
  struct ask *a = malloc(sizeof *a);
  if (!a)
    return NULL;

  a->sock = (struct sock){.kind = SOCK_ASK, .fd = -1};
  a->exchange = NULL;
  a->len = a->sent = a->got = 0;
  a->is_team = true;
  a->team = *request;
  return a;
}

static bool connect_to_control(struct worker *w, struct ask *a) {
  const struct worker_events *events = &w->shared->events;
  int pair[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) < 0)
    return false;

  a->sock.fd = pair[0];
  return events->check_visitor(events->arg, &a->team, pair[1]);
}

static bool connect_to_service(struct ask *a) {
  int one = 1;
  socklen_t len = a->to.sa.sa_family == AF_INET ? sizeof a->to.in : sizeof a->to.in6;
  a->sock.fd = socket(a->to.sa.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (a->sock.fd < 0 || setsockopt(a->sock.fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one) < 0)
    return false;
  return connect(a->sock.fd, &a->to.sa, len) == 0 || errno == EINPROGRESS;
}

bool ask_start(struct worker *w, struct ask *a, struct exchange *x) {
  bool connected = a->is_team ? connect_to_control(w, a) : connect_to_service(a);
  if (!connected || sock_register(w, &a->sock) < 0)
    return false;

  a->exchange = x;
  wheel_set(&w->wheel, &a->sock.timer, w->now_ms + LIMIT_ASK);
  return true;
}

void ask_free(struct worker *w, struct ask *a) {
  if (!a)
    return;
  if (a->sock.fd >= 0)
    sock_close(w, &a->sock); /* the memory is freed after the round */
  else
    free(a);
}

static void end(struct worker *w, struct ask *a, struct head *answer) {
  struct exchange *x = a->exchange;
  uint8_t *body = answer ? a->answer + answer->size : NULL;
  size_t len = answer ? a->got - answer->size : 0;
  if (!a->is_team) {
    a->exchange = NULL;
    exchange_asked(w, x, answer, body, len);
    return;
  }

  bool revoked = answer && answer->status < 300 && a->sock.hung_up; /* no further event would report it */
  wheel_remove(&w->wheel, &a->sock.timer);
  exchange_team_answered(w, x, revoked ? NULL : answer, body, len);
}

void ask_event(struct worker *w, struct sock *s) {
  struct ask *a = (struct ask *)s;
  if (a->is_team && !a->exchange->awaits_login) {
    if (s->hung_up)
      exchange_abort(w, a->exchange);
    return;
  }

  while (a->sent < a->len && s->writable && !s->failed) {
    struct iovec iov = {.iov_base = a->question + a->sent, .iov_len = a->len - a->sent};
    ssize_t n = sock_write(s, &iov, 1, false);
    if (n > 0)
      a->sent += (size_t)n;
    else if (!n)
      break;
  }
  bool ended = s->failed;
  while (!ended && s->readable && a->got < ANSWER_MAX) {
    ssize_t n = sock_read(s, a->answer + a->got, ANSWER_MAX - a->got);
    if (n > 0)
      a->got += (size_t)n;
    else
      ended = n == 0 || s->failed;
    if (n < 0)
      break;
  }
  ended |= a->got == ANSWER_MAX;
  enum head_result r = a->got ? head_parse_answer(&w->h2_head, a->answer, a->got, false) : HEAD_PARTIAL;
  /* An answer that lets the request pass is known by its head; of another one the client gets the body, too. */
  if (r == HEAD_OK && (ended || (w->h2_head.status >= 200 && w->h2_head.status < 300) ||
                       (w->h2_head.body == BODY_LENGTH && a->got - w->h2_head.size >= w->h2_head.length) || w->h2_head.body == BODY_NONE))
    end(w, a, &w->h2_head);
  else if (r == HEAD_BAD || ended)
    end(w, a, NULL);
}

void ask_timeout(struct worker *w, struct sock *s) {
  end(w, (struct ask *)s, NULL);
}
