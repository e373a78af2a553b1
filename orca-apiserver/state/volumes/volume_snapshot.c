#include "orca-apiserver/state/volumes/volume_snapshot.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/snapshot_parts.h"

#define DEFAULT_MAX_PAUSE_MS UINT64_C(10000)
#define MEMBER_VOLUME_TARGET "/var/lib/postgresql"

/* ---- sources ---- */

static bool has_data(const struct api_cache *cache, const Model__VolumeRecord *record) {
  return volume_exists(record) && record->state != MODEL__VOLUME_STATE__VOLUME_FILLING && !record->unwritten && !record->renamed_to &&
         !volume_has_outlived_node(cache, record);
}

static int add_record(const struct api_cache *cache, const Model__VolumeRecord *record, const char *database, struct volume_snapshot_sources *sources,
                      struct err *err) {
  if (!has_data(cache, record))
    return 0;
  for (size_t i = 0; i < sources->count; i++)
    if (sources->records[i] == record)
      return 0;
  if (sources->count == VOLUME_GROUP_MAX)
    return err_set(err, ERR_UNPROCESSABLE, "a snapshot can have at most %d volumes: deploy fewer services at once", VOLUME_GROUP_MAX);

  sources->databases[sources->count] = database;
  sources->records[sources->count++] = record;
  return 0;
}

static int add_all_slots(const struct api_cache *cache, const char *project, const char *name, struct volume_snapshot_sources *sources,
                         struct err *err) {
  struct api_records slots = volume_slots(cache, project, name);
  for (const Model__VolumeRecord *slot; (slot = api_next(&slots));)
    if (add_record(cache, slot, NULL, sources, err) < 0)
      return -1;

  return add_record(cache, volume_get(cache, project, name, "", NULL), NULL, sources, err);
}

static int add_primary(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *name, struct volume_snapshot_sources *sources,
                       struct err *err) {
  bool exists = false;
  struct api_records slots = volume_slots(cache, spec->project, name);
  for (const Model__VolumeRecord *slot; (slot = api_next(&slots));)
    exists |= has_data(cache, slot);
  if (!exists)
    return 0;

  const Model__Service *service = api_cache_service(cache, spec->project, spec->name, NULL);
  uint32_t primary = snapshot_primary_member(cache, spec->project, spec->name);
  if (!service || (service->stopped && !primary))
    return err_set(err, ERR_CONFLICT, "database %s/%s is not running, so its primary is unknown: start it first", spec->project, spec->name);
  if (!primary)
    return err_set(err, ERR_BUSY, "database %s/%s has no primary: see `orcactl db status`", spec->project, spec->name);

  return add_record(cache, volume_of_member(cache, spec->project, name, primary), service->name, sources, err);
}

/* The archive is never part of a snapshot: a rollback would delete its newest backups. */
static int add_database_volume(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Volume *volume,
                               struct volume_snapshot_sources *sources, struct err *err) {
  const char *target = PB_STR(volume->target);
  const char *archive = pairs_value(spec->env, spec->n_env, "PGBACKREST_REPO1_PATH");
  bool has_archive = archive && postgres_path_is_within(archive, target);
  bool is_data = strcmp(target, MEMBER_VOLUME_TARGET) == 0;

  if (is_data && !has_archive && !volume->subpath)
    return add_primary(cache, spec, volume->source, sources, err);
  if (!is_data && (has_archive || volume->read_only))
    return 0;
  return err_set(err, ERR_UNPROCESSABLE, "cannot snapshot volume %s of database %s/%s: keep only its data in one volume at " MEMBER_VOLUME_TARGET,
                 volume->source, spec->project, spec->name);
}

static int add_volumes(const struct api_cache *cache, const Model__ServiceSpec *spec, struct volume_snapshot_sources *sources, struct err *err) {
  bool is_database = postgres_runs_patroni(spec);
  const char *data = is_database ? postgres_shared_data(spec, spec) : NULL;
  if (data && *data == '/')
    return err_set(err, ERR_UNPROCESSABLE, "cannot snapshot database %s/%s on a bind mount: use a named volume", spec->project, spec->name);

  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
    int rc = 0;
    if (is_database && use.volume)
      rc = add_database_volume(cache, spec, use.volume, sources, err);
    else if (!is_database && (use.volume || spec_backs_up_host_path(spec, use.name)))
      rc = add_all_slots(cache, spec->project, use.name, sources, err);
    if (rc < 0)
      return -1;
  }
  return 0;
}

