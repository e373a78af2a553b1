#include "orca-apiserver/controllers/volumes/volume_snapshots.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/snapshot_parts.h"

#define TIME_LIMIT_MS (INT64_C(24) * 3600 * 1000)

static void free_run(void *run) {
  snapshot_run_free(run);
}

void volume_snapshots_fini(struct volume_snapshots *snapshots) {
  api_smap_clear(&snapshots->runs, free_run);
}

static int check_volume(const struct volume_edit *edit, const Model__VolumeRecord *record, size_t parts, struct err *err) {
  const Model__VolumeOperation *op = record->operation;
  const Model__VolumeCopy *copy = volume_copy(record, op->copy);
  if (!copy || !copy->snapshot || copy->snapshot->parts != parts || record->state != MODEL__VOLUME_STATE__VOLUME_READY)
    return err_set(err, ERR_CONFLICT, "a volume was lost or replaced during the snapshot: see `orcactl status`");
  if (edit->now_ms - op->requested_ms > TIME_LIMIT_MS || (copy->expires_ms && copy->expires_ms < edit->now_ms))
    return err_set(err, ERR_TIMEOUT, "the snapshot timed out: see `orcactl status`");

  /* A former primary may lack commits that the other volumes depend on. */
  uint32_t primary = op->database ? snapshot_primary_member(edit->cache, record->project, op->database) : 0;
  if (primary && primary != record->member)
    return err_set(err, ERR_CONFLICT, "the primary of %s/%s changed during the snapshot: retry", record->project, op->database);
  return 0;
}

/* Returns whether this process should have a run for the snapshot. */
static bool claim(const struct volume_snapshots *snapshots, struct volume_edit *edit, const struct volume_group *group) {
  struct err err;
  for (size_t i = 0; i < group->count; i++)
    if (check_volume(edit, group->records[i], group->count, &err) < 0) {
      volume_operation_fail(edit, group, err.msg);
      return false;
    }
  if (strcmp(PB_STR(group->operation->runner), snapshots->runner) == 0)
    return true;

  for (size_t i = 0; i < group->count; i++)
    api_set_text(&volume_edit_record(edit, group->records[i])->operation->runner, snapshots->runner);
  return false;
}

static void complete(struct volume_edit *edit, const struct volume_group *group, const struct snapshot_run *run) {
  for (size_t i = 0; i < group->count; i++) {
    Model__VolumeRecord *record = volume_edit_record(edit, group->records[i]);
    const Model__VolumeOperation *op = record->operation;
    uint64_t bytes = snapshot_run_database_bytes(run, PB_STR(op->node));
    if (op->database && bytes)
      PB_SET(volume_copy(record, op->copy)->snapshot, database_bytes, bytes);
  }

  volume_snapshot_complete(edit, group, snapshot_run_status(run));
}

/* A run stays until no record names it, because the transaction with its result may fail. */
static void follow(struct volume_snapshots *snapshots, struct volume_edit *edit, const struct volume_group *group, struct api_smap *unclaimed) {
  char key[KEY_MAX];
  snprintf(key, sizeof key, "%s/%s", group->records[0]->project, PB_STR(group->operation->id));
  struct snapshot_run *run = api_smap_take(unclaimed, key);
  if (!run)
    run = snapshot_run_start(snapshots->ctx, group, snapshots->changed, snapshots->arg);
  *api_smap_slot(&snapshots->runs, key) = run;

  const struct volume_snapshot_status *status = snapshot_run_status(run);
  if (status->state == VOLUME_SNAPSHOT_FAILED)
    volume_operation_fail(edit, group, status->error);
  else if (status->state == VOLUME_SNAPSHOT_COMPLETE && volume_group_is_reported(edit->cache, group))
    complete(edit, group, run);
}

void volume_snapshots_step(struct volume_snapshots *snapshots, struct volume_edit *edit) {
  struct api_smap unclaimed = snapshots->runs;
  snapshots->runs = (struct api_smap){0};

  struct api_records all = api_records(edit->cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    struct volume_group group;
    if (!record->operation || record->operation->work != MODEL__VOLUME_WORK__VOLUME_WORK_SNAPSHOT)
      continue;
    if (volume_group_find(edit->cache, record->project, PB_STR(record->operation->id), &group) && group.records[0] == record &&
        claim(snapshots, edit, &group))
      follow(snapshots, edit, &group, &unclaimed);
  }
  api_smap_clear(&unclaimed, free_run);
}
