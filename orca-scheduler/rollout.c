#include "orca-scheduler/rollout.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "common/mutant.h"
#include "common/spec/rollout/image_wait.h"
#include "common/text_elide.h"
#include "orca-scheduler/member_rollout.h"

#define NODE_WAIT "Docker's firewall chains are missing on an instance's node: see `orcactl status`"

struct step {
  const struct rollout_input *in;
  struct rollout *rollout;
  struct rollout_instance *list;
  size_t count;
  int64_t now;
  struct rollout_output *out;
  /* The revision to run now: the new one, or the stable one during a rollback. */
  uint64_t revision, generation;
  uint32_t wanted;
  const struct rollout_policy *policy;
  bool has_nothing_to_undo; /* the rollout has just failed while it kept the old instances, before it started one */
  const char *blocker;      /* of the first spared instance; NULL: none is spared */
  char member_wait[ROLLOUT_TEXT];
};

static int64_t add_delay(int64_t from, uint64_t delay) {
  int64_t at;
  if (delay > INT64_MAX || ckd_add(&at, from, (int64_t)delay))
    return ROLLOUT_NEVER;
  return at;
}

static void wake_at(struct step *s, int64_t at) {
  if (at > s->now && at < s->out->next_ms)
    s->out->next_ms = at;
}

static void set_action(struct rollout_instance *i, enum rollout_action action, const char *why) {
  i->action = action;
  i->why = why;
}

static void record_event(struct step *s, enum rollout_event event) {
  if (s->out->event_count < ROLLOUT_EVENTS)
    s->out->events[s->out->event_count++] = event;
}

/* ---- one instance ---- */

static bool ready_long_enough(const struct rollout_instance *i, int64_t now) {
  return i->ready && add_delay(i->ready_since_ms, i->min_ready_ms) <= now;
}

bool rollout_available(const struct rollout_instance *i, int64_t now) {
  return i->desired == MODEL__DESIRED__DESIRED_RUN && !i->lost && !i->suspected && ready_long_enough(i, now);
}

/* RUN, on a node that is there, and this step has not decided to terminate it. */
static bool keeps_running(const struct rollout_instance *i) {
  return i->desired == MODEL__DESIRED__DESIRED_RUN && i->action == ROLLOUT_KEEP && !i->lost && !i->aside;
}

static bool is_draining(const struct rollout_instance *i) {
  return i->action == ROLLOUT_DRAIN || (i->desired == MODEL__DESIRED__DESIRED_DRAIN && i->action == ROLLOUT_KEEP);
}

static bool is_wanted(const struct step *s, const struct rollout_instance *i) {
  return i->revision == s->revision && i->generation == s->generation && !i->leaving;
}

/* Readiness is not required: a restarted agent reports its instances as waiting until it has listed the containers. */
static bool may_be_serving(const struct rollout_instance *i) {
  return i->reported && !i->ended && !i->backing_off && !i->cannot_start;
}

/* Whether the rollout would have to stop an instance that may be serving, and whose node cannot start the successor. */
static bool waits_for_node(const struct step *s) {
  for (size_t k = 0; rollout_forbids_overlap(s->policy) && !s->policy->members && k < s->count; k++) {
    const struct rollout_instance *i = &s->list[k];
    if (i->cannot_restart && may_be_serving(i) && !i->leaving && keeps_running(i) && !is_wanted(s, i))
      return true;
  }
  return false;
}

void rollout_terminate(struct rollout_instance *i, const char *why) {
  if (!i->placed)
    set_action(i, ROLLOUT_DELETE, why);
  else if (!i->reported || !i->running)
    set_action(i, ROLLOUT_STOP, why);
  else
    set_action(i, ROLLOUT_DRAIN, why);
}

static void step_instance(struct step *s, struct rollout_instance *i) {
  if (i->lost_from_ms)
    wake_at(s, i->lost_from_ms);
  if (i->desired == MODEL__DESIRED__DESIRED_DRAIN && i->lost) {
    set_action(i, ROLLOUT_STOP, "its node is unreachable");
  } else if (i->desired == MODEL__DESIRED__DESIRED_STOP) {
    if (!i->placed || !i->reported || !i->node_exists)
      set_action(i, ROLLOUT_DELETE, "gone");
  } else if (i->desired == MODEL__DESIRED__DESIRED_DRAIN) {
    int64_t limit = add_delay(i->desired_since_ms, i->drain_limit_ms);
    if (!i->placed)
      set_action(i, ROLLOUT_DELETE, "gone");
    else if (!i->reported || !i->running)
      set_action(i, ROLLOUT_STOP, "no longer running");
    else if (i->drained || MUTANT(STOP_UNDRAINED))
      set_action(i, ROLLOUT_STOP, i->drain_why ? i->drain_why : "drained");
    else if (limit <= s->now)
      set_action(i, ROLLOUT_STOP, "drain timed out with requests still in progress");
    else
      wake_at(s, limit);
  } else if (i->evicted && !i->lost) {
    rollout_terminate(i, i->evicted);
  } else if (i->ready && !ready_long_enough(i, s->now)) {
    wake_at(s, add_delay(i->ready_since_ms, i->min_ready_ms));
  }
}