int volume_snapshot_add_sources(const struct api_cache *cache, const Model__ServiceSpec *spec, struct volume_snapshot_sources *sources,
                                struct err *err) {
  uint64_t max_pause_ms = spec->backup ? spec->backup->max_pause_ms : 0;
  if (max_pause_ms && (!sources->max_pause_ms || max_pause_ms < sources->max_pause_ms))
    sources->max_pause_ms = max_pause_ms;

  Model__ServiceSpec *complete = image_volumes_add_to_spec(cache, spec);
  int rc = add_volumes(cache, complete, sources, err);
  pb_free(complete);
  return rc;
}

/* ---- taking one ---- */

void volume_snapshot_describe(const struct volume_snapshot_request *request, const Model__VolumeRecord *record, size_t parts,
                              Model__VolumeCopy *copy) {
  char id[VOLUME_ID_MAX];
  assert(record->operation && !copy->snapshot);
  volume_record_id(id, record);

  copy->snapshot = pb_new(&model__snapshot_part__descriptor);
  copy->snapshot->id = xstrdup(request->id);
  copy->snapshot->volume = xstrdup(id);
  copy->snapshot->database = xstrdup(record->operation->database);
  PB_SET(copy->snapshot, parts, (uint32_t)parts);

  api_set_text(&copy->origin, request->origin);
  if (request->expires_ms)
    PB_SET(copy, expires_ms, request->expires_ms);
}

static void join(struct volume_edit *edit, const struct volume_snapshot_request *request, size_t at) {
  const struct volume_snapshot_sources *sources = request->sources;
  Model__VolumeRecord *record = volume_edit_record(edit, sources->records[at]);

  Model__VolumeCopy *copy = volume_add_copy(edit, record, volume_home(record), NULL, MODEL__COPY_ROLE__COPY_SNAPSHOT, NULL);
  AUTO_FREE char *name = xasprintf(SNAPSHOT_COPY_PREFIX "%s", copy->name);
  api_set_text(&copy->name, name);
  copy->has_content_only = copy->content_only = record->storage != MODEL__VOLUME_STORAGE__STORAGE_DOCKER;

  Model__VolumeOperation op = MODEL__VOLUME_OPERATION__INIT;
  op.id = PB_BORROW(request->id);
  op.node = copy->node;
  op.database = PB_BORROW(sources->databases[at]);
  PB_SET(&op, work, MODEL__VOLUME_WORK__VOLUME_WORK_SNAPSHOT);
  PB_SET(&op, copy, copy->number);
  PB_SET(&op, max_pause_ms, sources->max_pause_ms ? sources->max_pause_ms : DEFAULT_MAX_PAUSE_MS);
  volume_operation_join(edit, record, &op);

  volume_snapshot_describe(request, record, sources->count, copy);
}

int volume_snapshot_begin(struct volume_edit *edit, const struct volume_snapshot_request *request, struct err *err) {
  const struct volume_snapshot_sources *sources = request->sources;
  if (!sources->count)
    return err_set(err, ERR_INVALID, "a snapshot needs at least one volume");

  for (size_t i = 0; i < sources->count; i++) {
    assert(strcmp(sources->records[i]->project, sources->records[0]->project) == 0);
    if (snapshot_check_volume(edit->cache, volume_edit_record(edit, sources->records[i]), err) < 0 ||
        volume_check_restored(sources->records[i], err) < 0)
      return -1;
  }

  for (size_t i = 0; i < sources->count; i++)
    join(edit, request, i);
  return 0;
}

void volume_snapshot_complete(struct volume_edit *edit, const struct volume_group *group, const struct volume_snapshot_status *result) {
  for (size_t i = 0; i < group->count; i++) {
    Model__VolumeRecord *record = volume_edit_record(edit, group->records[i]);
    Model__VolumeCopy *copy = PB_BORROW(volume_copy(record, record->operation->copy));
    assert(copy && copy->snapshot);

    PB_SET(copy, moment_ms, result->moment_ms);
    PB_SET(copy->snapshot, pause_ms, result->pause_ms);
    PB_SET(copy->snapshot, bytes, result->bytes);
    pb_free(TAKE(record->operation));
  }
}

/* ---- using one ---- */

struct volume_snapshot_status volume_snapshot_status(const struct api_cache *cache, const char *project, const char *id) {
  struct api_records all = volumes_of_project(cache, project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    const Model__VolumeOperation *op = record->operation, *failed = record->failed_snapshot;
    if (failed && strcmp(PB_STR(failed->id), id) == 0)
      return (struct volume_snapshot_status){.state = VOLUME_SNAPSHOT_FAILED, .error = PB_STR(failed->error)};

    bool is_undo = op && op->undo && op->undo->snapshot && strcmp(PB_STR(op->undo->snapshot->id), id) == 0;
    if (is_undo || (op && op->work == MODEL__VOLUME_WORK__VOLUME_WORK_SNAPSHOT && strcmp(PB_STR(op->id), id) == 0))
      return (struct volume_snapshot_status){.state = VOLUME_SNAPSHOT_COPYING};
  }

