/* Computes the next step of one job: which runs start, end, are retried or deleted, and when to call it again.
 *
 * A pure function of the job, its state and runs, its instances and two clocks. A second call without a change returns no changes. The caller stores
 * the result in one transaction, which consumes a tick and creates its run together: after a crash no tick is run twice and none is lost.
 *
 *   run         leaves it when                                                     for
 *   PENDING     its instance runs                                                  RUNNING
 *   both        its instance ended with exit code 0                                SUCCEEDED
 *               a job that it waits for has failed                                 FAILED
 *               the attempt was interrupted, and `reschedule` is off               FAILED
 *               its node is gone, or has stopped it                                PENDING, with reschedules left; else as below
 *               the attempt failed (exit code, cannot be made)                     PENDING, with attempts left; else FAILED
 *               the attempt was too long                                           PENDING, with attempts left; else TIMED_OUT
 *               the job is stopped, or removed, or another run replaces it         STOPPED
 * A run that waits for a retry has no instance. An instance is stopped when its run has ended or has a newer instance.
 *
 * Unreachable nodes. The attempt may complete there, so it is lost after JOB_NODE_LOST_MS only if another node can run the next one. Otherwise the
 * run waits for the node's report: without a limit if it has attempts left, else for JOB_RESULT_WAIT_MS. The result of an ended run never changes.
 *
 * Ticks. state.next_tick_ms is the next scheduled time. Once it has passed, one run is created (or skipped), and the next tick is the first one after
 * now: one run replaces all missed ticks. Ticks follow the wall clock. They are never earlier than the last one, unless the clock was set back by
 * more than JOB_CLOCK_BACK: then it had been wrong, and the schedule restarts from the current time. A new revision, a new job and a resumed job
 * start with the first tick after the change.
 *
 * One at a time (forbid, replace): no instance is created or placed while another one of the job may still run. An instance on an unreachable node
 * counts as running until it is lost. Requested runs wait; ticks are skipped. At most JOB_LIVE_MAX runs are active at once in any
 * case. Of consecutive skipped ticks only the first creates an event. The history keeps as many skipped runs as other ended runs, so that neither
 * displaces the other. A time that lies further ahead than possible comes from a wrong clock and counts as passed.
 *
 * Times: Unix ms. wall: the wall
 * clock, for schedules; now: the scheduler's clock, which does not jump, for runs. Threads: none. */
#ifndef ORCA_SCHEDULER_JOB_CORE_H
#define ORCA_SCHEDULER_JOB_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/cron/cron.h"
#include "proto/model.pb-c.h"

#define JOB_TEXT 320
#define JOB_STATES 7u /* of model.RunState */
#define JOB_NEVER INT64_MAX
#define JOB_CLOCK_BACK (INT64_C(3) * 3600 * 1000)
#define JOB_CANNOT_START 3u /* failures to create a container that end an attempt */
#define JOB_RETRY_MS 1000   /* doubled with each attempt */
#define JOB_RETRY_MAX_MS 300000
#define JOB_LAST_LINES_MS 3000    /* how long an ended instance is kept until its last log lines arrive, or a requested run's for a late reader */
#define JOB_UNSEEN_MS 5000        /* how long an instance that was stopped before its agent reported it may still start */
#define JOB_NODE_LOST_MS 30000    /* how long an agent may be unreachable (an upgrade, a network failure) before the attempt fails */
#define JOB_RESULT_WAIT_MS 300000 /* JOB_NODE_LOST_MS for a run's last attempt: the node may return with its result */
#define JOB_RESCHEDULES 3u        /* of a run: it may be what kills the nodes */
#define JOB_LIVE_MAX 100u         /* runs at once, with overlap = allow; beyond it ticks are skipped */
#define JOB_FORGET_MAX 100u       /* deleted runs per step: the size of a transaction is limited */
#define JOB_NEW_RUNS 8u           /* new runs per step */

struct job_rules {
  bool scheduled;
  struct cron cron;
  cron_offset_fn *offset; /* NULL: UTC */
  void *offset_arg;
  const char *error; /* why the schedule cannot be used; NULL: it can; borrowed */
  Model__Overlap overlap;
  uint32_t retries, history;
  bool reschedule;     /* an interrupted attempt is repeated */
  uint64_t timeout_ms; /* 0: none */
};

