#include "orca-scheduler/sched_jobs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cron/zone.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-scheduler/checkpoint_wait.h"
#include "orca-scheduler/dependencies.h"
#include "orca-scheduler/job_core.h"
#include "orca-scheduler/node_loss.h"
#include "orca-scheduler/parent_rollout.h"
#include "orca-scheduler/placement_constraints.h"
#include "orca-scheduler/release.h"
#include "orca-scheduler/volume_placement.h"

#define CLOCK_CHECK_MS 60000
#define EXIT_UNKNOWN 255

/* ---- timing ---- */

bool sched_jobs_due(const struct sched_service *service, int64_t now, int64_t wall) {
  const struct sched_job *job = service->job;
  if (!job)
    return false;
  bool put_back = (job->state && PB_GET(job->state, last_tick_ms, 0) - wall > JOB_CLOCK_BACK) ||
                  (job->record && job->wake_wall_ms != JOB_NEVER && PB_GET(job->record, updated_ms, 0) - wall > JOB_CLOCK_BACK);
  return job->wake_ms <= now || job->wake_wall_ms <= wall || put_back;
}

int64_t sched_jobs_next(const struct sched_service *service, int64_t now, int64_t wall) {
  const struct sched_job *job = service->job;
  if (!job)
    return JOB_NEVER;
  int64_t next = job->wake_ms;
  if (job->wake_wall_ms != JOB_NEVER) {
    int64_t in = job->wake_wall_ms > wall ? job->wake_wall_ms - wall : 0;
    int64_t at = now + (in < CLOCK_CHECK_MS ? in : CLOCK_CHECK_MS);
    next = at < next ? at : next;
  }
  return next;
}

uint64_t sched_jobs_next_instance(const struct sched_service *service) {
  return service->job && service->job->state ? PB_GET(service->job->state, next_instance, 1) : 1;
}

/* ---- records → input of job_core ---- */

static void load_rules(struct run *run, struct sched_job *job, const struct sched_revision *revision, struct job_rules *ret) {
  const Model__JobRules none = MODEL__JOB_RULES__INIT, *rules = revision->spec->job ? revision->spec->job : &none;
  *ret = (struct job_rules){.scheduled = *PB_STR(rules->schedule) != 0,
                            .overlap = PB_GET(rules, overlap, MODEL__OVERLAP__OVERLAP_FORBID),
                            .retries = PB_GET(rules, retries, 0),
                            .reschedule = job->record && PB_GET(rules, reschedule, true), /* never a release command */
                            .timeout_ms = PB_GET(rules, timeout_ms, 0),
                            .history = PB_GET(rules, history, 20)};
  if (job->rules_of != revision->record) {
    struct err err;
    const char *zone = *PB_STR(rules->tz) ? rules->tz : "UTC";
    zone_free(job->zone);
    job->zone = NULL;
    job->error[0] = 0;
    job->rules_of = revision->record;
    if (ret->scheduled && cron_parse(rules->schedule, &job->cron, &err) < 0)
      text_format_elided(job->error, sizeof job->error, "schedule: %s", err.msg);
    else if (ret->scheduled && strcmp(zone, "UTC") != 0 && !(run->state->load_zone && (job->zone = run->state->load_zone(zone, &err))))
      snprintf(job->error, sizeof job->error, "unknown time zone %.100s on this master", zone);
  }
  ret->cron = job->cron;
  ret->offset = job->zone ? zone_offset : NULL;
  ret->offset_arg = job->zone;
  ret->error = job->error[0] ? job->error : NULL;
}

static uint64_t last_instance(const struct sched_service *service) {
  uint64_t last = service->instance_count ? service->instances[service->instance_count - 1]->number : 0;
  uint64_t next = service->rollout ? PB_GET(service->rollout, next_number, 1) : 1;
  return last >= next ? last : next - 1;
}

