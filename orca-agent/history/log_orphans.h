/* Ends the history of containers that were removed without the agent, with a gap from their last stored line until now.
 * Threads: one at a time; the function blocks. */
#ifndef ORCA_AGENT_HISTORY_LOG_ORPHANS_H
#define ORCA_AGENT_HISTORY_LOG_ORPHANS_H

#include "orca-agent/history/log_store.h"

/* existing: the IDs of the containers that have a collector, separated by spaces. Continues after an error. */
int log_orphans_close(struct log_store *store, const char *existing, struct err *err);

#endif
