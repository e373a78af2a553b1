/* One probe of one container: when to attempt it, and what the results mean. A pure state machine; times are loop times in ns.
 *
 *   WAITING ── time ──▶ TRYING ── result ──▶ WAITING     next attempt at next_at
 *                          └── result that ends it ──▶ OVER  (a startup probe that has passed)
 *
 * Until its first success a probe (startup, readiness, liveness with a start limit) makes early attempts 20, 50, 100, 200, 500 ms after its start, to
 * notice quickly that a container is ready. Startup and readiness go on every second, after half a minute every other one, for ten minutes; liveness
 * doubles the delay. Failures of early attempts do not count, except for the first: a container always gets
 * failure_threshold × interval to start, as in Kubernetes. Regular attempts run at multiples of the interval, shifted by a hash of the instance,
 * which spreads thousands of probes evenly. Threads: none. */
#ifndef ORCA_KEEPER_PROBE_H
#define ORCA_KEEPER_PROBE_H

#include <stdbool.h>
#include <stdint.h>

#define KEEPER_NEVER INT64_MAX

enum keeper_probe_kind { KEEPER_STARTUP, KEEPER_READINESS, KEEPER_LIVENESS, KEEPER_PROBE_KINDS };

/* How an attempt has ended. Only roles and checks tell KEEPER_REFUSED from KEEPER_NO_ANSWER. */
enum keeper_outcome {
  KEEPER_PASSED,
  KEEPER_REFUSED,   /* a definite no: an error status, a refused connection, an exit code */
  KEEPER_NO_ANSWER, /* in time */
  KEEPER_NOT_ASKED, /* the check did not run, because of the keeper, the agent or Docker: the last verdict stays */
};

/* Returns the outcome that counts. lag: how long the keeper itself was stalled during the attempt, which the container did not have to respond. */
enum keeper_outcome keeper_outcome_after_lag(enum keeper_outcome outcome, int64_t lag, int64_t timeout);

struct keeper_probe_rules {
  int64_t interval, timeout, initial_delay;      /* ns; interval and timeout above 0 */
  int64_t start_limit;                           /* ns; liveness: before a first success, failures count only in a container older than this */
  int64_t passes_after;                          /* ns; startup: in a container of this age a failure counts as a success. 0: never */
  uint32_t failure_threshold, success_threshold; /* above 0 */
};

enum keeper_probe_state { KEEPER_PROBE_WAITING, KEEPER_PROBE_TRYING, KEEPER_PROBE_OVER };
enum keeper_probe_opinion { KEEPER_UNDECIDED, KEEPER_PASSES, KEEPER_FAILS };

struct keeper_probe {
  struct keeper_probe_rules rules;
  enum keeper_probe_kind kind;
  enum keeper_probe_state state;
  enum keeper_probe_opinion opinion;
  int64_t base;        /* the earliest time of the first attempt */
  int64_t counts_from; /* failures before a first success count from here on */
  int64_t passes_at;   /* by passes_after; KEEPER_NEVER */
  bool has_passed;
  bool was_satisfied;           /* its opinion has been PASSES */
  int64_t phase;                /* offset of the regular attempts */
  int64_t next_at;              /* WAITING: the next attempt; KEEPER_NEVER otherwise */
  int64_t regular_from;         /* regular attempts start here */
  bool regular;                 /* the next or running attempt is a regular one */
  uint32_t early;               /* number of early attempts made */
  uint32_t failures, successes; /* in a row */
};

enum keeper_probe_event { KEEPER_PROBE_TIME, KEEPER_PROBE_SUCCESS, KEEPER_PROBE_FAILURE, KEEPER_PROBE_NOT_RUN };

/* started: when its container started (may be long ago, or slightly ahead). seed: a hash of the instance. */
void keeper_probe_begin(struct keeper_probe *p, enum keeper_probe_kind kind, const struct keeper_probe_rules *rules, int64_t started, uint64_t seed,
                        int64_t now);

struct keeper_probe_step {
  bool try_now; /* start an attempt; its result is the next event */
  bool changed; /* the opinion has changed */
  bool counted; /* the failure counts towards failure_threshold */
};
/* Ignores TIME before next_at, and results while no attempt is running. */
struct keeper_probe_step keeper_probe_step(struct keeper_probe *p, enum keeper_probe_event event, int64_t now);

#endif
