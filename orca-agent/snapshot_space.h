/* How much of a disk snapshots may use. They leave a reserve for applications: a tenth of the disk, at most 20 GiB. Threads: any. */
#ifndef ORCA_AGENT_SNAPSHOT_SPACE_H
#define ORCA_AGENT_SNAPSHOT_SPACE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/statvfs.h>

#include "common/err.h"

/* Returns how many MiB must be freed before `bytes` can be written without using the reserve, or 0. */
uint64_t snapshot_space_missing_mib(const struct statvfs *fs, uint64_t bytes);
/* Fails with ERR_NO_SPACE if writing so many bytes would use the reserve. */
int snapshot_space_check(const struct statvfs *fs, uint64_t bytes, struct err *err);
int snapshot_space_check_fd(int fd, uint64_t bytes, struct err *err);

/* Returns whether half of the reserve is used up. Even a snapshot that is being read must be removed then. */
bool snapshot_space_is_critical(const struct statvfs *fs);

#define SNAPSHOT_SPACE_POLL_MS 100

/* Returns whether the disk is critical, or low and about to fill at its current rate. Call it once per poll; *last_free is 0 at first. */
bool snapshot_space_is_running_out(const struct statvfs *fs, uint64_t *last_free);

/* Returns whether snapshots may stay as the basis of later ones. */
bool snapshot_space_allows_cache(const struct statvfs *fs);

#endif
