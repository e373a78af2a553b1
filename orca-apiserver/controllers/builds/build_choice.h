/* Which images are to be built, and where. Threads: pure functions of the cache; results are borrowed from it. */
#ifndef ORCA_APISERVER_BUILD_CHOICE_H
#define ORCA_APISERVER_BUILD_CHOICE_H

#include "orca-apiserver/state/cache.h"

/* Whether the service's repository was never built with its present settings. */
bool build_is_due(const struct api_cache *cache, const Model__ServiceSpec *spec);

#define BUILD_BY_RECOVERY "recovery"
/* Returns whether the repository must be built again: an instance cannot start, and no reachable node has its image. */
bool build_must_replace_image(const struct api_cache *cache, const Model__ServiceSpec *spec, int64_t now_ms);

typedef bool build_may_use_fn(void *arg, const char *node); /* its agent is connected, and it builds nothing */
/* A node of an architecture on which the service may run: where its last build ran, since Docker has its steps there, else the node with the least
 * memory in use. NULL: no node is free now. *ret_any: whether there is one at all. */
const char *build_choose_node(const struct api_cache *cache, const Model__ServiceSpec *spec, build_may_use_fn *may_use, void *arg, bool *ret_any);

/* Whether the image of the build is for an architecture that the spec would be built for. */
bool build_fits(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Build *build);

/* Returns whether a push's build stays queued during a recovery. One that replaces a lost image does not. spec may be NULL. */
bool build_awaits_recovery(const struct api_cache *cache, const Model__Build *build, const Model__ServiceSpec *spec);

#endif
