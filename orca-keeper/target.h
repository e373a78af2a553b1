/* Combines the results of a container's probes, up to three, into one verdict. Pure; times are loop times in ns.
 *
 *   startup    runs alone until it passes. Failed: the container must be restarted.
 *   readiness  the container is ready when it has started and this probe passes. Without one: as soon as it has started.
 *   liveness   after failure_threshold failures in a row the container must be restarted. Probing ends then: a restarted container is a new target.
 *
 * `known`: the verdict is valid and is reported. A container that has just started is known not to be ready. After a restart of the keeper, an older
 * container's verdict is unknown until its probes have decided: the agent keeps the last one meanwhile, so that the restart interrupts no traffic.
 *
 * Threads: none. */
#ifndef ORCA_KEEPER_TARGET_H
#define ORCA_KEEPER_TARGET_H

#include "orca-keeper/probe.h"

#define KEEPER_REASON 256
#define KEEPER_FRESH_NS INT64_C(5000000000) /* a container that was younger than this when it was added counts as just started */

struct keeper_verdict {
  bool known, started, ready, live;
  char reason[KEEPER_REASON]; /* of the last failure that counted, "readiness: http 503 from /healthz"; "" when all probes pass */
};

struct keeper_target {
  bool has[KEEPER_PROBE_KINDS];
  struct keeper_probe_rules rules[KEEPER_PROBE_KINDS];
  struct keeper_probe probes[KEEPER_PROBE_KINDS];
  bool active[KEEPER_PROBE_KINDS];
  int64_t started;
  uint64_t seed;
  bool fresh;
  unsigned reasons_reported;
  struct keeper_verdict verdict;
};

struct keeper_target_step {
  unsigned tries;  /* bit k: start an attempt of kind k */
  bool changed;    /* the verdict has changed, and is known */
  int64_t next_at; /* call keeper_target_time() at this time; KEEPER_NEVER */
};

/* rules[k] NULL: no such probe. started: when its container started. is_new: the agent has just added the target, not listed it after a
 * connection. */
struct keeper_target_step keeper_target_begin(struct keeper_target *t, const struct keeper_probe_rules *const rules[KEEPER_PROBE_KINDS],
                                              int64_t started, bool is_new, uint64_t seed, int64_t now);
struct keeper_target_step keeper_target_time(struct keeper_target *t, int64_t now);
/* The result of an attempt. reason: why it failed, "http 503 from /healthz". */
struct keeper_target_step keeper_target_result(struct keeper_target *t, enum keeper_probe_kind kind, bool success, const char *reason, int64_t now);
/* The attempt says nothing about the container, so the verdict stays. */
struct keeper_target_step keeper_target_not_run(struct keeper_target *t, enum keeper_probe_kind kind, int64_t now);

#endif
