#include "orca-store/member/proposals.h"

#include <stdlib.h>

#include "common/alloc.h"

void proposal_push(struct proposal_queue *q, const struct proposal *p) {
  if (q->count == q->size) {
    size_t size = q->size ? 2 * q->size : 64;
    struct proposal *grown = xmalloc(size * sizeof *grown);
    for (size_t i = 0; i < q->count; i++)
      grown[i] = q->list[(q->head + i) & (q->size - 1)];
    free(q->list);
    q->list = grown;
    q->head = 0;
    q->size = size;
  }
  q->list[(q->head + q->count++) & (q->size - 1)] = *p;
}

struct proposal *proposal_at(const struct proposal_queue *q, size_t i) {
  return i < q->count ? &q->list[(q->head + i) & (q->size - 1)] : NULL;
}

const struct proposal *proposal_of(const struct proposal_queue *q, uint64_t index, size_t *next) {
  for (const struct proposal *p; (p = proposal_at((struct proposal_queue *)(uintptr_t)q, *next)) && p->index <= index; (*next)++)
    if (p->index == index)
      return p;
  return NULL;
}

struct proposal proposal_pop(struct proposal_queue *q) {
  struct proposal p = q->list[q->head];
  q->head = (q->head + 1) & (q->size - 1);
  q->count--;
  return p;
}

void proposals_drop(struct proposals *ps, struct proposal *p) {
  if (p->weight) {
    ps->bytes -= p->len;
    ps->weight -= p->weight;
  }
  free(p->data);
}

void proposals_refuse(struct proposals *ps, struct proposal *p, const struct err *err) {
  p->done(p->arg, NULL, err);
  proposals_drop(ps, p);
}

void proposals_refuse_all(struct proposals *ps, struct proposal_queue *q, const struct err *err) {
  while (q->count) {
    struct proposal p = proposal_pop(q);
    proposals_refuse(ps, &p, err);
  }
}

void proposals_refuse_behind(struct proposals *ps, uint64_t index, const struct err *err) {
  struct proposal_queue keep = {0};
  while (ps->waiting.count) {
    struct proposal p = proposal_pop(&ps->waiting);
    if (p.index > index)
      proposals_refuse(ps, &p, err);
    else
      proposal_push(&keep, &p);
  }
  free(ps->waiting.list);
  ps->waiting = keep;
}

void proposals_fini(struct proposals *ps) {
  free(ps->fresh.list);
  free(ps->waiting.list);
}
