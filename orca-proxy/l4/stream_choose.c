/* Chooses the instance for a connection to a `node_port`. Connections are balanced apart from requests: one may be idle for hours. */
#include "orca-proxy/conn.h"

struct candidates {
  struct worker *w;
  const struct table_endpoint *list;
  const uint32_t *tried;
  unsigned tried_count;
};

static struct balance_endpoint *streams_of(void *arg, size_t i) {
  const struct candidates *c = arg;
  for (unsigned k = 0; k < c->tried_count; k++)
    if (c->tried[k] == c->list[i].slot)
      return NULL;
  struct endpoint *e = endpoint_of(c->w, &c->list[i]);
  return e ? &e->streams : NULL;
}

struct endpoint *stream_choose(struct worker *w, const struct table_service *s, const uint32_t *tried, unsigned tried_count) {
  struct candidates c = {w, w->table->endpoints + s->first, tried, tried_count};
  uint32_t count = s->count + s->unready;
  if (s->canaries && s->canaries < s->count && !tried_count) { /* a further attempt may go to any */
    bool canary = balance_takes_canary(w->canary_turn++, s->canary_weight);
    c.list += canary ? s->count - s->canaries : 0;
    count = canary ? s->canaries : s->count - s->canaries;
  }
  int i = balance_pick(streams_of, &c, count, w->turn++, NULL, 0, w->now_ms);
  return i < 0 ? NULL : endpoint_of(w, &c.list[i]);
}
