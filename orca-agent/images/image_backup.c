#include "orca-agent/images/image_backup.h"

#include <assert.h>
#include <errno.h>

#include "common/alloc.h"
#include "common/child.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/image_ref.h"
#include "common/log.h"
#include "common/spec/image_cache_dir.h"
#include "orca-agent/images/image_cache.h"
#include "orca-agent/replies.h"

#define STALL_TIMEOUT (600 * NS_PER_SEC) /* Docker exports a whole image before it sends the first byte */
#define EVICTED_AT_ONCE 200u
#define FILES_MAX 65536u
#define DIGEST_DIGITS 64u
#define TOOL_OUTPUT_MAX 4096u
#define CHUNK ((size_t)64 << 10)

/* Unused files are evicted first and after every failure, so a part that a writer finds has been synced. Damaged parts are deleted before the first
 * fetch, so it is also intact. */
struct image_backup {
  struct image_backup_context context;
  char *directory;

  Node__BackupTask *task; /* NULL: idle. The agent's heap wipes its secrets when it is freed */
  struct bus_call *call;
  char **unverified; /* paths in the cache, verified from the last; NULL: not listed yet */
  size_t unverified_count;
  size_t at; /* the image that is being fetched */
  struct bus_call *stream;
  struct image_cache_writer *writer;
  struct loop_timer stall;
  struct child tool;
};

static void evict(struct image_backup *backup);
static void fetch_next(struct image_backup *backup);
static void verify_next(struct image_backup *backup);

static void end_fetch(struct image_backup *backup) {
  if (backup->stream)
    bus_call_cancel(TAKE(backup->stream));
  loop_timer_cancel(backup->context.loop, &backup->stall);
  image_cache_writer_free(TAKE(backup->writer));
}

static void reset(void *arg) {
  struct image_backup *backup = arg;
  end_fetch(backup);
  child_cancel(&backup->tool);
  pb_free(TAKE(backup->task));
  free_strings(TAKE(backup->unverified), backup->unverified_count);
  backup->unverified_count = 0;
  backup->call = NULL;
  backup->at = 0;
}

static void finish(struct image_backup *backup) {
  backup->context.prepared(backup->context.arg, backup->call, backup->task);
  reset(backup);
}

static void report_progress(struct image_backup *backup, const char *step, uint32_t percent) {
  Node__BackupItem progress = NODE__BACKUP_ITEM__INIT;
  progress.step = PB_BORROW(step);
  PB_SET(&progress, percent, percent);
  bus_push(backup->call, NODE_ITEM(BACKUP, .backup = &progress)); /* dropped without credit */
}

static void mark_incomplete(struct image_backup *backup, const char *why) {
  Node__BackupImages *images = backup->task->images;
  if (!images->error) {
    images->error = xstrdup(why);
    pb_make_utf8(images->error);
  }
  PB_SET(backup->task->label, gap, MODEL__BACKUP_GAP__GAP_IMAGES);
}

/* The state and the keys are saved even if the cache is unusable. A task without images does not read it. */
static void skip_all_images(struct image_backup *backup, const char *why) {
  Node__BackupImages *images = backup->task->images;
  log_warn("the image cache is unusable, so the cluster's backup contains no images", "error", why);
  mark_incomplete(backup, why);

  while (images->n_ids)
    free(images->ids[--images->n_ids]);
  finish(backup);
}

static int start_tool(struct image_backup *backup, const char *const *argv, child_fn *done, struct err *err) {
  const struct subprocess_options options = {.argv = argv, .output_max = TOOL_OUTPUT_MAX, .errors_too = true};
  return child_start(&backup->tool, backup->context.loop, &options, STALL_TIMEOUT, done, backup, err);
}

static void run_tool(struct image_backup *backup, const char *const *argv, child_fn *done) {
  struct err err;
  if (start_tool(backup, argv, done, &err) < 0)
    skip_all_images(backup, err.msg);
}

/* ---- fetching ---- */

/* The state is still worth saving without this image. */
static void skip_image(struct image_backup *backup, const char *why) {
  Node__BackupImages *images = backup->task->images;
  assert(backup->at < images->n_ids);
  log_warn("an image is missing from the cluster's backup", "image", images->ids[backup->at], "error", why);

  mark_incomplete(backup, why);
  free(images->ids[backup->at]);
  images->ids[backup->at] = images->ids[--images->n_ids];

  end_fetch(backup);
  evict(backup);
}

