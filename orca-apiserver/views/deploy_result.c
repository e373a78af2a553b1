#include "orca-apiserver/views/deploy_result.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/mutant.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/processes/process_group.h"
#include "orca-apiserver/state/repositories/repository_link.h"
#include "orca-apiserver/state/rollback_target.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/views/status_view.h"
#include "common/spec/rollout/current.h"
#include "orca-apiserver/images/update_actor.h"

#define ROLLOUT_TIMEOUT_MS UINT64_C(300000)
#define RELEASE_TIMEOUT_MS UINT64_C(600000)
#define GRACE_MS 60000
#define SUCCEEDED MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED
#define SUPERSEDED MODEL__DEPLOY_RESULT__DEPLOY_SUPERSEDED
#define BLOCKED MODEL__DEPLOY_RESULT__DEPLOY_BLOCKED
#define FAILED MODEL__DEPLOY_RESULT__DEPLOY_FAILED

/* ---- one service ---- */

struct verdict {
  bool decided, final, is_job;
  bool busy;    /* instances are still being replaced */
  bool held;    /* it has failed without a ready instance, or waits for what does not come by itself */
  bool pending; /* for a node, which may be since it waits for these: */
  const Model__ServiceSpec *spec;
  Model__DeployResult result;
  const char *status;
  char reason[400];
};

static void decide(struct verdict *v, Model__DeployResult result, const char *status, const char *reason) {
  v->decided = v->final = true;
  v->result = result;
  v->status = status;
  api_message_copy(v->reason, sizeof v->reason, reason);
}

static bool has_lost_volume(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct volume_use use;
  for (size_t at = 0; spec && spec_next_volume(spec, &at, &use);) {
    const Model__VolumeRecord *record = volume_get(cache, spec->project, use.name, "", NULL);
    if (record && (record->state == MODEL__VOLUME_STATE__VOLUME_LOST || volume_awaits_choice(record)))
      return true;
  }
  return false;
}

static void judge_rollout(const struct api_cache *cache, const struct api_stats *stats, const Model__Service *service, struct verdict *v) {
  struct api_view view;
  bool ok;
  api_view(cache, stats, service, &view);
  v->busy = !api_view_settled(&view, &ok) && !(MUTANT(RESULT_UNSEEN) && view.ready);
  v->final = !ok || strcmp(view.status, "rolling_back") == 0;
  v->decided = !v->busy || v->final;
  v->result = v->final ? FAILED : SUCCEEDED;
  v->status = view.status;
  v->spec = view.spec;

  bool is_held = rollout_is_current(view.rollout, service) && view.rollout->held; /* a spared instance has no pending successor */
  v->pending = is_held || strcmp(view.status, "pending") == 0;
  v->held = v->decided ? v->final && !v->busy && !view.ready
                       : view.waits_for_secret || view.build_failed || view.has_ended || (v->pending && has_lost_volume(cache, view.spec));
  api_message_copy(v->reason, sizeof v->reason, is_held && !*view.last_error ? PB_STR(view.rollout->phase) : view.last_error);

  if (!v->decided && checkpoint_service_error(service)) { /* the scheduler may keep an earlier target, and never fail this one */
    decide(v, FAILED, "failed", checkpoint_service_error(service));
    v->busy = view.replicas && rollout_is_current(view.rollout, service);
  }
}

static void judge_job(const struct api_cache *cache, const Model__DeployedService *entry, struct verdict *v) {
  const Model__Job *job = api_cache_job(cache, PB_STR(entry->project), PB_STR(entry->name), NULL);
  const Model__JobRun *run = NULL;
  enum job_outcome outcome = job ? api_job_outcome(cache, job, &run) : JOB_OUTCOME_OPEN;
  bool awaits_output = outcome == JOB_OUTCOME_FAILED && run && api_run_is_over(run) && !api_run_is_final(cache, run);
  if (!job) {
    decide(v, SUPERSEDED, "removed", "it was removed during the deploy");
  } else if (outcome == JOB_OUTCOME_SUCCEEDED) {
    bool is_its_run = run && run->revision == job->revision && run->state == MODEL__RUN_STATE__RUN_SUCCEEDED;
    decide(v, SUCCEEDED, "completed", is_its_run ? PB_STR(run->reason) : "");
  } else if (outcome == JOB_OUTCOME_FAILED && !awaits_output) {
    decide(v, FAILED, "failed", job_outcome_reason(job, run));
    v->held = true;
  } else {
    const Model__Instance *instance = run ? api_cache_instance(cache, job->project, job->name, run->instance) : NULL;
    const Model__InstanceStatus *status = instance ? api_cache_instance_status(cache, instance) : NULL;
    v->spec = api_spec(cache, job->project, job->name, job->revision);
    v->busy = true;
    v->status = "pending";
    v->pending = !instance || !*PB_STR(instance->node);
    v->held = (status && secrets_is_waiting(status)) || (v->pending && has_lost_volume(cache, v->spec));
    api_message_copy(v->reason, sizeof v->reason, run ? PB_STR(run->reason) : "");
    if (v->spec && spec_awaits_build(v->spec)) {
      v->held = api_build_is_stuck(cache, v->spec);
      api_build_explain(cache, job->project, api_builder_name(v->spec), v->reason);
    }
  }
}

