#include "orca-proxy/batch.h"

#include "orca-proxy/conn.h"

static_assert(BATCH_READ_BYTES >= FIRST_READ, "an early read fits into its buffer");

/* Returns whether the socket's event leads to a read of a new head, whatever other events of the round do first, unless they close it. */
static bool expects_head(const struct sock *s) {
  if (s->layered || s->closed)
    return false;

  if (s->kind == SOCK_CLIENT) {
    const struct client *c = (const struct client *)s;
    return c->state == CLIENT_IDLE && !c->in_len && !c->preface;
  }
  if (s->kind == SOCK_UPSTREAM) {
    const struct upstream *u = (const struct upstream *)s;
    return u->exchange && u->exchange->state == EXCHANGE_WAITING && !u->in && !u->endpoint->big;
  }
  return false;
}

void batch_begin(struct worker *w, const struct epoll_event *events, int count) {
  struct batch *b = &w->batch;
  unsigned reads = 0;

  b->write_count = 0;
  b->open = count >= BATCH_EVENTS_MIN && !blocks_are_scarce(w);
  if (!b->open)
    return;

  for (int i = 0; i < count && reads < READ_RING_ENTRIES; i++) {
    struct sock *s = events[i].data.ptr;
    if ((events[i].events & ~(uint32_t)EPOLLOUT) != EPOLLIN || !expects_head(s))
      continue;

    b->reads[reads] = (struct ring_read){.fd = s->fd, .data = b->data[reads]};
    s->early = &b->reads[reads++];
  }
  read_ring_read(&b->ring, b->reads, reads, FIRST_READ);
}

void batch_defer_write(struct worker *w, struct sock *s) {
  struct batch *b = &w->batch;
  if (!b->open || s->layered || !s->writable || b->write_count == BATCH_SOCKETS_MAX)
    return;

  s->writable = false;
  b->writers[b->write_count++] = s;
}

unsigned batch_end(struct worker *w) {
  w->batch.open = false;
  return w->batch.write_count;
}
