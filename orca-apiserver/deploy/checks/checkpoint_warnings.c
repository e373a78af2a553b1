#include "orca-apiserver/deploy/checks/checkpoint_warnings.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/data_directory.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/state/cache.h"

/* Returns the bind mount with the database's data, borrowed from the spec. NULL if there is none, or if checkpoints cover it. */
static const char *uncovered_path(const Model__ServiceSpec *spec) {
  struct data_directory directory;
  if (spec->job || !data_directory_find(spec, &directory))
    return NULL;

  free(directory.id);
  if (!directory.is_host_path)
    return NULL;

  char name[VOLUME_NAME_MAX];
  volume_name_of_host_path(directory.source, name);
  return spec_backs_up_host_path(spec, name) ? NULL : directory.source;
}

void checkpoint_warnings(const struct spec_set *set, void (*warn)(void *arg, const char *text), void *arg) {
  struct api_smap projects = {0};
  for (size_t i = 0; i < set->service_count; i++)
    if (spec_takes_checkpoints(set->services[i]))
      api_smap_slot(&projects, set->services[i]->project);

  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    const char *path = api_smap_has(&projects, spec->project) ? uncovered_path(spec) : NULL;
    if (!path)
      continue;

    const char *remedy = spec_can_back_up_host_path(spec, path) ? "list it in `host_paths` of [service.backup]" : "move the data to a named volume";
    AUTO_FREE char *text =
        xasprintf("%s/%s has its data in the bind mount %s, which checkpoints do not cover: %s", spec->project, spec->name, path, remedy);
    warn(arg, text);
  }

  api_smap_clear(&projects, NULL);
}