/* Returns whether the service still has the entry's revision. A restart keeps it; a revert to an earlier generation does not. */
static bool keeps_revision(const Model__DeployedService *entry, const Model__Service *service) {
  return service->revision == entry->revision && service->generation >= entry->generation;
}

/* Returns whether `[service.update]` has given the entry's revision a newer image. */
static bool is_auto_updated(const struct api_cache *cache, const Model__DeployedService *entry, const Model__Service *service) {
  const Model__Revision *wanted = api_cache_revision(cache, service->project, service->name, service->revision);
  return wanted && wanted->number == entry->revision + 1 && strcmp(PB_STR(wanted->created_by), IMAGE_UPDATE_ACTOR) == 0;
}

/* The rollout's record still tells how the target had ended, if that was before the service got another one. */
static void judge_overtaken(const struct api_cache *cache, const Model__DeployedService *entry, const Model__Service *service, struct verdict *v) {
  const Model__Rollout *r = api_cache_rollout(cache, service->project, service->name);
  bool is_target = r && r->revision == entry->revision && r->generation == entry->generation;
  bool is_stable = r && r->stable_revision == entry->revision && r->stable_generation == entry->generation;
  char reason[100];
  if (service->revision == entry->revision)
    snprintf(reason, sizeof reason, "it was %s before this deploy finished", service->generation == entry->generation ? "stopped" : "restarted");
  else
    snprintf(reason, sizeof reason, "revision %" PRIu64 " was deployed before this deploy finished", service->revision);

  bool has_completed = is_target ? r->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE : is_stable && !entry->was_stable;
  if (has_completed && (keeps_revision(entry, service) || is_auto_updated(cache, entry, service)))
    decide(v, SUCCEEDED, service->stopped ? "stopped" : "running", "");
  else if (has_completed)
    decide(v, SUPERSEDED, DEPLOY_STATUS_REPLACED, reason);
  else if (is_target && r->state != MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING)
    decide(v, FAILED, api_rollout_state_text(r->state), PB_STR(r->reason));
  else
    decide(v, SUPERSEDED, "superseded", reason);
}

/* Whether a build has given the target its image, or a newer one. */
static bool is_built_from_target(const struct api_cache *cache, const Model__DeployedService *entry, const Model__Service *service) {
  const Model__ServiceSpec *target = api_spec(cache, entry->project, entry->name, entry->revision), *now = api_service_spec(cache, service);
  if (!target || !now || service->revision <= entry->revision || service->generation != entry->generation ||
      strcmp(PB_STR(target->image), PB_STR(now->image)) == 0)
    return false;

  const Model__ServiceSpec *builder = spec_inherits(target) ? api_service_spec(cache, process_parent(cache, target, NULL)) : target;
  if (!builder || !builder->build)
    return false;

  Model__ServiceSpec built = *target; /* shares its parts */
  built.image = now->image;
  built.inherited = now->inherited;
  return spec_same_revision(&built, now);
}

static const Model__Service *service_of(const struct api_cache *cache, const Model__DeployedService *entry) {
  const Model__Service *service = api_cache_service(cache, PB_STR(entry->project), PB_STR(entry->name), NULL);
  return service && service->created_ms == entry->created_ms ? service : NULL;
}

static bool is_at_target(const Model__DeployedService *entry, const Model__Service *service) {
  return service->revision == entry->revision && service->generation == entry->generation;
}

/* A deploy that did not start the rollout also follows a restart, a build or an image update of the service. */
static bool is_overtaken(const struct api_cache *cache, const Model__DeployedService *entry, const Model__Service *service) {
  if (service->stopped && !entry->stopped)
    return true;
  if (entry->rolls)
    return !is_at_target(entry, service);
  return !keeps_revision(entry, service) && !is_built_from_target(cache, entry, service) && !is_auto_updated(cache, entry, service);
}