struct job_input {
  bool exists, suspended, task;
  uint64_t revision, requested;
  uint64_t generation;    /* of a release command: the service's; 0: none */
  int64_t created_ms;     /* of the job */
  int64_t changed_ms;     /* of the job or its revision, the later: no tick before it counts */
  bool revision_known;    /* its record is there */
  uint64_t last_instance; /* the highest instance number in use, also by an earlier service of this name */
  struct job_rules rules;
};

/* The contents of the JobState record, read and then updated. All zero: there is no record yet. */
struct job_state {
  uint64_t handled, first_number, next_number, next_instance,
      revision; /* first_number: the first run of this job; earlier ones belong to a deleted job of this name */
  int64_t last_tick_ms, next_tick_ms, created_ms, last_success_ms;
  uint64_t succeeded_revision; /* the highest of which a run has succeeded */
  bool has_started;            /* a container of one of its runs was started */
  uint64_t ended[JOB_STATES];  /* runs that have ended so far, by their state */
  char error[JOB_TEXT];
};

struct job_instance {
  uint64_t number;
  bool placed, stopped;   /* has a node; its record says STOP */
  bool lost;              /* its node was removed, or (set here) has been unreachable for too long */
  int64_t unreachable_ms; /* since when its node is unreachable; 0: it is reachable */
  bool stranded;          /* its node is unreachable, and no other node could run another attempt now */
  uint64_t outage_ms;     /* duration of its node's last outage since its placement, which does not count toward the timeout */
  bool node_exists, reported;
  bool never_reported; /* its agent has never reported a status */
  bool running, ended, cannot_start;
  bool interrupted;              /* it has ended only because Docker or the machine stopped it */
  const char *dependency_failed; /* why it will never get a node; NULL: it may; borrowed */
  bool exit_unknown;             /* its container disappeared before its agent saw the exit code */
  bool end_reported;             /* its agent has reported how it ended, with its last log lines */
  int32_t exit_code;
  uint32_t tries;
  int64_t since_ms; /* desired_since_ms: it was placed, or stopped */
  int64_t started_ms;
  const char *detail; /* borrowed; may be NULL */
  /* Output. */
  bool stop, drop; /* drop: delete its record */
  bool on_hold;    /* do not place it yet */
  const char *why; /* borrowed literal */
};

struct job_run {
  uint64_t number, revision, instance; /* instance 0: none at present */
  Model__RunState state;
  int64_t scheduled_ms, started_ms, ended_ms, next_try_ms;
  uint32_t attempts, rescheduled; /* the latter are among the former, and have used up no retry */
  int32_t exit_code;
  uint64_t generation; /* of the service, when it was requested; 0: a job's */
  uint64_t request;    /* which of the job's; 0: a tick */
  bool exit_known;     /* exit_code is of the present attempt */
  bool revision_gone;  /* its revision was deleted */
  char reason[JOB_TEXT];
  /* Output. */
  bool changed, forget, create; /* create: create the instance `instance` */
};

enum job_event_kind { JOB_STARTED, JOB_SUCCEEDED, JOB_FAILED, JOB_SKIPPED, JOB_TIMED_OUT, JOB_RETRIED, JOB_STOPPED };
struct job_event {
  enum job_event_kind kind;
  uint64_t run;
};
#define JOB_EVENTS 64u

struct job_output {
  bool state_changed;
  bool forget;          /* the job and all its runs are deleted: delete the state too */
  bool more;            /* the step was cut off: call again after this one is stored */
  int64_t next_ms;      /* call again when `now` reaches this time; JOB_NEVER */
  int64_t next_wall_ms; /* call again when `wall` reaches this time */
  struct job_event events[JOB_EVENTS];
  size_t event_count;
};

/* runs and instances are sorted by number. runs must have room for JOB_NEW_RUNS more entries; *run_count includes the new ones afterwards. */
void job_step(const struct job_input *in, struct job_state *state, struct job_run *runs, size_t *run_count, struct job_instance *instances,
              size_t instance_count, int64_t now_ms, int64_t wall_ms, struct job_output *out);

bool job_run_is_over(Model__RunState state);

#endif
