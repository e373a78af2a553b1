/* Decides how much disk space the log history may use, and which service gives space up. Sizes are bytes. Threads: pure functions. */
#ifndef ORCA_AGENT_HISTORY_LOG_BUDGET_H
#define ORCA_AGENT_HISTORY_LOG_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/statvfs.h>

#define LOG_FILE_COST (UINT64_C(4) << 10) /* charged per file and directory, which also limits their number */

/* Returns the configured size, reduced if the history would leave too little of the disk free. */
uint64_t log_budget_allowed(uint64_t configured, uint64_t used, const struct statvfs *disk);
/* Returns whether nothing may be written. This happens before the node reports a full disk. */
bool log_budget_disk_is_low(const struct statvfs *disk);
uint64_t log_budget_segment_size(uint64_t allowed);
/* Returns the largest per-service quota with which all services fit into `total` (max-min fairness). */
uint64_t log_budget_quota(const uint64_t *usage, size_t count, uint64_t total);

#endif