static void on_synced(void *arg, const struct child_result *result) {
  struct image_backup *backup = arg;
  struct err err;
  if (result->status) {
    skip_image(backup, result->late ? "sync timed out" : result->output);
    return;
  }
  if (image_cache_commit(backup->writer, &err) < 0) {
    skip_image(backup, err.msg);
    return;
  }

  end_fetch(backup);
  backup->at++;
  fetch_next(backup);
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct image_backup *backup = arg;
  struct err err;
  AUTO_PB Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);

  loop_timer_in(backup->context.loop, &backup->stall, STALL_TIMEOUT);
  if (!item || item->body_case != NODE__ITEM__BODY_EXEC)
    skip_image(backup, "the master sent an unexpected message");
  else if (image_cache_write(backup->writer, item->exec->out.data, item->exec->out.len, &err) < 0)
    skip_image(backup, err.msg);
}

static void on_fetched(void *arg, const uint8_t *body, size_t len) {
  struct image_backup *backup = arg;
  struct err err;
  (void)body;
  (void)len;

  backup->stream = NULL;
  loop_timer_cancel(backup->context.loop, &backup->stall);
  if (image_cache_write_end(backup->writer, &err) < 0)
    skip_image(backup, err.msg);
  else
    run_tool(backup, (const char *const[]){"sync", "--file-system", backup->directory, NULL}, on_synced);
}

static void on_fetch_failed(void *arg, const struct err *why) {
  struct image_backup *backup = arg;
  backup->stream = NULL;
  skip_image(backup, why->msg);
}

static void on_stalled(void *arg) {
  skip_image(arg, "the transfer made no progress for 10 minutes");
}

static void fetch_next(struct image_backup *backup) {
  static const struct bus_call_ops ops = {.done = on_fetched, .failed = on_fetch_failed, .item = on_item};
  const Node__BackupImages *images = backup->task->images;

  while (backup->at < images->n_ids && image_cache_has(backup->directory, images->ids[backup->at]))
    backup->at++;
  if (backup->at == images->n_ids) {
    finish(backup);
    return;
  }

  report_progress(backup, "collecting images", (uint32_t)(100 * backup->at / images->n_ids));

  Node__FetchImage fetch = NODE__FETCH_IMAGE__INIT;
  Node__Call call = NODE__CALL__INIT;
  fetch.image = images->ids[backup->at];
  call.body_case = NODE__CALL__BODY_FETCH_IMAGE;
  call.fetch_image = &fetch;

  backup->writer = image_cache_writer_new(backup->directory, fetch.image);
  backup->stream = bus_call(backup->context.master(backup->context.arg), &call.base, 0, &ops, backup);
  loop_timer_in(backup->context.loop, &backup->stall, STALL_TIMEOUT);
}

/* ---- verification ---- */

static const char *name_of(const char *path) {
  return strrchr(path, '/') + 1;
}

static void on_damaged_part_deleted(void *arg, const struct child_result *result) {
  if (result->status)
    skip_all_images(arg, result->late ? "rm timed out" : result->output);
  else
    verify_next(arg);
}

/* An unreadable part is kept: it may be intact, and the last copy. */
static void on_hashed(void *arg, const struct child_result *result) {
  struct image_backup *backup = arg;
  if (result->status) {
    skip_all_images(backup, result->late ? "sha256sum timed out" : result->output);
    return;
  }

  AUTO_FREE char *path = backup->unverified[--backup->unverified_count];
  if (strncmp(result->output, name_of(path), DIGEST_DIGITS) == 0) {
    verify_next(backup);
    return;
  }

  log_warn("deleting a corrupt part of a cached image", "path", path);
  run_tool(backup, (const char *const[]){"rm", "-f", "--", path, NULL}, on_damaged_part_deleted);
}

static void verify_next(struct image_backup *backup) {
  for (; backup->unverified_count; backup->unverified_count--) {
    char *path = backup->unverified[backup->unverified_count - 1];
    if (strlen(name_of(path)) == DIGEST_DIGITS) {
      report_progress(backup, "verifying images", 0);
      run_tool(backup, (const char *const[]){"sha256sum", "--zero", "--", path, NULL}, on_hashed);
      return;
    }
    free(path);
  }
  fetch_next(backup);
}

/* Hashes each part once per backup. With no image IDs, every file counts as unused. */
static void verify(struct image_backup *backup) {
  struct err err;
  if (!backup->unverified && image_cache_unused(backup->directory, NULL, 0, FILES_MAX, &backup->unverified, &backup->unverified_count, &err) < 0)
    skip_all_images(backup, err.msg);
  else if (backup->unverified_count == FILES_MAX)
    skip_all_images(backup, "the image cache has too many files");
  else
    verify_next(backup);
}

/* ---- eviction ---- */

static void on_evicted(void *arg, const struct child_result *result) {
  if (result->status)
    skip_all_images(arg, result->late ? "rm timed out" : result->output);
  else
    evict(arg);
}

