#include "orca-agent/volumes/change_scan.h"

#include <errno.h>
#include <fts.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <time.h>

#include "common/loop.h"

#define SLACK (CHANGE_SLACK_S * NS_PER_SEC)
#define CLOCK_TOLERANCE (100 * NS_PER_MS)

static int64_t nanoseconds(struct timespec t) {
  return (int64_t)t.tv_sec * NS_PER_SEC + t.tv_nsec;
}

struct change_mark change_mark_now(void) {
  struct timespec wall, up;
  clock_gettime(CLOCK_REALTIME, &wall);
  clock_gettime(CLOCK_BOOTTIME, &up);
  return (struct change_mark){nanoseconds(wall), nanoseconds(wall) - nanoseconds(up)};
}

void change_mark_text(struct change_mark mark, char out[COPY_MARK_MAX]) {
  snprintf(out, COPY_MARK_MAX, "%" PRId64 ".%" PRId64, mark.wall_ns, mark.boot_ns);
}

int64_t change_mark_since(const char *text, struct change_mark now) {
  char *end;
  int64_t wall = strtoll(text, &end, 10), boot = *end == '.' ? strtoll(end + 1, &end, 10) : 0;
  bool same_clock = boot > now.boot_ns - CLOCK_TOLERANCE && boot < now.boot_ns + CLOCK_TOLERANCE;
  return !*end && same_clock && wall > SLACK && wall <= now.wall_ns ? wall - SLACK : 0;
}

int64_t change_time_of(const struct stat *st) {
  return nanoseconds(st->st_ctim);
}

/* tmpfs never cleans a page, so mmap sets ctime only once there. */
static bool tracks_changes(const struct statfs *fs) {
  uint32_t type = (uint32_t)fs->f_type;
  return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC || type == F2FS_SUPER_MAGIC;
}

/* fts_number of a folder: it, or one above it, may have been renamed, which leaves the ctime of its files as it was. */
static void visit(struct change_scan *scan, FTSENT *entry, size_t root_len) {
  const struct stat *st = entry->fts_statp;
  int64_t ctime = change_time_of(st);
  bool changed = ctime >= scan->since_ns && ctime <= scan->until_ns, moved = entry->fts_level > 0 && entry->fts_parent->fts_number;
  scan->changes += changed;
  if (S_ISDIR(st->st_mode))
    entry->fts_number = moved || (changed && entry->fts_level > 0 && ctime != nanoseconds(st->st_mtim));
  scan->bytes += (uint64_t)st->st_blocks * 512 / (S_ISREG(st->st_mode) && st->st_nlink ? st->st_nlink : 1);
  if (!S_ISREG(st->st_mode))
    return;
  scan->sparse |= st->st_blocks * 512 + st->st_blksize < st->st_size;
  if (scan->found && (changed || moved || scan->untracked || !scan->since_ns))
    scan->found(scan->arg, entry->fts_path + root_len + 1, st);
}

int change_scan_walk(struct change_scan *scan, const char *root, const char *name, struct err *err) {
  char path[PATH_MAX], *paths[] = {path, NULL};
  struct statfs fs;
  int rc = 0;
  snprintf(path, sizeof path, "%.2000s/%.255s", root, name);
  FTS *walk = statfs(path, &fs) < 0 ? NULL : fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
  if (!walk)
    return err_errno(err, errno, "%s", name);
  scan->untracked |= !tracks_changes(&fs);
  for (FTSENT *entry; rc == 0 && (errno = 0, entry = fts_read(walk));) {
    bool failed = entry->fts_info == FTS_NS || entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR;
    if (failed && (entry->fts_errno == ENOENT || entry->fts_errno == ENOTDIR))
      scan->changes++;
    else if (failed)
      rc = err_errno(err, entry->fts_errno, "%.200s", entry->fts_path + strlen(root) + 1);
    else if (entry->fts_info != FTS_DP)
      visit(scan, entry, strlen(root));
  }
  if (rc == 0 && errno)
    rc = err_errno(err, errno, "%s", name);
  fts_close(walk);
  return rc;
}
