/* The files in which the last lines of removed containers are kept, each a packed LogChunk, and their limits. Threads: one. */
#ifndef ORCA_AGENT_LOGS_KEPT_FILES_H
#define ORCA_AGENT_LOGS_KEPT_FILES_H

#include <stddef.h>
#include <stdint.h>

#define KEPT_LINES 2000u                    /* of one container, */
#define KEPT_FILE_BYTES ((size_t)512 << 10) /* and at most so much text */
#define KEPT_PER_SERVICE 20u
#define KEPT_BYTES (UINT64_C(128) << 20) /* of a node */
#define KEPT_MS (INT64_C(7) * 24 * 3600 * 1000)
#define KEPT_NAME_MAX 256

struct kept_file {
  char project[64], service[64], sidecar[64], container[13];
  uint64_t number, bytes;
  int64_t created_ms; /* of the instance, by the master's clock: tells it from one of an earlier service of that name */
  int64_t removed_ms;
};

void kept_file_name(const struct kept_file *file, char out[KEPT_NAME_MAX]);
/* Deletes the files that are beyond a limit, and returns the others, the oldest first. The caller frees the list. */
struct kept_file *kept_files_list(const char *folder, int64_t now_ms, size_t *ret_count);

#endif