/* Fails the entry if another atomic deploy started the rollout of its target and has reverted it. Returns whether it did. */
static bool judge_reverted(const struct api_cache *cache, const Model__Deploy *deploy, const Model__DeployedService *entry, struct verdict *v) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *other; !entry->rolls && (other = api_next(&all));) {
    if (!other->returning || (!deploy_is_open(other) && other->ended_at < deploy->planned_at))
      continue;

    const Model__DeployedService *theirs = deploy_find_service(other, entry->project, entry->name);
    if (!theirs || !theirs->rolls || !theirs->returned || theirs->created_ms != entry->created_ms)
      continue;
    if (theirs->revision != entry->revision || theirs->generation != entry->generation)
      continue;

    char *reason = xasprintf("atomic deploy %s reverted revision %" PRIu64 ": %s", PB_STR(other->id), entry->revision, PB_STR(theirs->reason));
    decide(v, FAILED, "rolled_back", reason);
    free(reason);
    return true;
  }
  return false;
}

/* Returns whether an open atomic deploy can still revert the service. Only deploys that were planned before the store revision `planned_at` count,
 * so that two deploys never wait for each other. */
static bool may_be_reverted(const struct api_cache *cache, const Model__Service *service, uint64_t planned_at) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    if (!deploy->atomic || !deploy_is_open(deploy) || deploy->returning || deploy->planned_at >= planned_at)
      continue;

    const Model__DeployedService *entry = deploy_find_service(deploy, service->project, service->name);
    if (entry && (entry->rolls || deploy_changes_in_place(entry)) && is_at_target(entry, service))
      return true;
  }
  return false;
}

/* Returns whether the entry starts no rollout, and its result depends on an earlier atomic deploy. */
static bool awaits_earlier_deploy(const struct api_cache *cache, const Model__Deploy *deploy, const Model__DeployedService *entry) {
  const Model__Service *service = entry->job || entry->rolls || entry->has_result ? NULL : service_of(cache, entry);
  return service && !service->leaving && is_at_target(entry, service) && may_be_reverted(cache, service, deploy->planned_at);
}

/* A child starts only when its parent has rolled out, which may need a user. */
static void judge_wait_for_parent(const struct api_cache *cache, struct verdict *v) {
  const Model__Service *parent = v->decided || !v->pending ? NULL : process_parent(cache, v->spec, NULL);
  const Model__Rollout *rollout = parent ? api_cache_rollout(cache, parent->project, parent->name) : NULL;
  if (!rollout || spec_follows(v->spec, api_cache_revision(cache, parent->project, parent->name, rollout->stable_revision)))
    return;

  v->held |= parent->stopped || (rollout->stable_revision && service_rollout_has_failed(cache, parent));
  if (v->held || !rollout_is_current(rollout, parent) || !rollout->canary_ready)
    return;

  v->decided = true;
  v->busy = false;
  v->status = "canary";
  snprintf(v->reason, sizeof v->reason, "it is deployed when %s is promoted", parent->name);
}

static void judge_service(const struct api_cache *cache, const struct api_stats *stats, const Model__Deploy *deploy,
                          const Model__DeployedService *entry, const Model__Service *service, struct verdict *v) {
  bool is_removed = !service || service->leaving;
  const Model__Deploy *reverter = is_removed ? NULL : deploy_find_revert_in_place(cache, deploy, entry);
  if (reverter) {
    char *reason = xasprintf("atomic deploy %s failed and reverted the settings of this service: deploy again to apply them", PB_STR(reverter->id));
    decide(v, FAILED, "rolled_back", reason);
    free(reason);
    return;
  }

  if (!is_removed && !is_overtaken(cache, entry, service)) {
    judge_rollout(cache, stats, service, v);
    judge_wait_for_parent(cache, v);
    v->busy |= !v->final && awaits_earlier_deploy(cache, deploy, entry);
    if (v->final && !entry->rolls && entry->was_stable && is_auto_updated(cache, entry, service))
      decide(v, SUPERSEDED, "superseded", "an automatic image update failed during the deploy");
    return;
  }
  if (judge_reverted(cache, deploy, entry, v))
    return;

  if (is_removed)
    decide(v, SUPERSEDED, "removed", "it was removed during the deploy");
  else
    judge_overtaken(cache, entry, service, v);
}

