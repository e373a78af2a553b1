/* Makes text safe for a terminal: text from servers and containers can't move the cursor, change colors or the writing direction. Threads:
 * text_init() once, then any. */
#ifndef ORCA_ORCACTL_TEXT_H
#define ORCA_ORCACTL_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

void text_init(void); /* sets UTF-8 character widths, independent of the user's locale */
/* Returns a symbol, or `ascii` if the user's locale isn't UTF-8 ("C"). */
const char *text_mark(const char *mark, const char *ascii);
/* Appends s without control characters, escape sequences and direction marks. A line break becomes a space, invalid UTF-8 becomes U+FFFD. */
void text_clean(const char *s, struct buf *to);
char *text_cleaned(const char *s);                    /* the same as a new string */
void text_clean_lines(const char *s, struct buf *to); /* keeps line breaks and tabs */
unsigned text_width(const char *s);                   /* width of clean text in columns */
size_t text_next(const char *s, unsigned *columns);   /* length in bytes of the first character; 0: s is empty */
/* Appends clean text, cut to `columns` columns; a cut text ends with "…". */
void text_cut(const char *s, unsigned columns, struct buf *to);
/* Appends s wrapped to `columns`, between words. The first line already has `used` columns; the others start with `indent` spaces. A line break in s
 * is a space. A word that is wider than a line isn't cut. */
void text_wrap(const char *s, unsigned used, unsigned indent, unsigned columns, struct buf *to);

/* Returns whether a space-separated list contains the word. */
bool text_has_word(const char *words, const char *word);

char *text_bytes(uint64_t bytes, char out[16]); /* "1.5Gi" */
void text_age(int64_t seconds, char out[16]);   /* "3h" */
int64_t text_time(const char *rfc3339);         /* Unix seconds; -1: not one */

/* For arguments of printf(); valid to the end of the block. Clean each field by itself: an open escape sequence in one would hide the next ones. */
#define CLEAN(s) text_clean_field(s, (char[TEXT_FIELD_MAX]){0})
#define BYTES(n) text_bytes((uint64_t)(n), (char[16]){0})
#define TEXT_FIELD_MAX 16384
char *text_clean_field(const char *s, char out[TEXT_FIELD_MAX]);
void text_print_lines(const char *s); /* text_clean_lines() to stdout */

#endif
