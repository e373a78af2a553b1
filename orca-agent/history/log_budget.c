#include "orca-agent/history/log_budget.h"

#include <sys/param.h>

#define MIB (UINT64_C(1) << 20)

uint64_t log_budget_allowed(uint64_t configured, uint64_t used, const struct statvfs *disk) {
  uint64_t size = (uint64_t)disk->f_blocks * disk->f_frsize;
  if (!size) /* the file system reports no limit */
    return configured;

  uint64_t reachable = (uint64_t)disk->f_bavail * disk->f_frsize + used;
  uint64_t reserve = MIN(size / 10, 5120 * MIB);
  uint64_t room = reachable > reserve ? reachable - reserve : 0;

  /* When something else fills the disk, the newest lines are needed to find the cause. */
  uint64_t minimum = MIN(size / 100, 64 * MIB);
  room = MAX(room, minimum);
  return MIN(configured, room);
}

bool log_budget_disk_is_low(const struct statvfs *disk) {
  uint64_t size = (uint64_t)disk->f_blocks * disk->f_frsize;
  return (uint64_t)disk->f_bavail * disk->f_frsize < MIN(size / 20, 640 * MIB) || disk->f_favail < MIN(disk->f_files / 20, 10000);
}

uint64_t log_budget_segment_size(uint64_t allowed) {
  uint64_t size = MAX(allowed / 64, 16 * LOG_FILE_COST);
  return MIN(size, 4 * MIB);
}

uint64_t log_budget_quota(const uint64_t *usage, size_t count, uint64_t total) {
  uint64_t low = 0, high = total;
  while (low < high) {
    uint64_t quota = high - (high - low) / 2, sum = 0;
    for (size_t i = 0; i < count; i++)
      sum += MIN(usage[i], quota);

    if (sum <= total)
      low = quota;
    else
      high = quota - 1;
  }
  return low;
}
