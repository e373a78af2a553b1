#include "orca-apiserver/state/volumes/volume_rollback.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/snapshot_parts.h"
#include "orca-apiserver/state/volumes/volume_checks.h"
#include "orca-apiserver/state/volumes/volume_join.h"

#define PHASE(name) MODEL__VOLUME_PHASE__VOLUME_PHASE_##name

/* The volumes of the snapshot, followed by those of database replicas, which have no copy and start empty. */
struct plan {
  struct snapshot_parts parts;
  const char *databases[VOLUME_GROUP_MAX];
  uint64_t replica_bytes[VOLUME_GROUP_MAX]; /* the space that an empty replica needs */
};

static uint64_t replica_size(const Model__SnapshotPart *source) {
  return source->has_database_bytes ? source->database_bytes : source->bytes;
}

/* ---- checks ---- */

static bool has_record(const struct snapshot_parts *parts, const Model__VolumeRecord *record) {
  for (size_t i = 0; i < parts->count; i++)
    if (parts->records[i] == record)
      return true;
  return false;
}

static int check_copy(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy, struct err *err) {
  char id[VOLUME_ID_MAX];
  volume_record_id(id, record);

  if (strcmp(PB_STR(copy->node), volume_home(record)) != 0)
    return err_set(err, ERR_CONFLICT, "volume %s is on %s, but its snapshot is on %s: run `orcactl volume move %s %s` first", id, volume_home(record),
                   copy->node, id, copy->node);
  if (!node_found_copy(cache, copy->node, copy->name))
    return err_set(err, ERR_BUSY, "node %s has not reported the snapshot of volume %s: retry", copy->node, id);
  if (record->storage == MODEL__VOLUME_STORAGE__STORAGE_DRIVER && !volume_definition(cache, record->project, record->name))
    return err_set(err, ERR_UNPROCESSABLE, "no service defines the driver of volume %s: deploy the service first", id);

  return volume_check_host_path(cache, record, err);
}

/* Members that all start empty would create an empty database. */
static int check_database(const struct api_cache *cache, const struct snapshot_parts *parts, size_t at, struct err *err) {
  const Model__VolumeRecord *record = parts->records[at];
  const char *name = parts->copies[at]->snapshot->database;
  const Model__Service *service = api_cache_service(cache, record->project, name, NULL);
  if (!service || !spec_uses_volume(api_service_spec(cache, service), record->name))
    return err_set(err, ERR_CONFLICT, "database %s/%s no longer uses volume %s: use `orcactl db restore` instead", record->project, name,
                   record->name);

  if (record->member > service->replicas)
    return err_set(err, ERR_CONFLICT, "the snapshot has the data of member %u of %s/%s, which was removed: restore the replica count first",
                   record->member, record->project, name);
  return 0;
}

/* A member that kept its newer data could replicate it to the others. */
static int add_other_members(const struct api_cache *cache, struct plan *plan, size_t at, struct err *err) {
  const Model__VolumeRecord *record = plan->parts.records[at];
  const char *database = plan->databases[at];
  struct api_records slots = volume_slots(cache, record->project, record->name);

  for (const Model__VolumeRecord *slot; (slot = api_next(&slots));) {
    if (!slot->member || !volume_exists(slot) || has_record(&plan->parts, slot))
      continue;
    if (!database || slot->member > api_cache_service(cache, record->project, database, NULL)->replicas)
      return err_set(err, ERR_CONFLICT,
                     "volume %s/%s@%u is not in the snapshot: scale its service below that member, and run `orcactl volume rm` on the volume",
                     slot->project, slot->name, slot->member);
    if (plan->parts.count == VOLUME_GROUP_MAX)
      return err_set(err, ERR_UNPROCESSABLE, "a rollback can replace at most %d volumes: restore backups instead", VOLUME_GROUP_MAX);

    plan->databases[plan->parts.count] = database;
    plan->replica_bytes[plan->parts.count] = replica_size(plan->parts.copies[at]->snapshot);
    plan->parts.copies[plan->parts.count] = NULL;
    plan->parts.records[plan->parts.count++] = slot;
  }
  return 0;
}