/* The image of a repository's deploy belongs to its commit, so a newer one is not its success. */
static bool accepts_newer_image(const struct api_cache *cache, const Model__Deploy *deploy, const Model__DeployedService *entry) {
  const Model__ServiceSpec *target = api_spec(cache, entry->project, entry->name, entry->revision);
  return strcmp(PB_STR(deploy->by), REPOSITORY_ACTOR) != 0 || (target && spec_awaits_build(target));
}

/* Returns whether the entry has changed. */
static bool judge(const struct api_cache *cache, const struct api_stats *stats, const Model__Deploy *deploy, Model__DeployedService *entry,
                  struct verdict *v) {
  const Model__Service *service = entry->job ? NULL : service_of(cache, entry);
  bool follows_build =
      service && !entry->has_result && entry->rolls && accepts_newer_image(cache, deploy, entry) && is_built_from_target(cache, entry, service);
  if (follows_build) {
    PB_SET(entry, revision, service->revision);
    PB_SET(entry, was_stable, false);
  }
  if (entry->job && entry->rolls)
    judge_job(cache, entry, v);
  else if (entry->job || deploy_removes(entry))
    *v = (struct verdict){.decided = true, .result = SUCCEEDED, .status = deploy_removes(entry) ? "removed" : "deployed"};
  else
    judge_service(cache, stats, deploy, entry, service, v);
  return follows_build;
}

/* ---- all of them ---- */

static bool depends_on_held(const struct api_smap *held, const char *project, const struct verdict *v) {
  const Model__ServiceSpec *spec = v->spec;
  char id[SERVICE_ID_MAX];
  const char *name;
  if (v->pending && spec_inherits(spec) && api_smap_has(held, service_id(id, project, spec->inherit)))
    return true;

  for (size_t i = 0; spec && (name = spec_dependency(spec, i)); i++) {
    const struct verdict *other = api_smap_get(held, strchr(name, '/') ? name : service_id(id, project, name));
    /* One that has failed may have started, and the scheduler itself ends what waits for a failed job. */
    if (other && (!other->decided || (!other->is_job && i < spec->n_depends_on)) && (v->pending || (other->is_job && i < spec->n_depends_on)))
      return true;
  }
  return false;
}

/* An unchanged job or a running service can stand between the two. A revision that was complete waits only if it has no node. */
static bool awaits_held_job(const struct api_cache *cache, const struct api_smap *held, const Model__DeployedService *entry,
                            const struct verdict *v) {
  if (!held->count || (entry->was_stable && !v->pending))
    return false;

  const struct awaited_jobs jobs = api_awaited_jobs(cache, v->spec);
  for (size_t i = jobs.direct_count; i < jobs.count; i++) {
    char id[SERVICE_ID_MAX];
    const struct verdict *job = api_smap_get(held, service_id(id, jobs.list[i]->project, jobs.list[i]->name));
    if (job && !job->decided)
      return true;
  }
  return false;
}

static void hold_dependents(const struct api_cache *cache, const Model__Deploy *deploy, struct verdict *verdicts) {
  struct api_smap held = {0};
  char id[SERVICE_ID_MAX];
  for (size_t known = SIZE_MAX; known != held.count;) {
    known = held.count;
    for (size_t i = 0; i < deploy->n_services; i++) {
      const Model__DeployedService *entry = deploy->services[i];
      struct verdict *v = &verdicts[i];
      v->held |= !v->decided && (depends_on_held(&held, PB_STR(entry->project), v) || awaits_held_job(cache, &held, entry, v));
      v->is_job = entry->job;
      if (v->held)
        *api_smap_slot(&held, service_id(id, entry->project, entry->name)) = v;
    }
  }
  api_smap_clear(&held, NULL);
}

static void set_result(Model__DeployedService *entry, Model__DeployResult result, const char *status, const char *reason) {
  PB_SET(entry, result, result);
  api_set_text(&entry->status, status);
  api_set_text(&entry->reason, reason);

  if (entry->job && result == SUCCEEDED && *reason) /* clients print only the reasons of failures */
    deploy_add_note(entry, "%s", reason);
}

static void set_last_result(Model__DeployedService *entry, const struct verdict *v) {
  if (entry->has_result && (!entry->job || entry->rolls)) {
    if (entry->result == FAILED && v->decided && v->result == FAILED) /* it is rolled back by now */
      api_set_text(&entry->status, v->status);
  } else if (v->decided) {
    set_result(entry, v->result, v->status, v->reason);
  } else if (v->held) {
    set_result(entry, BLOCKED, v->status, v->reason);
  } else {
    set_result(entry, FAILED, "timeout", *v->reason ? v->reason : "the rollout is stalled");
  }
}