/* ---- the target ---- */

static bool is_released(const struct step *s) {
  return s->in->release == ROLLOUT_RELEASE_DONE;
}

/* Without a stable revision its instances exist, and wait for a node. */
static bool keeps_stable_for_job(const struct step *s) {
  return s->in->waits_for_job && s->in->stable_known && s->rollout->stable_revision != s->in->revision;
}

static bool may_start_target(const struct step *s) {
  return is_released(s) && !keeps_stable_for_job(s);
}

static bool runs_stable(const struct step *s) {
  return s->rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK || s->rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK ||
         !may_start_target(s);
}

/* Whether the rollout would stop an instance of the stable revision before its successor's images are on the node. */
static bool waits_for_images(const struct step *s) {
  const struct rollout *r = s->rollout;
  if (!rollout_stops_first(&s->in->policy) || !s->in->lacks_images || !s->wanted || !may_start_target(s))
    return false;
  if (r->state != MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING || !s->in->stable_known || r->stable_revision == r->revision)
    return false;

  for (size_t k = 0; k < s->count; k++) {
    const struct rollout_instance *i = &s->list[k];
    if (i->can_prefetch && rollout_may_serve(i) && !i->leaving && keeps_running(i) && i->revision == r->stable_revision)
      return true;
  }
  return false;
}

/* A missing secret has no timeout, so it only spares instances, which lets drains and scale-downs continue. */
static bool waits_for_pull(const struct step *s) {
  return waits_for_images(s) && !s->in->missing_secret;
}

static bool runs_only_stable(const struct step *s) {
  for (size_t k = 0; k < s->count; k++)
    if (s->list[k].desired != MODEL__DESIRED__DESIRED_STOP && s->list[k].revision != s->rollout->stable_revision)
      return false;
  return true;
}

static bool may_spare(const struct step *s) {
  const struct rollout *r = s->rollout;
  if (r->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE || runs_stable(s))
    return false;

  bool returns_to_stable = r->revision == r->stable_revision && !runs_only_stable(s);
  return !returns_to_stable;
}

static bool is_worth_sparing(const struct step *s, const struct rollout_instance *i) {
  if (!i->blocker || i->revision != s->rollout->stable_revision || is_wanted(s, i))
    return false;
  if (s->policy->members && i->member > s->wanted)
    return false;

  return keeps_running(i) && rollout_may_serve(i) && !i->leaving && !i->away;
}

/* Spares at most as many old instances as new ones have yet to be placed, ready ones first. */
static void spare_instances(struct step *s) {
  const char *missing_secret = waits_for_images(s) ? s->in->missing_secret : NULL;
  /* New instances that lack a secret cannot serve, so they do not count. Members and `recreate` create none while the old one runs. */
  bool counts_new = !missing_secret || s->policy->members || s->policy->strategy == MODEL__DEPLOY_STRATEGY__RECREATE;
  uint32_t covered = 0;
  s->blocker = NULL;
  for (size_t k = 0; k < s->count; k++) {
    struct rollout_instance *i = &s->list[k];
    i->spared = false;
    if (missing_secret)
      i->blocker = missing_secret;
    covered += counts_new && keeps_running(i) && is_wanted(s, i) && i->placed;
  }
  if (!may_spare(s))
    return;

  for (int ready = 1; ready >= 0; ready--)
    for (size_t k = 0; k < s->count && covered < s->wanted; k++) {
      struct rollout_instance *i = &s->list[k];
      if (i->ready != ready || !is_worth_sparing(s, i))
        continue;

      i->spared = true;
      covered++;
      if (!s->blocker)
        s->blocker = i->blocker;
    }
}

static void choose_wanted(struct step *s) {
  bool back = runs_stable(s);
  s->revision = back ? s->rollout->stable_revision : s->in->revision;
  s->generation = back ? s->rollout->stable_generation : s->in->generation;
  s->policy = back ? &s->in->stable_policy : &s->in->policy;
  s->wanted = s->in->stopped ? 0 : s->in->replicas;
  spare_instances(s);
}

/* Instances without requests never get any because the service wants another revision meanwhile. */
static void end_idle(struct step *s) {
  struct rollout *r = s->rollout;
  if (r->idle_revision == s->in->revision && r->kept_until_ms)
    return; /* return_to_idle() decides */
  for (size_t k = 0; k < s->count && r->idle_revision && r->idle_revision != s->in->revision; k++)
    if (s->list[k].revision == r->idle_revision && keeps_running(&s->list[k]))
      rollout_terminate(&s->list[k], "superseded by another revision");
  r->idle_revision = 0;
  r->kept_until_ms = 0;
}

static void retarget(struct step *s) {
  struct rollout *r = s->rollout;
  if (r->revision == s->in->revision && r->generation == s->in->generation)
    return;
  end_idle(s);
  r->state = MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING;
  r->revision = s->in->revision;
  r->generation = s->in->generation;
  r->reason[0] = r->phase[0] = 0;
  r->started_ms = r->progress_ms = s->now;
  r->held = r->awaits_dependency = r->canary_ready = false;
  r->canary_weight = 0;
  s->out->changed = true;
  record_event(s, ROLLOUT_STARTED);
}

