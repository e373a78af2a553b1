#include "common/alloc.h"

#include <errno.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Does not abort(): a core dump could hold secrets. */
void out_of_memory(void) {
  fprintf(stderr, "%s: out of memory\n", program_invocation_short_name);
  _exit(1);
}

char *xstrdup(const char *s) {
  return s ? allocated(strdup(s)) : NULL;
}

char *xstrndup(const char *s, size_t most) {
  return allocated(strndup(s, most));
}

void *xmemdup(const void *data, size_t len) {
  if (len == SIZE_MAX)
    out_of_memory();
  char *copy = xmalloc(len + 1);
  if (len)
    memcpy(copy, data, len);
  copy[len] = 0;
  return copy;
}

char *xasprintf(const char *fmt, ...) {
  char *text;
  va_list ap;
  va_start(ap, fmt);
  int len = vasprintf(&text, fmt, ap);
  va_end(ap);
  return allocated(len < 0 ? NULL : text);
}

void *xgrow(void *items, size_t *capacity, size_t needed, size_t item_size) {
  if (items && needed <= *capacity)
    return items;
  size_t size = *capacity ? *capacity : 8;
  while (size < needed)
    if (ckd_mul(&size, size, 2))
      out_of_memory();
  *capacity = size;
  return xreallocarray(items, size, item_size);
}

void free_strings(char **list, size_t count) {
  for (size_t n = 0; n < count; n++)
    free(list[n]);
  free(list);
}
