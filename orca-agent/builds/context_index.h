/* The files of a build's context, read from a tar archive in memory (POSIX ustar and pax, and GNU's long names). The archive is untrusted.
 * Threads: pure functions. */
#ifndef ORCA_AGENT_BUILDS_CONTEXT_INDEX_H
#define ORCA_AGENT_BUILDS_CONTEXT_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/err.h"

struct context_file {
  char *path;          /* relative, without "." and ".." */
  char *link;          /* the target of a symbolic link; else NULL */
  const uint8_t *data; /* borrowed from the archive */
  size_t size;
  mode_t mode; /* with its type: a regular file, a folder or a symbolic link */
  int64_t modified_s;
};

struct context_index {
  struct context_file *files; /* what the ignore file leaves, in the order of a walk: each folder is followed by its contents, sorted by name */
  size_t count;
  struct context_file dockerfile; /* also when it is ignored; its path is its name without folders */
};

/* dockerfile: its path in the archive, or NULL to read only the files. The result borrows the archive.
 * ERR_NOT_FOUND: it has no such file. */
int context_index_read(struct context_index *ret, const uint8_t *archive, size_t size, const char *dockerfile, struct err *err);
void context_index_free(struct context_index *index);
const struct context_file *context_index_find(const struct context_index *index, const char *path); /* NULL: there is none */

/* Whether these 512 bytes are a tar header with a correct checksum. */
bool context_index_is_header(const uint8_t *block);

#endif
