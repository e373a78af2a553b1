#include "orca-apiserver/git/builder_choice.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/context/builder.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/feature_levels.h"

/* A service that shares another one's image has no builds of its own. */
static const char *builder_of_service(const struct api_cache *cache, const char *project, const char *name) {
  const char *own = build_last_builder(cache, project, name);
  const Model__ServiceSpec *deployed = api_deployed_spec(cache, project, name);
  if (*own || !deployed || !*PB_STR(deployed->image))
    return own;

  struct api_records builds = api_records_of_project(cache, API_BUILDS, project);
  for (const Model__Build *build; (build = api_next(&builds));)
    if (strcmp(PB_STR(build->image), deployed->image) == 0)
      return build_last_builder(cache, project, PB_STR(build->service));
  return "";
}

/* A preview starts with the builder of its project. */
static const char *last_builder(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const char *own = builder_of_service(cache, spec->project, spec->name);
  return *own ? own : builder_of_service(cache, api_project_origin(cache, spec->project), spec->name);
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
