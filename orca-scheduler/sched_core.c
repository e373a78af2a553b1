#include "orca-scheduler/sched_core.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/mutant.h"
#include "common/spec/feature_level.h"
#include "common/spec/postgres_version.h"
#include "common/spec/roles.h"
#include "common/spec/rollout/image_wait.h"
#include "common/spec/rollout/stable_history.h"
#include "common/text_elide.h"
#include "orca-scheduler/anchor.h"
#include "orca-scheduler/checkpoint_wait.h"
#include "orca-scheduler/image_placement.h"
#include "orca-scheduler/member_placement.h"
#include "orca-scheduler/move.h"
#include "orca-scheduler/needs.h"
#include "orca-scheduler/node_loss.h"
#include "orca-scheduler/placement_constraints.h"
#include "orca-scheduler/previous_nodes.h"
#include "orca-scheduler/readiness/sidecar_failures.h"
#include "orca-scheduler/release.h"
#include "orca-scheduler/replica_numbers.h"
#include "orca-scheduler/reroute.h"
#include "orca-scheduler/rollout.h"
#include "orca-scheduler/sched_copy.h"
#include "orca-scheduler/sched_jobs.h"
#include "orca-scheduler/sched_run.h"
#include "orca-scheduler/successor.h"
#include "orca-scheduler/volume_placement.h"

/* Defaults for an instance whose revision was deleted before this scheduler started. */
#define GONE_MIN_READY_MS 5000
#define GONE_DRAIN_MS 65000

#define UNSEEN_MS 15000 /* how long an instance that was stopped before its agent reported it counts as running: reports may be late */

#define FENCED_KEPT 64 /* fenced instances of a service that wait for a replacement: one transaction must hold their stops */

#define CANARY_WEIGHT 10 /* percent */

struct sched_core {
  struct sched_state state;
  struct rollout_instance *scratch;
  struct sched_instance **scratch_of; /* the instances that `scratch` describes */
  size_t scratch_size, scratch_of_size;
  char blockers[MEMBERS_MAX + 1][ROLLOUT_TEXT]; /* for `scratch`, by member */
  bool suspicious;                              /* node_loss_is_suspicious() as of this RUN */
  bool ignore_deadlines;                        /* a copy for simulations: rollouts do not time out */
};

struct sched_core *sched_core_new(void) {
  struct sched_core *core = xcalloc(1, sizeof *core);
  sched_state_init(&core->state);
  return core;
}

void sched_core_free(struct sched_core *core) {
  if (!core)
    return;
  sched_state_fini(&core->state);
  free(core->scratch);
  free(core->scratch_of);
  free(core);
}

struct sched_core *sched_core_copy(const struct sched_core *core, const Node__Plan *ask, int64_t now_ms) {
  struct sched_core *copy = sched_core_new();
  sched_state_copy(&copy->state, &core->state, ask, now_ms);
  copy->ignore_deadlines = true;
  return copy;
}

void sched_core_set(struct sched_core *core, const char *key, const void *message, int64_t now_ms) {
  sched_state_set(&core->state, key, message, now_ms);
}

void sched_core_zones(struct sched_core *core, struct zone *(*load)(const char *name, struct err *err)) {
  core->state.load_zone = load;
}

const struct sched_state *sched_core_state(const struct sched_core *core) {
  return &core->state;
}

/* ---- history events ---- */

static void record_rollout_event(struct run *run, const struct sched_service *service, const struct rollout *rollout, enum rollout_event event) {
  uint64_t revision = rollout->revision;
  switch (event) {
  case ROLLOUT_STARTED:
    if (rollout->stable_revision && rollout->stable_revision != revision)
      run_record_event(run, service, 0, "info", "rollout.started", "revision %" PRIu64 " replaces %" PRIu64, revision, rollout->stable_revision);
    else
      run_record_event(run, service, 0, "info", "rollout.started", "revision %" PRIu64, revision);
    break;
  case ROLLOUT_COMPLETED:
    run_record_event(run, service, 0, "info", "rollout.completed", "revision %" PRIu64, revision);
    break;
  case ROLLOUT_FAILED_EVENT:
    run_record_event(run, service, 0, "error", "rollout.failed", "revision %" PRIu64 ": %s", revision, rollout->reason);
    break;
  case ROLLOUT_ROLLBACK_STARTED:
    run_record_event(run, service, 0, "error", "rollout.rolling_back", "rolling back from revision %" PRIu64 " to %" PRIu64 ": %s", revision,
                     rollout->stable_revision, rollout->reason);
    break;
  case ROLLOUT_CANARY_READY:
    run_record_event(run, service, 0, "info", "rollout.canary", "revision %" PRIu64 " receives %" PRIu32 "%% of traffic", revision,
                     rollout->canary_weight);
    break;
  case ROLLOUT_ROLLBACK_DONE:
    run_record_event(run, service, 0, "warn", "rollout.rolled_back", "rolled back from revision %" PRIu64 " to %" PRIu64 ": %s", revision,
                     rollout->stable_revision, rollout->reason);
    break;
  }
}

