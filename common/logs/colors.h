/* Removes color codes from a log line, so that a search matches the text that the reader sees. Threads: pure. */
#ifndef ORCA_COMMON_LOGS_COLORS_H
#define ORCA_COMMON_LOGS_COLORS_H

#include <stddef.h>

/* Returns a terminated copy without ANSI control sequences, or NULL if the line has no escape character. The caller frees it. */
char *log_without_colors(const void *line, size_t len, size_t *ret_len);

#endif
