/* Computes the next step of one service: the action for each of its instances, and the rollout's state.
 *
 * A pure function of the service, its rollout so far, its instances and the time. Call it whenever one of them changes and at the returned time. A
 * second call without a change returns no actions.
 *
 *   state         leaves it when                                             for
 *   PROGRESSING   all wanted are available, nothing else is un-STOPped       COMPLETE
 *                 the release command or an awaited job has failed: as below
 *                 failed, and there is a stable revision to return to        ROLLING_BACK
 *                 failed, without                                            FAILED
 *   FAILED        all wanted are available after all                         COMPLETE
 *   ROLLING_BACK  all of the stable revision are available, nothing else     ROLLED_BACK
 *   any           the service wants another revision or generation           PROGRESSING
 * A change of the count alone leaves COMPLETE and ROLLED_BACK as they are.
 *
 * Invariants, while replicas are above 0 and the strategy is rolling (n = wanted count):
 *   - surge: at most n + max_surge instances are not STOPped; nothing is created beyond it. Stop-first: at most n exist at all;
 *   - budget: an available instance is terminated only while n - max_unavailable others are available (stop-first: n - max(1, max_unavailable)),
 *     and at least one where max_surge allows a replacement. An unavailable instance is terminated only while enough others run to cover the new
 *     ones that are not available yet;
 *   - an instance only moves forward: RUN → DRAIN → STOP → deleted.
 * Until the jobs that a new revision waits for and its release command have succeeded, the stable revision is the one to run.
 *
 * A rollout that stops first keeps its old instances until their nodes have the new images (common/spec/rollout/image_wait.h). If it fails meanwhile,
 * it is rolled back even without auto_rollback, so that the old instances stay. If only the stable revision has instances, it is ROLLED_BACK at once,
 * whether or not they are available.
 *
 * It also spares the instances of the stable revision whose successors could not start (successor.h), except those that are leaving or surplus. If
 * it fails meanwhile and no other revision has instances, it is ROLLED_BACK in the same way. If it is FAILED instead, it still spares them.
 *
 * A canary runs beside the stable revision, which keeps all its replicas: canary_weight percent of as many, at least one. The rollout stays
 * PROGRESSING, without a time limit while the canary is available, until the revision is promoted.
 *
 * Blue-green: the new revision is started completely beside the stable one, without requests. Once it is complete, it gets all of them at once, and
 * the old one stays without requests for keep_ms: a return to it needs no start.
 *
 * The instances of a revision with `identity` are replaced by the rules of member_rollout.h instead.
 *
 * A lost instance is not counted as running. It is stopped once another one is available for it, so that a node that returns before that keeps it;
 * one that was not ready, or is fenced, once another one is placed.
 * Available: RUN, on a node that is not suspected, and ready for min_ready of its own revision; or completed. In a new revision,
 * a sidecar failure restarts min_ready.
 * Times: Unix ms; durations ms. Threads: none. */
#ifndef ORCA_SCHEDULER_ROLLOUT_H
#define ORCA_SCHEDULER_ROLLOUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/spec/members.h"
#include "proto/model.pb-c.h"
#include "common/spec/rollout/policy.h"

#define ROLLOUT_TEXT 320
#define ROLLOUT_WHY_LOST "rescheduled because its node is unreachable"
#define ROLLOUT_NEVER INT64_MAX
#define ROLLOUT_CRASHES 5u  /* restarts after which an instance that was never available fails the rollout */
#define ROLLOUT_FAILURES 3u /* the same when its container cannot be created */

/* The release command of the new revision. */
enum rollout_release {
  ROLLOUT_RELEASE_DONE,    /* it has succeeded, or there is none */
  ROLLOUT_RELEASE_RUNNING, /* or is still to run */
  ROLLOUT_RELEASE_FAILED
};

enum rollout_action { ROLLOUT_KEEP, ROLLOUT_DRAIN, ROLLOUT_STOP, ROLLOUT_DELETE };

struct rollout_instance {
  uint64_t number, revision, generation;
  Model__Desired desired;
  int64_t desired_since_ms;
  bool placed;      /* it has a node */
  bool node_exists; /* and the node is registered */
  bool reported;    /* its agent has reported a status */
  bool running, ready, drained, cannot_start;
  bool ended, backing_off; /* its container has ended: for good, or until its next start */
  bool completed;          /* then it is `ready`, too, and may be without a node */
  bool leaves_node;        /* used by the caller alone: a completed one gives up its node */
  bool lost;               /* its node is gone, and it may run elsewhere */
  bool suspected;          /* its node has stopped responding, and may be lost in a moment */
  bool fenced;             /* lost, and its agent has ended it (on_partition = "stop") */
  int64_t started_ms;      /* of its running container */
  int64_t lost_from_ms;    /* it will be lost then; 0: no */
  int64_t look_again_ms;   /* used by the caller alone: when to describe it again */
  const char *evicted;     /* why it ends whatever the budget says: its volume is being replaced. A literal; NULL: it does not */
  const char *leaving_why; /* a literal; NULL: its node is being drained */
  bool leaving;            /* its node is being drained, and it may run elsewhere: replaced like one of an old revision */
  bool held;               /* waits for a missing secret: the rollout does not time out until the secret is set */
  bool cannot_restart;     /* its node could not start it again, so it must not stop before its successor is available */
  bool can_prefetch;       /* its node can get images in advance */
  const char *blocker;     /* why its successor could not start; borrowed; NULL: it may */
  const char *surplus_why; /* a literal if its replacement has just become unnecessary; else NULL */
  const char *drain_why;   /* why it was told to drain; borrowed; may be NULL */
  uint32_t restarts;
  uint32_t excused_restarts; /* so many were while what it may need was starting: it fails only by a later run */
  int64_t ready_since_ms;    /* of the present readiness; when ready */
  int64_t first_ready_ms;    /* 0: was never ready */
  bool was_available;        /* was available at some time: later crashes do not fail the rollout */
  uint64_t min_ready_ms;     /* of its own revision */
  uint64_t drain_limit_ms;
  const char *detail;  /* the last known error; borrowed; may be NULL */
  const char *sidecar; /* name of the sidecar that `detail` describes; borrowed; NULL for the main container */
  uint32_t replica;    /* see replica_numbers.h; 0: none */
  /* Of a member. */
  uint32_t member;          /* 0: it is none */
  const char *node;         /* borrowed; for messages */
  bool away;                /* its node does not answer, or its Docker: what it has reported may not hold */
  bool awaits_volume;       /* an operation is about to stop it */
  bool goes_last;           /* it has the role with its service's name */
  int64_t unready_since_ms; /* when it stopped being ready; 0: it is, or was not seen to be */
  /* Output. */
  enum rollout_action action;
  const char *why; /* reason for the action: a literal, drain_why, or the output's termination_reason */
  bool aside;      /* used by rollout.c alone: not of the revision that is looked at */
  bool spared;     /* used by rollout.c and member_rollout.c alone: it is not replaced, because of its blocker */
};