/* ---- blue-green ---- */

static bool is_idle(const struct step *s, const struct rollout_instance *i) {
  return s->rollout->idle_revision && i->revision == s->rollout->idle_revision;
}

static void set_idle(struct step *s, uint64_t revision, int64_t until_ms) {
  if (s->rollout->idle_revision == revision && s->rollout->kept_until_ms == until_ms)
    return;
  s->rollout->idle_revision = revision;
  s->rollout->kept_until_ms = until_ms;
  s->out->changed = true;
}

/* A rollback to the revision that is kept: it gets all requests at once, if it is complete. */
static void return_to_idle(struct step *s) {
  struct rollout *r = s->rollout;
  uint32_t available = 0;
  if (!r->idle_revision || !r->kept_until_ms || r->idle_revision != s->in->revision || r->state != MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING)
    return;
  for (size_t k = 0; k < s->count; k++)
    available += s->list[k].revision == s->in->revision && s->list[k].generation == s->in->generation && rollout_available(&s->list[k], s->now);
  bool complete = s->in->replicas && available >= s->in->replicas;
  set_idle(s, complete ? r->stable_revision : 0, complete ? s->now : 0);
}

/* Keeps the old revision until its time is over. Its instances count for nothing else. */
static void keep_idle(struct step *s) {
  struct rollout *r = s->rollout;
  bool left = false;
  if (!r->idle_revision || !r->kept_until_ms)
    return;
  if (r->kept_until_ms > add_delay(s->now, s->in->policy.keep_ms)) /* the clock was set back since */
    set_idle(s, r->idle_revision, add_delay(s->now, s->in->policy.keep_ms));
  bool over = s->now >= r->kept_until_ms || s->in->stopped || s->revision != r->stable_revision;
  for (size_t k = 0; k < s->count; k++) {
    struct rollout_instance *i = &s->list[k];
    if (!is_idle(s, i))
      continue;
    if (keeps_running(i) && (over || i->leaving))
      rollout_terminate(i, "replaced, and no longer kept for a rollback");
    else if (i->lost && over && i->desired == MODEL__DESIRED__DESIRED_RUN)
      set_action(i, ROLLOUT_STOP, "its node is unreachable, and it is no longer kept for a rollback");
    left |= i->action != ROLLOUT_DELETE;
    i->aside = true;
  }
  if (!left)
    set_idle(s, 0, 0);
  else
    wake_at(s, r->kept_until_ms);
}

/* ---- failing ---- */

/* Returns when the rollout last made progress: an instance became ready, was created, placed or terminated. */
static int64_t last_progress(struct step *s) {
  int64_t last = s->rollout->started_ms > s->rollout->progress_ms ? s->rollout->started_ms : s->rollout->progress_ms;
  if (s->in->watched_from_ms > last)
    last = s->in->watched_from_ms;
  for (size_t k = 0; k < s->count; k++) {
    const struct rollout_instance *i = &s->list[k];
    if (i->desired_since_ms > last)
      last = i->desired_since_ms;
  }
  return last < s->now ? last : s->now;
}

static void update_progress(struct step *s) {
  if (s->rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE || s->rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK)
    return;
  for (size_t k = 0; k < s->count; k++) {
    const struct rollout_instance *i = &s->list[k];
    if (is_wanted(s, i) && i->first_ready_ms > s->rollout->progress_ms && i->first_ready_ms <= s->now) {
      s->rollout->progress_ms = i->first_ready_ms;
      s->out->changed = true;
    }
  }
}

/* Whether the new revision has something left to start, which a dependency can delay. */
static bool has_to_start(const struct step *s) {
  if (!may_start_target(s))
    return s->rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING && !s->in->release_placed;
  if (s->blocker)
    return true;
  for (size_t k = 0; k < s->count; k++)
    if (!s->list[k].placed && !s->list[k].completed && keeps_running(&s->list[k]) && is_wanted(s, &s->list[k]))
      return true;
  return false;
}

/* A rollout does not time out while it waits for a missing secret, for its first build, for a service that does, or for a dependency that is on its
 * way. Its timeout starts again afterwards. */
static void update_held(struct step *s) {
  struct rollout *r = s->rollout;
  bool is_delayed = s->in->waiting && has_to_start(s), held = is_delayed && s->in->waits_for_held;
  bool awaits = is_delayed && s->in->dependency_coming && r->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING;
  held |= (s->in->waits_for_held || s->in->missing_secret) && waits_for_images(s); /* there may be no new instance yet */
  for (size_t k = 0; k < s->count; k++)
    held |= s->list[k].held && keeps_running(&s->list[k]) && is_wanted(s, &s->list[k]);
  if (held == r->held && awaits == r->awaits_dependency)
    return;
  r->held = held;
  r->awaits_dependency = awaits;
  if (!held && !awaits)
    r->progress_ms = s->now;
  s->out->changed = true;
}

/* Being ready between two crashes does not count: an early probe may pass before the program fails. */
static bool crash_looping(const struct rollout_instance *i) {
  bool is_excused = i->excused_restarts && i->restarts <= i->excused_restarts + !i->backing_off;
  return i->placed && !i->was_available && ((i->restarts >= ROLLOUT_CRASHES && !is_excused) || (i->cannot_start && i->restarts >= ROLLOUT_FAILURES));
}

