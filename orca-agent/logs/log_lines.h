/* Docker's answer to GET /containers/ID/logs?timestamps=1, cut into lines: an HTTP response, frames of 8 bytes before each message, a timestamp with
 * nanoseconds, a space, the text. The time is UTC, or with the driver `local` up to 20.10.27, 23.0.9 and 24.0.7 the server's own time with its
 * offset. Docker cuts lines at 16 KiB: a message of that size without a line end goes on in the next one of its stream. The log of
 * a container with a terminal has no frames, and its lines end in CR LF.
 *
 * The input is untrusted: everything else is malformed, and sizes in it never lead to allocations. Data is decoded in place in one buffer, and lines
 * point into it. Threads: none; one owner. */
#ifndef ORCA_AGENT_LOGS_LOG_LINES_H
#define ORCA_AGENT_LOGS_LOG_LINES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/http/response.h"

#define LOG_LINES_BUFFER ((size_t)64 << 10)

enum log_format { LOG_FORMAT_UNKNOWN, LOG_FORMAT_FRAMES, LOG_FORMAT_TERMINAL };

struct log_lines {
  uint8_t *buf;           /* LOG_LINES_BUFFER bytes; the owner's */
  size_t at, have;        /* decoded data that was not taken yet: [at, have) */
  bool records;           /* the data is of Docker's files (log_record.h), not of its API */
  enum log_format format; /* by the first byte */
  bool in_long_line;      /* of a terminal: the last message was a full piece */
  struct http_response response;
  char second[20];   /* the last timestamp's text up to its seconds, */
  int64_t second_ns; /* and its value without the offset */
  char fault[96];    /* an error sent by Docker (stream 3), or what is malformed */
};

struct log_line {
  int64_t ns;
  bool err, partial;
  const uint8_t *text; /* points into the buffer; valid until the next log_lines_room() */
  size_t len;
};

void log_lines_init(struct log_lines *l, uint8_t *buf);
/* Returns where to store received data. *ret_room is 0 while the buffer is full of lines that were not taken. */
uint8_t *log_lines_room(struct log_lines *l, size_t *ret_room);
/* Decodes len received bytes. Returns false and sets fault when they are malformed. The owner checks response.status before it takes lines. */
bool log_lines_received(struct log_lines *l, size_t len);
/* Returns 1 and sets *ret to the next line, 0 when more data is needed, -1 when the data is malformed. */
int log_lines_next(struct log_lines *l, struct log_line *ret);
/* Returns whether the response is complete and all lines were taken. */
bool log_lines_over(const struct log_lines *l);

#endif
