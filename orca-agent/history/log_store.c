#include "orca-agent/history/log_store.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/loop.h"
#include "orca-agent/history/log_budget.h"
#include "orca-agent/history/log_sweep.h"

#define SEGMENT_TEXT_MAX (UINT64_C(32) << 20)
#define SEGMENTS_PER_RETENTION 14 /* a segment is deleted as a whole, so its time range delays the deletion of its first line */

/* ---- space ---- */

static int sweep_to(struct log_store *store, uint64_t target, struct err *err) {
  int64_t cutoff_ns = store->settings.retention_ns ? store->now_ns - store->settings.retention_ns : INT64_MAX;
  if (file_mkdir_p(store->root, 0700, err) < 0)
    return -1;

  int rc = log_sweep(store->root, cutoff_ns, target, &store->used, err);
  store->measured = rc >= 0;
  return rc;
}

static int evict_for(struct log_store *store, uint64_t bytes, struct err *err) {
  struct statvfs disk;
  if (!store->measured && sweep_to(store, store->settings.history_size, err) < 0)
    return -1;
  if (statvfs(store->root, &disk) < 0) {
    store->measured = false;
    return err_errno(err, errno, "%s", store->root);
  }

  store->allowed = log_budget_allowed(store->settings.history_size, store->used, &disk);
  if (store->used + bytes <= store->allowed)
    return 0;

  /* A sweep lists every file, so it makes room for many blocks. */
  uint64_t headroom = MAX(bytes, store->allowed / 16);
  return sweep_to(store, store->allowed - MIN(headroom, store->allowed), err);
}

static int make_room(struct log_store *store, uint64_t bytes, struct err *err) {
  struct statvfs disk;
  bytes += 3 * LOG_FILE_COST; /* a directory, a segment and the blocks without lines */
  if (evict_for(store, bytes, err) < 0)
    return -1;
  if (statvfs(store->root, &disk) < 0)
    return err_errno(err, errno, "%s", store->root);

  if (log_budget_disk_is_low(&disk) || store->used + bytes > store->allowed)
    return err_set(err, ERR_NO_SPACE, "the disk is almost full");
  return 0;
}

int log_store_sweep(struct log_store *store, struct err *err) {
  int skipped = sweep_to(store, store->settings.history_size, err);
  if (skipped < 0 || evict_for(store, 0, err) != 0)
    return -1;
  return skipped ? -1 : 0;
}

/* ---- segments ---- */

static char *directory_of(const struct log_store *store, const struct log_series *series) {
  return xasprintf("%s/%s", store->root, series->service);
}

static void path_of(const struct log_store *store, const struct log_series *series, char out[PATH_MAX]) {
  AUTO_FREE char *directory = directory_of(store, series);
  log_segment_path(directory, &series->last.name, out);
}

static int sync_path(const char *path, struct err *err) {
  AUTO_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0 || fsync(fd) < 0)
    return err_errno(err, errno, "%s", path);
  return 0;
}

/* The modification time decides when a segment expires, and which one is evicted first. */
static int set_modified(const char *path, int64_t ns, struct err *err) {
  const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, {ns / NS_PER_SEC, ns % NS_PER_SEC}};
  return utimensat(AT_FDCWD, path, times, 0) < 0 ? err_errno(err, errno, "%s", path) : 0;
}

static int write_block(struct log_store *store, struct log_series *series, const struct buf *block, struct err *err) {
  char path[PATH_MAX];
  path_of(store, series, path);
  int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC | O_NOFOLLOW | (series->last.size ? 0 : O_CREAT), 0600);
  if (fd < 0)
    return err_errno(err, errno, "%s", path);

  store->used += block->len;
  if (file_write_all(fd, block->data, block->len) < 0) {
    err_errno(err, errno, "%s", path);
    close(fd);
    return -1;
  }
  if (close(fd) < 0)
    return err_errno(err, errno, "%s", path);

  struct log_block header;
  memcpy(&header, block->data, sizeof header);
  log_segment_count_block(&series->last, &header);
  series->text_size += header.text_size;

  int64_t newest_ns = MIN(series->last.summary.max_ns, store->now_ns);
  return newest_ns > 0 ? set_modified(path, newest_ns, err) : 0;
}

/* Writes a block without lines, at the series' current mark. */
static int write_header(struct log_store *store, struct log_series *series, struct log_block header, uint32_t flags, struct err *err) {
  AUTO_BUF struct buf block = BUF_INIT(3 * LOG_BLOCK_MAX);
  struct log_mark mark = log_block_mark(&series->last.summary);
  header.flags |= flags;
  log_block_encode(&(struct log_batch){.header = header}, &mark, &block);
  return write_block(store, series, &block, err);
}

static int create_directory(const struct log_store *store, const char *directory, struct err *err) {
  if (file_mkdir_p(directory, 0700, err) < 0)
    return -1;
  return sync_path(store->root, err);
}

static int start_segment(struct log_store *store, struct log_series *series, struct err *err) {
  AUTO_FREE char *directory = directory_of(store, series);
  if (access(directory, F_OK) < 0) {
    store->used += LOG_FILE_COST;
    if (create_directory(store, directory, err) < 0)
      return -1;
  }

  struct log_segment *last = &series->last;
  last->name.sequence++;
  last->size = series->text_size = 0;
  last->summary.min_ns = last->summary.max_ns = 0;
  last->summary.flags = 0;
  store->used += LOG_FILE_COST;
  return write_header(store, series, (struct log_block){0}, 0, err);
}

