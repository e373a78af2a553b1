/* Joins the pieces into which Docker cuts a long line of one output stream. Threads: pure functions, one owner. */
#ifndef ORCA_COMMON_LOGS_LINE_JOINER_H
#define ORCA_COMMON_LOGS_LINE_JOINER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

#define LOG_PIECE ((size_t)16 << 10)     /* bytes of every piece but a line's last */
#define LOG_LINE_MAX ((size_t)128 << 10) /* a longer line becomes several; Loki refuses twice as much */

struct line_joiner { /* begins zeroed */
  struct buf text;   /* the pieces so far */
  int64_t ns;        /* which they share; 0: there are none */
};

/* Whether the piece can't be added, so that what is there must be taken first: it is of another line, whose writer has ended, or it does not fit. */
bool line_joiner_must_end(const struct line_joiner *j, int64_t ns, size_t len);
/* len: at most LOG_LINE_MAX. */
void line_joiner_add(struct line_joiner *j, int64_t ns, const void *text, size_t len);
/* Frees the text, and begins anew. */
void line_joiner_clear(struct line_joiner *j);

#endif
