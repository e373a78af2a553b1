/* The beginning of an exchange: what has to be known before the request goes to an instance, a password, the answer of forward_auth, or the length of
 * its body. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "orca-proxy/http/ask.h"
#include "orca-proxy/http/body_buffer.h"
#include "orca-proxy/http/exchange_internal.h"
#include "orca-proxy/http/team_login.h"

/* Appends the len bytes of w->fields to the head of the request. false: there is no room. */
static bool add_fields(struct worker *w, struct exchange *x, size_t len) {
  size_t at = x->head_len - 2;
  if (x->request_len + len > BLOCK_SIZE - LOGGED_TARGET_MAX)
    return false;
  memmove(x->request->data + at + len, x->request->data + at, x->request_len - at);
  memcpy(x->request->data + at, w->fields, len);
  x->request_len += len;
  x->head_len += len;
  return true;
}

static void begin_collecting(struct worker *w, struct exchange *x) {
  static const uint8_t go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
  size_t used;
  x->state = EXCHANGE_COLLECTING;
  x->body.state = FLOW_ON;
  x->progress_ms = w->now_ms;
  if (x->expects_continue) {
    x->expects_continue = false;
    flow_start(&x->answer, NULL, &x->client->sock, BODY_NONE, BODY_NONE, 0);
    if (flow_feed(w, &x->answer, go_on, sizeof go_on - 1, NULL, 0, &used) != FLOW_OK) {
      exchange_abort(w, x);
      return;
    }
  }
  exchange_run(w, x);
}

bool exchange_collected(struct worker *w, struct exchange *x) {
  uint64_t rest = x->buffer->size, length = rest + x->request_len - x->head_len;
  enum body_kind kind = rest ? BODY_LENGTH : BODY_NONE;
  int len = snprintf(w->fields, sizeof w->fields, "Content-Length: %llu\r\n", (unsigned long long)length);
  if (!add_fields(w, x, (size_t)len))
    return exchange_send_page(w, x, 431, "the request headers are too large");
  flow_fini(w, &x->body);
  flow_start(&x->body, &x->buffer->sock, NULL, kind, kind, rest);
  x->body.state = FLOW_OFF;
  x->state = EXCHANGE_SENDING;
  return exchange_connect(w, x);
}

static void send_on(struct worker *w, struct exchange *x) {
  x->state = EXCHANGE_SENDING;
  x->wait_by_ms = 0; /* that of the checks does not count for the queue */
  if (x->buffer)
    begin_collecting(w, x);
  else if (exchange_connect(w, x))
    exchange_run(w, x);
}

/* Asks the team login and forward_auth, where the service has them, then sends the request on. */
static void ask_or_send(struct worker *w, struct exchange *x) {
  if (!x->ask && !x->awaits_login) {
    send_on(w, x);
    return;
  }
  x->state = EXCHANGE_CHECKING;
  x->wait_by_ms = w->now_ms + 2 * LIMIT_ASK; /* the question has a time limit of its own */
  wheel_set(&w->wheel, &x->client->sock.timer, x->wait_by_ms);
  if (ask_start(w, x->awaits_login ? x->team : x->ask, x))
    return;

  if (x->awaits_login)
    exchange_team_answered(w, x, NULL, NULL, 0);
  else
    exchange_asked(w, x, NULL, NULL, 0);
}

/* Adds the fields that forward_auth_headers names to the request. false: there is no room. */
static bool add_asked_fields(struct worker *w, struct exchange *x, const struct rules *r, const struct head *answer) {
  size_t len = 0;
  for (size_t i = 0; i < r->from->n_forward_auth_headers; i++)
    for (unsigned k = 0; k < answer->count; k++) {
      const struct head_field *f = &answer->fields[k];
      if (f->name.len != strlen(r->from->forward_auth_headers[i]) ||
          strncasecmp((const char *)f->name.at, r->from->forward_auth_headers[i], f->name.len) != 0)
        continue;
      int n = snprintf(w->fields + len, sizeof w->fields - len, "%.*s: %.*s\r\n", (int)f->name.len, (const char *)f->name.at, (int)f->value.len,
                       (const char *)f->value.at);
      if (n < 0 || (size_t)n >= sizeof w->fields - len)
        return false;
      len += (size_t)n;
    }
  return add_fields(w, x, len);
}

