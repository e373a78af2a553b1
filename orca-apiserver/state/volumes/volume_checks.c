#include "orca-apiserver/state/volumes/volume_checks.h"

#include "common/bus/pb.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/state/volumes/missing_data.h"

int volume_check_cluster(const struct api_cache *cache, struct err *err) {
  const Model__StorageState *state = api_record_at(cache, API_STORAGE, KEY_STORAGE, NULL);
  if (cluster_is_held(cache))
    return err_set(err, ERR_CONFLICT, "the restored cluster is on hold: run `orcactl backup restore --all` to continue");
  return state && state->recorded_ms ? 0 : err_set(err, ERR_UNAVAILABLE, "volume discovery is in progress: try again");
}

int volume_check_free(const struct api_cache *cache, const Model__VolumeRecord *record, struct err *err) {
  char why[VOLUME_TEXT];
  if (!record || !volume_exists(record))
    return 0;
  if (volume_replacement(record) || record->state == MODEL__VOLUME_STATE__VOLUME_FILLING) {
    volume_why_not_ready(record, why);
    return err_set(err, ERR_CONFLICT, "%s: wait for it to finish", why);
  }
  if (record->operation && !node_is_gone(cache, record->operation->node))
    return volume_busy_with_reader(record, err);
  return 0;
}

/* A finished run's instance is kept for a few seconds, for readers of its log. */
static bool is_active_job(const struct api_cache *cache, const Model__Instance *instance) {
  if (!instance->job || node_is_gone(cache, instance->node))
    return false;

  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  return !status || status->phase != MODEL__PHASE__PHASE_EXITED;
}

int volume_check_unused(const struct api_cache *cache, const Model__VolumeRecord *record, bool jobs_only, struct err *err) {
  struct api_records all = volume_instances(cache, record);
  for (const Model__Instance *instance; (instance = next_volume_instance(cache, record, &all));) {
    if (jobs_only && job_awaits_data(cache, instance)) /* it starts after the operation */
      continue;
    if (is_active_job(cache, instance))
      return err_set(err, ERR_CONFLICT, "job %s/%s is using volume %s: wait for it to finish", instance->project, instance->service, record->name);
    if (instance->job || jobs_only)
      continue;

    if (instance->desired == MODEL__DESIRED__DESIRED_RUN)
      return err_set(err, ERR_CONFLICT, "%s/%s uses the volume %s: stop it first", instance->project, instance->service, record->name);
    if (instance_check_reachable(cache, instance, err) < 0)
      return -1;
    return err_set(err, ERR_CONFLICT, "%s/%s uses the volume %s, and is still stopping: retry in a moment", instance->project, instance->service,
                   record->name);
  }
  return 0;
}

int volume_check_no_backup_target(const struct api_cache *cache, const char *project, const char *name, struct err *err) {
  const char *path = volume_host_path(cache, project, name);
  const Model__BackupPolicy *policy = api_settings(cache)->backup;

  for (size_t i = 0; path && policy && i < policy->n_targets; i++)
    if (spec_path_below(PB_STR(policy->targets[i]->path), path))
      return err_set(err, ERR_UNPROCESSABLE, "%.150s contains a backup target, which would be deleted: move %.150s elsewhere first", path,
                     policy->targets[i]->path);
  return 0;
}

int volume_check_host_path(const struct api_cache *cache, const Model__VolumeRecord *record, struct err *err) {
  if (record->storage != MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH)
    return 0;
  if (!volume_host_path(cache, record->project, record->name))
    return err_set(err, ERR_UNPROCESSABLE, "no service mounts the host path %s: deploy the service first", record->name);

  return volume_check_no_backup_target(cache, record->project, record->name, err);
}
