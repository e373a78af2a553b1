#include "orca-apiserver/controllers/history/history_files.h"

#include <errno.h>

#include "common/alloc.h"
#include "common/background_file.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "orca-apiserver/controllers/history/history_codec.h"

struct history_files {
  struct loop *loop;
  struct history *history;
  char *directory;
  const char *cluster;

  struct background_file writer;
  int slot;         /* being written; a pass visits the slots from the highest to the lowest */
  bool pass_failed; /* a write of the current pass has failed */
  struct err error; /* ERR_NONE after a pass without failures */
};

static char *slot_path(const struct history_files *files, int slot) {
  const struct history_tier *tier = &history_tiers[history_slot_tier(slot)];
  return xasprintf("%s/%s-%02d", files->directory, tier->name, slot - tier->first_slot);
}

static void load_slot(struct history_files *files, int slot) {
  AUTO_FREE char *path = slot_path(files, slot);
  AUTO_BUF struct buf content = BUF_INIT(HISTORY_FILE_MAX);
  struct err err;

  if (file_read(path, FILE_NO_LINK, &content, &err) < 0) {
    if (err.sys_errno != ENOENT)
      log_warn("skipped an unreadable metrics history file", "error", err.msg);
    return;
  }

  if (history_decode_file(files->history, slot, files->cluster, content.data, content.len, &err) < 0)
    log_warn("skipped an invalid metrics history file", "path", path, "error", err.msg);
}

static void record_error(struct history_files *files, const struct err *err) {
  if (files->error.code == ERR_NONE)
    log_error("failed to save the metrics history: it stays in memory until a retry succeeds", "error", err->msg);
  files->error = *err;
  files->pass_failed = true;
}

static void on_write_failed(void *arg, const struct err *err) {
  struct history_files *files = arg;
  files->history->slots[files->slot].save = HISTORY_SAVE_NOW;
  record_error(files, err);
}

bool history_files_busy(const struct history_files *files) {
  return files->writer.writing.data != NULL;
}

static void continue_pass(void *arg);

static void start_write(struct history_files *files) {
  AUTO_FREE char *path = slot_path(files, files->slot);
  AUTO_BUF struct buf content = BUF_INIT(HISTORY_FILE_MAX);
  struct err err;

  if (history_encode_file(files->history, files->slot, files->cluster, &content, &err) < 0) {
    record_error(files, &err);
    return;
  }

  /* A change during the write marks the segment again. */
  files->history->slots[files->slot].save = HISTORY_SAVED;
  background_file_fini(&files->writer);
  background_file_init(&files->writer, files->loop, path, on_write_failed, files);
  files->writer.idle = continue_pass;
  background_file_write(&files->writer, content.data, content.len);
}

static void continue_pass(void *arg) {
  struct history_files *files = arg;

  while (files->slot > 0) {
    files->slot--;
    if (files->history->slots[files->slot].save == HISTORY_SAVE_NOW)
      start_write(files);
    if (history_files_busy(files))
      return;
  }

  if (!files->pass_failed && files->error.code != ERR_NONE) {
    log_info("resumed saving the metrics history");
    files->error = (struct err){0};
  }
}

static void create_directory(struct history_files *files) {
  struct err err;
  if (file_mkdir_p(files->directory, 0700, &err) < 0)
    record_error(files, &err);
}

void history_files_save(struct history_files *files, enum history_save urgency) {
  /* If the directory is missing, so are the files that were saved earlier. */
  bool directory_missing = files->error.sys_errno == ENOENT;

  for (int slot = 0; slot < HISTORY_SLOTS; slot++) {
    struct history_segment *segment = &files->history->slots[slot];
    if (segment->used && (segment->save >= urgency || directory_missing))
      segment->save = HISTORY_SAVE_NOW;
  }
  if (history_files_busy(files))
    return;

  files->slot = HISTORY_SLOTS;
  files->pass_failed = false;
  if (directory_missing)
    create_directory(files);
  continue_pass(files);
}

const struct err *history_files_error(const struct history_files *files) {
  return files && files->error.code != ERR_NONE ? &files->error : NULL;
}

struct history_files *history_files_open(struct loop *loop, const char *directory, const char *cluster, struct history *history) {
  struct history_files *files = xcalloc(1, sizeof *files);
  *files = (struct history_files){.loop = loop, .history = history, .directory = xstrdup(directory), .cluster = cluster};

  create_directory(files);
  for (int slot = HISTORY_SLOTS; slot-- > 0;)
    load_slot(files, slot);
  return files;
}

void history_files_close(struct history_files *files) {
  if (!files)
    return;

  background_file_fini(&files->writer);
  history_files_save(files, HISTORY_SAVE_LATER);
  while (history_files_busy(files)) {
    background_file_fini(&files->writer);
    continue_pass(files);
  }

  background_file_fini(&files->writer);
  free(files->directory);
  free(files);
}
