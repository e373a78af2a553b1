#include "common/spec/formats/spec_literal.h"

#include <string.h>

#include "common/alloc.h"

char *spec_literal(const char *text) {
  char *escaped = xmalloc(2 * strlen(text) + 1);
  size_t len = 0;

  for (const char *at = text; *at; at++) {
    if (at[0] == '$' && at[1] == '{')
      escaped[len++] = '$';
    escaped[len++] = *at;
  }

  escaped[len] = 0;
  return escaped;
}