/* A service's release command is a job that is requested once for each revision. */
static void fill_release_input(const struct sched_service *service, const struct sched_revision *revision, struct job_input *ret) {
  const Model__Service *record = service->record;
  const Model__JobState *state = service->job->state;
  int64_t created_ms = PB_GET(record, created_ms, 0);
  bool own = state && PB_GET(state, created_ms, 0) == created_ms; /* else its counters start again */
  *ret = (struct job_input){.exists = true,
                            .suspended = PB_GET(record, stopped, false) || release_is_given_up(service),
                            .revision = PB_GET(record, revision, 0),
                            .generation = PB_GET(record, generation, 0),
                            .requested = (own ? PB_GET(state, handled, 0) : 0) + release_status(service).due,
                            .created_ms = created_ms,
                            .revision_known = revision && !revision->gone,
                            .last_instance = last_instance(service)};
}

static void fill_input(const struct sched_service *service, const struct sched_revision *revision, struct job_input *ret) {
  const struct sched_job *job = service->job;
  *ret = (struct job_input){0};
  const Model__Job *record = job->record;
  if (!record && service->record)
    fill_release_input(service, revision, ret);
  if (!record)
    return;
  int64_t updated = PB_GET(record, updated_ms, 0), made = revision ? PB_GET(revision->record, created_ms, 0) : 0;
  ret->exists = true;
  ret->suspended = PB_GET(record, suspended, 0) || (revision && spec_awaits_build(revision->spec)); /* the build makes another revision */
  ret->task = PB_GET(record, task, 0);
  ret->revision = revision ? revision->number : PB_GET(record, revision, 0);
  ret->requested = PB_GET(record, requested, 0);
  ret->created_ms = PB_GET(record, created_ms, 0);
  ret->changed_ms = updated > made ? updated : made;
  ret->revision_known = revision && !revision->gone;
  ret->last_instance = service->instance_count ? service->instances[service->instance_count - 1]->number : 0;
}

static void fill_state(const Model__JobState *from, struct job_state *ret) {
  *ret = (struct job_state){0};
  if (!from)
    return;
  *ret = (struct job_state){.handled = PB_GET(from, handled, 0),
                            .first_number = PB_GET(from, first_number, 0),
                            .next_number = PB_GET(from, next_number, 0),
                            .next_instance = PB_GET(from, next_instance, 0),
                            .revision = PB_GET(from, revision, 0),
                            .last_tick_ms = PB_GET(from, last_tick_ms, 0),
                            .next_tick_ms = PB_GET(from, next_tick_ms, 0),
                            .created_ms = PB_GET(from, created_ms, 0),
                            .last_success_ms = PB_GET(from, last_success_ms, 0),
                            .succeeded_revision = PB_GET(from, succeeded_revision, 0),
                            .has_started = PB_GET(from, has_started, false)};
  for (size_t i = 0; i < from->n_ended && i < JOB_STATES; i++)
    ret->ended[i] = from->ended[i];
  text_format_elided(ret->error, sizeof ret->error, "%s", PB_STR(from->error));
}

static void fill_run(const struct sched_service *service, const Model__JobRun *from, struct job_run *ret) {
  const struct sched_revision *revision = sched_service_revision(service, PB_GET(from, revision, 0));
  *ret = (struct job_run){.number = PB_GET(from, number, 0),
                          .revision = PB_GET(from, revision, 0),
                          .instance = PB_GET(from, instance, 0),
                          .state = PB_GET(from, state, MODEL__RUN_STATE__RUN_PENDING),
                          .scheduled_ms = PB_GET(from, scheduled_ms, 0),
                          .started_ms = PB_GET(from, started_ms, 0),
                          .ended_ms = PB_GET(from, ended_ms, 0),
                          .next_try_ms = PB_GET(from, next_try_ms, 0),
                          .attempts = PB_GET(from, attempts, 0),
                          .rescheduled = PB_GET(from, rescheduled, 0),
                          .exit_code = PB_GET(from, exit_code, 0),
                          .exit_known = from->has_exit_code,
                          .request = PB_GET(from, request, 0),
                          .generation = PB_GET(from, generation, 0),
                          .revision_gone = !revision || revision->gone};
  text_format_elided(ret->reason, sizeof ret->reason, "%s", PB_STR(from->reason));
}

