#include "orca-agent/copy_notes/sync_notes.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-agent/copy_notes/copy_notes.h"

#define SYNC_NOTES "standby-syncs"

Model__CopySync *sync_note_read(const struct agent_context *agent, const char *copy) {
  AUTO_FREE char *text = copy_note_read(agent, SYNC_NOTES, copy);
  AUTO_JSON json_t *note = text ? json_loads(text, 0, NULL) : NULL;
  if (!spec_name_valid(json_text(note, "source")))
    return NULL;

  Model__CopySync *sync = pb_new(&model__copy_sync__descriptor);
  sync->source = xstrdup(json_text(note, "source"));
  PB_SET(sync, ms, json_int(note, "ms"));
  PB_SET(sync, complete, json_flag(note, "complete"));
  return sync;
}

/* Only a recovery reads the notes, and it gets a whole status. A change therefore does not trigger a report. */
static void update_status(struct agent_context *agent, const char *copy) {
  for (size_t i = 0; i < agent->node.storage->n_copies; i++) {
    Model__FoundCopy *found = agent->node.storage->copies[i];
    if (strcmp(found->name, copy) != 0)
      continue;

    pb_free(found->sync);
    found->sync = sync_note_read(agent, copy);
  }
}

void sync_note_delete(struct agent_context *agent, const char *copy) {
  struct err err;
  if (copy_note_set(agent, SYNC_NOTES, copy, NULL, &err) < 0)
    log_warn("failed to delete the note of a standby sync", "copy", copy, "error", err.msg);

  update_status(agent, copy);
}

static void write_note(struct agent_context *agent, const char *copy, const Model__CopySync *sync) {
  AUTO_PB Model__CopySync *noted = sync_note_read(agent, copy);
  if (noted && pb_equal(&noted->base, &sync->base))
    return;

  struct err err;
  AUTO_JSON json_t *note = allocated(json_pack("{s:s, s:I, s:b}", "source", sync->source, "ms", (json_int_t)sync->ms, "complete", sync->complete));
  AUTO_FREE char *text = allocated(json_dumps(note, JSON_COMPACT));
  if (copy_note_set(agent, SYNC_NOTES, copy, text, &err) < 0) {
    log_warn("failed to write the note of a standby sync", "copy", copy, "error", err.msg);
    sync_note_delete(agent, copy); /* the previous note is wrong now */
    return;
  }

  update_status(agent, copy);
}

static bool is_synced(const Node__VolumeTasks *orders, const char *copy) {
  for (size_t i = 0; i < orders->n_synced; i++)
    if (strcmp(PB_STR(orders->synced[i]->copy), copy) == 0)
      return true;
  return false;
}

void sync_notes_follow(struct agent_context *agent, const Node__VolumeTasks *orders) {
  for (size_t i = 0; orders && i < orders->n_tasks; i++) {
    const Node__VolumeTask *task = orders->tasks[i];
    bool changes_copy = task->kind != NODE__VOLUME_TASK_KIND__TASK_READ && task->kind != NODE__VOLUME_TASK_KIND__TASK_RELEASE;
    if (changes_copy && volume_copy_name_valid(PB_STR(task->copy)) && !is_synced(orders, task->copy))
      sync_note_delete(agent, task->copy);
  }

  for (size_t i = 0; orders && i < orders->n_synced; i++) {
    const Node__SyncedCopy *synced = orders->synced[i];
    if (synced->sync && spec_name_valid(PB_STR(synced->sync->source)) && volume_copy_name_valid(PB_STR(synced->copy)))
      write_note(agent, synced->copy, synced->sync);
    else
      log_warn("rejected a message from the master", "error", "invalid standby sync");
  }
}
