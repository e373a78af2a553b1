/* Finds the containers and data that a preview or its masking sandbox still has on nodes. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_OPERATIONS_PREVIEW_REMAINS_H
#define ORCA_APISERVER_STATE_OPERATIONS_PREVIEW_REMAINS_H

#include "orca-apiserver/state/cache.h"

struct preview_remains {
  bool exist;
  const char *unreachable_node; /* one that has some of them, or NULL; borrowed from the cache */
};

struct preview_remains preview_remains_of_project(const struct api_cache *cache, const char *project);
/* The unmasked data of a preview-data operation, which may be NULL. It can outlast the operation and its sandbox. */
struct preview_remains preview_remains_of_masking(const struct api_cache *cache, const Model__Operation *operation);

#endif