static const char stopped_phase[] = "stopped", release_phase[] = "release command";

/* The rollout's timeout does not run while the service is stopped, or its release command runs: it starts again afterwards. */
static void restart_timeout(struct step *s) {
  bool started = !s->in->stopped && strcmp(s->rollout->phase, stopped_phase) == 0;
  bool released = is_released(s) && strncmp(s->rollout->phase, release_phase, strlen(release_phase)) == 0;
  if (!started && !released)
    return;
  s->rollout->progress_ms = s->now;
  s->out->changed = true; /* update_state() replaces the phase */
}

static const struct rollout_instance *first_unavailable(const struct step *s) {
  for (size_t k = 0; k < s->count; k++)
    if (keeps_running(&s->list[k]) && is_wanted(s, &s->list[k]) && !rollout_available(&s->list[k], s->now))
      return &s->list[k];
  return NULL;
}

static bool release_has_failed(struct step *s, char why[ROLLOUT_TEXT]) {
  const char *reason = s->in->release_reason ? s->in->release_reason : "";
  if (s->in->release == ROLLOUT_RELEASE_FAILED) {
    text_format_elided(why, ROLLOUT_TEXT, "the release command failed: %s", reason);
    return true;
  }
  int64_t last = last_progress(s), since = s->in->release_since_ms < s->now ? s->in->release_since_ms : s->now;
  int64_t limit = add_delay(since > last ? since : last, s->in->policy.timeout_ms);
  if (s->in->release_placed || s->rollout->held || s->rollout->awaits_dependency)
    return false;
  if (limit > s->now) {
    wake_at(s, limit);
    return false;
  }
  text_format_elided(why, ROLLOUT_TEXT, "the release command did not start within %" PRIu64 " s%s%s", s->in->policy.timeout_ms / 1000,
                     *reason ? ": " : "", reason);
  return true;
}

/* In an atomic deploy, the pull can fail while the rollout still waits for a job or its release command. */
static bool pull_has_failed(const struct step *s) {
  return s->in->pull_error && (waits_for_images(s) || !may_start_target(s));
}

/* Formats the last error of the instance or its sidecar as a suffix for a message. The suffix is empty if there is no error. */
static void format_detail(const struct rollout_instance *i, char text[ROLLOUT_TEXT]) {
  *text = 0;
  if (i->sidecar)
    text_format_elided(text, ROLLOUT_TEXT, ": sidecar %s: %s", i->sidecar, i->detail);
  else if (i->detail && *i->detail)
    text_format_elided(text, ROLLOUT_TEXT, ": %s", i->detail);
}

static bool has_failed(struct step *s, char why[ROLLOUT_TEXT]) {
  if (pull_has_failed(s)) {
    text_format_elided(why, ROLLOUT_TEXT, "%s", s->in->pull_error);
    return true;
  }
  if (s->in->dependency_failed && has_to_start(s)) {
    text_format_elided(why, ROLLOUT_TEXT, "%s", s->in->waiting);
    return true;
  }
  if (!is_released(s))
    return release_has_failed(s, why);
  if (s->in->withdrawn && s->rollout->canary_weight) {
    text_format_elided(why, ROLLOUT_TEXT, "%s", s->in->withdrawn);
    return true;
  }

  char detail[ROLLOUT_TEXT] = "";
  for (size_t k = 0; k < s->count && may_start_target(s); k++) {
    const struct rollout_instance *i = &s->list[k];
    if (!keeps_running(i) || !is_wanted(s, i))
      continue;
    if (i->ended && !i->was_available) {
      text_format_elided(why, ROLLOUT_TEXT, "instance %" PRIu64 " exited and will not be restarted: %s", i->number, i->detail ? i->detail : "");
      return true;
    }
    if (!crash_looping(i))
      continue;

    format_detail(i, detail);
    text_format_elided(why, ROLLOUT_TEXT, "instance %" PRIu64 " %s (%" PRIu32 " attempts)%s", i->number,
                       i->cannot_start ? "cannot be started" : "is crash-looping", i->restarts, detail);
    return true;
  }
  if (s->count == 0 || s->rollout->held || s->rollout->awaits_dependency || s->rollout->canary_ready)
    return false;
  int64_t limit = add_delay(last_progress(s), s->in->policy.timeout_ms);
  if (limit > s->now) {
    wake_at(s, limit);
    return false;
  }
  const struct rollout_instance *i = first_unavailable(s);
  if (i)
    format_detail(i, detail);

  if (waits_for_images(s))
    text_format_elided(why, ROLLOUT_TEXT, "no progress for %" PRIu64 " s: %s", s->in->policy.timeout_ms / 1000, IMAGE_WAIT_PHASE);
  else if (waits_for_node(s))
    text_format_elided(why, ROLLOUT_TEXT, "no progress for %" PRIu64 " s: %s", s->in->policy.timeout_ms / 1000, NODE_WAIT);
  else if (s->blocker)
    text_format_elided(why, ROLLOUT_TEXT, "no progress for %" PRIu64 " s: %s", s->in->policy.timeout_ms / 1000, s->blocker);
  else if (s->in->waiting)
    text_format_elided(why, ROLLOUT_TEXT, "no progress for %" PRIu64 " s: %s", s->in->policy.timeout_ms / 1000, s->in->waiting);
  else if (i && *detail)
    text_format_elided(why, ROLLOUT_TEXT, "no progress for %" PRIu64 " s: instance %" PRIu64 "%s", s->in->policy.timeout_ms / 1000, i->number,
                       detail);
  else if (i)
    snprintf(why, ROLLOUT_TEXT, "no progress for %" PRIu64 " s: instance %" PRIu64 " is not %s", s->in->policy.timeout_ms / 1000, i->number,
             !i->placed   ? "placed"
             : i->running ? "ready"
                          : "running");
  else
    text_format_elided(why, ROLLOUT_TEXT, "no progress for %" PRIu64 " s%s%s", s->in->policy.timeout_ms / 1000, *s->rollout->member_wait ? ": " : "",
                       s->rollout->member_wait);
  return true;
}

