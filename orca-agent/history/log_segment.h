/* A segment is an append-only file with blocks of one container. The segments of a service share a directory, PROJECT.SERVICE.
 * Threads: any; the functions block. */
#ifndef ORCA_AGENT_HISTORY_LOG_SEGMENT_H
#define ORCA_AGENT_HISTORY_LOG_SEGMENT_H

#include <limits.h>

#include "common/err.h"
#include "orca-agent/history/log_block.h"

/* Empty files beside the segments. Their modification time is that of the newest line that was deleted for this reason. */
#define LOG_MARKER_EXPIRED "expired"
#define LOG_MARKER_EVICTED "evicted"

struct log_segment_name {
  uint64_t number, revision;
  uint32_t member, sequence;
  int64_t created_ms; /* of the instance, by a master's clock: distinguishes services that had the same name */
  char container[13], sidecar[64];
};

struct log_segment {
  struct log_segment_name name;

  /* Set by log_segment_inspect(): */
  uint64_t size;            /* of its complete blocks */
  struct log_block summary; /* their time range and flags, and the last mark */
  int64_t modified_ns;      /* the store sets it to the end of the time range */
  bool damaged;             /* something other than an incomplete block follows */
};

void log_segment_path(const char *directory, const struct log_segment_name *name, char out[PATH_MAX]);
bool log_segment_parse_name(const char *text, struct log_segment_name *ret);
/* Lists the names, sorted by container and sequence. container: only these, or NULL. A missing directory is empty. The caller frees *ret. */
int log_segment_list(const char *directory, const char *container, struct log_segment **ret, size_t *ret_count, struct err *err);

/* Reads the summary, or else all headers. With `verify`, it reads all blocks and stops before the first damaged one. */
int log_segment_inspect(const char *directory, struct log_segment *segment, bool verify, struct err *err);
/* Both return false if the data cannot be read or is incomplete. offset: of the block. The payload replaces the buffer's contents. */
bool log_segment_read_header(int fd, uint64_t offset, struct log_block *ret);
bool log_segment_read_payload(int fd, uint64_t offset, const struct log_block *header, struct buf *payload);
/* Updates size and summary for the next block. */
void log_segment_count_block(struct log_segment *segment, const struct log_block *header);
/* Returns the time after which the container may have written lines that the segment lacks. */
int64_t log_segment_read_until(const struct log_segment *segment);

int64_t log_marker_read(const char *directory, const char *marker); /* 0: none */
int log_marker_advance(const char *directory, const char *marker, int64_t ns, struct err *err);

#endif
