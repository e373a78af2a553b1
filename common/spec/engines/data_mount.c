#include "common/spec/engines/data_mount.h"

#include <fnmatch.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/postgres_version.h"

struct data_mount data_mount_at(const Model__ServiceSpec *spec, size_t index) {
  if (index < spec->n_volumes) {
    const Model__Volume *v = spec->volumes[index];
    return (struct data_mount){PB_STR(v->source), PB_STR(v->subpath), PB_STR(v->target), false, v->shared, !v->read_only, v, NULL};
  }

  const Model__Mount *m = spec->mounts[index - spec->n_volumes];
  return (struct data_mount){PB_STR(m->source), "", PB_STR(m->target), true, m->shared, !m->read_only && *PB_STR(m->source) == '/', NULL, m};
}

bool data_mount_find(const Model__ServiceSpec *spec, const char *directory, struct data_mount *ret) {
  *ret = (struct data_mount){.source = "", .subpath = "", .target = ""};
  for (size_t i = 0; i < spec->n_volumes + spec->n_mounts; i++) {
    struct data_mount mount = data_mount_at(spec, i);
    bool covers = postgres_path_is_within(directory, mount.target) || fnmatch(directory, mount.target, FNM_PATHNAME) == 0;
    if (covers && strlen(mount.target) > strlen(ret->target))
      *ret = mount;
  }
  return *ret->target != 0;
}
