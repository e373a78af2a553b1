/* Scoped cleanup: `AUTO_FREE char *text = xstrdup(…);` is released when its block is left. Always initialize such a variable. Threads: any. */
#ifndef ORCA_COMMON_CLEANUP_H
#define ORCA_COMMON_CLEANUP_H

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/bus/pb.h"

/* Returns the value of a pointer variable of any type, and sets the variable to NULL. */
static inline void *cleanup_take(void *variable) {
  void *value;
  memcpy(&value, variable, sizeof value);
  memset(variable, 0, sizeof value);
  return value;
}

static inline void cleanup_memory(void *variable) {
  free(cleanup_take(variable));
}

static inline void cleanup_message(void *variable) {
  pb_free(cleanup_take(variable));
}

static inline void cleanup_fd(const int *fd) {
  if (*fd >= 0)
    close(*fd);
}

#define AUTO(function) __attribute__((cleanup(function))) /* the function gets the variable's address */
#define AUTO_FREE AUTO(cleanup_memory)
#define AUTO_PB AUTO(cleanup_message)
#define AUTO_JSON AUTO(json_decrefp)
#define AUTO_BUF AUTO(buf_free)
#define AUTO_CLOSE AUTO(cleanup_fd) /* ignores errors: close a written file explicitly */

/* Transfers ownership out of a scoped pointer. */
#define TAKE(pointer) ((typeof(pointer))cleanup_take(&(pointer)))

#endif
