#include "orca-apiserver/controllers/volumes/volume_moves.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/controllers/volumes/move_images.h"

#define PHASE(name) MODEL__VOLUME_PHASE__VOLUME_PHASE_##name

struct move {
  struct volume_transfer *transfer;
  struct prefetches images;
  bool copy_is_stale; /* the live rounds have ended before the images arrived */
};

void volume_moves_init(struct volume_moves *moves, const struct controller_context *ctx, void (*changed)(void *arg), void *arg) {
  *moves = (struct volume_moves){.ctx = ctx, .changed = changed, .arg = arg};
  snprintf(moves->runner, sizeof moves->runner, "%.63s/%" PRIi64, ctx->config->name, ctx->started_ms);
}

static struct move *start_move(const struct volume_moves *moves, const struct volume_group *group) {
  struct move *move = xmalloc(sizeof *move);
  *move = (struct move){.transfer = volume_transfer_start(moves->ctx, group, moves->changed, moves->arg),
                        .images = {.ctx = moves->ctx, .changed = moves->changed, .arg = moves->arg}};
  return move;
}

static void free_move(void *arg) {
  struct move *move = arg;
  if (!move)
    return;
  volume_transfer_free(move->transfer);
  prefetches_fini(&move->images);
  free(move);
}

void volume_moves_fini(struct volume_moves *moves) {
  api_smap_clear(&moves->running, free_move);
}

static void note(struct volume_edit *edit, const struct volume_group *group, const char *runner, const uint64_t *bytes) {
  for (size_t i = 0; i < group->count; i++) {
    Model__VolumeOperation *op = volume_edit_record(edit, group->records[i])->operation;
    api_set_text(&op->runner, runner);
    if (bytes)
      PB_SET(op, bytes, *bytes);
  }
}

/* The images are requested once the transfer has begun. The master that the target reports to knows the move by then, and grants them. */
static void follow_fill(struct volume_edit *edit, const struct volume_group *group, struct move *move) {
  enum prefetch_state images = move_images_step(&move->images, group);
  if (images == PREFETCH_FAILED) {
    volume_operation_fail(edit, group, move->images.error);
    return;
  }
  if (volume_transfer_status(move->transfer)->state != TRANSFER_COPIED)
    return;

  if (images == PREFETCH_PENDING) {
    move->copy_is_stale = true;
  } else if (move->copy_is_stale) {
    move->copy_is_stale = false;
    volume_transfer_repeat(move->transfer);
  } else {
    volume_operation_advance(edit, group);
  }
}

static void follow_move(struct volume_edit *edit, const struct volume_group *group, struct move *move) {
  const Model__VolumeOperation *op = group->operation;
  const struct transfer_status *status = volume_transfer_status(move->transfer);
  if (status->state == TRANSFER_FAILED) {
    volume_operation_fail(edit, group, status->error);
  } else if (op->phase == PHASE(FILL) && status->state != TRANSFER_MEASURING && !op->has_bytes) {
    note(edit, group, op->runner, &status->size);
  } else if (op->phase == PHASE(FILL) && status->state != TRANSFER_MEASURING) {
    follow_fill(edit, group, move);
  } else if (op->phase == PHASE(FINISH) && status->state == TRANSFER_COPIED) {
    volume_transfer_finish(move->transfer);
  } else if (op->phase == PHASE(FINISH) && status->state == TRANSFER_DONE && volume_group_is_reported(edit->cache, group)) {
    note(edit, group, op->runner, &status->copied);
    volume_operation_advance(edit, group);
  }
}

/* Returns the state that the move continues with; NULL: none. */
static struct move *step_move(struct volume_moves *moves, struct volume_edit *edit, const struct volume_group *group, struct move *move) {
  const Model__VolumeOperation *op = group->operation;
  if (!op->runner) {
    note(edit, group, moves->runner, NULL);
  } else if (strcmp(op->runner, moves->runner) != 0 || (!move && op->phase != PHASE(FILL))) {
    volume_operation_fail(edit, group, "the master coordinating the copy stopped or lost leadership");
  } else {
    move = move ? move : start_move(moves, group);
    follow_move(edit, group, move);
  }
  return move;
}

void volume_moves_step(struct volume_moves *moves, struct volume_edit *edit) {
  struct api_smap before = moves->running;
  struct api_records all = api_records(edit->cache, API_VOLUMES);
  struct volume_group group;
  char key[KEY_MAX];
  moves->running = (struct api_smap){0};
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    if (!record->operation || record->operation->work != MODEL__VOLUME_WORK__VOLUME_WORK_MOVE ||
        !volume_group_find(edit->cache, record->project, PB_STR(record->operation->id), &group) || group.records[0] != record)
      continue;
    snprintf(key, sizeof key, "%s/%s", record->project, PB_STR(record->operation->id));
    *api_smap_slot(&moves->running, key) = step_move(moves, edit, &group, api_smap_take(&before, key));
  }
  api_smap_clear(&before, free_move);
}