static void fail(struct step *s, const char *why) {
  struct rollout *r = s->rollout;
  bool lacks_images = waits_for_images(s) || pull_has_failed(s);
  s->has_nothing_to_undo = (lacks_images || s->blocker) && runs_only_stable(s);

  bool may_return = s->in->policy.auto_rollback || s->in->withdrawn || lacks_images || s->has_nothing_to_undo;
  bool back = may_return && r->stable_revision && r->stable_revision != r->revision && s->in->stable_known;
  r->state = back ? MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK : MODEL__ROLLOUT_STATE__ROLLOUT_FAILED;
  text_format_elided(r->reason, sizeof r->reason, "%s", why);
  s->out->changed = true;
  record_event(s, back ? ROLLOUT_ROLLBACK_STARTED : ROLLOUT_FAILED_EVENT);
  choose_wanted(s);
  update_held(s);
}

/* ---- replacing instances ---- */

struct counts {
  uint32_t running, current, current_unavailable, available; /* RUN */
  uint32_t draining, existing, old_existing;                 /* existing: includes STOPped ones that are not deleted yet */
  uint32_t others;                                           /* not STOPped, and not of the revision to run */
};

static struct counts count_instances(const struct step *s) {
  struct counts t = {0};
  for (size_t k = 0; k < s->count; k++) {
    const struct rollout_instance *i = &s->list[k];
    bool available = rollout_available(i, s->now);
    if (i->aside)
      continue;
    if (i->action != ROLLOUT_DELETE && !i->lost) {
      t.existing++;
      t.old_existing += !is_wanted(s, i);
    }
    if (is_draining(i)) {
      t.draining++;
      t.others++;
    } else if (keeps_running(i)) {
      t.running++;
      t.available += available;
      t.others += !is_wanted(s, i);
      t.current += is_wanted(s, i);
      t.current_unavailable += is_wanted(s, i) && !available;
    }
  }
  return t;
}

/* The order of termination: instances without a node, then unavailable ones, then those of an interrupted rollout (neither the wanted nor the stable
 * revision), then those furthest from being available; ties go to the oldest of the old and to the newest of the wanted revision. */
static int keep_priority(const struct step *s, const struct rollout_instance *i) {
  int value = 0;
  if (i->completed && i->surplus_why && is_wanted(s, i)) /* Keep it, because its replacement would run the command again. */
    value += 32;
  if (i->placed || i->completed)
    value += 16;
  if (rollout_available(i, s->now))
    value += 8;
  if (i->ready)
    value += 4;
  if (i->revision == s->rollout->stable_revision)
    value += 2;

  bool keeps_name = i->replica && i->replica <= s->wanted; /* breaks a tie, so that scaling down renumbers no replica */
  return 4 * (value + i->placed) + 2 * (i->running && !i->ready) + keeps_name;
}

static bool terminates_before(const struct step *s, const struct rollout_instance *i, const struct rollout_instance *than, bool of_wanted) {
  int a = keep_priority(s, i), b = keep_priority(s, than);
  if (a != b)
    return a < b;
  if (i->ready && !rollout_available(i, s->now) && i->ready_since_ms != than->ready_since_ms)
    return i->ready_since_ms > than->ready_since_ms;
  if (i->running && !i->ready && i->started_ms != than->started_ms)
    return i->started_ms > than->started_ms;
  return of_wanted; /* the list is sorted by number */
}

/* previous: what the last call returned, now terminated; NULL at first. Looking beside it for a tie avoids a pass over all instances for each. */
static struct rollout_instance *next_to_terminate(struct step *s, bool of_wanted, struct rollout_instance *previous) {
  for (struct rollout_instance *i = previous; i && i != &s->list[of_wanted ? 0 : s->count - 1];) {
    i += of_wanted ? -1 : 1;
    if (keeps_running(i) && !i->spared && is_wanted(s, i) == of_wanted && !terminates_before(s, previous, i, false))
      return i;
  }
  struct rollout_instance *least = NULL;
  for (size_t k = 0; k < s->count; k++) {
    struct rollout_instance *i = &s->list[k];
    if (!keeps_running(i) || i->spared || is_wanted(s, i) != of_wanted)
      continue;
    if (!least || terminates_before(s, i, least, of_wanted))
      least = i;
  }
  return least;
}

