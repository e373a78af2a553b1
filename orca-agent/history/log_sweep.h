/* Deletes expired log segments, and evicts the oldest segments of the largest services. Threads: one at a time; the function blocks. */
#ifndef ORCA_AGENT_HISTORY_LOG_SWEEP_H
#define ORCA_AGENT_HISTORY_LOG_SWEEP_H

#include <stdint.h>

#include "common/err.h"

/* Deletes what was last written before cutoff_ns, then evicts until at most `target` bytes are in use. Continues after an error, and sets *ret_used
 * in either case. */
int log_sweep(const char *root, int64_t cutoff_ns, uint64_t target, uint64_t *ret_used, struct err *err);

#endif
