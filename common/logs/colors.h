/* Removes color codes from a log line, so that a search matches the text that the reader sees. Threads: pure. */
#ifndef ORCA_COMMON_LOGS_COLORS_H
#define ORCA_COMMON_LOGS_COLORS_H

#include <stdbool.h>
#include <stddef.h>

/* Returns false if log_without_colors() would change no line of the text. */
bool log_has_controls(const void *text, size_t len);
/* Returns a terminated copy without ANSI control sequences and a final carriage return, or NULL if there are none. The caller frees it. */
char *log_without_colors(const void *line, size_t len, size_t *ret_len);

#endif
