/* Finds the container of a one-off task for the client that waits to attach to it. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STREAMS_ATTACH_TARGET_H
#define ORCA_APISERVER_STREAMS_ATTACH_TARGET_H

#include "orca-apiserver/state/records.h"

struct attach_target {
  const Model__Instance *instance; /* borrowed; NULL until a node has reported it */
  char waiting[300];               /* what delays the start; "": nothing unusual */
};

/* Fails if the task cannot start any more. */
int attach_target_find(const struct api_cache *cache, const char *project, const char *task, struct attach_target *ret, struct err *err);

#endif