static int check_reachable(const struct api_cache *cache, const struct plan *plan, size_t at, struct err *err) {
  const Model__VolumeRecord *record = plan->parts.records[at];
  const Model__VolumeCopy *copy = plan->parts.copies[at];
  const char *database = plan->databases[at];
  char id[VOLUME_ID_MAX];
  volume_record_id(id, record);

  if (copy && node_is_gone(cache, PB_STR(copy->node)))
    return err_set(err, ERR_CONFLICT, "the snapshot of volume %s is on %s, which is not ready: bring the node back, or %s", id, PB_STR(copy->node),
                   database ? "restore the archive with `orcactl db restore`" : "restore a backup");
  if (!copy && !record->operation && node_is_gone(cache, volume_home(record)))
    return err_set(err, ERR_CONFLICT, "the node of volume %s is not ready: bring it back, or run `orcactl member replace %s/%s %u` first", id,
                   record->project, database, record->member);
  return 0;
}

static int make_plan(const struct api_cache *cache, const char *project, const char *snapshot, struct plan *plan, struct err *err) {
  struct snapshot_parts found;
  snapshot_parts_find(cache, project, snapshot, &found);
  snapshot_parts_omit_lost_replicas(cache, &found);
  plan->parts = found;
  const char *problem = snapshot_parts_problem(&found);
  if (problem)
    return err_set(err, ERR_CONFLICT, "%s: restore a backup instead", problem);

  for (size_t i = 0; i < found.count; i++) {
    plan->databases[i] = found.copies[i]->snapshot->database;
    if (plan->databases[i] && check_database(cache, &found, i, err) < 0)
      return -1;
    if (add_other_members(cache, plan, i, err) < 0)
      return -1;
  }

  for (size_t i = 0; i < plan->parts.count; i++) {
    if (check_reachable(cache, plan, i, err) < 0)
      return -1;
    if (snapshot_check_volume(cache, plan->parts.records[i], err) < 0)
      return -1;
    if (plan->parts.copies[i] && check_copy(cache, plan->parts.records[i], plan->parts.copies[i], err) < 0)
      return -1;
  }
  return 0;
}

int volume_rollback_check(const struct api_cache *cache, const char *project, const char *snapshot, struct err *err) {
  struct plan plan;
  return make_plan(cache, project, snapshot, &plan, err);
}

/* ---- phases ---- */

int volume_rollback_begin(struct volume_edit *edit, const char *project, const char *snapshot, const char *id, struct err *err) {
  struct plan plan;
  if (make_plan(edit->cache, project, snapshot, &plan, err) < 0)
    return -1;

  const Model__VolumeCopy *first = plan.parts.copies[0];
  assert(first);

  for (size_t i = 0; i < plan.parts.count; i++) {
    const Model__VolumeCopy *source = plan.parts.copies[i];
    Model__VolumeOperation op = MODEL__VOLUME_OPERATION__INIT;
    op.id = PB_BORROW(id);
    op.node = PB_BORROW(volume_home(plan.parts.records[i]));
    op.database = PB_BORROW(plan.databases[i]);
    PB_SET(&op, work, MODEL__VOLUME_WORK__VOLUME_WORK_ROLLBACK);
    if (source)
      PB_SET(&op, source, source->number);
    else
      PB_SET(&op, bytes, plan.replica_bytes[i]);

    Model__VolumeFill fill = source ? MODEL__VOLUME_FILL__FILL_SNAPSHOT : MODEL__VOLUME_FILL__FILL_EMPTY;
    volume_join_filled(edit, volume_edit_record(edit, plan.parts.records[i]), &op, fill, first->origin);
  }
  return 0;
}

static enum volume_rollback_state running_state(const struct api_cache *cache, const struct volume_group *group) {
  Model__VolumePhase phase = group->operation->phase;
  if (phase == PHASE(WRITE_BACK))
    return VOLUME_ROLLBACK_WRITING_BACK;