/* Whether its container runs, or its agent will start it. */
static inline bool rollout_may_serve(const struct rollout_instance *instance) {
  return instance->placed && !instance->ended && !instance->completed;
}

struct rollout_input {
  bool exists; /* the service exists; false: every instance is terminated */
  uint64_t revision, generation;
  uint32_t replicas;
  bool stopped;
  uint32_t loading_member;           /* runs for a restore, even if the service is stopped; 0: none */
  bool revision_known, stable_known; /* their records are there */
  struct rollout_policy policy, stable_policy;
  const char *waiting;        /* "waiting for shop/db"; NULL when every dependency is ready; borrowed */
  bool waits_for_held;        /* it waits for its first build or a volume, or that dependency is held */
  bool dependency_coming;     /* it is on its way, within its own time limits */
  bool dependency_failed;     /* it is a job that has failed: `waiting` says how */
  bool waits_for_job;         /* a job of depends_on has not succeeded yet */
  uint32_t canary_weight;     /* percent of the requests that the new revision gets until it is promoted; 0: it replaces the old one at once */
  bool promoted;              /* the new revision replaces the old one like a rolling update, whatever its strategy */
  const char *withdrawn;      /* why its analysis has withdrawn the canary; NULL: it has not; borrowed */
  bool lacks_images;          /* the nodes of the old instances are not known to have the new revision's images */
  const char *pull_error;     /* why they cannot get them; NULL: not known; borrowed */
  const char *missing_secret; /* the message about a secret that prolongs the wait for images; NULL: none; borrowed */
  enum rollout_release release;
  const char *release_reason; /* why it waits or has failed; borrowed; may be NULL */
  bool release_placed;        /* it has a node, or waits for an earlier one that has: their own time limit applies */
  int64_t release_since_ms;   /* since when it could start; 0: since the rollout started */
  int64_t watched_from_ms;    /* since when this scheduler is synced: deadlines do not run while no scheduler works */
};

/* The contents of the Rollout record, read and then updated. All zero: there is no record yet. */
struct rollout {
  Model__RolloutState state;
  uint64_t revision, generation, stable_revision, stable_generation;
  int64_t started_ms, progress_ms;
  bool held, awaits_dependency; /* with either, the timeout does not run */
  uint32_t canary_weight;       /* 0: the new revision is no canary */
  bool canary_ready;            /* all its instances are available */
  uint64_t idle_revision;       /* blue-green: its instances get no requests; 0: none */
  int64_t kept_until_ms;        /* when they end; 0: they are the new ones, and being started */
  char reason[ROLLOUT_TEXT], phase[ROLLOUT_TEXT], member_wait[ROLLOUT_TEXT];
};

enum rollout_event {
  ROLLOUT_STARTED,
  ROLLOUT_COMPLETED,
  ROLLOUT_FAILED_EVENT,
  ROLLOUT_ROLLBACK_STARTED,
  ROLLOUT_ROLLBACK_DONE,
  ROLLOUT_CANARY_READY
};
#define ROLLOUT_EVENTS 4

struct rollout_output {
  uint32_t create; /* new instances of create_revision */
  uint64_t create_revision, create_generation;
  uint8_t members[MEMBERS_MAX]; /* of these instances; 0: they are no members */
  bool changed;                 /* the caller must store the rollout */
  int64_t next_ms;              /* call again at this time; ROLLOUT_NEVER: only after a change */
  enum rollout_event events[ROLLOUT_EVENTS];
  size_t event_count;
  char termination_reason[ROLLOUT_TEXT]; /* why instances of other revisions are terminated */
};

/* list is sorted by number; the function fills in each entry's action and why. rollout is read and updated. */
void rollout_step(const struct rollout_input *in, struct rollout *rollout, struct rollout_instance *list, size_t count, int64_t now_ms,
                  struct rollout_output *out);

/* Starts to terminate an instance: deletes one without a node, stops one that does not run, drains one that does. */
void rollout_terminate(struct rollout_instance *instance, const char *why);

/* Returns whether the instance is available at now_ms, as defined above. */
bool rollout_available(const struct rollout_instance *instance, int64_t now_ms);

#endif
