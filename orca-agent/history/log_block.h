/* A block of log history: a zstd skippable frame with a header and the lines' timestamps, then a zstd frame with their text. `zstdcat` therefore
 * prints a sequence of blocks as plain lines.
 *
 * The header contains the position in Docker's log after the block's last line. Checksums cover both, so lines and position are committed together.
 * Stored blocks are untrusted input. Threads: pure functions. */
#ifndef ORCA_AGENT_HISTORY_LOG_BLOCK_H
#define ORCA_AGENT_HISTORY_LOG_BLOCK_H

#include <zstd.h>

#include "common/buf.h"
#include "common/logs/mark.h"
#include "orca-agent/logs/log_lines.h"

#define LOG_BLOCK_TARGET ((size_t)128 << 10) /* bytes of text and stamps at which a block is written */
#define LOG_BLOCK_MAX ((size_t)1 << 20)      /* of each section */

enum log_block_flag {
  LOG_BLOCK_PIECES = 1,  /* contains a partial line */
  LOG_BLOCK_GAP = 2,     /* has no lines: lines in its time range were not read */
  LOG_BLOCK_SUMMARY = 4, /* has no lines: closes a segment, and has the time range and flags of all its blocks */
  LOG_BLOCK_END = 8,     /* of a summary: the container was read for the last time */
};

struct log_block { /* the stored header, little-endian */
  uint32_t magic, frame_size;
  uint32_t flags;
  uint32_t stamps_size, packed_size, text_size;
  int64_t min_ns, max_ns; /* 0: no time range */
  int64_t mark_ns, mark_newest[2];
  uint32_t mark_count, mark_err;
  uint32_t payload_crc, header_crc;
};

/* The uncompressed lines of a block. Starts zeroed. */
struct log_batch {
  struct log_block header;
  struct buf stamps, text;
  int64_t last_ns;
};

struct log_batch_position { /* starts zeroed */
  size_t stamp, text;
  int64_t ns;
};

/* The caller keeps log_batch_size() below LOG_BLOCK_MAX. line->ns must be positive. */
void log_batch_add(struct log_batch *batch, const struct log_line *line);
size_t log_batch_size(const struct log_batch *batch);
/* Returns 1 and a line that points into the batch, 0 at the end, or -1 if the batch is malformed. */
int log_batch_next(const struct log_batch *batch, struct log_batch_position *at, struct log_line *ret);
void log_batch_free(struct log_batch *batch); /* leaves it zeroed */

/* Appends the batch as a block. `out` must have room for 3 * LOG_BLOCK_MAX bytes. */
void log_block_encode(const struct log_batch *batch, const struct log_mark *mark, struct buf *out);
bool log_block_is_valid(const struct log_block *header);
size_t log_block_payload_size(const struct log_block *header);
/* Replaces the batch's contents. The header must be valid. Returns false if the payload is damaged. */
bool log_block_decode(ZSTD_DCtx *zstd, const struct log_block *header, const uint8_t *payload, struct log_batch *batch);

struct log_mark log_block_mark(const struct log_block *header);
/* Widens the time range to include ns, unless ns is 0. */
void log_block_extend(struct log_block *header, int64_t ns);

#endif