static bool is_of_job(const struct sched_instance *instance) {
  return instance->record && PB_GET(instance->record, job, 0);
}

static bool could_run_elsewhere(const struct sched_state *state, const struct sched_instance *instance) {
  const struct sched_revision *revision = sched_instance_revision(instance);
  if (!revision || revision->gone) /* its run must not wait */
    return true;

  struct dependency_wait wait;
  return sched_dependencies_ready(state, instance->service, revision, &wait) && node_loss_fits_elsewhere(state, instance->service, revision);
}

static void fill_instance(struct run *run, const struct sched_instance *from, struct job_instance *ret) {
  const Model__Instance *record = from->record;
  const Model__InstanceStatus *status = sched_instance_status(from);
  const struct place_node *node = *PB_STR(record->node) ? place_node_find(&run->state->nodes, record->node) : NULL;
  Model__Phase phase = status ? PB_GET(status, phase, MODEL__PHASE__PHASE_WAITING) : MODEL__PHASE__PHASE_WAITING;
  bool placed = *PB_STR(record->node) != 0;
  bool known = node && node->record && node->status;
  bool away = known && PB_GET(node->status, state, 0) != MODEL__NODE_STATE__NODE_READY;
  bool lost_its_volume = (away || phase == MODEL__PHASE__PHASE_WAITING) && volumes_left_node(run->state, from);
  *ret = (struct job_instance){
      .number = from->number,
      .placed = placed,
      .stopped = PB_GET(record, desired, MODEL__DESIRED__DESIRED_RUN) == MODEL__DESIRED__DESIRED_STOP,
      .lost = placed && (!known || lost_its_volume),
      .unreachable_ms = placed && away ? node->unreachable_since_ms : 0,
      .node_exists = node && node->record,
      .reported = status != NULL,
      .never_reported = placed && !from->was_reported,
      .running = phase == MODEL__PHASE__PHASE_RUNNING,
      .ended = phase == MODEL__PHASE__PHASE_EXITED,
      .cannot_start = phase == MODEL__PHASE__PHASE_FAILED,
      .interrupted = status && status->interrupted,
      .exit_unknown = status && !status->has_exit_code,
      .end_reported = status && status->has_ended_ms,
      .exit_code = status ? PB_GET(status, exit_code, EXIT_UNKNOWN) : EXIT_UNKNOWN,
      .tries = status ? PB_GET(status, restarts, 0) : 0,
      .since_ms = PB_GET(record, desired_since_ms, 0),
      .started_ms = status ? PB_GET(status, started_ms, 0) : 0,
      .detail = status && *PB_STR(status->reason) ? status->reason : PB_STR(record->reason),
  };

  if (known && !away && node->unreachable_since_ms >= ret->since_ms && node->outage_ms > 0)
    ret->outage_ms = (uint64_t)node->outage_ms;

  ret->stranded = away && !ret->stopped && !could_run_elsewhere(run->state, from);
  from->service->pending += ret->stranded; /* it is checked again when resources become free */
}

/* ---- output of job_core → records ---- */

