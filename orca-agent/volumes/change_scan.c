#include "orca-agent/volumes/change_scan.h"

#include <errno.h>
#include <fcntl.h>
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

#include "common/crypto/crypto.h"
#include "common/loop.h"

#define SLACK (CHANGE_SLACK_S * NS_PER_SEC)
#define MS_LIMIT UINT64_C(9000000000000) /* 13 digits, and representable in nanoseconds */
#define LAYOUT_MASK (UINT64_MAX >> 1)    /* 19 digits */
#define CLOCK_TOLERANCE (100 * NS_PER_MS)

static int64_t nanoseconds(struct timespec t) {
  return (int64_t)t.tv_sec * NS_PER_SEC + t.tv_nsec;
}

struct change_mark change_mark_now(void) {
  struct timespec wall, up;
  clock_gettime(CLOCK_REALTIME, &wall);
  clock_gettime(CLOCK_BOOTTIME, &up);
  return (struct change_mark){.wall_ns = nanoseconds(wall), .boot_ns = nanoseconds(wall) - nanoseconds(up)};
}

void change_mark_text(struct change_mark mark, char out[COPY_MARK_MAX]) {
  snprintf(out, COPY_MARK_MAX, "%" PRIu64 ".%" PRIu64 ".%" PRIu64, (uint64_t)(mark.wall_ns / NS_PER_MS) % MS_LIMIT,
           (uint64_t)(mark.boot_ns / NS_PER_MS) % MS_LIMIT, mark.layout & LAYOUT_MASK);
}

/* Returns zeros for any other text, including the two numbers of earlier releases. */
static struct change_mark parse_mark(const char *text) {
  uint64_t numbers[3];
  for (size_t i = 0; i < 3; i++) {
    char *end;
    numbers[i] = strtoull(text, &end, 10);
    if (*end != (i < 2 ? '.' : 0) || (i < 2 && numbers[i] >= MS_LIMIT))
      return (struct change_mark){0};
    text = end + 1;
  }
  return (struct change_mark){(int64_t)numbers[0] * NS_PER_MS, (int64_t)numbers[1] * NS_PER_MS, numbers[2]};
}

int64_t change_mark_since(const char *text, struct change_mark now) {
  struct change_mark mark = parse_mark(text);
  bool same_clock = mark.boot_ns > now.boot_ns - CLOCK_TOLERANCE && mark.boot_ns < now.boot_ns + CLOCK_TOLERANCE;
  return same_clock && mark.wall_ns > SLACK && mark.wall_ns <= now.wall_ns ? mark.wall_ns - SLACK : 0;
}

bool change_mark_has_layout(const char *text, uint64_t layout) {
  return parse_mark(text).layout == (layout & LAYOUT_MASK);
}

int64_t change_time_of(const struct stat *st) {
  return nanoseconds(st->st_ctim);
}

/* tmpfs never cleans a page, so mmap sets ctime only once there. */
static bool tracks_changes(const struct statfs *fs) {
  uint32_t type = (uint32_t)fs->f_type;
  return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC || type == F2FS_SUPER_MAGIC;
}

bool change_is_tracked(int fd) {
  struct statfs fs;
  return fstatfs(fd, &fs) == 0 && tracks_changes(&fs);
}

/* Reads the clock after the stat. Otherwise a file that is written during the scan would have a future ctime, and count as unchanged. */
static bool has_changed(const struct change_scan *scan, const struct stat *st) {
  if (change_time_of(st) < scan->since_ns)
    return false;

  return !scan->ignores_future || change_time_of(st) <= change_mark_now().wall_ns;
}

/* A rename updates the ctime of the directory and of its new parent. So does adding an entry to each, which the layout tells apart. */
static bool may_be_renamed(const struct change_scan *scan, const FTSENT *directory) {
  const struct stat *st = directory->fts_statp;
  if (directory->fts_level == 0 || !has_changed(scan, st))
    return false;

  return change_time_of(st) != nanoseconds(st->st_mtim) || (scan->layout_changed && has_changed(scan, directory->fts_parent->fts_statp));
}

/* Everything in a directory that was created after the mark has a newer ctime, so the layout leaves it out. */
static void add_to_layout(struct change_scan *scan, const FTSENT *directory, const char *path) {
  struct statx st;
  bool has_birth = statx(AT_FDCWD, directory->fts_accpath, AT_SYMLINK_NOFOLLOW, STATX_BTIME, &st) == 0 && (st.stx_mask & STATX_BTIME);
  if (has_birth && st.stx_btime.tv_sec * NS_PER_SEC + st.stx_btime.tv_nsec >= scan->since_ns)
    return;

  uint8_t hash[32];
  uint64_t number;
  crypto_hmac_sha256(&directory->fts_statp->st_ino, sizeof(ino_t), path, strlen(path), hash);
  memcpy(&number, hash, sizeof number);
  scan->layout ^= number;
}

/* fts_number of a folder: it, or one above it, may have been renamed, which leaves the ctime of its files as it was. */
static void visit(struct change_scan *scan, FTSENT *entry, size_t root_len) {
  const struct stat *st = entry->fts_statp;
  bool changed = has_changed(scan, st), moved = entry->fts_level > 0 && entry->fts_parent->fts_number;
  scan->changes += changed;
  if (S_ISDIR(st->st_mode))
    entry->fts_number = moved || may_be_renamed(scan, entry);
  if (S_ISDIR(st->st_mode) && scan->wants_layout)
    add_to_layout(scan, entry, entry->fts_path + root_len);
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
