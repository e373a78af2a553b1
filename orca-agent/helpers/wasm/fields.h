/* HTTP fields in a buffer, as a sequence of entries: the name in lower case, a NUL, the value, a NUL. Threads: pure functions. */
#ifndef ORCA_WASM_FIELDS_H
#define ORCA_WASM_FIELDS_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"

#define FIELDS_MAX ((size_t)256 << 10) /* bytes of one message's fields */

struct field {
  const char *name, *value; /* borrowed from the buffer */
};

/* Begin with *at = 0. False: there are no more. */
bool fields_next(const struct buf *fields, size_t *at, struct field *ret);
/* The first value of a name in lower case. NULL: absent. */
const char *fields_find(const struct buf *fields, const char *name);
/* -1: HTTP does not allow the name or the value, or the buffer is full. */
int fields_add(struct buf *fields, const char *name, size_t name_len, const char *value, size_t value_len);
/* Whether the text is a token of RFC 9110, as names of fields and methods are. */
bool is_http_token(const char *text, size_t len);

#endif
