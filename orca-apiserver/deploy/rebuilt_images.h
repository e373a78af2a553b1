/* Finds images that were rebuilt or pushed under the tag of a deployed service: a deploy of the same spec then makes a new revision with the new
 * image. For a local image the agent that resolved the revision is asked, since only its node has the tag. Threads: the loop's. */
#ifndef ORCA_APISERVER_REBUILT_IMAGES_H
#define ORCA_APISERVER_REBUILT_IMAGES_H

#include "common/spec/spec.h"
#include "orca-apiserver/rest/api.h"

struct api_rebuilt {
  struct api_rebuilt_service {
    const Model__ServiceSpec *spec; /* borrowed from the set */
    uint64_t revision;              /* the revision with the old image */
    char node[64];
    char was[512], now[512]; /* now "": not rebuilt, or unknown */
  } * list;
  size_t count;
};

/* Returns the stable revision if its instances are kept while the service's rollout waits for images, else NULL. Accepts NULL. */
const Model__Revision *api_revision_kept_for_pull(const struct api_cache *cache, const Model__Service *service);

/* Calls done once, maybe before returning. Agents that don't answer within two seconds count as unchanged. The set is borrowed until then, and by the
 * result. */
typedef void api_rebuilt_fn(void *arg, struct api_rebuilt *result); /* taken: api_rebuilt_fini() */
void api_rebuilt_find(struct api *api, const struct spec_set *set, api_rebuilt_fn *done, void *arg);
void api_rebuilt_fini(struct api_rebuilt *rebuilt);
/* The entry of the spec; NULL: none for this revision. Accepts an empty list. */
const struct api_rebuilt_service *api_rebuilt_of(const struct api_rebuilt *rebuilt, const Model__ServiceSpec *spec, uint64_t revision);

#endif
