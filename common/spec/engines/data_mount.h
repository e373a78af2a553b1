/* Finds the volume or bind mount that holds a container's directory. Results are borrowed from the spec. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_DATA_MOUNT_H
#define ORCA_COMMON_SPEC_ENGINES_DATA_MOUNT_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

struct data_mount {
  const char *source, *subpath, *target;
  bool is_host_path, is_shared, is_writable;
  const Model__Volume *volume; /* NULL unless it is a named volume */
  const Model__Mount *bind;    /* NULL for a named volume */
};

/* Counts volumes first, then bind mounts. The index must be below the sum of both. */
struct data_mount data_mount_at(const Model__ServiceSpec *spec, size_t index);

/* Finds the innermost mount that contains the directory, which may be a pattern. Returns false if there is none. */
bool data_mount_find(const Model__ServiceSpec *spec, const char *directory, struct data_mount *ret);

#endif
