#include "orca-apiserver/state/volumes/rollback_members.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/state/members.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

#define RESTORE_ADVICE "restore the archive with `orcactl db restore %s/%s --to TIME`"

static bool is_marked(const Model__VolumeCopy *copy) {
  return copy && copy->from_rollback;
}

static bool is_database_rollback(const Model__VolumeOperation *op) {
  return op && op->work == MODEL__VOLUME_WORK__VOLUME_WORK_ROLLBACK && op->database;
}

void rollback_members_mark_copy(Model__VolumeRecord *record, uint32_t number) {
  Model__VolumeCopy *current = PB_BORROW(volume_current(record));
  bool was_marked = is_marked(current);
  if (was_marked)
    PB_SET(current, from_rollback, false);

  bool keeps_mark = was_marked && record->operation->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE;
  if (!keeps_mark && !is_database_rollback(record->operation))
    return;

  Model__VolumeCopy *next = PB_BORROW(volume_copy(record, number));
  assert(next);
  PB_SET(next, from_rollback, true);
}

bool rollback_members_expect_data(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__Service *service = api_cache_service(cache, spec->project, spec->name, NULL);
  for (size_t i = 0; service && i < spec->n_volumes; i++)
    for (uint32_t member = 1; member <= service->replicas; member++)
      if (is_marked(volume_current(volume_of_member(cache, spec->project, PB_STR(spec->volumes[i]->source), member))))
        return true;
  return false;
}

/* Returns whether the other members may lack commits that the record's last rollback has restored. */
static bool is_indispensable(const struct api_cache *cache, const Model__VolumeRecord *record) {
  if (record->last_operation->fill == MODEL__VOLUME_FILL__FILL_EMPTY)
    return false;

  struct api_records slots = volume_slots(cache, record->project, record->name);
  bool has_other_primary = false;
  for (const Model__VolumeRecord *slot; (slot = api_next(&slots));) {
    const Model__VolumeOperation *last = slot->last_operation;
    if (slot == record || !volume_exists(slot))
      continue;

    /* Only one replica's copy may be missing. */
    if (!is_database_rollback(last) || last->fill == MODEL__VOLUME_FILL__FILL_EMPTY)
      return true;

    const Model__VolumeCopy *source = volume_copy(slot, last->source);
    has_other_primary |= source && source->primary_of;
  }
  return !has_other_primary;
}

char *rollback_members_advice(const struct api_cache *cache, const char *project, const char *id) {
  const Model__VolumeRecord *replica = NULL;
  struct api_records all = volumes_of_project(cache, project);

  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    const Model__VolumeOperation *last = record->last_operation;
    if (!is_database_rollback(last) || strcmp(PB_STR(last->id), id) != 0 || !node_is_gone(cache, last->node))
      continue;

    const Model__Service *service = api_cache_service(cache, project, last->database, NULL);
    if (!service)
      continue;

    if (is_indispensable(cache, record) && !member_find_other(cache, service, record->member, true))
      return xasprintf("node %s is unreachable: bring it back, or " RESTORE_ADVICE, last->node, project, last->database);
    replica = record;
  }

  if (!replica)
    return NULL;
  return xasprintf("node %s is unreachable: bring it back, or run `orcactl member replace %s/%s %u --force`", replica->last_operation->node, project,
                   replica->last_operation->database, replica->member);
}

int rollback_members_check_discard(const struct api_cache *cache, const Model__Service *service, uint32_t member, struct err *err) {
  if (member_find_other(cache, service, member, true))
    return 0;

  struct api_records all = volumes_of_project(cache, service->project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    const Model__VolumeOperation *last = record->last_operation;
    if (record->member != member || !is_database_rollback(last) || strcmp(last->database, service->name) != 0)
      continue;

    const Model__Operation *operation = api_record(cache, API_OPERATIONS, PB_STR(last->id), NULL);
    if (operation && operation->state == MODEL__OPERATION_STATE__OPERATION_RUNNING && is_indispensable(cache, record))
      return err_set(err, ERR_CONFLICT, "a running rollback needs the data of member %u: wait for the member on node %s, or " RESTORE_ADVICE, member,
                     last->node, service->project, service->name);
  }
  return 0;
}
