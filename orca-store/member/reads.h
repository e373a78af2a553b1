/* Linearizable reads that wait for their index (§6.4): all that arrive before a round is begun share it, and are told when what its index
 * names has been applied.
 *
 * Threads: one owner. `done` is called once for each, and may ask to read again. */
#ifndef ORCA_STORE_MEMBER_READS_H
#define ORCA_STORE_MEMBER_READS_H

#include <stdint.h>

#include "common/err.h"
#include "orca-store/raft/raft.h"
#include "orca-store/member/store.h"

struct reader;
struct read_round;

struct reads {
  struct reader *fresh, **fresh_last; /* not in a round yet */
  struct read_round *rounds, **rounds_last;
  uint64_t last_id;
};

void reads_init(struct reads *r);
void reads_add(struct reads *r, store_read_fn *done, void *arg);
/* Starts a round with all new reads. Returns its id for RAFT_EV_READ. */
uint64_t reads_begin_round(struct reads *r);
/* Handles the core's result for a round: its index, or a refusal, which ends it. */
void reads_on_confirmation(struct reads *r, const struct raft_read *read);
/* Answers the confirmed rounds whose index is applied. */
void reads_answer(struct reads *r, uint64_t applied);
void reads_refuse_all(struct reads *r, const struct err *err);

#endif
