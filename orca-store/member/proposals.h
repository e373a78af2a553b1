/* Unanswered proposals: those not yet in the log, those in the log, and the space that they will need in the map.
 *
 * Ownership: the queue owns a proposal's data until proposal_pop(), then the caller does; proposals_drop() and proposals_refuse() free it. Threads:
 * one owner. `done` may add new proposals. */
#ifndef ORCA_STORE_MEMBER_PROPOSALS_H
#define ORCA_STORE_MEMBER_PROPOSALS_H

#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "orca-store/member/store.h"

struct proposal {
  uint8_t *data; /* a command of the log; freed with free() */
  size_t len, weight;
  uint64_t index, term; /* its place in the log; 0 before it has one */
  store_done_fn *done;
  void *arg;
};

/* A queue in an array. All zeros: empty. */
struct proposal_queue {
  struct proposal *list;
  size_t head, count, size;
};

struct proposals {
  struct proposal_queue fresh, waiting; /* not yet in the log; in it, by index */
  size_t bytes, weight;                 /* of proposals that need space */
};

void proposal_push(struct proposal_queue *q, const struct proposal *p);
struct proposal *proposal_at(const struct proposal_queue *q,
                             size_t i);                 /* counted from the front; NULL behind the end. Valid until the next push or pop */
struct proposal proposal_pop(struct proposal_queue *q); /* the queue must not be empty */
/* The proposal with the entry at `index`; NULL: there is none. *next: where to search from, 0 at first; for calls with ascending indexes. */
const struct proposal *proposal_of(const struct proposal_queue *q, uint64_t index, size_t *next);

/* Frees a proposal that was applied, without calling `done`. */
void proposals_drop(struct proposals *ps, struct proposal *p);
void proposals_refuse(struct proposals *ps, struct proposal *p, const struct err *err);
void proposals_refuse_all(struct proposals *ps, struct proposal_queue *q, const struct err *err);
/* Refuses the proposals with entries after `index`, which were removed from the log. */
void proposals_refuse_behind(struct proposals *ps, uint64_t index, const struct err *err);
/* Both queues must be empty. */
void proposals_fini(struct proposals *ps);

#endif
