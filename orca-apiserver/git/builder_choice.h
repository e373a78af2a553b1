/* Decides how a service's sources are built if they have no Dockerfile. Threads: pure functions of the cache. Results are static strings. */
#ifndef ORCA_APISERVER_GIT_BUILDER_CHOICE_H
#define ORCA_APISERVER_GIT_BUILDER_CHOICE_H

#include "orca-apiserver/state/cache.h"

/* Returns BUILDER_AUTO, BUILDER_GENERATED or BUILDER_NIXPACKS (common/context/builder.h), or "" while a master runs an earlier release. */
const char *builder_choose(const struct api_cache *cache, const Model__ServiceSpec *spec);

/* Returns whether the node's agent builds the service as its earlier builds were built. */
bool builder_is_on_node(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *node);

#endif
