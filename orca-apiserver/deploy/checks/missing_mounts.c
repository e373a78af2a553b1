#include "orca-apiserver/deploy/checks/missing_mounts.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rules/spec_files.h"
#include "orca-apiserver/state/records.h"

static bool has_content(const Model__Mount *mount) {
  for (size_t i = 0; i < mount->n_files; i++)
    if (!mount->files[i]->folder)
      return true;
  return false;
}

static bool is_emptied_by(const Model__Mount *mount, const Model__ServiceSpec *spec, Model__Volume *const *volumes, size_t count) {
  /* A missing file inside a synced directory becomes a subpath of that directory's volume. */
  bool is_compose_file = spec->compose && !*PB_STR(mount->files[0]->path);

  for (size_t i = 0; i < count; i++) {
    const Model__Volume *definition = api_spec_volume(spec, volumes[i]->source);
    if (!definition || !definition->seed || strcmp(PB_STR(volumes[i]->target), PB_STR(mount->target)) != 0)
      continue;
    if (spec_seed_is_absent(definition) || (is_compose_file && volumes[i]->subpath))
      return true;
  }
  return false;
}

static bool is_emptied(const Model__Mount *mount, const Model__ServiceSpec *spec) {
  if (!has_content(mount))
    return false;

  for (size_t i = 0; i < spec->n_containers; i++)
    if (is_emptied_by(mount, spec, spec->containers[i]->volumes, spec->containers[i]->n_volumes))
      return true;
  return is_emptied_by(mount, spec, spec->volumes, spec->n_volumes);
}

int missing_mounts_check(const struct api_cache *cache, const struct spec_set *set, struct err *err) {
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *sent = set->services[i], *deployed = api_deployed_spec(cache, sent->project, sent->name);
    const Model__Mount *mount;

    for (size_t n = 0; deployed && (mount = spec_mount(deployed, n)); n++)
      if (is_emptied(mount, sent) && !is_emptied(mount, deployed))
        return err_set(
            err, ERR_UNPROCESSABLE,
            "%s/%s would lose the files at %.150s, because the mounted path does not exist: restore it, create it empty, or remove the mount",
            sent->project, sent->name, PB_STR(mount->target));
  }
  return 0;
}
