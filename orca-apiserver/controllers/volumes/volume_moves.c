#include "orca-apiserver/controllers/volumes/volume_moves.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"

#define PHASE(name) MODEL__VOLUME_PHASE__VOLUME_PHASE_##name

void volume_moves_init(struct volume_moves *moves, const struct controller_context *ctx, void (*changed)(void *arg), void *arg) {
  *moves = (struct volume_moves){.ctx = ctx, .changed = changed, .arg = arg};
  snprintf(moves->runner, sizeof moves->runner, "%.63s/%" PRIi64, ctx->config->name, ctx->started_ms);
}

static void free_transfer(void *transfer) {
  volume_transfer_free(transfer);
}

void volume_moves_fini(struct volume_moves *moves) {
  api_smap_clear(&moves->transfers, free_transfer);
}

static void note(struct volume_edit *edit, const struct volume_group *group, const char *runner, const uint64_t *bytes) {
  for (size_t i = 0; i < group->count; i++) {
    Model__VolumeOperation *op = volume_edit_record(edit, group->records[i])->operation;
    api_set_text(&op->runner, runner);
    if (bytes)
      PB_SET(op, bytes, *bytes);
  }
}

static bool copies_are_reported(const struct api_cache *cache, const struct volume_group *group) {
  for (size_t i = 0; i < group->count; i++) {
    const Model__VolumeCopy *copy = volume_copy(group->records[i], group->records[i]->operation->copy);
    if (!copy || !node_found_copy(cache, copy->node, copy->name))
      return false;
  }
  return true;
}

static void follow_transfer(struct volume_edit *edit, const struct volume_group *group, struct volume_transfer *transfer) {
  const Model__VolumeOperation *op = group->operation;
  const struct transfer_status *status = volume_transfer_status(transfer);
  if (status->state == TRANSFER_FAILED) {
    volume_operation_fail(edit, group, status->error);
  } else if (op->phase == PHASE(FILL) && status->state != TRANSFER_MEASURING && !op->has_bytes) {
    note(edit, group, op->runner, &status->size);
  } else if (op->phase == PHASE(FILL) && status->state == TRANSFER_COPIED) {
    volume_operation_advance(edit, group);
  } else if (op->phase == PHASE(FINISH) && status->state == TRANSFER_COPIED) {
    volume_transfer_finish(transfer);
  } else if (op->phase == PHASE(FINISH) && status->state == TRANSFER_DONE && copies_are_reported(edit->cache, group)) {
    note(edit, group, op->runner, &status->copied);
    volume_operation_advance(edit, group);
  }
}

/* Returns the transfer that the move goes on with; NULL: none. */
static struct volume_transfer *step_move(struct volume_moves *moves, struct volume_edit *edit, const struct volume_group *group,
                                         struct volume_transfer *transfer) {
  const Model__VolumeOperation *op = group->operation;
  if (!op->runner) {
    note(edit, group, moves->runner, NULL);
  } else if (strcmp(op->runner, moves->runner) != 0 || (!transfer && op->phase != PHASE(FILL))) {
    volume_operation_fail(edit, group, "the master coordinating the copy stopped or lost leadership");
  } else {
    transfer = transfer ? transfer : volume_transfer_start(moves->ctx, group, moves->changed, moves->arg);
    follow_transfer(edit, group, transfer);
  }
  return transfer;
}

void volume_moves_step(struct volume_moves *moves, struct volume_edit *edit) {
  struct api_smap before = moves->transfers;
  struct api_records all = api_records(edit->cache, API_VOLUMES);
  struct volume_group group;
  char key[KEY_MAX];
  moves->transfers = (struct api_smap){0};
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    if (!record->operation || record->operation->work != MODEL__VOLUME_WORK__VOLUME_WORK_MOVE ||
        !volume_group_find(edit->cache, record->project, PB_STR(record->operation->id), &group) || group.records[0] != record)
      continue;
    snprintf(key, sizeof key, "%s/%s", record->project, PB_STR(record->operation->id));
    *api_smap_slot(&moves->transfers, key) = step_move(moves, edit, &group, api_smap_take(&before, key));
  }
  api_smap_clear(&before, free_transfer);
}
