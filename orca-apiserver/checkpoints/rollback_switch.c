#include "orca-apiserver/checkpoints/rollback_switch.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/checkpoints/access_rules.h"
#include "orca-apiserver/checkpoints/checkpoint_scope.h"
#include "orca-apiserver/checkpoints/checkpoint_secrets.h"
#include "orca-apiserver/checkpoints/unfinished_revisions.h"
#include "orca-apiserver/deploy/rollout_verdicts.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/volumes/volume_rollback.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/team/team_policy.h"

static Model__Checkpoint *new_undo(struct record_writer *writer, const struct rollback_plan *plan, const Model__DataRollbackWork *work) {
  const Model__Checkpoint *restored = plan->checkpoint;
  Model__Checkpoint *undo = checkpoint_new(writer, restored->project);
  PB_SET(undo, complete, true);
  PB_SET(undo, moment_ms, undo->created_ms);
  api_set_text(&undo->restored, restored->id);
  api_set_text(&undo->restored_follows, restored->follows ? restored->follows : restored->restored);

  undo->volumes = xcalloc(restored->n_volumes, sizeof(char *));
  for (size_t i = 0; i < restored->n_volumes; i++)
    undo->volumes[undo->n_volumes++] = xstrdup(restored->volumes[i]);

  undo->members = xcalloc(work->n_members, sizeof(Model__CheckpointMember *));
  for (size_t i = 0; i < work->n_members; i++) {
    if (plan->items[i].is_possible_client)
      continue;

    Model__CheckpointMember *member = api_copy_or_new(work->members[i], &model__checkpoint_member__descriptor);
    PB_SET(member, target, unfinished_revision(member));
    PB_SET(member, holds_data, workload_holds(plan->items[i].workload, restored));
    PB_SET(member, owner, member->holds_data || strcmp(member->name, work->service) == 0);
    undo->members[undo->n_members++] = member;
  }

  checkpoint_secrets_record(writer->cache, undo);
  checkpoint_link_failed_deploy(&plan->all, undo);
  return undo;
}

/* What a service or job needs to run a revision as if no later one had run. */
struct restore_marks {
  Model__DataRestore restore;
  Model__CheckpointVerdict verdict;
};

static struct restore_marks marks_for(uint64_t last_number, uint64_t revision, uint64_t attempt, uint64_t last_revision) {
  struct restore_marks marks = {MODEL__DATA_RESTORE__INIT, MODEL__CHECKPOINT_VERDICT__INIT};
  PB_SET(&marks.restore, number, last_number + 1);
  PB_SET(&marks.restore, revision, revision);
  PB_SET(&marks.restore, attempt, attempt);
  PB_SET(&marks.restore, last_revision, last_revision);
  PB_SET(&marks.verdict, revision, revision);
  PB_SET(&marks.verdict, attempt, attempt);
  return marks;
}

static void prepare_revision(const struct api_cache *cache, const Model__Service *service, uint64_t number, struct storec_txn *txn) {
  AUTO_PB Model__Revision *target = team_rollback_target(cache, service, number);
  access_rules_keep(cache, service, target->spec);
  team_put_rollback_target(cache, target, txn);
}

static void switch_service(const struct secret_edit *edit, const struct rollback_item *item, Model__Deploy *deploy) {
  const struct api_cache *cache = edit->writer->cache;
  const Model__Service *old = item->workload->service;
  const Model__Rollout *rollout = api_cache_rollout(cache, old->project, old->name);
  struct restore_marks marks = marks_for(rollout ? rollout->restored : 0, item->revision, old->generation + 1, old->last_revision);

  Model__Service service = *old; /* shares its parts */
  service.restored = &marks.restore;
  service.checkpoint = &marks.verdict;
  PB_SET(&service, generation, marks.restore.attempt);
  PB_SET(&service, promoted_revision, item->revision);
  PB_SET(&service, stopped, !item->starts);
  PB_SET(&service, updated_ms, writer_now_ms(edit->writer));
  rollout_verdicts_clear(&service);

  if (item->revision) {
    PB_SET(&service, revision, item->revision);
    service.has_leaving = service.leaving = false;
    if (!service.replicas && item->member)
      PB_SET(&service, replicas, item->member->replicas);
    wake_for_rollout(&service);
    prepare_revision(cache, old, item->revision, edit->txn);
    writer_service_event(edit->writer, edit->txn, edit->actor, "service.rollback", old->project, old->name, "to revision %" PRIu64 ", with its data",
                         item->revision);
  }

  if (item->starts)
    deploy_add_service(deploy, cache, "rollback", &service, NULL);
  api_put_service(edit->txn, item->workload->mod, &service);
}

