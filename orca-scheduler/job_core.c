#include "orca-scheduler/job_core.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/text_elide.h"
#include "common/spec/job_outcome.h"

#define WAS_INTERRUPTED "an earlier attempt was interrupted: check that it left no half-finished work"
#define AWAITS_NODE "its node cannot be reached: waiting for the result, because the run may have completed"

struct step {
  const struct job_input *in;
  struct job_state *state;
  struct job_run *runs;
  size_t count;
  struct job_instance *instances;
  size_t instance_count;
  int64_t now, wall;
  struct job_output *out;
};

bool job_run_is_over(Model__RunState state) {
  return state != MODEL__RUN_STATE__RUN_PENDING && state != MODEL__RUN_STATE__RUN_RUNNING;
}

static int64_t add_delay(int64_t from, uint64_t ms) {
  return ms > (uint64_t)(INT64_MAX / 2) || from > INT64_MAX / 2 ? INT64_MAX : from + (int64_t)ms;
}

static void wake_at(struct step *s, int64_t at) {
  if (at > s->now && at < s->out->next_ms)
    s->out->next_ms = at;
}

/* Returns whether `at` lies ahead, but by no more than `most`: a later time comes from a wrong clock. */
static bool is_ahead(const struct step *s, int64_t at, int64_t most) {
  return at > s->now && at - s->now <= most;
}

static void record_event(struct step *s, enum job_event_kind kind, uint64_t run) {
  if (s->out->event_count < JOB_EVENTS)
    s->out->events[s->out->event_count++] = (struct job_event){kind, run};
}

