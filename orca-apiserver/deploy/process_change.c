#include "orca-apiserver/deploy/process_change.h"

#include <inttypes.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/deploy/deploy_jobs.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/origins/reverted_masking.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/rollback_checks.h"
#include "orca-apiserver/deploy/rollout_verdicts.h"
#include "orca-apiserver/state/processes/revision_commit.h"
#include "orca-apiserver/state/pushed_images.h"
#include "orca-apiserver/state/rollback_target.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/team/team_policy.h"

void process_record_image(const struct api_cache *cache, Model__Revision *revision, const Model__Revision *parent) {
  pushed_images_pin(cache, revision);
  if (parent)
    pushed_images_share(revision, parent);

  revision_set_commit(revision, revision_commit(cache, parent ? parent : revision));
}

/* ---- writing one child ---- */

/* revision: NULL if the service returns to a stored one. */
static void put_service(const struct process_change *change, const struct process *child, Model__Service *service, const Model__Revision *revision) {
  const struct api_cache *cache = change->writer->cache;
  PB_SET(service, updated_ms, writer_now_ms(change->writer));
  wake_for_rollout(service);

  if (!change->continues_deploys || !deploy_follows(cache, service->project, service->name, UINT64_MAX))
    deploy_add_service(change->record, cache, revision ? "update" : "rollback", service, revision ? revision->spec : NULL);
  api_put_service(change->txn, child->mod, service);

  if (!revision)
    return;
  api_plan_put_revision(cache, revision, change->txn);
  api_gc_revisions(cache, service->project, service->name, change->txn);
}

static void put_job(const struct process_change *change, const struct process *child, Model__Job *job, Model__Revision *revision) {
  const struct api_cache *cache = change->writer->cache;
  struct api_plan_item item = {.change = API_CHANGE_UPDATE, .job = job, .revision = revision, .service_mod = child->mod};
  api_text_copy(item.project, sizeof item.project, job->project);
  api_text_copy(item.name, sizeof item.name, job->name);

  const Model__Revision *target = revision ? revision : api_cache_revision(cache, job->project, job->name, job->revision);
  if (!change->continues_deploys || change->record->n_services)
    deploy_add_job(change->record, cache, revision ? "update" : "rollback", job->project, job->name, target);
  api_plan_put_job(cache, &item, change->txn);
}

static void put_new_revision(const struct process_change *change, const struct process *child, bool runs_job) {
  const struct api_cache *cache = change->writer->cache;
  const char *actor = PB_STR(change->record->by);
  int64_t now_ms = writer_now_ms(change->writer);
  AUTO_PB Model__ServiceSpec *spec = spec_resolve_inherit(child->revision->spec, change->parent);
  AUTO_PB Model__Revision *revision = NULL;

  if (child->job) {
    AUTO_PB Model__Job *job = api_job_new_revision(cache, child->job, spec, actor, now_ms, &revision);
    process_record_image(cache, revision, change->parent);
    if (!runs_job)
      PB_SET(job, requested, child->job->requested);
    put_job(change, child, job, revision);
    return;
  }

  AUTO_PB Model__Service *service = api_copy_or_new(child->service, &model__service__descriptor);
  revision = api_plan_revision(service, spec, actor, now_ms);
  reverted_masking_carry(cache, service, revision);
  process_record_image(cache, revision, change->parent);
  put_service(change, child, service, revision);
}

void process_deploy_children(const struct process_change *change) {
  struct process_children children = process_children(change->writer->cache, change->parent->project, change->parent->name);
  for (struct process child; process_next_child(&children, &child);)
    if (!spec_follows(child.revision->spec, change->parent))
      put_new_revision(change, &child, true);
}

/* ---- going back ---- */

static uint64_t last_matching_job_revision(const struct process_change *change, const Model__Job *job) {
  const struct api_cache *cache = change->writer->cache;
  uint64_t number = 0;
  struct err err;

  struct api_records revisions = api_records_of(cache, API_REVISIONS, job->project, job->name);
  for (const Model__Revision *revision; (revision = api_next(&revisions));)
    if (spec_follows(revision->spec, change->parent) && revision->spec->job && spec_check_all(revision->spec, api_settings(cache), &err) == 0)
      number = revision->number;
  return number;
}

static bool can_return_to(const struct process_change *change, const Model__Service *service, uint64_t number) {
  const struct api_cache *cache = change->writer->cache;
  struct err err;
  return spec_follows(api_spec(cache, service->project, service->name, number), change->parent) &&
         rollback_check_revision(cache, service, number, NULL, NULL, &err) == 0;
}

static uint64_t last_matching_revision(const struct process_change *change, const Model__Service *service) {
  const struct api_cache *cache = change->writer->cache;
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  if (!rollout)
    return 0;

  for (size_t i = rollout->n_stable_history; i-- > 0;)
    if (can_return_to(change, service, rollout->stable_history[i]))
      return rollout->stable_history[i];

  /* The history has no revision that was rolled back, but the parent can return to one. */
  uint64_t number = 0;
  struct api_records revisions = api_records_of(cache, API_REVISIONS, service->project, service->name);
  for (const Model__Revision *revision; (revision = api_next(&revisions));)
    if (!revision_awaits_build(revision) && can_return_to(change, service, revision->number))
      number = revision->number;
  return number;
}

static void return_service(const struct process_change *change, const struct process *child, uint64_t number) {
  const Model__Rollout *rollout = api_cache_rollout(change->writer->cache, child->service->project, child->service->name);
  AUTO_PB Model__Service *service = api_copy_or_new(child->service, &model__service__descriptor);
  PB_SET(service, revision, number);
  PB_SET(service, promoted_revision, number);
  rollout_verdicts_clear(service);

  if (change->restarts || number == child->service->revision)
    PB_SET(service, generation, service->generation + 1);
  else if (number == rollout->stable_revision) /* its instances can stay */
    PB_SET(service, generation, rollout->stable_generation);

  team_prepare_rollback(change->writer->cache, child->service, number, change->txn);
  put_service(change, child, service, NULL);
  writer_service_event(change->writer, change->txn, change->record->by, "service.rollback", service->project, service->name,
                       "to revision %" PRIu64 ", together with %s", number, change->parent->name);
}

void process_return_child(const struct process_change *change, const struct process *child) {
  uint64_t number = child->job ? last_matching_job_revision(change, child->job) : last_matching_revision(change, child->service);
  if (!number) {
    put_new_revision(change, child, false);
    return;
  }
  if (child->service) {
    return_service(change, child, number);
    return;
  }

  AUTO_PB Model__Job *job = api_copy_or_new(child->job, &model__job__descriptor);
  PB_SET(job, revision, number);
  PB_SET(job, updated_ms, writer_now_ms(change->writer));
  put_job(change, child, job, NULL);
}

void process_return_children(const struct process_change *change) {
  const struct api_cache *cache = change->writer->cache;
  struct process_children children = process_children(cache, change->parent->project, change->parent->name);

  for (struct process child; process_next_child(&children, &child);) {
    if (!spec_follows(child.revision->spec, change->parent))
      process_return_child(change, &child);
    else if (child.service && (change->restarts || service_rollout_has_failed(cache, child.service)))
      return_service(change, &child, child.service->revision);
  }
}