static uint32_t subtract(uint32_t a, uint32_t b) {
  return a > b ? a - b : 0;
}

static void terminate_all(struct step *s, bool wanted_too, const char *why) {
  for (size_t k = 0; k < s->count; k++)
    if (keeps_running(&s->list[k]) && !s->list[k].spared && (wanted_too || !is_wanted(s, &s->list[k])))
      rollout_terminate(&s->list[k], why);
}

static const char *describe_replacement(const struct step *s) {
  bool back = runs_stable(s);
  snprintf(s->out->termination_reason, sizeof s->out->termination_reason, back ? "rolled back to revision %" PRIu64 : "replaced by revision %" PRIu64,
           s->revision);
  return s->out->termination_reason;
}

/* Each replacement that has become unnecessary explains one surplus instance. *next: the index at which the search continues. */
static const char *explain_surplus(const struct step *s, size_t *next) {
  while (*next < s->count) {
    const struct rollout_instance *i = &s->list[(*next)++];
    if (i->surplus_why && is_wanted(s, i))
      return i->surplus_why;
  }
  return "scaled down";
}

/* Terminates surplus instances of the wanted revision. */
static void scale_down(struct step *s, uint32_t keep_available) {
  struct counts t = count_instances(s);
  size_t next = 0;
  for (struct rollout_instance *i = NULL; t.current > s->wanted; t.current--) {
    i = next_to_terminate(s, true, i);
    if (rollout_available(i, s->now) && t.available <= keep_available)
      return;
    rollout_terminate(i, explain_surplus(s, &next));
    t.available -= rollout_available(i, s->now);
  }
}

static void remove_old(struct step *s, uint32_t keep_available, uint32_t at_once) {
  const char *why = describe_replacement(s);
  struct counts t = count_instances(s);
  for (struct rollout_instance *i = NULL; (i = next_to_terminate(s, false, i));) {
    if ((i->placed || i->completed) && !MUTANT(IGNORE_BUDGET)) {
      /* Old instances stay until enough new ones are available, even when they are not ready themselves: a rollback needs them. */
      if (t.running <= (uint64_t)keep_available + t.current_unavailable)
        return;
      if (rollout_available(i, s->now) && (t.available <= keep_available || t.draining >= at_once))
        return;
    }
    rollout_terminate(i, !i->leaving ? why : i->leaving_why ? i->leaving_why : "its node is being drained");
    t.running--;
    t.available -= rollout_available(i, s->now);
    t.draining += is_draining(i);
  }
}

/* Whether a lost instance would serve again at once if its node returned. */
static bool is_worth_keeping(const struct rollout_instance *i) {
  return i->ready && !i->fenced;
}

static bool is_lost_and_kept(const struct rollout_instance *i) {
  return i->lost && !i->aside && i->desired == MODEL__DESIRED__DESIRED_RUN && i->action == ROLLOUT_KEEP;
}

/* Stops lost instances for which others are available, or at least placed if they are not worth keeping; those of an old revision once the new one is
 * available everywhere. */
static void stop_lost(struct step *s) {
  uint32_t placed = 0, lost = 0;
  struct counts t = count_instances(s);
  uint32_t available = t.current - t.current_unavailable;
  for (size_t k = 0; k < s->count; k++) {
    const struct rollout_instance *i = &s->list[k];
    placed += keeps_running(i) && is_wanted(s, i) && i->placed;
    lost += is_lost_and_kept(i) && is_wanted(s, i);
  }
  for (int worth = 0; worth < 2; worth++)
    for (size_t k = 0; k < s->count; k++) {
      struct rollout_instance *i = &s->list[k];
      if (!is_lost_and_kept(i) || (i->node_exists && is_worth_keeping(i)) != worth)
        continue;
      if (i->node_exists && (is_wanted(s, i) ? (worth ? available : placed) + lost <= s->wanted : available < s->wanted))
        continue;
      lost -= is_wanted(s, i);
      set_action(i, ROLLOUT_STOP, ROLLOUT_WHY_LOST);
    }
}

static void replace_members(struct step *s) {
  const struct member_target target = {.revision = s->revision,
                                       .generation = s->generation,
                                       .count = s->wanted,
                                       .loading_member = s->in->loading_member,
                                       .recreate = s->policy->strategy == MODEL__DEPLOY_STRATEGY__RECREATE,
                                       .lacks_images = waits_for_pull(s),
                                       .started_ms = s->rollout->started_ms,
                                       .why_replaced = describe_replacement(s),
                                       .why_surplus = s->in->stopped ? "the service is stopped" : "scaled down"};
  member_rollout_step(&target, s->list, s->count, s->now, s->out, s->member_wait);
}

/* A successor must not start beside a spared instance. It exists if that instance was lost for a while, or after a scale-down. */
static void delete_surplus_successors(struct step *s) {
  bool waits_for_secret = s->in->missing_secret && waits_for_images(s);
  uint32_t surplus = subtract(count_instances(s).existing, s->wanted);
  for (size_t k = 0; surplus && k < s->count; k++) {
    struct rollout_instance *i = &s->list[k];
    if (!keeps_running(i) || !is_wanted(s, i) || (i->placed && !waits_for_secret))
      continue;

    rollout_terminate(i, "an old instance must stop first");
    surplus--;
  }
}

