/* The limits of the log lines that are stored with the status of an instance and with a job run. */
#ifndef ORCA_COMMON_LOGS_LAST_LINES_H
#define ORCA_COMMON_LOGS_LAST_LINES_H

#include <stddef.h>

#define LAST_LINES 10u
#define LAST_BYTES ((size_t)4096)

#endif