/* An unchanged service counts only if its rollout was unfinished or has been reverted. Being unhealthy does not revert the others. */
static bool causes_return(const Model__DeployedService *entry) {
  if (!entry->has_result || entry->result < BLOCKED)
    return false;
  return !deploy_leaves_unchanged(entry) || !entry->was_stable || strcmp(PB_STR(entry->status), "rolled_back") == 0;
}

static bool has_to_return(const Model__Deploy *deploy) {
  for (size_t i = 0; deploy->atomic && i < deploy->n_services; i++)
    if (causes_return(deploy->services[i]))
      return true;
  return false;
}

static enum deploy_step advance_running(const struct api_cache *cache, const struct api_stats *stats, Model__Deploy *deploy, bool timed_out) {
  struct verdict *verdicts = xcalloc(deploy->n_services + 1, sizeof *verdicts);
  bool changed = false, waits = false;
  for (size_t i = 0; i < deploy->n_services; i++) {
    Model__DeployedService *entry = deploy->services[i];
    changed |= judge(cache, stats, deploy, entry, &verdicts[i]);
    if (verdicts[i].final && !entry->has_result) {
      set_result(entry, verdicts[i].result, verdicts[i].status, verdicts[i].reason);
      changed = true;
    }
  }
  hold_dependents(cache, deploy, verdicts);
  for (size_t i = 0; i < deploy->n_services; i++)
    waits |= verdicts[i].busy && !verdicts[i].held;
  bool ends = !waits || timed_out, returns = has_to_return(deploy);
  for (size_t i = 0; ends && !returns && i < deploy->n_services; i++)
    set_last_result(deploy->services[i], &verdicts[i]);
  free(verdicts);
  return has_to_return(deploy) ? DEPLOY_RETURNS : ends ? DEPLOY_ENDS : changed ? DEPLOY_CHANGED : DEPLOY_WAITS;
}

bool deploy_kept_instances(const struct api_cache *cache, const Model__Deploy *deploy, const Model__DeployedService *entry) {
  uint32_t count = 0;
  struct api_records instances = api_records_of(cache, API_INSTANCES, entry->project, entry->name);
  for (const Model__Instance *instance; (instance = api_next(&instances));) {
    if (instance->job)
      continue;
    if (instances.mod > deploy->planned_at || instance->desired != MODEL__DESIRED__DESIRED_RUN)
      return false;
    if (!entry->before || instance->revision != entry->before->revision || instance->generation != entry->before->generation)
      return false;
    count++;
  }
  return count && count == entry->before->replicas;
}

static bool has_stopped(const Model__Operation *operation, const Model__DeployedService *entry) {
  const Model__DataRollbackWork *work = operation->data_rollback;
  if (!work || !work->stopped || !names_contain(operation->projects, operation->n_projects, entry->project))
    return false;

  for (size_t i = 0; i < work->n_members; i++)
    if (strcmp(work->members[i]->name, entry->name) == 0)
      return true;
  return false;
}

bool deploy_met_data_rollback(const struct api_cache *cache, const Model__Deploy *deploy, const Model__DeployedService *entry) {
  struct api_records all = api_records(cache, API_OPERATIONS);
  for (const Model__Operation *operation; (operation = api_next(&all));)
    if (operation->created_ms >= deploy->started_ms && has_stopped(operation, entry))
      return true;
  return false;
}

/* Whether the service is as it was before the deploy, ready or not, and the scheduler has seen the revert. */
static bool has_nothing_to_undo(const struct api_cache *cache, const Model__Deploy *deploy, const Model__DeployedService *entry) {
  const Model__Rollout *rollout = api_cache_rollout(cache, entry->project, entry->name);
  if (!entry->rolls || !rollout || rollout->revision != entry->before->revision || rollout->generation != entry->before->generation)
    return false;

  return !entry->before->stopped && deploy_kept_instances(cache, deploy, entry);
}