static void switch_job(const struct secret_edit *edit, const struct rollback_item *item) {
  Model__Job job = *item->workload->job; /* shares its parts */
  struct restore_marks marks = marks_for(job.restored ? job.restored->number : 0, item->revision, job.requested, job.last_revision);

  if (item->revision) {
    const Model__ServiceSpec *spec = api_spec(edit->writer->cache, job.project, job.name, item->revision);
    PB_SET(&job, revision, item->revision);
    if (!item->member->completed && !*PB_STR(spec->job->schedule)) /* the next deploy runs it */
      PB_SET(&marks.restore, revision, 0);
  }

  job.restored = &marks.restore;
  job.checkpoint = &marks.verdict;
  PB_SET(&job, suspended, !item->starts);
  PB_SET(&job, updated_ms, writer_now_ms(edit->writer));
  workload_put_job(item->workload, &job, edit->txn);
}

static void resume(const struct secret_edit *edit, const struct workload *workload, const Model__CheckpointMember *before, Model__Deploy *deploy) {
  if (before->stopped)
    return;

  workload_set_stopped(workload, false, writer_now_ms(edit->writer), edit->txn);
  if (!workload->service || workload->service->paused)
    return;

  Model__DeployedService *entry = deploy_add_service(deploy, edit->writer->cache, "start", workload->service, NULL);
  PB_SET(entry, stopped, false);
}

int rollback_switch(const struct secret_edit *edit, struct rollback_plan *plan, Model__Operation *operation, struct err *err) {
  Model__DataRollbackWork *work = operation->data_rollback;
  assert(work->stopped && work->n_members == plan->count);
  if (checkpoint_secrets_restore(edit, plan->checkpoint, &plan->notes, err) < 0)
    return -1;

  AUTO_PB Model__Checkpoint *undo = new_undo(edit->writer, plan, work);
  AUTO_FREE char *origin = xasprintf("checkpoint %s", undo->id);
  struct volume_edit volumes = volume_edit_begin(edit->writer, edit->txn, edit->actor);
  volume_rollback_commit(&volumes, undo->project, operation->id, &(struct volume_snapshot_request){.id = undo->snapshot, .origin = origin});
  volume_edit_end(&volumes);
  checkpoint_put(edit->writer->cache, undo, edit->txn);

  AUTO_PB Model__Deploy *deploy = deploy_new(edit->writer, "rollback", edit->actor);
  for (const struct rollback_item *item = plan->items; item < plan->items + plan->count; item++) {
    if (item->is_possible_client)
      resume(edit, item->workload, work->members[item - plan->items], deploy);
    else if (item->workload->job)
      switch_job(edit, item);
    else
      switch_service(edit, item, deploy);
  }
  deploy_put(deploy, edit->txn, NULL);
  writer_serialize_spec_change(edit->writer, edit->txn);

  unfinished_revisions_note(edit->writer->cache, plan->checkpoint, work, &plan->notes);
  api_set_text(&work->undo, undo->id);
  api_set_text(&work->deploy, deploy->n_services ? deploy->id : NULL); /* an empty one is not stored */
  work->notes = xreallocarray(work->notes, work->n_notes + plan->notes.count + 1, sizeof(char *));
  for (size_t i = 0; i < plan->notes.count; i++)
    work->notes[work->n_notes++] = xstrdup(plan->notes.list[i].key);
  return 0;
}
