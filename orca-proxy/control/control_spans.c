/* Sends the spans of requests to the master that this proxy reports to, which passes them on. */
#include <stdatomic.h>
#include <stdlib.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-proxy/control/control_internal.h"
#include "orca-proxy/http/spans.h"

#define EVERY NS_PER_SEC

static void send_spans(const struct control *c, struct request_span *list, size_t count, uint64_t dropped) {
  static const struct bus_call_ops ignored = {0};
  struct bus_conn *conn = control_link_conn(c);
  Node__Span *spans = calloc(count + 1, sizeof *spans), **pointers = calloc(count + 1, sizeof *pointers);
  Node__Spans message = NODE__SPANS__INIT;
  Node__Call call = NODE__CALL__INIT;
  for (size_t i = 0; spans && pointers && i < count; i++) {
    struct request_span *from = &list[i];
    Node__Span *s = pointers[i] = &spans[i];
    node__span__init(s);
    s->trace = from->trace;
    s->id = from->id;
    s->parent = *from->parent ? from->parent : NULL;
    s->method = from->method;
    s->host = from->host;
    s->path = from->path;
    s->service = from->service;
    pb_make_utf8(s->host);
    pb_make_utf8(s->path);
    PB_SET(s, end_ns, from->end_ns);
    PB_SET(s, us, from->us);
    PB_SET(s, status, from->status);
  }
  message.spans = pointers;
  message.n_spans = count;
  PB_SET(&message, dropped, dropped);
  call.body_case = NODE__CALL__BODY_SPANS;
  call.spans = &message;
  if (!spans || !pointers || !conn || !bus_call(conn, &call.base, CONTROL_CALL_TIMEOUT, &ignored, NULL))
    log_debug("spans of requests are lost");
  free(spans);
  free(pointers);
}

static void on_timer(void *arg) {
  struct control *c = arg;
  struct request_span *list = malloc(SPANS_MAX * sizeof *list);
  uint64_t dropped = 0;
  size_t count = list ? spans_take(c->shared.spans, list, SPANS_MAX, &dropped) : 0;
  if (count || dropped)
    send_spans(c, list, count, dropped);
  free(list);
  if (atomic_load_explicit(&c->shared.traces, memory_order_relaxed))
    loop_timer_in(c->loop, &c->spans_timer, EVERY);
}

void control_spans_follow(struct control *c) {
  bool on = c->shared.spans && routes_traces(c->routes);
  atomic_store_explicit(&c->shared.traces, on, memory_order_relaxed);
  c->spans_timer.cb = on_timer;
  c->spans_timer.arg = c;
  if (on && !loop_timer_is_set(&c->spans_timer))
    loop_timer_in(c->loop, &c->spans_timer, EVERY);
}
