#include "orca-apiserver/helpers/git/compose_builds.h"

#include "common/alloc.h"
#include "common/file_source.h"
#include "common/json.h"

static int name_repo(Model__ServiceSpec *spec, const json_t *request, struct err *err) {
  Model__ServiceBuild *build = spec->build;
  if (json_flag(request, "require_signed"))
    return err_set(err, ERR_DENIED, "%s/%s: [git] require_signed is set, but builds do not verify signatures: specify an image or another repository",
                   spec->project, spec->name);
  char *folder = build->in_infra ? xstrdup(".") : path_join("services", spec->project),
       *context = path_join(folder, build->context ? build->context : ".");
  free(folder);
  free(build->context);
  free(build->branch);
  build->context = context;
  build->in_infra = build->has_in_infra = false;
  build->repo = xstrdup(json_text(request, "repo"));
  build->branch = xstrdup(json_text(request, "branch"));
  if (!build->n_watch) {
    build->watch = xreallocarray(build->watch, 1, sizeof *build->watch);
    build->watch[build->n_watch++] = xstrdup(context);
  }
  return 0;
}

int compose_builds_name_repo(struct spec_set *set, const json_t *request, struct err *err) {
  for (size_t i = 0; i < set->place_count; i++) {
    const Model__ServiceBuild *build = set->services[i]->build;
    if (build && !build->repo && (set->places[i].keys || build->in_infra) && name_repo(set->services[i], request, err) < 0)
      return -1;
  }
  return 0;
}