  struct snapshot_parts parts;
  snapshot_parts_find(cache, project, id, &parts);
  const char *problem = snapshot_parts_problem(&parts);
  if (problem)
    return (struct volume_snapshot_status){.state = VOLUME_SNAPSHOT_MISSING, .error = problem};

  const Model__VolumeCopy *first = parts.copies[0];
  return (struct volume_snapshot_status){
      .state = VOLUME_SNAPSHOT_COMPLETE, .moment_ms = first->moment_ms, .pause_ms = first->snapshot->pause_ms, .bytes = first->snapshot->bytes};
}

void volume_snapshot_discard(struct volume_edit *edit, const char *project, const char *id) {
  struct snapshot_parts parts;
  snapshot_parts_find(edit->cache, project, id, &parts);

  for (size_t i = 0; i < parts.count; i++) {
    Model__VolumeRecord *record = volume_edit_record(edit, parts.records[i]);
    uint32_t number = parts.copies[i]->number;
    if (record->operation && record->operation->copy == number)
      pb_free(TAKE(record->operation));
    volume_set_role(edit, record, number, MODEL__COPY_ROLE__COPY_DISCARDED, false);
  }
}

void volume_snapshot_keep_as_old_copies(struct volume_edit *edit, const char *project, const char *id) {
  struct snapshot_parts parts;
  snapshot_parts_find(edit->cache, project, id, &parts);

  for (size_t i = 0; i < parts.count; i++)
    volume_set_replaced(edit, volume_edit_record(edit, parts.records[i]), parts.copies[i]->number, id, true);
}

/* Member 1 has no slot for a host path, but needs one for the volume that stands in for it. */
static uint32_t member_after_hand_over(const struct api_cache *cache, const Model__VolumeRecord *from, const Model__VolumeCopy *copy) {
  if (copy->snapshot->database)
    return 1;
  if (from->storage != MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH || from->slot)
    return from->member;

  return spec_has_members(api_service_spec(cache, api_cache_service(cache, from->project, volume_first_user(cache, from), NULL)));
}

static Model__VolumeRecord *open_receiver(struct volume_edit *edit, const Model__VolumeRecord *from, uint32_t member, const char *project) {
  char name[VOLUME_NAME_MAX], slot[MEMBER_SLOT_MAX];
  volume_portable_name(from->name, name);
  return volume_edit_open(edit, project, name, member ? member_slot(member, MODEL__VOLUME_STORAGE__STORAGE_DOCKER, slot) : from->slot);
}

int volume_snapshot_hand_over(struct volume_edit *edit, const char *project, const char *id, const char *to_project, struct err *err) {
  struct snapshot_parts parts;
  snapshot_parts_find(edit->cache, project, id, &parts);
  const char *problem = snapshot_parts_problem(&parts);
  if (problem)
    return err_set(err, ERR_CONFLICT, "%s", problem);

  Model__VolumeRecord *receivers[VOLUME_GROUP_MAX];
  uint32_t members[VOLUME_GROUP_MAX];
  for (size_t i = 0; i < parts.count; i++) {
    members[i] = member_after_hand_over(edit->cache, parts.records[i], parts.copies[i]);
    receivers[i] = open_receiver(edit, parts.records[i], members[i], to_project);

    bool taken = volume_exists(receivers[i]);
    for (size_t k = 0; k < i; k++)
      taken |= receivers[k] == receivers[i];
    if (taken)
      return err_set(err, ERR_CONFLICT, "volume %s/%s already exists", to_project, receivers[i]->name);
  }

  for (size_t i = 0; i < parts.count; i++) {
    const Model__VolumeCopy *copy = parts.copies[i];
    volume_create(edit, receivers[i], MODEL__VOLUME_STORAGE__STORAGE_DOCKER, MODEL__VOLUME_STATE__VOLUME_READY);
    receivers[i]->member = members[i];
    receivers[i]->has_member = members[i] != 0;

    volume_add_copy(edit, receivers[i], copy->node, copy->name, MODEL__COPY_ROLE__COPY_CURRENT, copy->origin);
    volume_drop_copy(volume_edit_record(edit, parts.records[i]), copy->number);
  }
  return 0;
}
