/* Files in memory, as a request brings them: {PATH: TEXT}, or {PATH: {"base64": …, "executable": true}}. Threads: one owner. */
#ifndef ORCA_COMMON_MEMORY_SOURCE_H
#define ORCA_COMMON_MEMORY_SOURCE_H

#include <jansson.h>

#include "common/file_source.h"

struct memory_source {
  struct file_source source;
  json_t *files;   /* by their normalised paths */
  json_t *folders; /* {PATH: {NAME: true}} */
};

/* -1: ERR_INVALID, a path leaves the top or is both a file and a folder, or a value has another form. Close it also then. */
int memory_source_open(struct memory_source *ret, const json_t *files, struct err *err);
void memory_source_close(struct memory_source *memory);

#endif
