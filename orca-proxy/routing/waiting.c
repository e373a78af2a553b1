/* Requests that wait for an instance, oldest first for each service. All workers together hold at most as many as the caller allows. A waiting
 * exchange is run again when the table changes, when another request of its service has ended, and when its time is over. */
#include "orca-proxy/conn.h"

static uint32_t place_of(uint32_t service) {
  return service < WORKER_SERVICES_MAX ? service : WORKER_SERVICES_MAX - 1;
}

bool waiting_add(struct worker *w, struct exchange *x, uint32_t most, int64_t for_ms) {
  struct service_state *s = state_of(w, x->service);
  _Atomic uint32_t *all = &w->shared->waiting[place_of(x->service)];
  if (!s)
    return false;
  uint32_t before = atomic_fetch_add_explicit(all, 1, memory_order_relaxed);
  if (before >= most) {
    atomic_fetch_sub_explicit(all, 1, memory_order_relaxed);
    return false;
  }
  x->state = EXCHANGE_QUEUED;
  if (!x->wait_by_ms)
    x->wait_by_ms = w->now_ms + for_ms;
  x->wait_next = NULL;
  x->wait_prev = s->last_waiting;
  if (s->last_waiting)
    s->last_waiting->wait_next = x;
  else
    s->first_waiting = x;
  s->last_waiting = x;
  w->waiting_count++;
  wheel_set(&w->wheel, &x->client->sock.timer, x->wait_by_ms);
  if (!before)
    w->shared->events.waiting(w->shared->events.arg);
  return true;
}

void waiting_remove(struct worker *w, struct exchange *x) {
  struct service_state *s = state_of(w, x->service); /* there since waiting_add() */
  if (x->wait_prev)
    x->wait_prev->wait_next = x->wait_next;
  else
    s->first_waiting = x->wait_next;
  if (x->wait_next)
    x->wait_next->wait_prev = x->wait_prev;
  else
    s->last_waiting = x->wait_prev;
  x->wait_next = x->wait_prev = NULL;
  w->waiting_count--;
  atomic_fetch_sub_explicit(&w->shared->waiting[place_of(x->service)], 1, memory_order_relaxed);
}

void waiting_next(struct worker *w, uint32_t service) {
  const struct service_state *s = w->waiting_count && service != UINT32_MAX ? state_of(w, service) : NULL;
  if (s && s->first_waiting)
    worker_again(w, s->first_waiting->client);
}

bool waiting_is_expected(struct worker *w, const struct table_service *s) {
  const struct service_state *state = s->replacing ? state_of(w, s->id) : NULL;
  return !w->stopping && (s->wake || (state && w->now_ms < state->holds_until_ms));
}

static void run_all(struct worker *w, const struct service_state *state) {
  for (struct exchange *x = state ? state->first_waiting : NULL; x; x = x->wait_next)
    worker_again(w, x->client);
}

void waiting_stop(struct worker *w) {
  for (size_t i = 0; w->waiting_count && i < w->table->service_count; i++)
    run_all(w, state_of(w, w->table->services[i].id));
}

void waiting_table_changed(struct worker *w, const struct table *old) {
  for (size_t i = 0; old && i < old->service_count; i++) {
    const struct table_service *was = &old->services[i];
    struct service_state *state = was->replacing || w->waiting_count ? state_of(w, was->id) : NULL;
    const struct table_service *now = state ? table_service(w->table, was->id) : NULL;
    if (!state || (now && now->replacing))
      continue;
    state->holds_until_ms = 0;
    run_all(w, state);
  }
  /* A successor that never becomes ready must not make requests wait for good. */
  for (size_t i = 0; i < w->table->service_count; i++) {
    const struct table_service *s = &w->table->services[i];
    struct service_state *state = s->replacing ? state_of(w, s->id) : NULL;
    if (state && !state->holds_until_ms)
      state->holds_until_ms = w->now_ms + 2 * s->restart_wait_ms;
  }
}