static void write_state(struct run *run, struct sched_service *service, const struct job_state *from) {
  struct sched_job *job = service->job;
  Model__JobState empty = MODEL__JOB_STATE__INIT;
  if (!job->state)
    job->state = (Model__JobState *)pb_clone(&empty.base);
  Model__JobState *s = job->state;
  run_set_text(&s->project, service->project);
  run_set_text(&s->name, service->name);
  run_set_text(&s->error, from->error);
  PB_SET(s, handled, from->handled);
  PB_SET(s, last_tick_ms, from->last_tick_ms);
  PB_SET(s, next_tick_ms, from->next_tick_ms);
  PB_SET(s, first_number, from->first_number);
  PB_SET(s, next_number, from->next_number);
  PB_SET(s, next_instance, from->next_instance);
  PB_SET(s, revision, from->revision);
  PB_SET(s, created_ms, from->created_ms);
  PB_SET(s, last_success_ms, from->last_success_ms);
  PB_SET(s, succeeded_revision, from->succeeded_revision);
  PB_SET(s, has_started, from->has_started);
  run->state->retry = true; /* somebody may wait for the job */
  if (s->n_ended < JOB_STATES) {
    s->ended = xreallocarray(s->ended, JOB_STATES, sizeof *s->ended);
    s->n_ended = JOB_STATES;
  }
  memcpy(s->ended, from->ended, sizeof from->ended);
  run_write(run, KEY_JOB_STATE, service, s);
}

/* Copies the node and the last log lines from the instance. Returns whether one of them has changed. */
static bool copy_from_instance(Model__JobRun *record, const struct sched_instance *instance) {
  const Model__InstanceStatus *status = instance ? sched_instance_status(instance) : NULL;
  bool changed = false;
  if (instance && instance->record && *PB_STR(instance->record->node) && strcmp(PB_STR(record->node), instance->record->node) != 0) {
    run_set_text(&record->node, instance->record->node);
    changed = true;
  }
  if (status && status->has_last_lines && PB_GET(status, phase, 0) == MODEL__PHASE__PHASE_EXITED && status->last_lines.len &&
      (record->last_lines.len != status->last_lines.len || memcmp(record->last_lines.data, status->last_lines.data, status->last_lines.len) != 0)) {
    free(record->last_lines.data);
    record->has_last_lines = 1;
    record->last_lines.data = xmemdup(status->last_lines.data, status->last_lines.len);
    record->last_lines.len = status->last_lines.len;
    changed = true;
  }
  return changed;
}

static void write_run(struct run *run, struct sched_service *service, const struct job_run *from) {
  if (from->forget) {
    sched_job_drop_run(service->job, from->number);
    run_write_numbered(run, KEY_JOB_RUNS, service, from->number, NULL);
    return;
  }
  Model__JobRun *r = sched_job_run(service->job, from->number);
  if (!r) {
    r = xmalloc(sizeof *r);
    model__job_run__init(r);
    r->project = xstrdup(service->project);
    r->name = xstrdup(service->name);
    sched_job_put_run(service->job, from->number, r);
  }
  bool copied = copy_from_instance(r, from->instance ? sched_service_instance(service, from->instance) : NULL);
  run_set_text(&r->reason, from->reason);
  if (!from->changed && !copied)
    return;
  PB_SET(r, revision, from->revision);
  PB_SET(r, state, from->state);
  PB_SET(r, scheduled_ms, from->scheduled_ms);
  PB_SET(r, started_ms, from->started_ms);
  PB_SET(r, ended_ms, from->ended_ms);
  PB_SET(r, next_try_ms, from->next_try_ms);
  PB_SET(r, attempts, from->attempts);
  PB_SET(r, exit_code, from->exit_code);
  r->has_exit_code = from->exit_known;
  if (from->rescheduled)
    PB_SET(r, rescheduled, from->rescheduled);
  if (from->request)
    PB_SET(r, request, from->request);
  if (from->generation)
    PB_SET(r, generation, from->generation);
  PB_SET(r, instance, from->instance);
  run_write_numbered(run, KEY_JOB_RUNS, service, from->number, r);
}

/* Returns "release.failed" for "job.failed" when the run is of a service's release command. */
static const char *event_kind(const struct job_run *run, const char *kind, char out[32]) {
  if (!run->generation)
    return kind;
  snprintf(out, 32, "release%s", strchr(kind, '.'));
  return out;
}

/* The client of an attached one-off container gets the result, and its exit code must not notify anybody. */
static bool has_client(const struct sched_service *service, const struct job_run *run) {
  const struct sched_revision *revision = sched_service_revision(service, run->revision);
  return revision && revision->record->one_off && revision->record->one_off->attached;
}

