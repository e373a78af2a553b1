#include "orca-agent/copy_notes/copy_notes.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/background_file.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"

#define FILE_MAX ((size_t)8 << 20)

struct copy_notes {
  struct agent_context *agent;
  json_t *by_copy;
  json_t *retracted; /* its keys are the copies that only the file may still mark as complete */
  bool changed;

  struct background_file file;
  struct err failure; /* the outdated file could be neither replaced nor deleted */
  void (*on_saved)(void *arg);
  void *arg;
};

/* ---- the file ---- */

/* Missing notes are safe, but outdated ones are not. */
static void on_write_failed(void *arg, const struct err *err) {
  struct copy_notes *notes = arg;
  log_warn("failed to save the notes of volume copies", "error", err->msg);

  if (unlink(notes->file.path) < 0 && errno != ENOENT)
    err_errno(&notes->failure, errno, "cannot update %s", notes->file.path);
}

static void on_file_idle(void *arg) {
  struct copy_notes *notes = arg;
  if (notes->file.error.code == ERR_NONE) /* only an earlier write has failed */
    notes->failure.code = ERR_NONE;
  if (notes->failure.code == ERR_NONE)
    json_object_clear(notes->retracted);

  notes->on_saved(notes->arg);
}

static void save(struct copy_notes *notes) {
  if (!notes->changed && notes->failure.code == ERR_NONE)
    return;

  AUTO_FREE char *text = allocated(json_dumps(notes->by_copy, JSON_COMPACT));
  notes->changed = false;
  notes->failure.code = ERR_NONE;
  background_file_write(&notes->file, text, strlen(text));

  if (!notes->file.writing.data) /* no thread could be started */
    on_file_idle(notes);
}

static json_t *load(const char *path) {
  AUTO_BUF struct buf text = BUF_INIT(FILE_MAX);
  struct err err = {.msg = "it is not a JSON object"};
  AUTO_JSON json_t *loaded = file_read(path, FILE_NO_LINK, &text, &err) == 0 ? json_loads(buf_str(&text), 0, NULL) : NULL;
  if (json_is_object(loaded))
    return TAKE(loaded);

  if (err.sys_errno != ENOENT)
    log_warn("failed to read the notes of volume copies", "file", path, "error", err.msg);
  return allocated(json_object());
}

struct copy_notes *copy_notes_open(struct agent_context *agent, void (*on_saved)(void *arg), void *arg) {
  AUTO_FREE char *path = xasprintf("%s/copy-notes.json", files_dir(agent->files));
  struct copy_notes *notes = xmalloc(sizeof *notes);
  *notes = (struct copy_notes){.agent = agent, .by_copy = load(path), .retracted = allocated(json_object()), .on_saved = on_saved, .arg = arg};

  background_file_init(&notes->file, agent->loop, path, on_write_failed, notes);
  notes->file.idle = on_file_idle;
  return notes;
}

void copy_notes_close(struct copy_notes *notes) {
  if (!notes)
    return;

  background_file_fini(&notes->file);
  json_decref(notes->by_copy);
  json_decref(notes->retracted);
  free(notes);
}

int copy_notes_permit_write(const struct copy_notes *notes, const char *copy, struct err *err) {
  if (!notes || !json_object_get(notes->retracted, copy))
    return 0;
  if (notes->failure.code != ERR_NONE)
    return err_set(err, ERR_IO, "%s", notes->failure.msg);
  return err_set(err, ERR_BUSY, "the notes of volume copies are being saved");
}

/* ---- single notes ---- */

Model__CopyNote *copy_notes_get(const struct copy_notes *notes, const char *copy) {
  const json_t *stored = notes ? json_object_get(notes->by_copy, copy) : NULL;
  if (!spec_name_valid(json_text(stored, "source")))
    return NULL;

  Model__CopyNote *note = pb_new(&model__copy_note__descriptor);
  note->source = xstrdup(json_text(stored, "source"));
  PB_SET(note, ms, json_int(stored, "ms"));
  PB_SET(note, complete, json_flag(stored, "complete"));
  PB_SET(note, activated, json_flag(stored, "activated"));
  return note;
}

static int compare_name(const void *name, const void *found) {
  return strcmp(name, (*(Model__FoundCopy *const *)found)->name);
}

