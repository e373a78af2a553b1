#include "orca-agent/snapshots/mirror_index.h"

#include <errno.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "orca-agent/volumes/change_scan.h"

#define ENTRIES_MAX ((size_t)8 << 20) /* 256 MiB; further files are compared in every pass */

struct entry {
  uint64_t device, inode, copy_inode;
  int64_t ctime_ns;
};

static struct entry entry_of(const struct stat *source, const struct stat *copy) {
  return (struct entry){.device = source->st_dev, .inode = source->st_ino, .copy_inode = copy->st_ino, .ctime_ns = change_time_of(source)};
}

static int compare(const void *a, const void *b) {
  return memcmp(a, b, sizeof(struct entry));
}

static size_t count_of(const struct mirror_index *index) {
  return (index->data.len - COPY_MARK_MAX) / sizeof(struct entry);
}

struct mirror_index mirror_index_new(void) {
  struct mirror_index index = {BUF_INIT(COPY_MARK_MAX + ENTRIES_MAX * sizeof(struct entry))};
  char mark[COPY_MARK_MAX] = "";

  change_mark_text(change_mark_now(), mark);
  if (buf_add(&index.data, mark, sizeof mark) < 0)
    out_of_memory();
  return index;
}

void mirror_index_fini(struct mirror_index *index) {
  buf_free(&index->data);
}

int mirror_index_take(struct mirror_index *index, const char *path, struct err *err) {
  AUTO_BUF struct buf stored = BUF_INIT(COPY_MARK_MAX + ENTRIES_MAX * sizeof(struct entry));
  if (file_read(path, FILE_NO_LINK, &stored, err) < 0)
    return err->sys_errno == ENOENT ? 0 : -1;
  if (unlink(path) < 0)
    return err_errno(err, errno, "%s", path);

  if (stored.len < COPY_MARK_MAX || !change_mark_since(buf_str(&stored), change_mark_now()))
    return 0;

  struct buf empty = index->data;
  index->data = stored;
  stored = empty;
  return 0;
}

int mirror_index_save(struct mirror_index *index, const char *path, struct err *err) {
  qsort(index->data.data + COPY_MARK_MAX, count_of(index), sizeof(struct entry), compare);
  return file_write_unsynced(path, index->data.data, index->data.len, 0600, err);
}

bool mirror_index_has(const struct mirror_index *index, const struct stat *source, const struct stat *copy) {
  const struct entry entry = entry_of(source, copy);
  return bsearch(&entry, index->data.data + COPY_MARK_MAX, count_of(index), sizeof entry, compare) != NULL;
}

void mirror_index_add(struct mirror_index *index, const struct stat *source, const struct stat *copy) {
  const struct entry entry = entry_of(source, copy);
  if (count_of(index) + 1 < ENTRIES_MAX && buf_add(&index->data, &entry, sizeof entry) < 0)
    out_of_memory();
}
