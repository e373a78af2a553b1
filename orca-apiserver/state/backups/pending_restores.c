#include "orca-apiserver/state/backups/pending_restores.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/volumes/missing_data.h"

static bool was_replaced_after(const Model__VolumeRecord *record, int64_t ms) {
  const Model__VolumeCopy *copy = volume_current(record);
  return copy && copy->since_ms > ms;
}

static bool has_unfinished_request(const Model__Backup *backup, const Model__VolumeRecord *record) {
  const Model__BackupUse *use = backup->restore;
  if (!use || (use->ended_ms && !*PB_STR(use->error)))
    return false;

  return names_contain(use->lost_volumes, use->n_lost_volumes, record->name) && !was_replaced_after(record, use->requested_ms);
}

static bool has_unfinished_step(const Model__Operation *recovery, const Model__Backup *backup, const Model__VolumeRecord *record) {
  if (!recovery || was_replaced_after(record, recovery->created_ms))
    return false;

  char id[BACKUP_ID_MAX];
  backup_id(backup, id);
  const Model__OperationStep *step = operation_find_step(recovery, RECOVERY_STEP_VOLUMES, id);
  return step && step->state != OPERATION(SUCCEEDED) && names_contain(step->items, step->n_items, record->name);
}

bool volume_awaits_restore(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__Operation *recovery = operation_newest(cache, OPERATION_RESTORE_CLUSTER);
  struct api_records backups = api_records_of_project(cache, API_BACKUPS, record->project);

  for (const Model__Backup *backup; (backup = api_next(&backups));) {
    /* A manual restore replaces the request, so the step counts too, even if the recovery was canceled. */
    bool is_pending = has_unfinished_request(backup, record) || has_unfinished_step(recovery, backup, record);
    if (is_pending && strcmp(backup_restore_slot(cache, backup), PB_STR(record->slot)) == 0)
      return true;
  }
  return false;
}

bool recovery_holds_volumes(const struct api_cache *cache, const Model__Operation *operation) {
  if (operation != operation_newest(cache, OPERATION_RESTORE_CLUSTER))
    return false;

  struct api_records all = api_records(cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (volume_exists(record) && !volume_is_reachable(cache, record) && volume_awaits_restore(cache, record))
      return true;
  return false;
}

static bool blocks_start(const struct api_cache *cache, const Model__VolumeRecord *record, const char *node, char why[VOLUME_TEXT]) {
  const Model__VolumeOperation *op = volume_replacement(record);
  if (op && volume_stops_users(record) && strcmp(PB_STR(op->node), node) == 0) {
    volume_why_not_ready(record, why);
    return true;
  }

  /* A service that is pinned to another node has its own directory there. */
  if (strcmp(volume_home(record), node) != 0)
    return false;

  Model__VolumeState state = op ? op->state_before : record->state;
  volume_why_unrestored(record, why);
  return volume_is_placeholder(record) || (state == MODEL__VOLUME_STATE__VOLUME_LOST && volume_awaits_restore(cache, record));
}

void host_path_bindings(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *spec,
                        Node__Assignment *assignment) {
  if (PB_GET(instance, loading, false)) /* the restore waits for this instance */
    return;

  struct volume_use use;
  size_t capacity = assignment->n_volumes;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
    char why[VOLUME_TEXT];
    const Model__VolumeRecord *record = use.path ? volume_of_instance(cache, instance, use.name) : NULL;
    if (!record || !blocks_start(cache, record, PB_STR(instance->node), why))
      continue;

    Node__VolumeBinding *binding = pb_new(&node__volume_binding__descriptor);
    binding->source = xstrdup(use.name);
    binding->wait = xstrdup(why);
    ARRAY_PUSH(assignment->volumes, assignment->n_volumes, capacity) = binding;
  }
}