static int close_segment(struct log_store *store, struct log_series *series, uint32_t flags, struct err *err) {
  AUTO_FREE char *directory = directory_of(store, series);
  char path[PATH_MAX];
  path_of(store, series, path);
  if (write_header(store, series, series->last.summary, LOG_BLOCK_SUMMARY | flags, err) < 0)
    return -1;

  if (sync_path(path, err) < 0)
    return -1;
  return sync_path(directory, err);
}

static bool spans_too_long(const struct log_store *store, int64_t first_ns, int64_t last_ns) {
  return first_ns && last_ns - first_ns > store->settings.retention_ns / SEGMENTS_PER_RETENTION;
}

static bool is_full(const struct log_store *store, const struct log_series *series, int64_t next_ns) {
  return series->last.size >= log_budget_segment_size(store->allowed) || series->text_size >= SEGMENT_TEXT_MAX ||
         spans_too_long(store, series->last.summary.min_ns, next_ns);
}

/* Ensures that the last segment accepts another block. A sweep may have deleted it. */
static int prepare_segment(struct log_store *store, struct log_series *series, int64_t next_ns, struct err *err) {
  char path[PATH_MAX];
  path_of(store, series, path);
  bool is_open = !(series->last.summary.flags & LOG_BLOCK_SUMMARY) && access(path, F_OK) == 0;
  if (is_open && !is_full(store, series, next_ns))
    return 0;

  if (is_open && close_segment(store, series, 0, err) < 0)
    return -1;
  return start_segment(store, series, err);
}

/* ---- series ---- */

/* Truncates the segment after its last intact block, or deletes it if there is none. */
static int repair_segment(const char *directory, struct log_segment *segment, struct err *err) {
  char path[PATH_MAX];
  log_segment_path(directory, &segment->name, path);
  if (log_segment_inspect(directory, segment, true, err) < 0)
    return -1;
  if (!segment->size)
    return unlink(path) < 0 ? err_errno(err, errno, "%s", path) : 0;

  if (truncate(path, (off_t)segment->size) < 0)
    return err_errno(err, errno, "%s", path);
  return set_modified(path, segment->modified_ns, err);
}

int log_store_open_series(struct log_store *store, struct log_series *series, struct err *err) {
  AUTO_FREE char *directory = directory_of(store, series);
  AUTO_FREE struct log_segment *list = NULL;
  size_t count = 0;
  if (make_room(store, 0, err) < 0)
    return -1;
  if (log_segment_list(directory, series->last.name.container, &list, &count, err) < 0)
    return -1;

  while (count--) {
    if (repair_segment(directory, &list[count], err) < 0)
      return -1;
    series->last = list[count];
    if (series->last.size)
      return 0;
  }

  if (!series->last.name.created_ms)
    return err_set(err, ERR_NOT_FOUND, "the instance is not assigned to this node");
  return start_segment(store, series, err);
}

static int append_block(struct log_store *store, struct log_series *series, const struct log_append *append, struct err *err) {
  AUTO_BUF struct buf block = BUF_INIT(3 * LOG_BLOCK_MAX);
  log_block_encode(&append->lines, &append->mark, &block);
  if (make_room(store, block.len, err) < 0)
    return -1;
  if (prepare_segment(store, series, MAX(append->lines.header.max_ns, append->gap.max_ns), err) < 0)
    return -1;

  if (append->gap.max_ns && write_header(store, series, append->gap, LOG_BLOCK_GAP, err) < 0)
    return -1;
  if (write_block(store, series, &block, err) < 0)
    return -1;
  return append->end ? close_segment(store, series, LOG_BLOCK_END, err) : 0;
}

/* The first read of a quiet container returns the lines of many days, which must not expire together. */
static int append_in_parts(struct log_store *store, struct log_series *series, const struct log_append *append, struct log_append *part,
                           struct err *err) {
  struct log_batch_position at = {0};
  for (struct log_line line; log_batch_next(&append->lines, &at, &line) > 0;) {
    if (spans_too_long(store, part->lines.header.min_ns, line.ns)) {
      if (append_block(store, series, part, err) < 0)
        return -1;
      log_batch_free(&part->lines);
      part->gap = (struct log_block){0};
    }

    log_batch_add(&part->lines, &line);
    log_mark_seen(&part->mark, line.err, line.ns);
  }

  part->mark = append->mark;
  part->end = append->end;
  return append_block(store, series, part, err);
}

int log_store_append(struct log_store *store, struct log_series *series, const struct log_append *append, struct err *err) {
  if (!spans_too_long(store, append->lines.header.min_ns, append->lines.header.max_ns))
    return append_block(store, series, append, err);

  struct log_append part = {.mark = log_block_mark(&series->last.summary), .gap = append->gap};
  int rc = append_in_parts(store, series, append, &part, err);
  log_batch_free(&part.lines);
  return rc;
}

int log_store_abandon(const struct log_store *store, const struct log_series *series, struct err *err) {
  AUTO_FREE char *directory = directory_of(store, series);
  if (create_directory(store, directory, err) < 0)
    return -1;
  return log_marker_advance(directory, LOG_MARKER_EVICTED, store->now_ns, err);
}