static enum deploy_step advance_returning(const struct api_cache *cache, const struct api_stats *stats, Model__Deploy *deploy, bool timed_out) {
  for (size_t i = 0; i < deploy->n_services; i++) {
    Model__DeployedService *entry = deploy->services[i];
    const Model__Service *service = entry->returned && entry->before ? service_of(cache, entry) : NULL;
    struct verdict v = {0};
    if (!service || service->revision != entry->before->revision || service->generation != entry->before->generation)
      continue;
    if (has_nothing_to_undo(cache, deploy, entry))
      continue;

    judge_rollout(cache, stats, service, &v);
    if (v.busy && !v.held && !timed_out)
      return DEPLOY_WAITS;
    if (!v.busy && v.result == SUCCEEDED)
      continue;
    PB_SET(entry, returned, false);
    deploy_add_note(entry, "the rollback to revision %" PRIu64 " did not succeed%s%s", service->revision, *v.reason ? ": " : "", v.reason);
    if (entry->result == MODEL__DEPLOY_RESULT__DEPLOY_RETURNED)
      set_result(entry, FAILED, v.decided || v.held ? v.status : "timeout", v.reason);
  }
  return DEPLOY_ENDS;
}

/* ---- time ---- */

int64_t deploy_patience_ms(const struct api_cache *cache, const Model__Deploy *deploy) {
  uint64_t longest = 2 * ROLLOUT_TIMEOUT_MS; /* for the rollout, and for the way back */
  for (size_t i = 0; i < deploy->n_services && !deploy->partial; i++) {
    const Model__ServiceSpec *spec = api_spec(cache, deploy->services[i]->project, deploy->services[i]->name, deploy->services[i]->revision);
    uint64_t ms = 2 * (spec && spec->deploy ? PB_GET(spec->deploy, timeout_ms, ROLLOUT_TIMEOUT_MS) : ROLLOUT_TIMEOUT_MS);
    if (spec && spec->release)
      ms += PB_GET(spec->release, timeout_ms, RELEASE_TIMEOUT_MS);
    longest = ms > longest ? ms : longest;
  }
  return (deploy->partial ? 0 : (int64_t)longest) + GRACE_MS;
}

/* A number that changes with each step of a rollout or build. */
static uint64_t progress_of(const struct api_cache *cache, const Model__Deploy *deploy) {
  uint64_t sum = 1 + deploy->n_services + deploy->returning;
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    char id[SERVICE_ID_MAX];
    uint64_t rollout, build = 0;
    api_record(cache, API_ROLLOUTS, service_id(id, entry->project, entry->name), &rollout);
    api_build_get(cache, PB_STR(entry->project), PB_STR(entry->name), 0, &build);
    sum += rollout + build;
  }
  return sum;
}

/* A job may run for as long as it needs, the scheduler limits the time of other dependencies, and an earlier deploy has its own timeout. */
static bool awaits_dependency(const struct api_cache *cache, const Model__Deploy *deploy) {
  for (size_t i = 0; i < deploy->n_services && api_cache_object(cache, API_LEADER, KEY_SCHEDULER_LEADER); i++) {
    const Model__DeployedService *entry = deploy->services[i];
    const Model__Rollout *rollout = api_cache_rollout(cache, PB_STR(entry->project), PB_STR(entry->name));
    const Model__JobRun *run = entry->job && entry->rolls ? api_last_run(cache, PB_STR(entry->project), PB_STR(entry->name), false) : NULL;
    if (!entry->has_result && (run ? run->state == MODEL__RUN_STATE__RUN_RUNNING : rollout && rollout->awaits_dependency))
      return true;
  }

  for (size_t i = 0; i < deploy->n_services; i++)
    if (awaits_earlier_deploy(cache, deploy, deploy->services[i]))
      return true;
  return false;
}

enum deploy_step deploy_advance(const struct api_cache *cache, const struct api_stats *stats, Model__Deploy *deploy, struct deploy_watch *watch,
                                int64_t clock_ms) {
  uint64_t progress = progress_of(cache, deploy);
  if (progress != watch->progress || awaits_dependency(cache, deploy))
    *watch = (struct deploy_watch){.progress = progress, .since_ms = clock_ms};
  bool timed_out = clock_ms - watch->since_ms > deploy_patience_ms(cache, deploy);
  if (deploy->partial && !timed_out)
    return DEPLOY_WAITS;
  return deploy->returning ? advance_returning(cache, stats, deploy, timed_out) : advance_running(cache, stats, deploy, timed_out);
}

bool deploy_service_is_settled(const struct api_cache *cache, const struct api_stats *stats, const Model__Service *service) {
  struct verdict v = {0};
  judge_rollout(cache, stats, service, &v);
  return !v.busy && v.result == SUCCEEDED && !may_be_reverted(cache, service, UINT64_MAX);
}
