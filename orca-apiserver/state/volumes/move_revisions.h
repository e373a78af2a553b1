/* Lists the revisions that can start on the target node of a volume move. The node gets their images before the services stop.
 * Threads: pure functions of the cache; results are valid until it changes. */
#ifndef ORCA_APISERVER_VOLUMES_MOVE_REVISIONS_H
#define ORCA_APISERVER_VOLUMES_MOVE_REVISIONS_H

#include "orca-apiserver/state/volumes/volume_operation.h"

struct move_revisions {
  const Model__Revision **list; /* each has a spec */
  size_t count, capacity;
};

/* Leaves out jobs, and services that will not start. */
struct move_revisions move_revisions_of(const struct api_cache *cache, const struct volume_group *move);
/* Those of all current moves to the node. */
struct move_revisions move_revisions_to(const struct api_cache *cache, const char *node);
void move_revisions_fini(struct move_revisions *revisions);

#endif