static Model__FoundCopy *listed_copy(const Model__NodeVolumes *storage, const char *copy) {
  Model__FoundCopy **found = storage->n_copies ? bsearch(copy, storage->copies, storage->n_copies, sizeof(Model__FoundCopy *), compare_name) : NULL;
  return found ? *found : NULL;
}

/* Takes ownership of `note`. NULL deletes the copy's note. */
static void set_note(struct copy_notes *notes, const char *copy, json_t *note) {
  const json_t *before = json_object_get(notes->by_copy, copy);
  if (!before && !note)
    return;

  Model__FoundCopy *found = listed_copy(notes->agent->node.storage, copy);
  if (json_flag(before, "complete"))
    json_object_set_new(notes->retracted, copy, json_true());
  if (note)
    json_object_set_new(notes->by_copy, copy, note);
  else
    json_object_del(notes->by_copy, copy);
  notes->changed = true;

  /* The masters need the notes only after a recovery, and then get a whole status. A change therefore does not trigger a report. */
  if (found) {
    pb_free(found->note);
    found->note = copy_notes_get(notes, found->name);
  }
}

void copy_notes_delete(struct copy_notes *notes, const char *copy) {
  if (!notes)
    return;

  set_note(notes, copy, NULL);
  save(notes);
}

/* ---- the masters' orders ---- */

/* Returns whether the stored note records an activation after `activated_ms`, which happens after the cluster state is restored from a backup.
 * A timestamp in the future is ignored, because it indicates clock skew. */
static bool was_activated_later(const json_t *stored, int64_t activated_ms, int64_t now_ms) {
  int64_t stored_ms = json_int(stored, "ms");
  return json_flag(stored, "activated") && stored_ms > activated_ms && stored_ms <= now_ms;
}

/* The source is not compared, because the masters send the volume's present node, which a move changes. */
static void follow_note(struct copy_notes *notes, const char *copy, const Model__CopyNote *note) {
  const json_t *stored = json_object_get(notes->by_copy, copy);
  bool is_same_kind = json_flag(stored, "complete") == (bool)note->complete && json_flag(stored, "activated") == (bool)note->activated;
  if (stored && is_same_kind && json_int(stored, "ms") == note->ms)
    return;
  if (note->activated && was_activated_later(stored, note->ms, loop_wall(notes->agent->loop) / NS_PER_MS))
    return;

  set_note(notes, copy,
           allocated(json_pack("{s:s, s:I, s:b, s:b}", "source", note->source, "ms", (json_int_t)note->ms, "complete", note->complete, "activated",
                               note->activated)));
}

static bool may_change_copy(const Node__VolumeTask *task) {
  return task->kind != NODE__VOLUME_TASK_KIND__TASK_READ && task->kind != NODE__VOLUME_TASK_KIND__TASK_RELEASE;
}

/* Keeps the notes in `ordered`, because Docker lists the target of a first sync only after that sync has created it. */
static void delete_notes_of_missing_copies(struct copy_notes *notes, const json_t *ordered) {
  const Model__NodeVolumes *storage = notes->agent->node.storage;
  const char *copy;
  json_t *note;
  void *next;

  json_object_foreach_safe(notes->by_copy, next, copy, note) {
    if (storage->listed && !json_object_get(ordered, copy) && !listed_copy(storage, copy))
      set_note(notes, copy, NULL);
  }
}

void copy_notes_follow(struct copy_notes *notes, const Node__VolumeTasks *orders) {
  if (!notes || !orders)
    return;

  AUTO_JSON json_t *ordered = allocated(json_object());
  for (size_t i = 0; i < orders->n_noted; i++) {
    const Node__NotedCopy *order = orders->noted[i];
    if (!order->note || !spec_name_valid(PB_STR(order->note->source)) || !volume_copy_name_valid(PB_STR(order->copy))) {
      log_warn("rejected a message from the master", "error", "invalid note for a volume copy");
      continue;
    }

    json_object_set_new(ordered, order->copy, json_true());
    follow_note(notes, order->copy, order->note);
  }

  for (size_t i = 0; i < orders->n_tasks; i++) {
    const char *copy = PB_STR(orders->tasks[i]->copy);
    if (may_change_copy(orders->tasks[i]) && !json_object_get(ordered, copy))
      set_note(notes, copy, NULL);
  }

  delete_notes_of_missing_copies(notes, ordered);
  save(notes);
}
