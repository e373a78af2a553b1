/* The probe of a role or a check: when to attempt it, and what the results mean. A pure state machine; times are loop times in ns.
 *
 * It begins undecided and reports nothing, so that the agent keeps its last verdict over a restart of the keeper. A decided opinion is reported when
 * it or its reason changes, and again with the first result after NAMED_PROBE_REPEAT: the agent distrusts a verdict that is not repeated. An attempt
 * that did not reach the container counts for nothing. Threads: none. */
#ifndef ORCA_KEEPER_NAMED_PROBE_H
#define ORCA_KEEPER_NAMED_PROBE_H

#include "orca-keeper/target.h"

#define NAMED_PROBE_REPEAT INT64_C(2000000000)

struct named_probe {
  struct keeper_probe_rules rules;
  bool believes_refusals; /* a single one fails it, whatever failure_threshold says */
  enum keeper_probe_opinion opinion;
  uint32_t failures, successes; /* in a row */
  int64_t next_at;              /* KEEPER_NEVER while an attempt runs */
  int64_t tried_at, answered_at, reported_at;
  char reason[KEEPER_REASON]; /* why it fails */
};

/* started: when its container started. */
void named_probe_begin(struct named_probe *p, const struct keeper_probe_rules *rules, bool believes_refusals, int64_t started, int64_t now);
/* Returns whether to start an attempt. */
bool named_probe_time(struct named_probe *p, int64_t now);
/* Returns whether to report the opinion. */
bool named_probe_result(struct named_probe *p, enum keeper_outcome outcome, const char *reason, int64_t now);

#endif