static void record_job_event(struct run *run, const struct sched_service *service, const struct job_run *runs, size_t count,
                             const struct job_event *event) {
  const struct job_run *r = NULL;
  for (size_t i = 0; i < count; i++)
    if (runs[i].number == event->run)
      r = &runs[i];
  if (!r || has_client(service, r))
    return;
  uint64_t n = r->number;
  char kind[32];
  switch (event->kind) {
  case JOB_STARTED:
    run_record_event(run, service, r->instance, "info", event_kind(r, "job.started", kind), "run %" PRIu64 ", revision %" PRIu64, n, r->revision);
    break;
  case JOB_SUCCEEDED:
    if (*r->reason)
      run_record_event(run, service, r->instance, "warn", event_kind(r, "job.succeeded", kind), "run %" PRIu64 ": %s", n, r->reason);
    else
      run_record_event(run, service, r->instance, "info", event_kind(r, "job.succeeded", kind), "run %" PRIu64, n);
    break;
  case JOB_FAILED:
    run_record_event(run, service, r->instance, "error", event_kind(r, "job.failed", kind), "run %" PRIu64 ": %s (%" PRIu32 " attempts)", n,
                     r->reason, r->attempts);
    break;
  case JOB_TIMED_OUT:
    run_record_event(run, service, r->instance, "error", event_kind(r, "job.timed_out", kind), "run %" PRIu64 " %s (%" PRIu32 " attempts)", n,
                     r->reason, r->attempts);
    break;
  case JOB_SKIPPED:
    run_record_event(run, service, 0, "warn", event_kind(r, "job.skipped", kind), "run %" PRIu64 ": %s", n, r->reason);
    break;
  case JOB_RETRIED:
    run_record_event(run, service, 0, "warn", event_kind(r, "job.retried", kind), "run %" PRIu64 ", attempt %" PRIu32 ": %s", n, r->attempts,
                     r->reason);
    break;
  case JOB_STOPPED:
    run_record_event(run, service, 0, "info", event_kind(r, "job.stopped", kind), "run %" PRIu64 ": %s", n, r->reason);
    break;
  }
}

/* ---- the step ---- */

struct parts {
  struct job_run *runs;
  size_t run_count;
  struct job_instance *instances;
  struct sched_instance **of;
  size_t instance_count;
  struct dependency_wait wait; /* of the first instance for which a job has failed */
};

/* A release command has no such end: its rollout fails, and stops it. */
static const char *failed_dependency(const struct run *run, const struct sched_instance *instance, struct parts *p) {
  const struct sched_revision *revision = sched_instance_revision(instance);
  if (!revision || *PB_STR(instance->record->node) || instance->record->release || p->wait.state == DEPENDENCY_FAILED)
    return NULL;
  dependencies_check(run->state, instance->service, revision, &p->wait);
  return p->wait.state == DEPENDENCY_FAILED ? p->wait.why : NULL;
}

static void collect_parts(struct run *run, struct sched_service *service, struct parts *p) {
  const struct sched_job *job = service->job;
  p->runs = xcalloc(job->run_count + JOB_NEW_RUNS, sizeof *p->runs);
  p->instances = xcalloc(service->instance_count, sizeof *p->instances);
  p->of = xcalloc(service->instance_count, sizeof(struct sched_instance *));
  for (size_t i = 0; i < job->run_count; i++)
    fill_run(service, job->runs[i], &p->runs[p->run_count++]);
  for (size_t i = 0; i < service->instance_count; i++)
    if (is_of_job(service->instances[i])) {
      p->of[p->instance_count] = service->instances[i];
      fill_instance(run, service->instances[i], &p->instances[p->instance_count]);
      p->instances[p->instance_count++].dependency_failed = failed_dependency(run, service->instances[i], p);
    }
}

