/* Formats messages for fixed buffers. A message that is too long loses its middle, which keeps both its subject and its remedy.
 * Threads: pure functions. */
#ifndef ORCA_COMMON_TEXT_ELIDE_H
#define ORCA_COMMON_TEXT_ELIDE_H

#include <stdarg.h>
#include <stddef.h>

/* Like snprintf, except that " ... " replaces the middle of a result that does not fit. UTF-8 characters are not split. No argument may point
 * into `to`. */
void text_format_elided(char *to, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
void text_vformat_elided(char *to, size_t size, const char *format, va_list arguments) __attribute__((format(printf, 3, 0)));

#endif
