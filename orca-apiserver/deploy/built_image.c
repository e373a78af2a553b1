#include "orca-apiserver/deploy/built_image.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/records.h"

static bool has_built_image(const Model__Revision *revision) {
  return revision && revision->spec && revision->spec->build && *PB_STR(revision->spec->image);
}

/* Each build creates a revision itself. If the current one has an older image, somebody has rolled back. */
char *built_image_current(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Revision *current) {
  if (has_built_image(current))
    return current->spec->image;

  const Model__Build *built = api_build_last_good(cache, spec->project, spec->name);
  return built && !build_is_withheld(cache, built) ? built->image : NULL;
}

/* `orcactl deploy --build` sets such an image deliberately. */
static bool is_built_from_upload(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct api_records builds = api_records_of_project(cache, API_BUILDS, spec->project);
  for (const Model__Build *build; (build = api_next(&builds));)
    if (*PB_STR(build->sources) && strcmp(PB_STR(build->image), spec->image) == 0)
      return true;
  return false;
}

bool built_image_is_stale(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Revision *current) {
  if (!spec->build || !*PB_STR(spec->build->repo) || !image_ref_is_built(PB_STR(spec->image)) || !has_built_image(current))
    return false;

  return strcmp(spec->image, current->spec->image) != 0 && !is_built_from_upload(cache, spec);
}
