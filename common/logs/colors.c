#include "common/logs/colors.h"

#include <string.h>

#include "common/alloc.h"

/* Returns the length of the control sequence at the start of a terminated text, or 0. */
static size_t sequence_length(const char *text) {
  if (text[0] != '\033' || text[1] != '[')
    return 0;

  size_t last = 2 + strspn(text + 2, "0123456789:;?");
  return text[last] >= '@' && text[last] <= '~' ? last + 1 : 0;
}

bool log_has_controls(const void *text, size_t len) {
  return len && (memchr(text, '\033', len) || memchr(text, '\r', len));
}

char *log_without_colors(const void *line, size_t len, size_t *ret_len) {
  if (!log_has_controls(line, len))
    return NULL;

  char *copy = xmemdup(line, len);
  size_t kept = 0;
  for (size_t at = 0; at < len;) {
    size_t skipped = sequence_length(copy + at);
    if (skipped)
      at += skipped;
    else
      copy[kept++] = copy[at++];
  }

  if (kept && copy[kept - 1] == '\r')
    kept--;
  copy[kept] = 0;
  *ret_len = kept;
  return copy;
}
