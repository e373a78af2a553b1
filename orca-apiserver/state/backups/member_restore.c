#include "orca-apiserver/state/backups/member_restore.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/volumes/stopped_members.h"

#define RESTORE_IN_PROGRESS "the members are still being restored: retry when the restore has finished (see `orcactl operations list`)"
#define OTHER_COPY_REMEDY "to activate other data, specify a copy number from `orcactl volume inspect`"

static bool has_several_members(const Model__Service *service, const Model__ServiceSpec *spec) {
  return spec && spec->identity && service->replicas >= 2;
}

static bool replaces_data(const struct api_cache *cache, const Model__Backup *backup) {
  for (size_t i = 0; !backup->restore->to && i < backup->n_volumes; i++)
    if (volume_is_reachable(cache, volume_get(cache, backup->project, backup->volumes[i], backup_restore_slot(cache, backup), NULL)))
      return true;
  return false;
}

int member_restore_check(const struct api_cache *cache, Model__Backup *backup, struct err *err) {
  const Model__Service *service = api_cache_service(cache, backup->project, backup->service, NULL);
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  if (!has_several_members(service, spec) || !replaces_data(cache, backup))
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

/* A revert undoes the last restore, or redoes it after a complete undo. A retry must not undo some members and redo others. */
static int choose_default_copy(const struct api_cache *cache, const Model__Service *service, const Model__VolumeRecord *volume, uint32_t round,
                               uint32_t *ret, struct err *err) {
  bool is_redo = round_was_undone_before_stop(cache, service, volume->name, round);
  const Model__VolumeCopy *target = is_redo ? copy_for_redo(volume) : copy_before_round(volume, round);

  if (member_was_reverted_during_stop(cache, service, volume))
    return err_set(err, ERR_CONFLICT, "member %u is already reverted: " OTHER_COPY_REMEDY, volume->member);
  if (target && target == volume_current(volume))
    return err_set(err, ERR_CONFLICT, "member %u already has the data from before the last restore or reset: " OTHER_COPY_REMEDY, volume->member);
  if (!target || target->role != MODEL__COPY_ROLE__COPY_OLD)
    return err_set(err, ERR_CONFLICT, "member %u has no old copy from the service's last restore or reset: " OTHER_COPY_REMEDY, volume->member);

  *ret = target->number;
  return 0;
}

/* Returns NULL unless the step restores a backup of this service. */
static const Model__Backup *backup_of_step(const struct api_cache *cache, const Model__OperationStep *step, const Model__Service *service) {
  const Model__Backup *backup = backup_by_id(cache, step->subject, NULL);
  return backup && strcmp(backup->project, service->project) == 0 && strcmp(backup->service, service->name) == 0 ? backup : NULL;
}

/* Returns false for a member that the last restore did not change: its error may come from that partly successful restore. */
static bool is_unchanged_since(const struct api_cache *cache, const Model__Backup *backup, const char *name, uint32_t round, int64_t since_ms) {
  const Model__VolumeRecord *volume = volume_get(cache, backup->project, name, backup_restore_slot(cache, backup), NULL);
  return volume && volume->restore_round == round && volume->replaced_ms < since_ms;
}

static bool has_failed_restore_after(const struct api_cache *cache, const Model__Service *service, const char *name, uint32_t round) {
  struct api_records backups = api_records_of(cache, API_BACKUPS, service->project, service->name);
  for (const Model__Backup *backup; (backup = api_next(&backups));) {
    const Model__BackupUse *restore = backup->restore;
    if (restore && !restore->to && *PB_STR(restore->error) && is_unchanged_since(cache, backup, name, round, restore->requested_ms))
      return true;
  }

  /* A step that was refused or canceled before it began leaves no error in its backup. */
  struct api_records operations = api_records(cache, API_OPERATIONS);
  for (const Model__Operation *operation; (operation = api_next(&operations));) {
    for (size_t i = 0; operation_is(operation, OPERATION_RESTORE_BACKUPS) && i < operation->n_steps; i++) {
      const Model__OperationStep *step = operation->steps[i];
      const Model__Backup *backup = step->state == OPERATION(SUCCEEDED) ? NULL : backup_of_step(cache, step, service);
      if (backup && is_unchanged_since(cache, backup, name, round, operation->created_ms))
        return true;
    }
  }
  return false;
}

static int check_no_restore_runs(const struct api_cache *cache, const Model__Service *service, struct err *err) {
  struct api_records all = api_records_of(cache, API_BACKUPS, service->project, service->name);
  for (const Model__Backup *backup; (backup = api_next(&all));)
    if (backup_use_is_open(backup->restore) && !backup->restore->to)
      return err_set(err, ERR_CONFLICT, RESTORE_IN_PROGRESS);

  return member_start_check(cache, service, err);
}

int member_revert_select(const struct api_cache *cache, const Model__VolumeRecord *volume, uint32_t *copy, struct err *err) {
  if (!volume || !volume->member || !volume_is_reachable(cache, volume))
    return 0;

  const Model__Service *service = replicated_postgres_of(cache, volume);
  if (!service)
    return 0;

  if (!service->stopped)
    return err_set(err, ERR_CONFLICT,
                   "the other members would overwrite the reverted data: run `orcactl stop %s/%s` first. To undo a restore, revert the volume of "
                   "every restored member",
                   service->project, service->name);

  if (check_no_restore_runs(cache, service, err) < 0)
    return -1;

  struct restore_round round = latest_restore_round(cache, service, volume->name);
  if (round.is_open_restore && volume->restore_round != round.number)
    return err_set(err, ERR_CONFLICT,
                   "the last restore or reset did not change member %u, so it needs no revert. To activate older data anyway, run "
                   "`orcactl volume reset` first, then revert to a copy number",
                   volume->member);

  if (*copy)
    return 0;

  if (member_was_reset_during_undo(volume))
    return err_set(err, ERR_CONFLICT, "member %u was reset after a revert, so it has no default copy: " OTHER_COPY_REMEDY, volume->member);
  if (!round.is_open && has_failed_restore_after(cache, service, volume->name, round.number))
    return err_set(err, ERR_CONFLICT, "the last restore changed no member, so there is nothing to undo: " OTHER_COPY_REMEDY);
  return round.number ? choose_default_copy(cache, service, volume, round.number, copy, err) : 0;
}

static bool has_pending_restore(const struct api_cache *cache, const Model__Operation *operation, const Model__Service *service) {
  if (operation->state != OPERATION(RUNNING) || !operation_is(operation, OPERATION_RESTORE_BACKUPS))
    return false;

  for (size_t i = 0; i < operation->n_steps; i++) {
    const Model__OperationStep *step = operation->steps[i];
    if (step->state == OPERATION(RUNNING) && backup_of_step(cache, step, service))
      return true;
  }
  return false;
}

int member_start_check(const struct api_cache *cache, const Model__Service *stopped, struct err *err) {
  if (!has_several_members(stopped, api_service_spec(cache, stopped)))
    return 0;

  struct api_records all = api_records(cache, API_OPERATIONS);
  for (const Model__Operation *operation; (operation = api_next(&all));)
    if (has_pending_restore(cache, operation, stopped))
      return err_set(err, ERR_CONFLICT, RESTORE_IN_PROGRESS);
  return 0;
}

static char *partial_revert_warning(const struct api_cache *cache, const Model__Service *stopped) {
  uint32_t member = member_missed_by_revert(cache, stopped);
  if (!member)
    return NULL;

  return xasprintf("member %u was not reverted with the others, so its data can undo the revert: run `orcactl stop` for the service and "
                   "`orcactl volume revert` for the remaining members (with a copy number, unless you are undoing a restore), then "
                   "`orcactl volume reset` for any member without an old copy",
                   member);
}

char *member_start_warning(const struct api_cache *cache, const Model__Service *stopped) {
  uint32_t member = member_missed_by_restore(cache, stopped);
  if (!member)
    return partial_revert_warning(cache, stopped);

  return xasprintf("member %u was not restored with the others, so its data undoes the restore: run `orcactl stop` and `orcactl backup restore` "
                   "for the service, and `orcactl volume reset` for any member without a backup",
                   member);
}

int member_implicit_start_check(const struct api_cache *cache, const Model__Service *changed, struct err *err) {
  const Model__Service *old = changed ? api_cache_service(cache, changed->project, changed->name, NULL) : NULL;
  if (!old || !old->stopped || changed->stopped)
    return 0;
  if (member_start_check(cache, old, err) < 0)
    return -1;

  AUTO_FREE char *warning = member_start_warning(cache, old);
  if (warning)
    return err_set(err, ERR_CONFLICT, "%s. To start the service anyway, run `orcactl start %s/%s`", warning, old->project, old->name);
  return 0;
}
