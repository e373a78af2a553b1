/* The size at which the agent sends a LogChunk. Its last line may exceed the byte limit. Threads: constants only. */
#ifndef ORCA_AGENT_LOGS_LOG_CHUNK_H
#define ORCA_AGENT_LOGS_LOG_CHUNK_H

#include <stddef.h>

#define LOG_CHUNK_LINES 512u
#define LOG_CHUNK_BYTES ((size_t)32 << 10)

#endif