static void apply_output(struct run *run, struct sched_service *service, const struct parts *p, const struct job_state *state,
                         const struct job_output *out) {
  uint64_t fresh = UINT64_MAX;
  for (size_t i = 0; i < out->event_count; i++)
    record_job_event(run, service, p->runs, p->run_count, &out->events[i]);
  for (size_t i = 0; i < p->run_count; i++) {
    const struct job_run *r = &p->runs[i];
    if (!r->create)
      continue;
    struct sched_instance *instance = run_create_instance(run, service, r->instance, r->revision, 0);
    PB_SET(instance->record, job, 1);
    if (r->generation)
      PB_SET(instance->record, release, 1);
    fresh = r->instance < fresh ? r->instance : fresh;
  }
  for (size_t i = 0; i < p->instance_count; i++) {
    p->of[i]->on_hold = p->instances[i].on_hold;
    p->of[i]->being_deleted = p->instances[i].drop;
  }
  run_place_pending(run, service, true, fresh);
  for (size_t i = 0; i < p->run_count; i++)
    write_run(run, service, &p->runs[i]);
  /* Must be last: deleting a record may free its sched_instance. */
  for (size_t i = 0; i < p->instance_count; i++)
    if (p->instances[i].drop)
      run_delete_instance(run, p->of[i]);
    else if (p->instances[i].stop)
      run_end_instance(run, p->of[i], MODEL__DESIRED__DESIRED_STOP, p->instances[i].why);
  if (out->state_changed)
    write_state(run, service, state);
}

/* The revision of the job, or the one that has the service's release command. */
static const struct sched_revision *wanted_revision(const struct sched_state *state, const struct sched_service *service) {
  if (service->job->record)
    return sched_service_revision(service, checkpoint_wait_job_revision(state, service, parent_rollout_job_revision(state, service)));
  const struct sched_revision *revision = service->record ? sched_service_revision(service, PB_GET(service->record, revision, 0)) : NULL;
  return revision && revision->release ? revision->release : revision;
}

/* A release command is not even requested: a queued run would outlast a rollback of its revision. A new schedule has no revision yet. */
static void await_checkpoint(struct sched_service *service, const struct sched_revision *revision, struct job_input *input) {
  service->pending++;
  if (!service->job->record)
    input->requested -= release_status(service).due;
  else if (!revision)
    input->revision = 0;
}

void sched_jobs_step(struct run *run, struct sched_service *service) {
  struct parts p = {0};
  struct job_input input;
  struct job_state state;
  struct job_output out;
  if (sched_jobs_is_empty(service) && !release_status(service).due) {
    /* Instances may be left over from a job whose own records are gone. */
    bool left = false;
    for (size_t i = 0; i < service->instance_count; i++)
      left |= is_of_job(service->instances[i]);
    if (!left)
      return;
  }
  struct sched_job *job = sched_service_job(service);
  const struct sched_revision *revision = wanted_revision(run->state, service);
  fill_input(service, revision, &input);
  if (checkpoint_wait_gate(run->state, service) != CHECKPOINT_GATE_OPEN)
    await_checkpoint(service, revision, &input);
  collect_parts(run, service, &p);
  if (input.revision_known)
    load_rules(run, job, revision, &input.rules);
  fill_state(job->state, &state);
  job_step(&input, &state, p.runs, &p.run_count, p.instances, p.instance_count, run->now, run->wall, &out);
  job->wake_ms = out.next_ms;
  job->wake_wall_ms = out.next_wall_ms;
  apply_output(run, service, &p, &state, &out);
  if (out.forget && job->state) {
    run_write(run, KEY_JOB_STATE, service, NULL);
    model__job_state__free_unpacked(job->state, NULL);
    job->state = NULL;
  }
  if (out.more || (out.state_changed && service->record)) { /* a rollout waits for its release command */
    run->actions->more = true;
    sched_state_touch(run->state, service);
  }
  free(p.runs);
  free(p.instances);
  free(p.of);
}
