/* What becomes of requests and connections at an endpoint that has left the route table. Usually they go on until they end. If the endpoint's node
 * does not answer, requests that can go to another instance do so at once. Then, and where a successor waits for the instance's end, what may never
 * end by itself is closed:
 *
 *   after LIMIT_ENDLESS      tunnels, server-sent events, and connections to a `node_port` that were quiet for that long
 *   after LIMIT_OPEN_ENDED   answers of unknown length, gRPC calls, all connections to a `node_port`; requests without an answer, like long polls,
 *                            are repeated if they may be
 *
 * At an endpoint that has lost its role, all these are closed at once, apart from requests without an answer.
 *
 * The timer of a busy upstream has no other use, so the check runs from it: outside of the switch of tables, and at no cost to other requests. */
#include "orca-proxy/conn.h"

#define LIMIT_ENDLESS 2000
#define LIMIT_OPEN_ENDED 10000
#define CHECK_EVERY 250

void leaving_table_changed(struct worker *w, struct endpoint *e) {
  const struct table_service *s = table_service(w->table, e->service);
  e->unreachable = s && s->count && table_is_unreachable(s, e->instance);
  e->lost_role = s && s->by_role;
  if (!e->unreachable && !e->lost_role && !(s && s->stop_first)) {
    e->closing_since = 0;
    return;
  }
  if (!e->closing_since)
    e->closing_since = w->now_ms;
  for (struct upstream *u = e->upstreams; u; u = u->next)
    if (e->unreachable || e->lost_role || u->state != UPSTREAM_CONNECTING) /* the timer of one that connects ends the attempt */
      wheel_set(&w->wheel, &u->sock.timer, w->now_ms);
}

static void check_exchange(struct worker *w, struct exchange *x, const struct endpoint *e) {
  int64_t age = w->now_ms - e->closing_since;
  bool streams = x->state == EXCHANGE_ANSWERING && !x->length_known;
  bool endless = x->state == EXCHANGE_TUNNEL || (streams && x->event_stream);
  if ((endless && (e->lost_role || age >= LIMIT_ENDLESS)) || ((streams || x->grpc) && (e->lost_role || age >= LIMIT_OPEN_ENDED)))
    exchange_end_stream(w, x);
  else if (e->unreachable || age >= LIMIT_OPEN_ENDED)
    exchange_try_elsewhere(w, x, e->unreachable ? "its node is not responding" : "the instance is being replaced");
}

static void check_stream(struct worker *w, struct stream *s, const struct endpoint *e) {
  int64_t age = w->now_ms - e->closing_since;
  if (e->lost_role)
    stream_cut(w, s);
  else if (age >= LIMIT_OPEN_ENDED || (age >= LIMIT_ENDLESS && w->now_ms - stream_moved_ms(s) >= LIMIT_ENDLESS))
    stream_end(w, s);
}

void leaving_check(struct worker *w, struct upstream *u) {
  if (!u->endpoint->closing_since)
    return;
  wheel_set(&w->wheel, &u->sock.timer, w->now_ms + CHECK_EVERY);
  if (u->exchange)
    check_exchange(w, u->exchange, u->endpoint);
  else if (u->stream)
    check_stream(w, u->stream, u->endpoint);
}
