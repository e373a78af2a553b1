/* Limits on the end of a container's log, which agents and masters share. */
#ifndef ORCA_COMMON_LOGS_LAST_LINES_H
#define ORCA_COMMON_LOGS_LAST_LINES_H

#include <stddef.h>

/* The lines that are stored with the status of an instance and with a job run. */
#define LAST_LINES 10u
#define LAST_BYTES ((size_t)4096)

/* How long the output of a finished job waits for a user who follows it. */
#define JOB_OUTPUT_WAIT_SECS 600u

#endif
