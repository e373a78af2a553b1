/* The last log lines of a container that has ended: at most ten lines and 4 KiB, as valid UTF-8 without NUL.
 *
 * They are read while the container restarts. Lines of the next run are excluded by their timestamps.
 *
 * Threads: the loop's; log_tail_lines_*() are pure. */
#ifndef ORCA_AGENT_LOGS_LOG_TAIL_H
#define ORCA_AGENT_LOGS_LOG_TAIL_H

#include "common/logs/last_lines.h"
#include "orca-agent/context.h"

struct last_lines {
  char text[2 * LAST_BYTES];
  size_t len;
};
void log_tail_lines_add(struct last_lines *l, const uint8_t *text, size_t len, bool partial);
/* Truncates the text to the reported lines. It is not terminated. */
void log_tail_lines_end(struct last_lines *l);

struct log_tail;

struct log_tail *log_tail_open(struct agent_context *agent);
void log_tail_close(struct log_tail *w);
/* Carries out AGENT_ACT_LOG_TAIL. The result is AGENT_EV_LOG_TAIL within 10 s, plus 10 s if many containers end at once. */
void log_tail_read(struct log_tail *w, const struct agent_action *act);

#endif
