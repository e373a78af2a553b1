#include "orca-apiserver/state/backups/interrupted_rollback.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/checkpoints/checkpoint_records.h"
#include "orca-apiserver/state/checkpoints/client_stop.h"
#include "orca-apiserver/state/operations/operation.h"

static bool predates_switch(struct volume_edit *edit, const struct recovery_volume *volume, int64_t stopped_ms) {
  if (volume->backup)
    return volume->backup->ended_ms <= stopped_ms;
  if (volume->action != RECOVERY_KEEP || volume->record->storage != MODEL__VOLUME_STORAGE__STORAGE_DOCKER)
    return false;

  const Model__VolumeCopy *saved = volume_current(volume->record), *kept = volume_current(volume_edit_record(edit, volume->record));
  return saved && kept && saved->number == kept->number;
}

/* The lost cluster may have completed the rollback. The plan omits surviving host paths, which a rollback overwrites in place. */
static bool may_have_switched(struct volume_edit *edit, const struct recovery_plan *plan, const Model__Checkpoint *checkpoint, int64_t stopped_ms) {
  struct api_records all = volumes_of_project(edit->cache, checkpoint->project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    if (!volume_exists(record) || !names_contain(checkpoint->volumes, checkpoint->n_volumes, record->name))
      continue;

    char id[VOLUME_ID_MAX];
    volume_record_id(id, record);
    const struct recovery_volume *volume = api_smap_get(&plan->volumes, id);
    if (!volume || !predates_switch(edit, volume, stopped_ms))
      return true;
  }
  return false;
}

static void resume(const struct volume_edit *edit, const char *project, const char *name) {
  uint64_t mod;
  const Model__Service *service = api_cache_service(edit->cache, project, name, &mod);
  if (service) {
    client_set_service_stopped(service, mod, false, edit->now_ms, edit->txn);
    return;
  }

  const Model__Job *job = api_cache_job(edit->cache, project, name, &mod);
  if (job)
    client_set_job_stopped(job, mod, false, edit->now_ms, edit->txn);
}

void interrupted_rollback_release(struct volume_edit *edit, const struct recovery_plan *plan, const Model__Operation *operation,
                                  Model__Operation *recovery) {
  const Model__DataRollbackWork *work = operation->data_rollback;
  if (!work || !work->stopped || operation->irreversible || operation->ended_ms)
    return;

  const char *project = operation_project(operation);
  const Model__Checkpoint *checkpoint = checkpoint_get(edit->cache, project, work->checkpoint);
  bool is_uncertain = checkpoint && may_have_switched(edit, plan, checkpoint, operation->phase_ms);

  for (size_t i = 0; i < work->n_members; i++) {
    const Model__CheckpointMember *member = work->members[i];
    if (member->stopped)
      continue;

    const Model__CheckpointMember *restored = is_uncertain ? checkpoint_member(edit->cache, checkpoint, member->name) : NULL;
    if (!is_uncertain || (restored && restored->revision == member->target)) {
      resume(edit, project, member->name);
      continue;
    }

    AUTO_FREE char *subject = xasprintf("%s/%s", project, member->name);
    operation_set_step(operation_add_step(recovery, RECOVERY_STEP_ROLLBACK, subject), OPERATION(SUCCEEDED),
                       "stays stopped, because its data may have been rolled back to checkpoint %s after the cluster backup: check the data, and "
                       "deploy the matching version",
                       work->checkpoint);
  }
}
