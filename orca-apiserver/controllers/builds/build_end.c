#include "orca-apiserver/controllers/builds/build_end.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"

#define KEPT 10u /* builds of a service */

bool build_yield_to_rollback(const struct api_cache *cache, Model__Build *build) {
  bool rolls_out = build->state == MODEL__BUILD_STATE__BUILD_SUCCEEDED && !*PB_STR(build->sources);
  if (!rolls_out || !manual_rollback_since(cache, build->project, build->service, build->created_ms))
    return false;

  AUTO_FREE char *error = xasprintf("its image could undo a rollback in project %s: push a fix, or run `orcactl build %s/%s` to deploy it anyway",
                                    build->project, build->project, build->service);
  PB_SET(build, state, MODEL__BUILD_STATE__BUILD_FAILED);
  api_set_text(&build->error, error);
  api_set_text(&build->image, "");
  return true;
}

bool build_is_revoked(const Model__Build *stored, const Model__Build *own) {
  if (!stored)
    return true;
  if (stored->state != MODEL__BUILD_STATE__BUILD_FAILED)
    return false;

  /* A canceled run still stores its last output. */
  return own->state != MODEL__BUILD_STATE__BUILD_FAILED || strcmp(PB_STR(stored->error), BUILD_MASTER_LOST) == 0;
}

/* The last build of an image that is in use says which sources it has. */
static bool describes_used_image(const struct api_cache *cache, const struct api_smap_entry *list, size_t count, size_t at) {
  const Model__Build *build = API_MSG(&list[at], Model__Build);
  for (size_t i = at + 1; i < count; i++)
    if (strcmp(PB_STR(API_MSG(&list[i], Model__Build)->image), PB_STR(build->image)) == 0)
      return false;
  return build->sources && *PB_STR(build->image) && build_image_is_used(cache, build->project, build->image, NULL);
}

void build_forget_old(const struct api_cache *cache, const Model__Build *finished, struct storec_txn *txn) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_BUILDS, finished->project, finished->service, &count);
  for (size_t i = 0; i + KEPT < count; i++)
    if (api_build_is_over(API_MSG(&list[i], Model__Build)) && API_MSG(&list[i], Model__Build)->number != finished->number &&
        !describes_used_image(cache, list, count, i))
      storec_delete(txn, list[i].key);
}