static void replace_instances(struct step *s) {
  const struct rollout_policy *p = s->policy;
  if (p->members) {
    replace_members(s);
    return;
  }
  if (s->wanted == 0) {
    terminate_all(s, true, s->in->stopped ? "the service is stopped" : "scaled down");
    return;
  }
  bool recreate = p->strategy == MODEL__DEPLOY_STRATEGY__RECREATE;
  bool one_by_one = p->stop_first && !recreate;
  /* With max_surge and max_unavailable both 0 the rollout could not start: allow a surge of 1, the default. */
  uint32_t unavailable = one_by_one && !p->max_unavailable ? 1 : p->max_unavailable;
  uint32_t surge = one_by_one ? 0 : p->max_surge || unavailable ? p->max_surge : 1;
  uint32_t keep = subtract(s->wanted, unavailable);
  /* When a replacement can start first, the last available instance stays until it is available. */
  if (!keep && surge)
    keep = 1;
  scale_down(s, recreate ? 0 : keep);
  bool waits = waits_for_node(s) || waits_for_pull(s);
  if (recreate) {
    if (!waits)
      terminate_all(s, false, describe_replacement(s));

    struct counts t = count_instances(s);
    uint32_t old = MUTANT(RECREATE_AT_ONCE) ? 0 : t.old_existing; /* old and new instances never run at the same time */
    for (size_t k = 0; old && k < s->count; k++)
      if (keeps_running(&s->list[k]) && is_wanted(s, &s->list[k]) && !s->list[k].placed) /* created while the old one was lost, which is back */
        set_action(&s->list[k], ROLLOUT_DELETE, "an old instance must stop first");
    s->out->create = old ? 0 : subtract(s->wanted, t.existing - (t.old_existing - old));
    return;
  }
  uint32_t at_once = unavailable > surge ? unavailable : surge;
  if (!waits)
    remove_old(s, keep, at_once ? at_once : 1);
  if (one_by_one && s->blocker)
    delete_surplus_successors(s);
  struct counts t = count_instances(s);
  uint64_t room = (uint64_t)s->wanted + surge;
  uint64_t taken = one_by_one ? t.existing : (uint64_t)t.running + t.draining;
  uint32_t missing = subtract(s->wanted, t.current);
  s->out->create = taken >= room ? 0 : room - taken < missing ? (uint32_t)(room - taken) : missing;
}

/* ---- two revisions side by side ---- */

static bool is_beside(const struct step *s) {
  const struct rollout *r = s->rollout;
  bool open = r->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING || r->state == MODEL__ROLLOUT_STATE__ROLLOUT_FAILED;
  return open && !s->in->promoted && may_start_target(s) && s->in->stable_known && r->stable_revision != r->revision;
}

static bool is_blue_green(const struct step *s) {
  return s->in->policy.strategy == MODEL__DEPLOY_STRATEGY__BLUE_GREEN && is_beside(s);
}

static void update_canary_weight(struct step *s) {
  uint32_t weight = is_beside(s) ? s->in->canary_weight : 0;
  if (s->rollout->canary_weight == weight)
    return;
  s->rollout->canary_weight = weight;
  s->rollout->canary_ready = false;
  s->rollout->progress_ms = s->now; /* a promoted revision has its whole timeout */
  s->out->changed = true;
}

static void look_at(struct step *s, bool canaries) {
  for (size_t k = 0; k < s->count; k++) {
    bool of_canary = s->list[k].revision == s->in->revision && s->list[k].generation == s->in->generation;
    s->list[k].aside = of_canary != canaries;
  }
}

/* Keeps the stable revision complete, as if it were alone, and then the new one: as many instances as its share of the requests needs. */
static void run_beside(struct step *s, uint32_t percent) {
  uint32_t all = s->wanted;
  look_at(s, false);
  s->revision = s->rollout->stable_revision;
  s->generation = s->rollout->stable_generation;
  s->policy = &s->in->stable_policy;
  replace_instances(s);
  stop_lost(s);
  if (s->out->create) /* the new revision's follow when these are there */
    return;
  look_at(s, true);
  s->revision = s->in->revision;
  s->generation = s->in->generation;
  s->policy = &s->in->policy;
  s->wanted = (uint32_t)(((uint64_t)all * percent + 99) / 100);
  replace_instances(s);
  stop_lost(s);
}

/* ---- progress ---- */

