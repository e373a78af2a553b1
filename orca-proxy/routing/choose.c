/* Chooses the instance for a request. A service that says what to do under overload gets no more requests than its instances can work on. */
#include "orca-proxy/conn.h"

struct candidates {
  struct worker *w;
  const struct table_endpoint *list;
  bool limited; /* without those at their limit */
};

static struct balance_endpoint *balance_of(void *arg, size_t i) {
  const struct candidates *c = arg;
  struct endpoint *e = endpoint_of(c->w, &c->list[i]);
  return e && !(c->limited && overload_full(&e->load, e->balance.outstanding, c->w->now_ms)) ? &e->balance : NULL;
}

static unsigned tried_indexes(const struct exchange *x, const struct table_endpoint *list, uint32_t count, int32_t *ret) {
  unsigned n = 0;
  for (unsigned k = 0; k < x->tried_count; k++)
    for (uint32_t i = 0; i < count; i++)
      if (n < BALANCE_ATTEMPTS && (int32_t)list[i].slot == x->tried[k])
        ret[n++] = (int32_t)i;
  return n;
}

/* Narrows the endpoints of a first attempt to the canaries, or to the others. A retry may go to any. */
static uint32_t share_of(struct worker *w, const struct exchange *x, const struct table_service *s, const struct table_endpoint **list) {
  if (!s->canaries || s->canaries == s->count || x->tried_count)
    return s->count;
  if (!balance_takes_canary(w->canary_turn++, s->canary_weight))
    return s->count - s->canaries;
  *list += s->count - s->canaries;
  return s->canaries;
}

/* The instance of the client's cookie, unless it fails or is at its limit. */
static struct endpoint *sticky_endpoint(struct worker *w, const struct exchange *x, const struct table_service *s) {
  for (uint32_t i = 0; i < s->count; i++) {
    const struct table_endpoint *te = &w->table->endpoints[s->first + i];
    struct endpoint *e = te->sticky == x->sticky ? endpoint_of(w, te) : NULL;
    if (e && e->balance.ejected_until <= w->now_ms && !(s->overload_status && overload_full(&e->load, e->balance.outstanding, w->now_ms)))
      return e;
  }
  return NULL;
}

struct endpoint *choose_endpoint(struct worker *w, const struct exchange *x, const struct table_service *s, bool *full) {
  const struct table_endpoint *all = w->table->endpoints + s->first, *list = all;
  uint32_t count = share_of(w, x, s, &list);
  int32_t tried[BALANCE_ATTEMPTS];
  unsigned tried_count = x->tried_count ? tried_indexes(x, list, count, tried) : 0;
  struct candidates c = {w, list, s->overload_status && !x->attempts};
  *full = false;
  struct endpoint *same = x->sticky && !x->attempts ? sticky_endpoint(w, x, s) : NULL;
  if (same)
    return same;
  int i = count == 1 && !tried_count && !c.limited ? 0 : balance_pick(balance_of, &c, count, w->turn++, tried, tried_count, w->now_ms);
  if (i < 0 && c.limited) { /* the other side of a canary may have room */
    c.list = list = all;
    i = balance_pick(balance_of, &c, s->count, w->turn++, NULL, 0, w->now_ms);
    *full = i < 0;
    return i < 0 ? NULL : endpoint_of(w, &list[i]);
  }
  if (i < 0 && x->attempts < BALANCE_ATTEMPTS) /* all were tried: allow instances again whose idle connection had ended, which is no failure */
    i = balance_pick(balance_of, &c, count, w->turn++, NULL, 0, w->now_ms);
  struct endpoint *e = i < 0 ? NULL : endpoint_of(w, &list[i]);
  if (e && count < s->count && e->balance.ejected_until > w->now_ms) { /* its side has failed: the other one answers */
    c.list = all;
    i = balance_pick(balance_of, &c, s->count, w->turn++, NULL, 0, w->now_ms);
    e = i < 0 ? NULL : endpoint_of(w, &all[i]);
  }
  return e;
}
