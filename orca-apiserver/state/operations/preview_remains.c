#include "orca-apiserver/state/operations/preview_remains.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/sandbox_name.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

/* A removed node never confirms a deletion. */
static void add_node(const struct api_cache *cache, const char *node, struct preview_remains *remains) {
  if (!api_cache_node(cache, PB_STR(node), NULL))
    return;

  remains->exist = true;
  if (node_is_gone(cache, node))
    remains->unreachable_node = node;
}

/* origin: NULL selects all copies. */
static void add_copies(const struct api_cache *cache, const char *project, const char *origin, struct preview_remains *remains) {
  struct api_records all = volumes_of_project(cache, project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    for (size_t i = 0; i < record->n_copies; i++) {
      const Model__VolumeCopy *copy = record->copies[i];
      if (!origin || strcmp(PB_STR(copy->origin), origin) == 0)
        add_node(cache, copy->node, remains);
    }
}

struct preview_remains preview_remains_of_project(const struct api_cache *cache, const char *project) {
  struct preview_remains remains = {0};
  struct api_records all = api_records_of_project(cache, API_INSTANCES, project);
  for (const Model__Instance *instance; (instance = api_next(&all));)
    add_node(cache, instance->node, &remains);

  add_copies(cache, project, NULL, &remains);
  return remains;
}

struct preview_remains preview_remains_of_masking(const struct api_cache *cache, const Model__Operation *operation) {
  if (!operation || !operation->masking)
    return (struct preview_remains){0};

  struct preview_remains remains = preview_remains_of_project(cache, operation->masking->sandbox);

  /* Until the sandbox gets its snapshot, the copies belong to production's volumes, with Sandbox.owner as their origin. */
  AUTO_FREE char *owner = xasprintf(SANDBOX_OPERATION_OWNER "%s", operation->id);
  add_copies(cache, operation_project(operation), owner, &remains);
  return remains;
}
