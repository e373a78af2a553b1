/* Locates the data directory of a database server in a volume or on the host. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_DATA_DIRECTORY_H
#define ORCA_COMMON_SPEC_ENGINES_DATA_DIRECTORY_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

struct data_directory {
  const Model__ServiceSpec *spec; /* borrowed */
  const char *source;             /* the volume's name or the host path, borrowed from the spec */
  const char *target;             /* where the source is mounted, likewise */
  const char *family;             /* static; equal for engines that use the same file names */
  char *id;                       /* equal for servers that would write to the same files on one node */
  const char *suffix;             /* the part of `id` after the source */
  bool is_host_path;
  bool is_shared; /* every node reaches it */
};

/* Returns false if the spec is NULL, runs no database server, or has no writable storage for its data. Otherwise the caller frees ret->id. */
bool data_directory_find(const Model__ServiceSpec *spec, struct data_directory *ret);
bool data_directories_collide(const struct data_directory *a, const struct data_directory *b);

struct data_use {
  char *id; /* as in struct data_directory */
  bool is_host_path, is_shared, is_of_sidecar;
};

/* Iterates over the data directories of the main container and the sidecars: *at is 0 at first. The caller frees each ret->id. */
bool data_directory_next(const Model__ServiceSpec *spec, size_t *at, struct data_use *ret);

#endif