/* ---- a service's instances as input for rollout.c ---- */

/* Whether the instance is replaced because its node is lost or being drained. */
static void describe_node(const struct sched_core *core, const struct sched_instance *instance, const struct place_node *node,
                          const struct sched_revision *revision, int64_t now, struct rollout_instance *ret) {
  const char *project = instance->service->project;
  if (!ret->placed)
    return;
  ret->suspected = node && node->status && node->status->suspected;
  ret->can_prefetch = node && node->status && node->status->feature_level >= FEATURE_LEVEL_OPERATIONS;
  bool removed = !node || !node->record, may_move = node_loss_may_move(revision);
  bool is_singleton = revision && PB_GET(revision->spec, on_partition, 0) == MODEL__ON_PARTITION__ON_PARTITION_STOP;
  bool is_replaceable = may_move && (!ret->member || is_singleton); /* a member that may still run gets no second instance */
  ret->lost = removed || (node_is_lost(node) && ((is_replaceable && !core->suspicious && !MUTANT(KEEP_LOST)) ||
                                                 volumes_left_node(&core->state, instance) || member_is_given_up(instance)));
  int64_t docker_lost_at = !ret->lost && is_replaceable && !is_singleton ? node_loss_docker_at(node) : 0;
  if (docker_lost_at > now)
    ret->lost_from_ms = docker_lost_at;
  else if (docker_lost_at)
    ret->lost = true;
  ret->fenced = ret->lost && !removed && is_singleton;
  if (ret->fenced && now < node->lost_since_ms + NODE_LOSS_STOPPED_MS && !MUTANT(REPLACE_EARLY)) {
    ret->lost = ret->fenced = false;
    ret->lost_from_ms = node->lost_since_ms + NODE_LOSS_STOPPED_MS;
  }
  ret->leaving = !ret->lost && may_move && !MUTANT(KEEP_DRAINED) && (PB_GET(node->record, drain, false) || !place_node_allows(node, project));
}

static void describe_member(const struct sched_core *core, const struct sched_instance *instance, const struct place_node *node,
                            struct rollout_instance *ret) {
  const Model__Service *service = instance->service->record;
  ret->node = PB_STR(instance->record->node);
  ret->unready_since_ms = instance->unready_since_ms;
  if (!ret->placed || ret->lost)
    return;
  ret->away = !member_node_answers(node);
  ret->goes_last = role_claim(instance->record, sched_instance_status(instance), node->status, instance->service->name) != ROLE_NONE;
  ret->awaits_volume = member_volumes_are_replaced(&core->state, instance);
  ret->reported |= ret->away && ret->desired == MODEL__DESIRED__DESIRED_STOP; /* only its node can say that it has ended */
  ret->leaving |= node->record->drain && service && service->replicas > 1;    /* the others take over, also from one that can't move */
  if (!ret->evicted && member_is_given_up(instance))
    ret->evicted = "its member is being replaced";
}

