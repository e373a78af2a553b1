#include "orca-apiserver/rest/own_request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/text_elide.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

#define EVENTS_MAX ((size_t)32 << 20)
#define TEXT_MAX ((size_t)1 << 20)

struct own_request {
  struct api_request *request;
  struct loop_timer next;
  struct buf events; /* of a stream: the last ones, until they are read; of one that is text: its end */
  json_t *last;
  bool started, ended, is_text;
  own_request_fn *done;
  void *arg;
};

static void run_soon(struct own_request *own) {
  if (!own->ended && !loop_timer_is_set(&own->next))
    loop_timer_in(own->request->api->loop, &own->next, 0);
}

static void on_wake(struct api_request *r) {
  run_soon(r->transport);
}

static void finish(struct own_request *own, int status, const json_t *answer) {
  own->ended = true;
  own->done(own->arg, status, answer);
}

/* Keeps the data of the last complete event: "event: NAME\ndata: JSON\n\n". */
static void read_events(struct own_request *own) {
  static const char data[] = "\ndata: ";
  char *text = (char *)own->events.data, *end;
  size_t used = 0;
  for (; text && (end = strstr(text + used, "\n\n")); used = (size_t)(end + 2 - text)) {
    char *json = strstr(text + used, data);
    if (!json || json > end)
      continue;
    json_decref(own->last);
    own->last = json_loadb(json + strlen(data), (size_t)(end - json) - strlen(data), 0, NULL);
  }
  buf_consume(&own->events, used);
}

static void add_text(struct own_request *own, const struct buf *piece) {
  if (piece->len)
    buf_add(&own->events, piece->data, piece->len);
  if (own->events.len > TEXT_MAX)
    buf_consume(&own->events, own->events.len - TEXT_MAX);
}

static void read_answer(struct own_request *own) {
  struct api_request *r = own->request;
  if (!r->stream) {
    own->last = json_loadb(buf_str(&r->out), r->out.len, 0, NULL);
    finish(own, r->status, own->last);
    return;
  }
  if (!r->prev_stream && r->api->streams != r)
    api_stream_link(r);
  own->is_text = strncmp(r->content_type, "text/plain", 10) == 0;
  enum api_piece piece;
  do {
    buf_reset(&r->out); /* a stream fills it only up to a size */
    piece = r->stream->fill(r->stream_arg, own->is_text ? &r->out : &own->events);
    if (own->is_text)
      add_text(own, &r->out);
    else
      read_events(own);
  } while (piece == API_PIECE_SOME);
  if (piece == API_PIECE_LAST)
    finish(own, r->status, own->last);
}

static void on_timer(void *arg) {
  struct own_request *own = arg;
  if (!own->started) {
    own->started = true;
    api_dispatch(own->request->api, own->request);
  } else if (own->request->answered) {
    read_answer(own);
  }
}

static int add_query(struct api_request *r, const char *parameter) {
  char key[64];
  size_t len = strcspn(parameter, "=");
  snprintf(key, sizeof key, "%.*s", (int)len, parameter);
  return api_request_add_query(r, key, parameter[len] ? parameter + len + 1 : "true");
}

struct own_request *own_request_new(struct api *api, const struct api_principal *who, const char *method, const char *path, json_t *body,
                                    const char *const *query, own_request_fn *done, void *arg, struct err *err) {
  struct api_request *r = api_request_new(api, method, path);
  bool ok = body && api_route_find(method, path, &r->route, r->param, r->allow) == API_MATCH;
  for (; ok && *query; query++)
    ok = add_query(r, *query) == 0;
  if (ok && api_auth_allows(who, r->route->permission)) {
    struct own_request *own = xmalloc(sizeof *own);
    *own = (struct own_request){.request = r, .events = BUF_INIT(EVENTS_MAX), .next = {.cb = on_timer, .arg = own}, .done = done, .arg = arg};
    r->json = body;
    r->who = *who;
    r->transport = own;
    r->wake = on_wake;
    loop_timer_in(api->loop, &own->next, 0);
    return own;
  }
  json_decref(body);
  if (ok)
    err_set(err, ERR_DENIED, "%s may not %s %s", who->name, method, path);
  else
    err_set(err, ERR_MEMORY, "not enough memory for a request");
  api_request_unref(r);
  return NULL;
}

const char *own_request_text(struct own_request *own, size_t *ret_len) {
  struct buf *text = own->is_text ? &own->events : &own->request->out;
  *ret_len = text->len;
  return buf_str(text);
}

bool own_request_is_transient(int status) {
  return status == 409 || status == 429 || (status >= 502 && status <= 504);
}

void own_request_refusal(const json_t *answer, char out[400]) {
  const json_t *detail = json_array_get(json_object_get(answer, "details"), 0);
  if (detail)
    text_format_elided(out, 400, "%.150s: %s", json_text(detail, "path"), json_text(detail, "message"));
  else
    text_format_elided(out, 400, "%s", json_text(answer, "error"));
}

struct api_request *own_request_of(struct own_request *own) {
  return own->request;
}

void own_request_free(struct own_request *own) {
  if (!own)
    return;
  struct api_request *r = own->request;
  loop_timer_cancel(r->api->loop, &own->next);
  if (r->stream)
    api_stream_unlink(r);
  r->transport = NULL;
  r->wake = NULL;
  api_request_unref(r);
  json_decref(own->last);
  buf_free(&own->events);
  free(own);
}