  bool done = volume_operation_phase_is_done(cache, group);
  if (phase == PHASE(FILL))
    return done ? VOLUME_ROLLBACK_FILLED : VOLUME_ROLLBACK_FILLING;
  return phase == PHASE(FINISH) && done ? VOLUME_ROLLBACK_STOPPED : VOLUME_ROLLBACK_STOPPING;
}

/* The replaced copies outlast the result, which the next operation overwrites. */
static bool has_replaced_copies(const struct api_cache *cache, const char *project, const char *id) {
  struct api_records all = volumes_of_project(cache, project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    for (size_t i = 0; i < record->n_copies; i++)
      if (strcmp(PB_STR(record->copies[i]->replaced_by), id) == 0)
        return true;
  return false;
}

struct volume_rollback_status volume_rollback_status(const struct api_cache *cache, const char *project, const char *id) {
  struct volume_group group;
  if (volume_group_find(cache, project, id, &group))
    return (struct volume_rollback_status){.state = running_state(cache, &group)};

  const Model__VolumeOperation *result = volume_operation_result(cache, project, id);
  if (result && *PB_STR(result->error))
    return (struct volume_rollback_status){.state = VOLUME_ROLLBACK_FAILED, .error = result->error};
  if (result || has_replaced_copies(cache, project, id))
    return (struct volume_rollback_status){.state = VOLUME_ROLLBACK_DONE};
  return (struct volume_rollback_status){.state = VOLUME_ROLLBACK_FAILED, .error = "the rollback no longer holds its volumes"};
}

static Model__VolumeCopy *new_copy(Model__VolumeRecord *record) {
  Model__VolumeCopy *copy = PB_BORROW(volume_copy(record, record->operation->copy));
  assert(copy);
  return copy;
}

/* The new copy holds `primary_of` until the commit, so an aborted rollback leaves none. */
void volume_rollback_note_primaries(struct volume_edit *edit, const char *project, const char *id) {
  struct volume_group group;
  if (!volume_group_find(edit->cache, project, id, &group))
    return;

  for (size_t i = 0; i < group.count; i++) {
    const Model__VolumeRecord *record = group.records[i];
    const char *database = record->operation->database;
    if (!database || !record->member || record->member != snapshot_primary_member(edit->cache, project, database))
      continue;

    uint32_t members = 0;
    for (size_t other = 0; other < group.count; other++)
      members += strcmp(group.records[other]->name, record->name) == 0;

    Model__VolumeCopy *copy = new_copy(volume_edit_record(edit, record));
    PB_SET(copy, primary_of, members);
  }
}

void volume_rollback_stop(struct volume_edit *edit, const char *project, const char *id) {
  struct volume_group group;
  if (volume_group_find(edit->cache, project, id, &group) && group.operation->phase == PHASE(FILL))
    volume_operation_advance(edit, &group);
}

void volume_rollback_commit(struct volume_edit *edit, const char *project, const char *id, const struct volume_snapshot_request *undo) {
  struct volume_group group;
  volume_group_find(edit->cache, project, id, &group);
  assert(group.count && running_state(edit->cache, &group) == VOLUME_ROLLBACK_STOPPED);

  for (size_t i = 0; i < group.count; i++) {
    Model__VolumeRecord *record = volume_edit_record(edit, group.records[i]);
    record->operation->undo = pb_new(&model__volume_copy__descriptor);
    volume_snapshot_describe(undo, record, group.count, record->operation->undo);
    PB_SET(record->operation->undo, moment_ms, edit->now_ms);

    Model__VolumeCopy *copy = new_copy(record);
    PB_SET(record->operation->undo, primary_of, copy->primary_of);
    PB_SET(copy, primary_of, 0);
  }
  volume_operation_advance(edit, &group);
}

void volume_rollback_abort(struct volume_edit *edit, const char *project, const char *id, const char *error) {
  struct volume_group group;
  assert(*error);
  if (volume_group_find(edit->cache, project, id, &group))
    volume_operation_fail(edit, &group, error);
}