static void set_reason(struct job_run *run, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void set_reason(struct job_run *run, const char *fmt, ...) {
  char text[JOB_TEXT];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(text, sizeof text, fmt, ap);
  va_end(ap);
  if (strcmp(text, run->reason) == 0)
    return;
  memcpy(run->reason, text, sizeof text);
  run->changed = true;
}

static struct job_instance *instance_of(const struct step *s, const struct job_run *run) {
  for (size_t i = 0; run->instance && i < s->instance_count; i++)
    if (s->instances[i].number == run->instance)
      return &s->instances[i];
  return NULL;
}

static const struct job_run *run_of(const struct step *s, const struct job_instance *i) {
  for (size_t k = 0; k < s->count; k++)
    if (s->runs[k].instance == i->number)
      return &s->runs[k];
  return NULL;
}

/* Returns whether the agent may have started it, or may still do so, without having reported it yet. */
static bool may_still_start(const struct step *s, const struct job_instance *i) {
  return i->never_reported && (i->unreachable_ms || is_ahead(s, add_delay(i->since_ms, JOB_UNSEEN_MS), JOB_UNSEEN_MS));
}

static bool may_run(const struct step *s, const struct job_instance *i) {
  if (i->ended || i->lost || i->drop)
    return false;
  return i->stopped ? i->placed && (i->reported || may_still_start(s, i)) : true;
}

static bool one_at_a_time(const struct step *s) {
  return s->in->rules.overlap != MODEL__OVERLAP__OVERLAP_ALLOW;
}

/* ---- runs ---- */

static void set_ended(struct step *s, struct job_run *run, Model__RunState state) {
  run->state = state;
  run->ended_ms = s->now;
  s->state->ended[state]++;
  if (state == MODEL__RUN_STATE__RUN_SUCCEEDED)
    s->state->last_success_ms = s->now;
  s->out->state_changed = true;
}

static void end_run(struct step *s, struct job_run *run, Model__RunState state, enum job_event_kind event) {
  set_ended(s, run, state);
  run->next_try_ms = 0;
  run->changed = true;
  record_event(s, event, run->number);
}

static bool has_retries_left(const struct step *s, const struct job_run *run) {
  return run->attempts <= s->in->rules.retries + run->rescheduled;
}

/* Ends an attempt: retries the run, or ends it when no attempts are left. The caller has set the run's reason. */
static void attempt_failed(struct step *s, struct job_run *run, bool timed_out) {
  if (!has_retries_left(s, run)) {
    end_run(s, run, timed_out ? MODEL__RUN_STATE__RUN_TIMED_OUT : MODEL__RUN_STATE__RUN_FAILED, timed_out ? JOB_TIMED_OUT : JOB_FAILED);
    return;
  }
  uint64_t delay = JOB_RETRY_MAX_MS;
  if (run->attempts < 20 && (uint64_t)JOB_RETRY_MS << (run->attempts - (run->attempts > 0)) < delay)
    delay = (uint64_t)JOB_RETRY_MS << (run->attempts - (run->attempts > 0));
  run->state = MODEL__RUN_STATE__RUN_PENDING;
  run->instance = 0;
  run->next_try_ms = add_delay(s->now, delay);
  run->changed = true;
  record_event(s, JOB_RETRIED, run->number);
}

static bool may_reschedule(const struct step *s, const struct job_run *run) {
  return s->in->rules.reschedule && run->rescheduled < JOB_RESCHEDULES;
}

/* `retries` alone never repeats an interrupted attempt, because the next one may skip its half-finished work. */
static bool may_repeat_interrupted(const struct step *s, const struct job_run *run) {
  return may_reschedule(s, run) || (s->in->rules.reschedule && has_retries_left(s, run));
}

/* Ends an attempt that has no result of its program. The caller has set the run's reason. */
static void attempt_interrupted(struct step *s, struct job_run *run) {
  if (!may_repeat_interrupted(s, run)) {
    end_run(s, run, MODEL__RUN_STATE__RUN_FAILED, JOB_FAILED);
    return;
  }

  run->rescheduled += may_reschedule(s, run);
  attempt_failed(s, run, false);
}

/* Somebody has deleted the attempt's container or record, so only a run with retries left is repeated. */
static void attempt_vanished(struct step *s, struct job_run *run) {
  if (has_retries_left(s, run))
    attempt_interrupted(s, run);
  else
    end_run(s, run, MODEL__RUN_STATE__RUN_FAILED, JOB_FAILED);
}

/* When an instance on an unreachable node counts as lost. */
static int64_t lost_at(const struct step *s, const struct job_instance *i) {
  const struct job_run *run = run_of(s, i);
  int64_t earliest = add_delay(i->unreachable_ms, JOB_NODE_LOST_MS);
  if (!run || job_run_is_over(run->state))
    return earliest;

  if (!may_repeat_interrupted(s, run))
    return add_delay(i->unreachable_ms, JOB_RESULT_WAIT_MS);
  return i->stranded ? JOB_NEVER : earliest;
}

static int64_t timeout_at(const struct step *s, const struct job_instance *i) {
  if (!i->placed || !s->in->rules.timeout_ms || i->unreachable_ms)
    return JOB_NEVER;
  return add_delay(add_delay(i->since_ms, s->in->rules.timeout_ms), i->outage_ms);
}

static void await_node(struct step *s, struct job_run *run, const struct job_instance *i) {
  int64_t overdue_at = add_delay(i->unreachable_ms, JOB_NODE_LOST_MS);
  if (overdue_at <= s->now)
    set_reason(run, AWAITS_NODE);
  wake_at(s, overdue_at);
}

static void update_run(struct step *s, struct job_run *run) {
  const struct job_instance *i = instance_of(s, run);
  if (run->revision_gone && s->in->exists && !(i && i->placed)) {
    set_reason(run, "revision %" PRIu64 " no longer exists", run->revision);
    end_run(s, run, MODEL__RUN_STATE__RUN_FAILED, JOB_FAILED);
    return;
  }
  if (!i) {
    if (run->instance) { /* its record was deleted */
      set_reason(run, "instance %" PRIu64 " no longer exists", run->instance);
      attempt_vanished(s, run);
    }
    return;
  }
  if (i->dependency_failed) {
    set_reason(run, "%s", i->dependency_failed);
    end_run(s, run, MODEL__RUN_STATE__RUN_FAILED, JOB_FAILED);
  } else if (i->ended && !i->interrupted) {
    if (run->state != MODEL__RUN_STATE__RUN_RUNNING) /* it ended before a RUNNING status arrived */
      record_event(s, JOB_STARTED, run->number);
    run->exit_code = i->exit_code;
    run->exit_known = true;
    if (i->started_ms && !run->started_ms)
      run->started_ms = i->started_ms;
    run->changed = true;
    if (i->exit_code == 0) {
      set_reason(run, "%s", run->rescheduled ? WAS_INTERRUPTED : "");
      end_run(s, run, MODEL__RUN_STATE__RUN_SUCCEEDED, JOB_SUCCEEDED);
      return;
    }
    if (i->exit_unknown) {
      set_reason(run, "the container no longer exists: " JOB_MAY_HAVE_COMPLETED);
      attempt_vanished(s, run);
      return;
    }
    if (i->detail && *i->detail)
      set_reason(run, "%s", i->detail);
    else
      set_reason(run, "exit code %" PRId32, i->exit_code);
    attempt_failed(s, run, false);
  } else if (i->lost || i->ended) {
    const char *cause = i->ended ? "its node rebooted, Docker restarted or its container was stopped" : "its node cannot be reached";
    set_reason(run, "%s: " JOB_MAY_HAVE_COMPLETED, cause);
    attempt_interrupted(s, run);
  } else if (i->cannot_start && i->tries >= JOB_CANNOT_START) {
    set_reason(run, "cannot be started: %s", i->detail ? i->detail : "");
    attempt_failed(s, run, false);
  } else if (timeout_at(s, i) <= s->now) {
    set_reason(run, "timed out after %" PRIu64 " s", s->in->rules.timeout_ms / 1000);
    attempt_failed(s, run, true);
  } else {
    if (i->running && run->state != MODEL__RUN_STATE__RUN_RUNNING) {
      run->state = MODEL__RUN_STATE__RUN_RUNNING;
      run->changed = true;
      if (!run->started_ms)
        run->started_ms = i->started_ms ? i->started_ms : s->now;
      set_reason(run, "%s", "");
      record_event(s, JOB_STARTED, run->number);
    }

    if (i->unreachable_ms)
      await_node(s, run, i);
    else if (run->state == MODEL__RUN_STATE__RUN_PENDING && i->detail)
      set_reason(run, "%s", i->detail);
    else
      set_reason(run, "%s", "");
    wake_at(s, timeout_at(s, i));
  }
}

static void stop_all(struct step *s, uint64_t before, const char *why) {
  for (size_t k = 0; k < s->count; k++) {
    struct job_run *run = &s->runs[k];
    if (job_run_is_over(run->state) || run->number >= before)
      continue;
    set_reason(run, "%s", why);
    end_run(s, run, MODEL__RUN_STATE__RUN_STOPPED, JOB_STOPPED);
  }
}

static const struct job_run *newest_active_run(const struct step *s) {
  for (size_t k = s->count; k-- > 0;)
    if (!job_run_is_over(s->runs[k].state))
      return &s->runs[k];
  return NULL;
}

/* ---- new runs ---- */

static struct job_run *new_run(struct step *s, int64_t scheduled_ms, size_t *room) {
  struct job_run *run = &s->runs[s->count++];
  (*room)--;
  if (!s->state->next_number)
    s->state->next_number = 1;
  *run = (struct job_run){
      .number = s->state->next_number++, .revision = s->in->revision, .generation = s->in->generation, .scheduled_ms = scheduled_ms, .changed = true};
  s->out->state_changed = true;
  return run;
}

static size_t active_run_count(const struct step *s) {
  size_t count = 0;
  for (size_t k = 0; k < s->count; k++)
    count += !job_run_is_over(s->runs[k].state);
  return count;
}

static void skip_tick(struct step *s, struct job_run *run, bool again, const char *fmt, ...) __attribute__((format(printf, 4, 5)));
static void skip_tick(struct step *s, struct job_run *run, bool again, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(run->reason, sizeof run->reason, fmt, ap);
  va_end(ap);
  set_ended(s, run, MODEL__RUN_STATE__RUN_SKIPPED);
  if (!again)
    record_event(s, JOB_SKIPPED, run->number);
}

static void begin_run(struct step *s, int64_t scheduled_ms, uint64_t request, size_t *room) {
  const struct job_run *other = newest_active_run(s);
  uint64_t running = other ? other->number : 0;
  size_t before = s->count, going_on = active_run_count(s);
  struct job_run *run = new_run(s, scheduled_ms, room);
  run->request = request;
  bool again = before && s->runs[before - 1].state == MODEL__RUN_STATE__RUN_SKIPPED;
  if (!request && going_on >= JOB_LIVE_MAX) {
    skip_tick(s, run, again, "%zu runs were still active", going_on);
    return;
  }
  if (!running || s->in->rules.overlap == MODEL__OVERLAP__OVERLAP_ALLOW)
    return;
  if (s->in->rules.overlap == MODEL__OVERLAP__OVERLAP_REPLACE) {
    char why[JOB_TEXT];
    snprintf(why, sizeof why, "replaced by run %" PRIu64, run->number);
    stop_all(s, run->number, why);
  } else if (request) {
    set_reason(run, "waiting for run %" PRIu64 " to finish", running);
  } else {
    skip_tick(s, run, again, "run %" PRIu64 " was still active", running);
  }
}

/* The first tick after `from` (ms); 0 when there is none. */
static int64_t tick_after(const struct step *s, int64_t from) {
  int64_t next, seconds = from / 1000 - (from % 1000 < 0);
  if (!s->in->rules.scheduled || s->in->rules.error || !cron_next(&s->in->rules.cron, seconds, s->in->rules.offset, s->in->rules.offset_arg, &next))
    return 0;
  return next * 1000;
}

static void set_tick(struct step *s, int64_t last, int64_t next) {
  if (s->state->last_tick_ms == last && s->state->next_tick_ms == next)
    return;
  s->state->last_tick_ms = last;
  s->state->next_tick_ms = next;
  s->out->state_changed = true;
}

static bool is_far_ahead(const struct step *s, int64_t at) {
  return at > s->wall && at - s->wall > JOB_CLOCK_BACK;
}

static bool clock_was_wrong(const struct step *s) {
  const struct job_state *state = s->state;
  if (is_far_ahead(s, state->last_tick_ms))
    return true;
  /* No tick has run by the wrong clock, but the next one was computed from it, after the job was created or changed. */
  return is_far_ahead(s, s->in->changed_ms) && state->next_tick_ms > s->wall &&
         state->next_tick_ms != tick_after(s, state->last_tick_ms > s->wall ? state->last_tick_ms : s->wall);
}

static void begin_schedule(struct step *s) {
  struct job_state *state = s->state;
  int64_t changed = s->in->changed_ms < s->wall ? s->in->changed_ms : s->wall;
  int64_t last = is_far_ahead(s, state->last_tick_ms) ? s->wall : state->last_tick_ms;
  set_tick(s, last, tick_after(s, last > changed ? last : changed));
}

static void set_error(struct step *s, const char *error) {
  if (strcmp(s->state->error, error) == 0)
    return;
  text_format_elided(s->state->error, sizeof s->state->error, "%s", error);
  s->out->state_changed = true;
}

static void start_due_run(struct step *s, size_t *room) {
  struct job_state *state = s->state;
  set_error(s, s->in->rules.scheduled && s->in->rules.error ? s->in->rules.error : "");
  if (s->in->suspended || !s->in->rules.scheduled || s->in->rules.error) {
    set_tick(s, state->last_tick_ms, 0);
    return;
  }
  if (!state->next_tick_ms || clock_was_wrong(s))
    begin_schedule(s);
  if (state->next_tick_ms && state->next_tick_ms <= s->wall) {
    if (!*room) {
      s->out->more = true;
      return;
    }
    int64_t due = state->next_tick_ms, next = tick_after(s, s->wall);
    set_tick(s, s->wall > due ? s->wall - s->wall % 1000 : due, next);
    begin_run(s, due, 0, room);
  }
  if (state->next_tick_ms)
    s->out->next_wall_ms = state->next_tick_ms;
}

/* ---- the job as a whole ---- */

/* Resets the state when it belongs to a deleted job of this name, and the schedule when the revision has changed. */
static void reset_if_replaced(struct step *s) {
  struct job_state *state = s->state;
  if (state->created_ms != s->in->created_ms) {
    stop_all(s, UINT64_MAX, "the job was removed");
    state->created_ms = s->in->created_ms;
    state->handled = 0;
    state->first_number = state->next_number;
    state->last_tick_ms = state->next_tick_ms = state->last_success_ms = 0;
    state->succeeded_revision = 0;
    state->has_started = false;
    memset(state->ended, 0, sizeof state->ended);
    state->revision = s->in->revision;
    s->out->state_changed = true;
  } else if (state->revision != s->in->revision) {
    state->revision = s->in->revision;
    state->next_tick_ms = 0;
    s->out->state_changed = true;
  }
}

/* Keeps what dependents wait for, beyond the history of runs. */
static void note_achievements(struct step *s) {
  struct job_state *state = s->state;
  for (size_t k = 0; k < s->count; k++) {
    const struct job_run *run = &s->runs[k];
    bool succeeded = run->state == MODEL__RUN_STATE__RUN_SUCCEEDED && run->revision > state->succeeded_revision;
    bool started = (run->started_ms || run->exit_known) && !state->has_started;
    if (run->number < state->first_number || !(succeeded || started))
      continue;
    if (succeeded)
      state->succeeded_revision = run->revision;
    state->has_started = s->out->state_changed = true;
  }
}

static void start_requested_runs(struct step *s, size_t *room) {
  struct job_state *state = s->state;
  if (s->in->suspended && state->handled < s->in->requested) {
    state->handled = s->in->requested;
    s->out->state_changed = true;
  }
  for (; state->handled < s->in->requested; state->handled++) {
    if (!*room) {
      s->out->more = true;
      return;
    }
    begin_run(s, 0, state->handled + 1, room);
    s->out->state_changed = true;
  }
}

/* Creates instances for the runs that have none and may start now. */
static void assign_instances(struct step *s) {
  bool busy = false;
  for (size_t i = 0; i < s->instance_count; i++)
    busy |= may_run(s, &s->instances[i]);
  for (size_t k = 0; k < s->count; k++) {
    struct job_run *run = &s->runs[k];
    if (job_run_is_over(run->state))
      continue;
    if (!run->instance && is_ahead(s, run->next_try_ms, JOB_RETRY_MAX_MS)) {
      wake_at(s, run->next_try_ms);
    } else if (!run->instance && !(busy && one_at_a_time(s))) {
      if (!s->state->next_instance)
        s->state->next_instance = 1;
      if (s->instance_count && s->instances[s->instance_count - 1].number >= s->state->next_instance)
        s->state->next_instance = s->instances[s->instance_count - 1].number + 1;
      if (s->in->last_instance >= s->state->next_instance)
        s->state->next_instance = s->in->last_instance + 1;
      run->instance = s->state->next_instance++;
      run->attempts++;
      run->exit_known = false;
      run->next_try_ms = 0;
      run->create = run->changed = s->out->state_changed = true;
    }
    if (one_at_a_time(s)) /* later runs wait for this one */
      busy = true;
  }
}

/* `orcactl run` and `orcactl job run` follow the output. They may connect, or reconnect after an outage, just after the run has ended. */
static bool may_have_reader(const struct step *s, const struct job_run *run) {
  if (s->in->task)
    return true;

  bool is_active_job = s->in->exists && !s->in->suspended && !s->in->generation; /* not a release command */
  return is_active_job && run && run->request && run->number >= s->state->first_number;
}

static void terminate_instances(struct step *s) {
  for (size_t k = 0; k < s->instance_count; k++) {
    struct job_instance *i = &s->instances[k];
    const struct job_run *of = run_of(s, i);
    if (of && !job_run_is_over(of->state))
      continue;
    int64_t kept_until = of ? add_delay(of->ended_ms, JOB_LAST_LINES_MS) : 0;
    if (i->stopped || !i->placed) {
      i->drop = !i->placed || !i->node_exists || (!i->reported && !may_still_start(s, i));
      if (!i->drop && !i->reported)
        wake_at(s, add_delay(i->since_ms, JOB_UNSEEN_MS));
    } else if (i->ended && (!i->end_reported || may_have_reader(s, of)) && is_ahead(s, kept_until, JOB_LAST_LINES_MS)) {
      wake_at(s, kept_until);
    } else {
      i->stop = true;
      i->why = !of                                            ? "the attempt finished"
               : of->state == MODEL__RUN_STATE__RUN_STOPPED   ? "the run was stopped"
               : of->state == MODEL__RUN_STATE__RUN_TIMED_OUT ? "the run timed out"
                                                              : "the run finished";
    }
  }
}

/* Delays the placement of instances while another one runs: they may have been created while its node was unreachable, or while overlap was
 * allowed. */
static void hold_instances(struct step *s) {
  bool busy = false;
  if (!one_at_a_time(s))
    return;
  for (size_t k = 0; k < s->instance_count; k++)
    busy |= s->instances[k].placed && may_run(s, &s->instances[k]);
  for (size_t k = 0; k < s->instance_count; k++) {
    struct job_instance *i = &s->instances[k];
    if (i->placed || i->stopped || i->drop)
      continue;
    i->on_hold = busy;
    busy = true;
  }
}

/* Deletes the oldest ended runs. A run is deleted only after its instance, and in a later step than the one that stored its end: clients may wait for
 * that. */
static void prune_history(struct step *s) {
  uint64_t keep = s->in->exists ? s->in->rules.history : 0, ended = 0, skipped = 0;
  size_t forgotten = 0;
  if (s->in->exists && !s->in->revision_known)
    return;
  for (size_t k = s->count; k-- > 0;) {
    struct job_run *run = &s->runs[k];
    if (!job_run_is_over(run->state))
      continue;
    if (run->number >= s->state->first_number && (run->state == MODEL__RUN_STATE__RUN_SKIPPED ? ++skipped : ++ended) <= keep)
      continue;
    const struct job_instance *i = instance_of(s, run);
    if ((i && !i->drop) || (run->changed && s->in->exists))
      continue;
    if (forgotten++ == JOB_FORGET_MAX) {
      s->out->more = true;
      return;
    }
    run->forget = true;
  }
}

void job_step(const struct job_input *in, struct job_state *state, struct job_run *runs, size_t *run_count, struct job_instance *instances,
              size_t instance_count, int64_t now_ms, int64_t wall_ms, struct job_output *out) {
  struct step s = {in, state, runs, *run_count, instances, instance_count, now_ms, wall_ms, out};
  size_t room = JOB_NEW_RUNS;
  *out = (struct job_output){.next_ms = JOB_NEVER, .next_wall_ms = JOB_NEVER};
  for (size_t k = 0; k < s.count; k++)
    runs[k].changed = runs[k].forget = runs[k].create = false;
  for (size_t k = 0; k < instance_count; k++) {
    struct job_instance *i = &instances[k];
    i->stop = i->drop = i->on_hold = false;
    i->why = "";
    int64_t at = i->unreachable_ms ? lost_at(&s, i) : JOB_NEVER;
    i->lost |= at <= now_ms;
    wake_at(&s, at);
  }
  if (in->exists)
    reset_if_replaced(&s);
  for (size_t k = 0; k < s.count; k++)
    if (!job_run_is_over(runs[k].state))
      update_run(&s, &runs[k]);
  if (!in->exists) {
    stop_all(&s, UINT64_MAX, "the job was removed");
  } else {
    note_achievements(&s);
    if (in->suspended)
      stop_all(&s, UINT64_MAX, in->generation ? "its rollout was stopped" : "the job was stopped");
    if (in->revision_known) {
      start_requested_runs(&s, &room);
      start_due_run(&s, &room);
    }
  }
  terminate_instances(&s);
  if (in->exists && in->revision_known) {
    hold_instances(&s);
    assign_instances(&s);
  }
  prune_history(&s);
  *run_count = s.count;
  bool left = instance_count > 0;
  for (size_t k = 0; k < s.count; k++)
    left |= !runs[k].forget;
  out->forget = !in->exists && !left;
  if (out->forget)
    out->state_changed = false;
}
