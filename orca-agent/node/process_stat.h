/* Reads /proc/PID/stat. Threads: any. */
#ifndef ORCA_AGENT_NODE_PROCESS_STAT_H
#define ORCA_AGENT_NODE_PROCESS_STAT_H

#include <stdbool.h>
#include <sys/types.h>

struct process_stat {
  bool is_zombie;
  unsigned long long start_ticks; /* since the boot, in units of _SC_CLK_TCK */
};

/* Returns false if the process does not exist, or cannot be seen. */
bool process_stat_read(pid_t pid, struct process_stat *ret);

#endif
