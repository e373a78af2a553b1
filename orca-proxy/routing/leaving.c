/* What becomes of requests and connections at an endpoint that has left the route table. Usually they go on until they end. If the endpoint's node
 * does not answer, those that can go to another instance do.
 *
 * The timer of a busy upstream has no other use, so the check runs from it: outside of the switch of tables, and at no cost to other requests. */
#include "orca-proxy/conn.h"

void leaving_table_changed(struct worker *w, struct endpoint *e) {
  const struct table_service *s = table_service(w->table, e->service);
  e->unreachable = s && table_is_unreachable(s, e->instance);
  for (struct upstream *u = e->upstreams; u && e->unreachable; u = u->next)
    wheel_set(&w->wheel, &u->sock.timer, w->now_ms); /* of one that connects: its time is over */
}

void leaving_check(struct worker *w, struct upstream *u) {
  const struct endpoint *e = u->endpoint;
  if (!e->in_table && e->unreachable && u->exchange)
    exchange_try_elsewhere(w, u->exchange, "its node does not answer");
}
