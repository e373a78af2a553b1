#include "orca-apiserver/state/backups/member_restore.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/state/backups/backup_state.h"

static bool replaces_data(const struct api_cache *cache, const Model__Backup *backup) {
  for (size_t i = 0; !backup->restore->to && i < backup->n_volumes; i++)
    if (volume_is_reachable(cache, volume_get(cache, backup->project, backup->volumes[i], backup_restore_slot(cache, backup), NULL)))
      return true;
  return false;
}

int member_restore_check(const struct api_cache *cache, Model__Backup *backup, struct err *err) {
  const Model__Service *service = api_cache_service(cache, backup->project, backup->service, NULL);
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  if (!spec || !spec->identity || service->replicas < 2 || !replaces_data(cache, backup))
    return 0;

  if (service->stopped) {
    if (postgres_runs_patroni(spec))
      backup->restore->note = xstrdup("a member that keeps its data undoes the restore: restore all members, or run `orcactl volume reset` on the "
                                      "volume of a member without a backup");
    return 0;
  }

  AUTO_FREE char *id = xasprintf("%s/%s", service->project, service->name);
  AUTO_FREE char *remedy = xasprintf("`orcactl stop %s`, `orcactl backup restore %s` and `orcactl start %s`", id, id, id);
  if (postgres_runs_patroni(spec))
    return err_set(err, ERR_CONFLICT, "the other members would undo the restore by replication: run %s", remedy);

  backup->restore->note = xasprintf("the other members keep running. If they replicate, they undo the restore: then run %s", remedy);
  return 0;
}

int member_revert_check(const struct api_cache *cache, const Model__VolumeRecord *volume, struct err *err) {
  if (!volume || !volume->member || !volume_is_reachable(cache, volume))
    return 0;

  struct api_records all = api_records_of_project(cache, API_SERVICES, volume->project);
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *spec = api_service_spec(cache, service);
    if (service->stopped || service->replicas < 2 || !postgres_runs_patroni(spec) || !spec_uses_volume(spec, volume->name))
      continue;

    return err_set(
        err, ERR_CONFLICT,
        "the other members would overwrite the reverted data: run `orcactl stop %s/%s` first. To undo a restore, revert the volume of every member",
        service->project, service->name);
  }
  return 0;
}