/* Starts the tool only if there is something to delete. */
static int delete_unused(struct image_backup *backup, const Node__BackupImages *keep, child_fn *done, struct err *err) {
  char **paths;
  size_t count;
  if (image_cache_unused(backup->directory, keep->ids, keep->n_ids, EVICTED_AT_ONCE, &paths, &count, err) < 0)
    return -1;

  const char *argv[EVICTED_AT_ONCE + 4] = {"rm", "-f", "--"};
  for (size_t i = 0; i < count; i++)
    argv[3 + i] = paths[i];

  int rc = count ? start_tool(backup, argv, done, err) : 0;
  free_strings(paths, count);
  return rc;
}

static void evict(struct image_backup *backup) {
  struct err err;
  if (delete_unused(backup, backup->task->images, on_evicted, &err) < 0)
    skip_all_images(backup, err.msg);
  else if (!backup->tool.running)
    verify(backup);
}

static void on_trimmed(void *arg, const struct child_result *result) {
  (void)arg;
  if (result->status)
    log_warn("failed to delete unused images from the image cache", "error", result->late ? "rm timed out" : result->output);
}

void image_backup_trim(struct image_backup *backup, const Node__BackupImages *keep) {
  struct err err;
  if (backup->task || backup->tool.running)
    return;

  if (delete_unused(backup, keep, on_trimmed, &err) < 0 && err.sys_errno != ENOENT) /* most masters have no cache */
    log_warn("failed to delete unused images from the image cache", "error", err.msg);
}

static int check_task(const struct image_backup *backup, const Node__BackupTask *task, struct err *err) {
  if (backup->task)
    return err_set(err, ERR_BUSY, "the node is collecting images for another backup");
  if (!task->cluster || !task->label)
    return err_set(err, ERR_INVALID, "only cluster backups contain images");

  for (size_t i = 0; i < task->images->n_ids; i++)
    if (!image_ref_is_id(task->images->ids[i]))
      return err_set(err, ERR_INVALID, "not an image ID");
  return 0;
}

void image_backup_prepare(struct image_backup *backup, struct bus_call *call, const Node__BackupTask *task) {
  static const struct bus_answer_ops ops = {.cancelled = reset};
  struct err err;
  if (check_task(backup, task, &err) < 0) {
    bus_fail(call, &err);
    return;
  }

  child_cancel(&backup->tool); /* of image_backup_trim() */
  backup->task = (Node__BackupTask *)(void *)pb_clone(&task->base);
  backup->call = call;
  bus_answer_on(call, &ops, backup);

  if (file_mkdir_p(backup->directory, 0700, &err) < 0)
    skip_all_images(backup, err.msg);
  else
    evict(backup);
}

/* ---- serving ---- */

struct sender {
  struct bus_call *call;
  struct image_cache_reader *reader;
  size_t len; /* of a chunk that waits for credit */
  uint8_t chunk[CHUNK];
};

static void sender_free(void *arg) {
  struct sender *sender = arg;
  image_cache_reader_free(sender->reader);
  free(sender);
}

/* The stream's credit bounds the work of one call. */
static void send_chunks(void *arg) {
  struct sender *sender = arg;
  struct err err;

  for (;; sender->len = 0) {
    if (!sender->len && image_cache_read(sender->reader, sender->chunk, CHUNK, &sender->len, &err) < 0) {
      bus_fail(sender->call, &err);
      break;
    }

    Node__ExecOutput output = NODE__EXEC_OUTPUT__INIT;
    PB_SET(&output, out, ((ProtobufCBinaryData){sender->len, sender->chunk}));
    output.has_exit_code = !sender->len;
    if (bus_push(sender->call, NODE_ITEM(EXEC, .exec = &output)) != 0)
      return;

    if (!sender->len) {
      bus_reply(sender->call, NULL);
      break;
    }
  }
  sender_free(sender);
}

void image_backup_serve(const struct image_backup *backup, struct bus_call *call, const char *id) {
  static const struct bus_answer_ops ops = {.cancelled = sender_free, .ready = send_chunks};
  struct err err;
  struct image_cache_reader *reader = image_cache_reader_new(backup->directory, id, &err);
  if (!reader) {
    bus_fail(call, &err);
    return;
  }

  struct sender *sender = xcalloc(1, sizeof *sender);
  sender->call = call;
  sender->reader = reader;
  bus_answer_on(call, &ops, sender);
  send_chunks(sender);
}

struct image_backup *image_backup_open(const struct image_backup_context *context) {
  struct image_backup *backup = xcalloc(1, sizeof *backup);
  backup->context = *context;
  backup->directory = xasprintf("%s/" NODE_IMAGE_CACHE_DIR, context->agent_directory);
  backup->stall = (struct loop_timer){.cb = on_stalled, .arg = backup};
  return backup;
}

void image_backup_close(struct image_backup *backup) {
  if (!backup)
    return;

  reply_error(&backup->call, ERR_UNAVAILABLE, "the agent was stopped");
  reset(backup);
  free(backup->directory);
  free(backup);
}

const char *image_backup_directory(const struct image_backup *backup) {
  return backup->directory;
}
