/* Deletes expired log segments, and evicts the oldest segments of the largest services. Threads: one at a time; the function blocks. */
#ifndef ORCA_AGENT_HISTORY_LOG_SWEEP_H
#define ORCA_AGENT_HISTORY_LOG_SWEEP_H

#include <dirent.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

/* Deletes what was last written before cutoff_ns, then evicts until at most `target` bytes are in use. Returns 1 and an error if it had to skip
 * a directory or a file. Those do not count as used, so that they cannot stop the history of other services. */
int log_sweep(const char *root, int64_t cutoff_ns, uint64_t target, uint64_t *ret_used, struct err *err);
/* Returns whether an entry of the root is PROJECT.SERVICE, unlike lost+found. */
bool log_sweep_is_service(const struct dirent *entry);

#endif
