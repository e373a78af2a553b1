#include "orca-apiserver/deploy/previews/preview_files.h"

#include "common/bus/pb.h"
#include "common/spec/rules/spec_files.h"

static void filter_files(Model__MountFile **files, size_t *count) {
  size_t kept = 0;
  for (size_t i = 0; i < *count; i++) {
    if (!files[i]->folder && spec_file_is_sensitive(PB_STR(files[i]->path)))
      pb_free(files[i]);
    else
      files[kept++] = files[i];
  }
  *count = kept;
}

/* A template gets the preview's own secrets. */
static bool filter_mount(Model__Mount *mount) {
  if (mount->template_)
    return true;
  if (spec_file_is_sensitive(PB_STR(mount->source)) || spec_file_is_sensitive(PB_STR(mount->target)))
    return false;
  if (!mount->n_files)
    return true;

  filter_files(mount->files, &mount->n_files);
  return mount->n_files > 0;
}

static void filter_mounts(Model__Mount **mounts, size_t *count) {
  size_t kept = 0;
  for (size_t i = 0; i < *count; i++) {
    if (filter_mount(mounts[i]))
      mounts[kept++] = mounts[i];
    else
      pb_free(mounts[i]);
  }
  *count = kept;
}

void preview_omit_secret_files(Model__ServiceSpec *spec) {
  filter_mounts(spec->mounts, &spec->n_mounts);
  for (size_t i = 0; i < spec->n_containers; i++)
    filter_mounts(spec->containers[i]->mounts, &spec->containers[i]->n_mounts);
  for (size_t i = 0; i < spec->n_volumes; i++)
    filter_files(spec->volumes[i]->seed_files, &spec->volumes[i]->n_seed_files);
}