/* After a change to replicas = "per-node": the node has an older instance of the same kind. */
static bool is_second_on_node(const struct sched_instance *instance) {
  const struct sched_service *service = instance->service;
  if (!instance->counted || !service->record || PB_GET(service->record, replicas_mode, 0) != MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
    return false;
  for (size_t k = 0; k < service->instance_count; k++) {
    const struct sched_instance *other = service->instances[k];
    if (other->counted == instance->counted && other->number < instance->number && other->counted_as == instance->counted_as &&
        other->record->generation == instance->record->generation && other->record->desired == MODEL__DESIRED__DESIRED_RUN)
      return true;
  }
  return false;
}

static bool reruns_with_anchor(const struct sched_revision *revision) {
  return revision && (revision->spec->restart_with_anchor || revision->spec->restart_on_anchor_crash);
}

/* It counts as available, and where another instance would be replaced for the sake of its node or volume, it only leaves the node. Only a new start
 * of its anchor runs it again. */
static void describe_completed(const struct sched_revision *revision, bool by_anchor, struct rollout_instance *ret) {
  ret->completed = ret->ready = true;
  ret->ended = false;
  ret->suspected = false;
  ret->ready_since_ms = 0;
  ret->min_ready_ms = 0;
  if (ret->desired != MODEL__DESIRED__DESIRED_RUN || MUTANT(RUN_COMPLETED) || (by_anchor && reruns_with_anchor(revision)))
    return;
  ret->leaves_node = ret->lost || ret->leaving || ret->evicted;
  ret->lost = ret->fenced = ret->leaving = false;
  ret->evicted = ret->leaving_why = NULL;
}

/* An instance that no longer needs its replacement leaves the service with one instance too many. */
static void describe_surplus(struct sched_instance *instance, struct rollout_instance *ret) {
  bool stays = ret->desired == MODEL__DESIRED__DESIRED_RUN && !ret->lost && !ret->leaving;
  if (stays && ret->completed && (instance->was_lost || instance->was_leaving))
    ret->surplus_why = "duplicate: the replaced instance has completed";
  else if (stays && instance->was_lost)
    ret->surplus_why = "duplicate: a lost node has returned";
  else if (stays && instance->was_leaving)
    ret->surplus_why = "duplicate: a move or node drain was canceled";

  instance->was_lost = ret->lost;
  instance->was_leaving = ret->leaving;
}

/* Sidecar failures count only in a new revision. Otherwise, a rollout would stop old instances early, and a restart could never complete. */
static bool is_of_new_revision(const struct sched_instance *instance) {
  const struct sched_service *service = instance->service;
  uint64_t revision = instance->record->revision;
  return service->record && service->record->revision == revision && (!service->rollout || service->rollout->stable_revision != revision);
}

static void describe_instance(const struct sched_core *core, int64_t now, struct sched_instance *instance, struct rollout_instance *ret) {
  const Model__Instance *record = instance->record;
  const Model__InstanceStatus *status = sched_instance_status(instance);
  const struct sched_revision *revision =
      instance->counted ? instance->counted_as : sched_service_revision(instance->service, PB_GET(record, revision, 0));
  const struct place_node *node = instance->counted || !*PB_STR(record->node) ? instance->counted : place_node_find(&core->state.nodes, record->node);
  Model__Phase phase = status ? PB_GET(status, phase, MODEL__PHASE__PHASE_WAITING) : MODEL__PHASE__PHASE_WAITING;
  *ret = (struct rollout_instance){
      .number = instance->number,
      .member = record->member,
      .replica = record->replica,
      .revision = instance->orphan ? 0 : PB_GET(record, revision, 0), /* no service has revision 0: the instance is replaced */
      .generation = PB_GET(record, generation, 0),
      .desired = PB_GET(record, desired, MODEL__DESIRED__DESIRED_RUN),
      .desired_since_ms = PB_GET(record, desired_since_ms, 0),
      .placed = *PB_STR(record->node) != 0,
      .node_exists = node && node->record,
      .reported = status != NULL,
      .started_ms = status ? status->started_ms : 0,
      .running = phase == MODEL__PHASE__PHASE_RUNNING,
      .cannot_start = phase == MODEL__PHASE__PHASE_FAILED,
      .held = sched_instance_is_held(instance),
      .ended = phase == MODEL__PHASE__PHASE_EXITED,
      .backing_off = phase == MODEL__PHASE__PHASE_BACKOFF,
      .ready = status && PB_GET(status, ready, 0),
      .drained = status && PB_GET(status, drained, 0),
      .restarts = status ? PB_GET(status, restarts, 0) : 0,
      .ready_since_ms = instance->ready_since_ms,
      .first_ready_ms = instance->first_ready_ms,
      .min_ready_ms = revision ? revision->min_ready_ms : GONE_MIN_READY_MS,
      .drain_limit_ms = revision ? revision->drain_limit_ms : GONE_DRAIN_MS,
      .detail = status && *PB_STR(status->reason) ? status->reason : PB_STR(record->reason),
      .drain_why = *PB_STR(record->reason) ? record->reason : NULL,
  };
  describe_node(core, instance, node, revision, now, ret);
  ret->cannot_restart = node_loss_blocks_restart(node, revision);
  ret->evicted = volumes_evict(&core->state, instance);
  bool by_anchor = false;
  if (ret->member) {
    describe_member(core, instance, node, ret);
    if (!ret->lost && !ret->leaving && (ret->leaving_why = images_replace(&core->state, instance)))
      ret->leaving = true;
  } else if (!ret->lost && !ret->leaving) {
    ret->leaving_why = anchor_replaces(&core->state, instance, now, &ret->look_again_ms);
    by_anchor = ret->leaving_why != NULL;
    if (!ret->leaving_why && ret->placed && ret->desired == MODEL__DESIRED__DESIRED_RUN)
      ret->leaving_why =
          is_second_on_node(instance) ? "its node already has an instance of this per-node service" : move_replaces(&core->state, instance);
    if (!ret->leaving_why)
      ret->leaving_why = images_replace(&core->state, instance);
    if (!ret->leaving_why && node_loss_evacuates(&core->state, instance, revision, now, &ret->look_again_ms))
      ret->leaving_why = "its node has a fault: see `orcactl nodes`";
    ret->leaving = ret->leaving_why != NULL;
  }
  int64_t seen_by = ret->desired_since_ms + UNSEEN_MS;
  if (ret->desired == MODEL__DESIRED__DESIRED_STOP && !instance->was_reported && !ret->lost && now < seen_by && seen_by - now <= UNSEEN_MS) {
    ret->reported = true;
    ret->look_again_ms = seen_by;
  }
  if (sched_instance_has_completed(&core->state, instance))
    describe_completed(revision, by_anchor, ret);
  if (!instance->was_available && revision && ret->restarts >= ROLLOUT_CRASHES &&
      dependencies_excuse_crashes(&core->state, instance->service, revision, now))
    instance->excused_restarts = ret->restarts;
  ret->excused_restarts = instance->excused_restarts;
  if (status && !instance->was_available && is_of_new_revision(instance)) {
    /* Restart min_ready if the readiness time loaded at startup predates the instance, because the node's clock is then behind. */
    if (ret->ready && ret->ready_since_ms < record->created_ms && ret->ready_since_ms < core->state.synced_ms)
      ret->ready_since_ms = core->state.synced_ms;
    sidecar_failures_describe(status, instance->sidecar_failed_ms, now, ret);
  }
  instance->was_available |= rollout_available(ret, now);
  ret->was_available = instance->was_available;
}

static size_t describe_all(struct sched_core *core, const struct sched_service *service, int64_t now) {
  core->scratch = xgrow(core->scratch, &core->scratch_size, service->instance_count + 1, sizeof *core->scratch);
  core->scratch_of = xgrow(core->scratch_of, &core->scratch_of_size, service->instance_count + 1, sizeof(struct sched_instance *));
  size_t count = 0;
  for (size_t i = 0; i < service->instance_count; i++)
    if (service->instances[i]->record && !PB_GET(service->instances[i]->record, job, 0)) {
      core->scratch_of[count] = service->instances[i];
      describe_instance(core, now, service->instances[i], &core->scratch[count]);
      describe_surplus(service->instances[i], &core->scratch[count++]);
    }
  return count;
}

static void copy_text(char out[ROLLOUT_TEXT], const char *text) {
  text_format_elided(out, ROLLOUT_TEXT, "%s", PB_STR(text));
}

static void read_rollout(const struct sched_service *service, struct rollout *ret) {
  *ret = (struct rollout){.state = MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING};
  const Model__Rollout *r = service->rollout;
  if (!r || service->rollout_is_old)
    return;
  ret->state = PB_GET(r, state, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE);
  ret->revision = PB_GET(r, revision, 0);
  ret->generation = PB_GET(r, generation, 0);
  ret->stable_revision = PB_GET(r, stable_revision, 0);
  ret->stable_generation = PB_GET(r, stable_generation, 0);
  ret->started_ms = PB_GET(r, started_ms, 0);
  ret->progress_ms = PB_GET(r, progress_ms, 0);
  ret->held = PB_GET(r, held, false);
  ret->awaits_dependency = PB_GET(r, awaits_dependency, false);
  ret->canary_weight = PB_GET(r, canary_weight, 0);
  ret->canary_ready = PB_GET(r, canary_ready, false);
  ret->idle_revision = PB_GET(r, idle_revision, 0);
  ret->kept_until_ms = PB_GET(r, kept_until_ms, 0);
  copy_text(ret->reason, r->reason);
  copy_text(ret->phase, r->phase);
  copy_text(ret->member_wait, r->member_wait);
}

/* Updates the record in place: it keeps fields that this version does not know. */
static void write_rollout(struct run *run, struct sched_service *service, const struct rollout *rollout, uint64_t next_number) {
  if (!service->rollout) {
    Model__Rollout empty = MODEL__ROLLOUT__INIT;
    service->rollout = (Model__Rollout *)pb_clone(&empty.base);
  }
  Model__Rollout *r = service->rollout;
  run_set_text(&r->project, service->project);
  run_set_text(&r->service, service->name);
  run_set_text(&r->reason, rollout->reason);
  run_set_text(&r->phase, rollout->phase);
  run_set_text(&r->member_wait, rollout->member_wait);
  /* Services that wait for it look again. */
  run->state->retry |= r->state != rollout->state || r->revision != rollout->revision || r->generation != rollout->generation;
  PB_SET(r, state, rollout->state);
  PB_SET(r, revision, rollout->revision);
  PB_SET(r, generation, rollout->generation);
  stable_history_set(r, rollout->stable_revision);
  PB_SET(r, stable_generation, rollout->stable_generation);
  PB_SET(r, started_ms, rollout->started_ms);
  PB_SET(r, progress_ms, rollout->progress_ms);
  run->state->retry |= PB_GET(r, held, false) != rollout->held; /* services that depend on it are held as well */
  PB_SET(r, held, rollout->held);
  r->has_awaits_dependency = r->awaits_dependency = rollout->awaits_dependency;
  PB_SET(r, canary_weight, rollout->canary_weight);
  run->state->retry |= PB_GET(r, canary_ready, false) != rollout->canary_ready; /* services that inherit from it now wait for a user */
  PB_SET(r, canary_ready, rollout->canary_ready);
  if (rollout->idle_revision || r->has_idle_revision) {
    PB_SET(r, idle_revision, rollout->idle_revision);
    PB_SET(r, kept_until_ms, rollout->kept_until_ms);
  }
  if (service->record && service->record->restored)
    PB_SET(r, restored, service->record->restored->number);
  PB_SET(r, next_number, next_number);
  PB_SET(r, updated_ms, run->now);
  service->rollout_is_old = false;
  run_write(run, KEY_ROLLOUTS, service, r);
}

static uint64_t next_number(const struct sched_service *service) {
  uint64_t next = service->rollout ? PB_GET(service->rollout, next_number, 1) : 1;
  /* A status that outlived its instance also holds its number. */
  uint64_t last = service->instance_count ? service->instances[service->instance_count - 1]->number : 0;
  uint64_t after_release = sched_jobs_next_instance(service);
  next = after_release > next ? after_release : next;
  return next > last ? next : last + 1;
}

/* ---- one service ---- */

static bool may_start_again(const struct rollout_instance *instance) {
  return instance->fenced && instance->desired == MODEL__DESIRED__DESIRED_RUN && instance->action == ROLLOUT_KEEP;
}

/* An agent starts a fenced instance again once its node is stored as ready. So the stop is stored only if the node is still lost. */
static void stop_fenced(struct run *run, struct sched_instance *instance, const char *why) {
  struct sched_actions *actions = run->actions;
  key_named(ARRAY_PUSH(actions->unchanged, actions->unchanged_count, actions->unchanged_size), KEY_NODE_STATUS, instance->record->node);
  run_end_instance(run, instance, MODEL__DESIRED__DESIRED_STOP, why);
}

/* Stops when the transaction is full. Returns whether the rollout record has changed. */
static bool apply_actions(struct sched_core *core, struct run *run, size_t count) {
  bool vacated = false;
  for (size_t i = 0, kept = 0; i < count && !run_is_full(run); i++) {
    struct rollout_instance *decided = &core->scratch[i];
    if (may_start_again(decided) && ++kept > FENCED_KEPT) {
      decided->action = ROLLOUT_STOP;
      decided->why = ROLLOUT_WHY_LOST;
    }
    if (decided->action != ROLLOUT_KEEP && decided->leaving_why && decided->why == decided->leaving_why) /* no deploy or node explains it */
      run_record_event(run, core->scratch_of[i]->service, decided->number, "info", "instance.replaced", "%s", decided->why);
    if (decided->action == ROLLOUT_DELETE)
      vacated |= previous_nodes_vacate(core->scratch_of[i]);

    if (decided->action == ROLLOUT_DELETE)
      run_delete_instance(run, core->scratch_of[i]);
    else if (decided->action == ROLLOUT_STOP && decided->fenced)
      stop_fenced(run, core->scratch_of[i], decided->why);
    else if (decided->action != ROLLOUT_KEEP)
      run_end_instance(run, core->scratch_of[i], decided->action == ROLLOUT_DRAIN ? MODEL__DESIRED__DESIRED_DRAIN : MODEL__DESIRED__DESIRED_STOP,
                       decided->why);
    else if (decided->completed && (decided->leaves_node || !core->scratch_of[i]->record->completed))
      run_complete_instance(run, core->scratch_of[i], decided->leaves_node);
  }
  return vacated;
}

/* 0: the revision's strategy is another. */
static uint32_t canary_weight(const Model__Service *record, const struct sched_revision *revision) {
  const Model__DeployPolicy *deploy = revision->spec->deploy;
  if (!deploy || revision->policy.strategy != MODEL__DEPLOY_STRATEGY__CANARY)
    return 0;
  size_t step = PB_GET(record, stepped_revision, 0) == revision->number ? PB_GET(record, canary_step, 0) : 0;
  return deploy->n_steps ? deploy->steps[step < deploy->n_steps ? step : deploy->n_steps - 1] : PB_GET(deploy, canary_weight, CANARY_WEIGHT);
}

/* Results of canary analysis or the image prefetch (common/spec/rollout/image_wait.h). */
static void fill_verdicts(const struct sched_service *service, struct rollout_input *in) {
  const Model__Service *record = service->record;
  const char *failure = record->withdrawn_revision == in->revision ? PB_STR(record->withdrawn_reason) : NULL;
  if (in->policy.strategy == MODEL__DEPLOY_STRATEGY__CANARY || in->policy.strategy == MODEL__DEPLOY_STRATEGY__BLUE_GREEN) {
    in->withdrawn = failure;
    return;
  }

  in->lacks_images = record->stepped_revision != in->revision && !reroute_applies(service);
  in->pull_error = failure;
  in->missing_secret = image_wait_missing_secret(record);
}

static void fill_input(const struct sched_core *core, const struct sched_service *service, const struct rollout *rollout,
                       struct dependency_wait *wait, struct rollout_input *ret) {
  *ret = (struct rollout_input){0};
  if (!service->record)
    return;
  ret->exists = true;
  ret->revision = PB_GET(service->record, revision, 0);
  ret->generation = PB_GET(service->record, generation, 0);
  ret->replicas = PB_GET(service->record, replicas, 1);
  ret->stopped = PB_GET(service->record, stopped, 0);
  ret->watched_from_ms = core->state.synced_ms;
  bool keeps_target = checkpoint_wait_keeps_target(&core->state, service);
  if (checkpoint_wait_keeps_idle(&core->state, service))
    ret->replicas = 0;
  ret->loading_member = volumes_loading_member(service);
  if (volumes_await_loader(service) && !ret->loading_member && (ret->stopped || !ret->replicas)) {
    ret->stopped = false;
    ret->replicas = 1;
  }
  /* A rollout would end the old instances now, and could start the new ones only after the operation. */
  if ((volumes_are_replaced(service) || keeps_target) && sched_service_revision(service, rollout->revision) && !core->ignore_deadlines) {
    ret->revision = rollout->revision;
    ret->generation = rollout->generation;
  }
  const struct sched_revision *target = sched_service_revision(service, ret->revision);
  const struct sched_revision *stable = sched_service_revision(service, rollout->stable_revision);
  ret->revision_known = target && !target->gone;
  ret->stable_known = stable && !stable->gone;
  if (ret->revision_known) {
    ret->policy = target->policy;
    if (!sched_dependencies_ready(&core->state, service, target, wait))
      ret->waiting = wait->why;
    ret->waits_for_held = wait->state == DEPENDENCY_HELD;
    ret->dependency_coming = wait->state == DEPENDENCY_COMING;
    ret->dependency_failed = wait->state == DEPENDENCY_FAILED;
    ret->waits_for_job = wait->for_job;
  }
  if (ret->stable_known)
    ret->stable_policy = stable->policy;
  /* The old version has its own volume, without what clients have written to the new one meanwhile. */
  if (ret->revision_known && ret->stable_known && postgres_majors_differ(target->spec, stable->spec) &&
      !postgres_shared_data(target->spec, stable->spec))
    ret->policy.auto_rollback = false;
  if (core->ignore_deadlines) {
    ret->policy.timeout_ms = ret->stable_policy.timeout_ms = UINT64_MAX;
    ret->promoted = true;
    return; /* a simulation runs no release commands, and promotes canaries at once */
  }
  ret->promoted = PB_GET(service->record, promoted_revision, 0) == ret->revision || reroute_applies(service);
  if (ret->revision_known && !ret->promoted)
    ret->canary_weight = canary_weight(service->record, target);
  fill_verdicts(service, ret);
  if (keeps_target) /* its release command has succeeded */
    return;

  struct release_status release = release_status(service);
  ret->release = release.state;
  ret->release_placed = release.placed;
  ret->release_since_ms = release.since_ms;
  ret->release_reason = checkpoint_wait_gate(&core->state, service) == CHECKPOINT_GATE_WAITS ? CHECKPOINT_WAIT_PHASE : release.reason;
}

static bool has_open_target(const struct rollout *rollout, const struct rollout_input *in) {
  if (rollout->revision != in->revision || rollout->generation != in->generation)
    return true;
  return rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING || rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_FAILED;
}

/* Sets the blockers of the old instances, and returns whether there is any. A simulation sets none: its pending instances show what is blocked. */
static bool describe_blockers(struct sched_core *core, const struct sched_service *service, const struct rollout_input *in, size_t count) {
  if (!in->revision_known || !rollout_replaces_in_place(&in->policy) || core->ignore_deadlines)
    return false;

  const struct sched_revision *target = sched_service_revision(service, in->revision);
  bool is_known[MEMBERS_MAX + 1] = {false}, is_blocked[MEMBERS_MAX + 1] = {false};
  const char *any = NULL;
  for (size_t k = 0; k < count; k++) {
    struct rollout_instance *i = &core->scratch[k];
    uint32_t member = in->policy.members ? i->member : 0;
    if (member > MEMBERS_MAX || (i->revision == in->revision && i->generation == in->generation))
      continue;

    if (!is_known[member])
      is_blocked[member] = successor_is_blocked(&core->state, service, target, member, core->blockers[member]);
    is_known[member] = true;
    i->blocker = is_blocked[member] ? core->blockers[member] : NULL;
    any = any ? any : i->blocker;
  }

  /* With this strategy, no member starts while an old one remains. */
  for (size_t k = 0; in->policy.strategy == MODEL__DEPLOY_STRATEGY__RECREATE && k < count; k++)
    core->scratch[k].blocker = any;
  return any != NULL;
}

static size_t record_count(const struct sched_service *service) {
  size_t count = 0;
  for (size_t i = 0; i < service->instance_count; i++)
    count += service->instances[i]->record && !PB_GET(service->instances[i]->record, job, 0);
  return count;
}

/* Returns whether an instance has got a node. */
static bool advance(struct run *run, struct sched_service *service, struct rollout *rollout, const struct rollout_output *out) {
  uint64_t first = next_number(service), next = first;
  size_t room = SCHED_MAX_ACTIONS - run->actions->count, want = out->create;
  if (want > room) {
    run->actions->more = true;
    want = room;
  }
  for (size_t i = 0; i < want; i++) {
    struct sched_instance *instance = run_create_instance(run, service, next++, out->create_revision, out->create_generation);
    if (out->members[0])
      PB_SET(instance->record, member, out->members[i]);
  }
  bool placed = run_place_pending(run, service, false, first);
  bool reoccupied = placed && previous_nodes_reoccupy(run->state, service);
  if (out->changed || next != first || reoccupied)
    write_rollout(run, service, rollout, next);
  for (size_t i = 0; i < out->event_count; i++)
    record_rollout_event(run, service, rollout, out->events[i]);
  return placed;
}

/* Returns whether an instance that the scheduler is stopping has already completed, so that its replacement need not run. */
static bool has_completed_late(const struct sched_state *state, const struct sched_instance *instance) {
  const Model__Instance *record = instance->record;
  const Model__Service *service = instance->service->record;
  if (!record || record->job || record->member || record->completed || record->desired == MODEL__DESIRED__DESIRED_RUN || instance->orphan)
    return false;
  if (!service || service->stopped || record->revision != service->revision || record->generation != service->generation)
    return false;
  if (service->replicas_mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE) /* Each node must run its own instance. */
    return false;

  return sched_instance_has_completed(state, instance) && !reruns_with_anchor(instance->counted_as);
}

/* Keeps one such instance as completed, which makes its replacement surplus. Returns whether there was one. */
static bool keep_late_completion(struct run *run, struct sched_service *service) {
  for (size_t i = 0; i < service->instance_count; i++) {
    struct sched_instance *instance = service->instances[i];
    if (!has_completed_late(run->state, instance))
      continue;

    PB_SET(instance->record, desired, MODEL__DESIRED__DESIRED_RUN);
    run_set_text(&instance->record->reason, "");
    run_complete_instance(run, instance, true);
    return true;
  }
  return false;
}

/* After a rollback with data, the restored revision is the stable one: it runs no release command, and no failure returns to the replaced code.
 * Returns whether the rollout has changed. */
static bool apply_data_restore(struct run *run, struct sched_service *service) {
  if (!service->record || !data_restore_is_due(service->record, service->rollout))
    return false;

  const Model__DataRestore *restore = service->record->restored;
  struct rollout rollout = {.state = MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, .started_ms = run->now, .progress_ms = run->now};
  rollout.revision = rollout.stable_revision = restore->revision;
  rollout.generation = rollout.stable_generation = restore->attempt;
  write_rollout(run, service, &rollout, next_number(service));
  return true;
}

static void step_service(struct sched_core *core, struct run *run, struct sched_service *service) {
  if (apply_data_restore(run, service) || keep_late_completion(run, service)) {
    run->actions->more = true;
    sched_state_touch(&core->state, service);
    return;
  }

  service->pending = 0;
  struct rollout rollout;
  read_rollout(service, &rollout);
  struct rollout_input input;
  struct dependency_wait wait;
  fill_input(core, service, &rollout, &wait, &input);

  if (reroute_applies(service) && input.revision == service->record->revision && !reroute_instances(run, service)) {
    run->actions->more = true;
    sched_state_touch(&core->state, service);
    return;
  }

  service->pending += input.waits_for_job || checkpoint_wait_keeps_target(&core->state, service); /* its new instances may not exist yet */
  size_t count = describe_all(core, service, run->now);
  if (has_open_target(&rollout, &input))
    service->pending += describe_blockers(core, service, &input, count);
  struct rollout_output out;
  rollout_step(&input, &rollout, core->scratch, count, run->now, &out);
  service->wake_ms = out.next_ms;
  for (size_t i = 0; i < count; i++)
    if (core->scratch[i].look_again_ms && core->scratch[i].look_again_ms < service->wake_ms)
      service->wake_ms = core->scratch[i].look_again_ms;
  out.changed |= apply_actions(core, run, count);
  if (run_is_full(run)) {
    /* The rest is decided again after the transaction is stored. */
    run->actions->more = true;
    sched_state_touch(&core->state, service);
  } else if (input.exists && input.revision_known) {
    bool placed = advance(run, service, &rollout, &out);
    for (size_t i = 0; placed && i < count; i++) /* in the transaction of the replacement: the node may be back before the next one */
      if (may_start_again(&core->scratch[i]))
        stop_fenced(run, core->scratch_of[i], ROLLOUT_WHY_LOST);
  } else if (!input.exists && service->rollout && record_count(service) == 0) {
    run_write(run, KEY_ROLLOUTS, service, NULL);
    model__rollout__free_unpacked(service->rollout, NULL);
    service->rollout = NULL;
  }

  if (!core->ignore_deadlines && !replica_numbers_assign(run, service)) {
    run->actions->more = true;
    sched_state_touch(&core->state, service);
  }
}

static void step_job(struct run *run, struct sched_service *service) {
  if (!run->actions->more && run->actions->count <= SCHED_MAX_ACTIONS / 2) {
    sched_jobs_step(run, service);
    return;
  }
  if (service->job || release_status(service).due) { /* a job's step may need the other half of the transaction */
    run->actions->more = true;
    sched_state_touch(run->state, service);
  }
}

static void run_all(struct sched_core *core, struct run *run) {
  struct sched_state *state = run->state;
  if (state->volumes.held)
    return;
  if (state->nodes_changed && core->suspicious != node_loss_is_suspicious(&state->nodes)) {
    core->suspicious = !core->suspicious;
    for (size_t i = 0; i < state->count; i++)
      sched_state_touch(state, state->list[i]);
  }
  state->nodes_changed = false;
  for (size_t i = 0; i < state->waiting_count; i++) {
    struct sched_service *service = state->waiting[i];
    if (service->wake_ms <= run->now || sched_jobs_due(service, run->now, run->wall) || (state->retry && (service->pending || service->follows_all)))
      sched_state_touch(state, service);
  }
  state->retry = false;
  while (!run_is_full(run) && !run->actions->more) {
    struct sched_service *service = sched_state_next(state);
    if (!service)
      break;
    step_service(core, run, service);
    if (!core->ignore_deadlines) /* a simulation does not run jobs */
      step_job(run, service);
    sched_state_tidy(state, service);
  }
  /* This step has freed resources: try the pending instances again. */
  if (state->dirty || state->retry)
    run->actions->more = true;
  for (size_t i = 0; i < state->waiting_count; i++) {
    int64_t of_job = sched_jobs_next(state->waiting[i], run->now, run->wall);
    int64_t next = state->waiting[i]->wake_ms < of_job ? state->waiting[i]->wake_ms : of_job;
    if (next < run->actions->next_ms)
      run->actions->next_ms = next;
  }
}

int sched_core_step(struct sched_core *core, const struct sched_event *event, int64_t now_ms, struct sched_actions *actions, struct err *err) {
  sched_actions_clear(actions);
  switch (event->kind) {
  case SCHED_EVENT_PUT:
    return sched_state_put(&core->state, event->key, event->value, event->len, now_ms, err);
  case SCHED_EVENT_DELETE:
    return sched_state_delete(&core->state, event->key, err);
  case SCHED_EVENT_SYNCED:
    core->state.synced = true;
    core->state.synced_ms = now_ms;
    return 0;
  case SCHED_EVENT_RUN: {
    struct run run = {&core->state, actions, now_ms, event->wall_ms ? event->wall_ms : now_ms};
    run_all(core, &run);
    return 0;
  }
  }
  return 0;
}
