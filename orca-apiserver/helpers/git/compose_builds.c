#include "orca-apiserver/helpers/git/compose_builds.h"

#include <errno.h>

#include "common/alloc.h"
#include "common/file_source.h"
#include "common/json.h"

static int name_repo(Model__ServiceSpec *spec, const char *folder, const json_t *request, struct err *err) {
  Model__ServiceBuild *build = spec->build;
  if (json_flag(request, "require_signed"))
    return err_set(err, ERR_DENIED,
                   "%s/%s: a build checks no signatures, and [git] require_signed asks for them: name an image, or another repository", spec->project,
                   spec->name);
  char *context = path_join(folder, build->context ? build->context : ".");
  free(build->context);
  free(build->branch);
  build->context = context;
  build->repo = xstrdup(json_text(request, "repo"));
  build->branch = xstrdup(json_text(request, "branch"));
  if (!build->n_watch) {
    build->watch = xreallocarray(build->watch, 1, sizeof *build->watch);
    build->watch[build->n_watch++] = xstrdup(context);
  }
  return 0;
}

int compose_builds_name_repo(struct spec_set *set, const char *checkout, const json_t *request, struct err *err) {
  char *top = realpath(checkout, NULL);
  int rc = top ? 0 : err_errno(err, errno, "%s", checkout);
  for (size_t i = 0; rc == 0 && i < set->place_count; i++) {
    const char *folder = set->places[i].build_folder ? path_below(top, set->places[i].build_folder) : NULL;
    if (folder && set->services[i]->build && !set->services[i]->build->repo)
      rc = name_repo(set->services[i], folder, request, err);
  }
  free(top);
  return rc;
}
