#include "orca-apiserver/git/builder_choice.h"

#include "common/context/builder.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/feature_levels.h"

/* A preview starts with the builder of its project. */
static const char *last_builder(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const char *own = build_last_builder(cache, spec->project, spec->name);
  return *own ? own : build_last_builder(cache, api_project_origin(cache, spec->project), spec->name);
}

const char *builder_choose(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const char *wanted = spec->build->builder ? spec->build->builder : last_builder(cache, spec);
  if (builder_is(wanted, BUILDER_NIXPACKS))
    return BUILDER_NIXPACKS;
  if (spec->build->builder)
    return BUILDER_GENERATED;

  /* After a failover, a master of an earlier release would build the same service with nixpacks. */
  return builder_is(wanted, BUILDER_GENERATED) || masters_have_feature_level(cache, FEATURE_LEVEL_APPLICATIONS) ? BUILDER_AUTO : "";
}

bool builder_is_on_node(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *node) {
  if (node_has_feature_level(cache, node, FEATURE_LEVEL_APPLICATIONS))
    return true;
  return !builder_is(spec->build->builder ? spec->build->builder : last_builder(cache, spec), BUILDER_GENERATED);
}
