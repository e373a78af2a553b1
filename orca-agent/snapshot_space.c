#include "orca-agent/snapshot_space.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

#define RESERVE_MAX (UINT64_C(20) << 30)
#define RESERVE_INODES_MAX 100000u
#define CACHE_FREE_PERCENT 30u
#define KILL_TIME_MS 3000u /* that a busy Docker may need to stop a writer */

static uint64_t free_bytes(const struct statvfs *fs) {
  return (uint64_t)fs->f_bavail * fs->f_frsize;
}

/* Excludes the blocks that are reserved for root, as df(1) does. */
static uint64_t usable_bytes(const struct statvfs *fs) {
  return (uint64_t)(fs->f_blocks - fs->f_bfree) * fs->f_frsize + free_bytes(fs);
}

static uint64_t reserved_bytes(const struct statvfs *fs) {
  return MIN(usable_bytes(fs) / 10, RESERVE_MAX);
}

static uint64_t reserved_inodes(const struct statvfs *fs) {
  return MIN(fs->f_files / 10, RESERVE_INODES_MAX);
}

uint64_t snapshot_space_missing_mib(const struct statvfs *fs, uint64_t bytes) {
  uint64_t needed = bytes + reserved_bytes(fs);
  return free_bytes(fs) < needed ? ((needed - free_bytes(fs)) >> 20) + 1 : 0;
}

int snapshot_space_check(const struct statvfs *fs, uint64_t bytes, struct err *err) {
  uint64_t missing = snapshot_space_missing_mib(fs, bytes);
  if (missing)
    return err_set(err, ERR_NO_SPACE, "not enough disk space for a snapshot: free at least %" PRIu64 " MiB on Docker's disk", missing);

  if (fs->f_favail < reserved_inodes(fs))
    return err_set(err, ERR_NO_SPACE, "not enough inodes for a snapshot: delete files on Docker's disk");
  return 0;
}

int snapshot_space_check_fd(int fd, uint64_t bytes, struct err *err) {
  struct statvfs fs;
  if (fstatvfs(fd, &fs) < 0)
    return err_errno(err, errno, "measuring the free disk space");

  return snapshot_space_check(&fs, bytes, err);
}

bool snapshot_space_is_critical(const struct statvfs *fs) {
  return free_bytes(fs) < reserved_bytes(fs) / 2 || fs->f_favail < reserved_inodes(fs) / 2;
}

bool snapshot_space_allows_cache(const struct statvfs *fs) {
  return free_bytes(fs) >= usable_bytes(fs) / 100 * CACHE_FREE_PERCENT && fs->f_favail >= fs->f_files / 100 * CACHE_FREE_PERCENT;
}

bool snapshot_space_is_running_out(const struct statvfs *fs, uint64_t *last_free) {
  uint64_t written = *last_free > free_bytes(fs) ? *last_free - free_bytes(fs) : 0;
  *last_free = free_bytes(fs);

  bool fills_soon = written * (KILL_TIME_MS / SNAPSHOT_SPACE_POLL_MS) > free_bytes(fs);
  return snapshot_space_is_critical(fs) || (fills_soon && !snapshot_space_allows_cache(fs));
}