static void set_phase(struct step *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void set_phase(struct step *s, const char *fmt, ...) {
  char text[ROLLOUT_TEXT];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(text, sizeof text, fmt, ap);
  va_end(ap);
  if (strcmp(text, s->rollout->phase) == 0)
    return;
  memcpy(s->rollout->phase, text, sizeof text);
  s->out->changed = true;
}

static void update_canary(struct step *s, bool ready) {
  struct rollout *r = s->rollout;
  if (r->canary_ready != ready) {
    r->canary_ready = ready;
    r->progress_ms = s->now;
    s->out->changed = true;
    if (ready)
      record_event(s, ROLLOUT_CANARY_READY);
    else
      wake_at(s, add_delay(s->now, s->in->policy.timeout_ms));
  }
  if (ready) {
    r->state = MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING;
    r->reason[0] = 0;
    set_phase(s, "canary: receives %" PRIu32 "%% of traffic until it is promoted (`orcactl promote`)", r->canary_weight);
  }
}

static void update_state(struct step *s) {
  struct rollout *r = s->rollout;
  struct counts t = count_instances(s);
  bool done = t.current == s->wanted && t.current_unavailable == 0 && t.others == 0 && s->out->create == 0 && !s->in->stopped;
  if (r->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE || r->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK)
    return;
  if (!may_start_target(s) && r->state != MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK) {
    const char *reason = s->in->release_reason ? s->in->release_reason : "";
    if (r->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING && is_released(s))
      set_phase(s, "%s", s->in->stopped ? stopped_phase : s->in->waiting);
    else if (r->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING)
      set_phase(s, "%s%s%s", release_phase, *reason ? ": " : "", reason);
    return;
  }
  bool is_switch = is_blue_green(s); /* while its old revision is complete, too */
  done &= !is_switch || s->revision == r->revision;
  done &= s->wanted || r->state != MODEL__ROLLOUT_STATE__ROLLOUT_FAILED; /* having no instances does not make a failed revision good */
  if (r->canary_weight)
    update_canary(s, done && s->revision == r->revision);
  if (r->canary_ready)
    return;
  if ((done || s->has_nothing_to_undo) && r->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK) {
    r->state = MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK;
    set_phase(s, "%s", "");
    s->out->changed = true;
    record_event(s, ROLLOUT_ROLLBACK_DONE);
  } else if (done) {
    r->state = MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE;
    if (is_switch)
      set_idle(s, r->stable_revision, add_delay(s->now, s->in->policy.keep_ms));
    r->stable_revision = r->revision;
    r->stable_generation = r->generation;
    r->reason[0] = 0;
    set_phase(s, "%s", "");
    s->out->changed = true;
    record_event(s, ROLLOUT_COMPLETED);
  } else if (s->in->stopped) {
    set_phase(s, "%s", stopped_phase);
  } else if (waits_for_images(s)) {
    set_phase(s, "%s", s->in->missing_secret ? s->in->missing_secret : IMAGE_WAIT_PHASE);
  } else if (waits_for_node(s)) {
    set_phase(s, "%s", NODE_WAIT);
  } else if (s->blocker) {
    set_phase(s, "%s", s->blocker);
  } else if (s->in->waiting && t.current_unavailable + s->out->create > 0) {
    set_phase(s, "%s", s->in->waiting);
  } else {
    uint32_t available = t.current - t.current_unavailable;
    if (*r->member_wait)
      set_phase(s, "%" PRIu32 " of %" PRIu32 " available; %s", available, s->wanted, r->member_wait);
    else if (available < s->wanted)
      set_phase(s, "%" PRIu32 " of %" PRIu32 " available", available, s->wanted);
    else
      set_phase(s, "%" PRIu32 " of %" PRIu32 " available, %" PRIu32 " old remaining", available, s->wanted, t.others);
  }
}

void rollout_step(const struct rollout_input *in, struct rollout *rollout, struct rollout_instance *list, size_t count, int64_t now_ms,
                  struct rollout_output *out) {
  struct step s = {.in = in, .rollout = rollout, .list = list, .count = count, .now = now_ms, .out = out};
  *out = (struct rollout_output){.next_ms = ROLLOUT_NEVER};
  for (size_t k = 0; k < count; k++) {
    list[k].action = ROLLOUT_KEEP;
    list[k].why = "";
    list[k].aside = list[k].spared = false;
    step_instance(&s, &list[k]);
  }
  if (!in->exists) {
    terminate_all(&s, true, "the service was removed");
    return;
  }
  if (!in->revision_known)
    return;
  retarget(&s);
  choose_wanted(&s);
  char why[ROLLOUT_TEXT];
  if (!is_released(&s))
    update_held(&s);
  if (!is_released(&s) && rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING && has_failed(&s, why))
    fail(&s, why);
  if (runs_stable(&s) && !in->stable_known) {
    if (!is_released(&s))
      update_state(&s);
    return;
  }
  if (s.wanted)
    update_progress(&s);
  update_held(&s);
  restart_timeout(&s);
  if (is_released(&s) && rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING && s.wanted && has_failed(&s, why))
    fail(&s, why);
  update_canary_weight(&s);
  if (rollout->canary_weight) {
    run_beside(&s, rollout->canary_weight);
  } else if (is_blue_green(&s)) {
    set_idle(&s, rollout->revision, 0);
    run_beside(&s, 100);
  } else {
    return_to_idle(&s);
    keep_idle(&s);
    replace_instances(&s);
    stop_lost(&s);
  }
  out->changed |= strcmp(rollout->member_wait, s.member_wait) != 0;
  memcpy(rollout->member_wait, s.member_wait, sizeof s.member_wait);
  update_state(&s);
  out->create_revision = s.revision;
  out->create_generation = s.generation;
}