/* The client gets the answer that refuses its request: a page, or a redirect to one where it can log in. */
static void pass_refusal(struct worker *w, struct exchange *x, struct head *answer, uint8_t *body, size_t len) {
  if (answer->body == BODY_CHUNKED) {
    struct chunk_decoder d;
    size_t used;
    chunk_init(&d);
    if (chunk_decode(&d, body, len, &used, &body, &len) == CHUNK_BAD)
      len = 0;
    chunk_fini(&d);
  }
  x->keep_client = exchange_keeps_client(w, x);
  answer->body = BODY_LENGTH;
  answer->length = len;
  size_t n =
      serial_answer(w->out, BLOCK_SIZE, answer, &(struct serial_answer){.http10 = x->minor == 0, .keep_alive = x->keep_client, .body = BODY_LENGTH});
  if (n && !x->to_head && len <= BLOCK_SIZE - n) {
    memcpy(w->out + n, body, len);
    n += len;
  }
  exchange_send_whole(w, x, answer->status, n);
}

void exchange_asked(struct worker *w, struct exchange *x, struct head *answer, uint8_t *body, size_t len) {
  struct ask *ask = x->ask;
  const struct rules *r = exchange_rules(w, x);
  x->ask = NULL;
  x->state = EXCHANGE_SENDING;
  if (!answer || answer->status < 200 || !r)
    exchange_send_page(w, x, 503, "the authentication service is not responding");
  else if (answer->status >= 300)
    pass_refusal(w, x, answer, body, len);
  else if (add_asked_fields(w, x, r, answer))
    send_on(w, x);
  else
    exchange_send_page(w, x, 431, "the request headers are too large");
  ask_free(w, ask); /* the answer is a part of it */
}

void exchange_team_answered(struct worker *w, struct exchange *x, struct head *answer, uint8_t *body, size_t len) {
  x->state = EXCHANGE_SENDING;
  if (!answer) {
    x->page_fields = "Retry-After: 1\r\nReferrer-Policy: no-referrer\r\n";
    exchange_send_page(w, x, 503, "the team login is overloaded: try again");
    return;
  }
  if (answer->status != 200) {
    pass_refusal(w, x, answer, body, len);
    return;
  }

  struct span user = head_named_value(answer, "x-orca-user");
  int n = snprintf(w->fields, sizeof w->fields, TEAM_USER_HEADER ": %.*s\r\n", (int)user.len, (const char *)user.at);
  x->awaits_login = false;
  if (add_fields(w, x, (size_t)n))
    ask_or_send(w, x);
  else
    exchange_send_page(w, x, 431, "the request headers are too large");
}

void exchange_abort_anonymous_streams(struct worker *w) {
  for (size_t i = 0; i < w->endpoint_count; i++) {
    const struct table_service *s = w->endpoints[i] ? table_service(w->table, w->endpoints[i]->service) : NULL;
    if (!s || !s->rules || !s->rules->team)
      continue;

    for (const struct upstream *u = w->endpoints[i]->upstreams; u; u = u->next) {
      struct exchange *x = u->exchange;
      if (!x || x->team || x->length_known)
        continue;

      x->client->sock.failed = true;
      worker_again(w, x->client);
    }
  }
}

void exchange_checked(struct worker *w, struct exchange *x) {
  bool right = x->check->right, skipped = x->check->skipped;
  password_check_free(x->check);
  x->check = NULL;
  x->state = EXCHANGE_SENDING;
  x->page_fields = NULL;
  if (right) {
    ask_or_send(w, x);
  } else if (skipped) {
    x->page_fields = "Retry-After: 1\r\n";
    exchange_send_page(w, x, 503, "too many pending authentication requests");
  } else {
    x->page_fields = PASSWORD_CHALLENGE;
    exchange_send_page(w, x, 401, "incorrect username or password");
  }
}

void exchange_begin(struct worker *w, struct exchange *x) {
  x->client->exchange = x;
  if (!x->check) {
    ask_or_send(w, x);
    return;
  }
  x->check->exchange = x;
  if (!passwords_check(w->shared->passwords, x->check)) {
    x->check->skipped = true;
    exchange_checked(w, x);
    return;
  }
  x->state = EXCHANGE_CHECKING;
  x->wait_by_ms = w->now_ms + LIMIT_PASSWORD;
  wheel_set(&w->wheel, &x->client->sock.timer, x->wait_by_ms);
}
