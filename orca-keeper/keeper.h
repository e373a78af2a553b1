/* The keeper's state: targets, their timers, the running probe attempts, and which verdicts the agent has not acknowledged yet.
 *
 * At most KEEPER_MAX_ATTEMPTS attempts run at a time; further ones wait in a queue. keeper_link adds and removes targets and reports the verdicts.
 * Threads: the loop's. */
#ifndef ORCA_KEEPER_KEEPER_H
#define ORCA_KEEPER_KEEPER_H

#include <stdbool.h>
#include <stddef.h>

#include "common/bus/bus.h"
#include "common/err.h"
#include "common/loop.h"
#include "orca-keeper/named_probe.h"
#include "orca-keeper/target.h"
#include "proto/keeper.pb-c.h"

#define KEEPER_MAX_ATTEMPTS 256u
#define KEEPER_MAX_TARGETS 65536u

struct keeper;
struct keeper_config {
  void (*reports_pending)(void *arg); /* called when keeper_take_reports() has something to return */
  void *arg;
};
struct keeper *keeper_new(struct loop *loop, const struct keeper_config *config);
void keeper_free(struct keeper *k);
void keeper_set_agent(struct keeper *k, struct bus_conn *agent); /* for exec probes; borrowed */

/* Adds or replaces a target; an identical one keeps its state. Returns -1 and sets *err when it is invalid or there are too many. */
int keeper_set_target(struct keeper *k, const Keeper__Target *target, struct err *err);
void keeper_note_pause(struct keeper *k, const Keeper__Pause *pause); /* attempts that fail during it are repeated, and do not count */
void keeper_remove_target(struct keeper *k, const char *instance);
/* A full list of targets, after each connection to the agent: begin, set each target, end. Targets that were not set in between are removed; the
 * verdicts of the others are reported again. */
void keeper_full_begin(struct keeper *k);
void keeper_full_end(struct keeper *k);
size_t keeper_count(const struct keeper *k);

/* ---- verdicts ---- */

struct keeper_report {
  const char *instance, *container_id; /* borrowed; valid until the next call of a keeper function */
  int64_t started_ms;                  /* tells a restarted container, which keeps its id, from the earlier run */
  const struct keeper_verdict *verdict;
  const struct named_probe *named; /* of a role or a check, in place of `verdict`; else NULL */
  int64_t last_absence_ms;         /* the target's */
};
/* Writes up to max unacknowledged verdicts to out and marks them as in flight. Returns how many. */
size_t keeper_take_reports(struct keeper *k, struct keeper_report *out, size_t max);
void keeper_reports_acked(struct keeper *k); /* the agent has acknowledged the verdicts in flight */
void keeper_reports_lost(struct keeper *k);  /* the agent did not receive them: they will be reported again */

#endif
