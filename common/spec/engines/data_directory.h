/* Locates the data directory of a database server in a volume or on the host. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_DATA_DIRECTORY_H
#define ORCA_COMMON_SPEC_ENGINES_DATA_DIRECTORY_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

struct data_directory {
  const Model__ServiceSpec *spec; /* borrowed */
  const char *source;             /* the volume's name or the host path, borrowed from the spec */
  char *id;                       /* equal for servers that would write to the same files on one node */
  bool is_host_path;
  bool is_shared; /* every node reaches it */
};

/* Returns false if the spec is NULL, runs no database server, or has no writable storage for its data. Otherwise the caller frees ret->id. */
bool data_directory_find(const Model__ServiceSpec *spec, struct data_directory *ret);
bool data_directories_collide(const struct data_directory *a, const struct data_directory *b);

#endif
