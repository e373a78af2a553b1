/* Rotates the log files that services write into their volumes ([service.logs]): once when the agent starts, then every ten minutes. The files belong
 * to the users of containers, so a container with the volumes does it (rotate.h), one after another. Threads: the loop's. */
#ifndef ORCA_AGENT_LOGS_LOG_FILES_H
#define ORCA_AGENT_LOGS_LOG_FILES_H

#include "orca-agent/context.h"

struct log_files;

struct log_files *log_files_open(struct agent_context *agent);
void log_files_close(struct log_files *f); /* once Docker's calls have ended */

#endif
