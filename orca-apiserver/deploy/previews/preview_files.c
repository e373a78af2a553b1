#include "orca-apiserver/deploy/previews/preview_files.h"

#include <fnmatch.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/spec.h"
#include "common/string_match.h"

static bool is_secret_file(const char *path) {
  const char *slash = strrchr(path, '/');
  const char *name = slash ? slash + 1 : path;

  return spec_file_is_sensitive(name) || fnmatch("*service-account*.json", name, FNM_CASEFOLD) == 0 ||
         fnmatch("*credentials*.json", name, FNM_CASEFOLD) == 0;
}

static void filter_files(Model__MountFile **files, size_t *count) {
  size_t kept = 0;
  for (size_t i = 0; i < *count; i++) {
    if (!files[i]->folder && is_secret_file(PB_STR(files[i]->path)))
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
  if (is_secret_file(PB_STR(mount->source)) || is_secret_file(PB_STR(mount->target)))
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

static bool is_env_file(const char *path) {
  return ends_with(path, ".env") || ends_with(path, ".env.local") || (strstr(path, ".env.prod") && spec_file_is_sensitive(path));
}

static const char *find_env_file(Model__MountFile *const *files, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (!files[i]->folder && is_env_file(PB_STR(files[i]->path)))
      return files[i]->path;
  return NULL;
}

const char *preview_find_env_file(const Model__ServiceSpec *spec) {
  const char *path = NULL;
  const Model__Mount *mount;

  for (size_t i = 0; !path && (mount = spec_mount(spec, i)); i++) {
    if (mount->template_)
      continue;
    if (is_env_file(PB_STR(mount->source)) || is_env_file(PB_STR(mount->target)))
      return mount->target;
    path = find_env_file(mount->files, mount->n_files);
  }

  for (size_t i = 0; !path && i < spec->n_volumes; i++)
    path = find_env_file(spec->volumes[i]->seed_files, spec->volumes[i]->n_seed_files);
  return path;
}

static bool is_public_path(const char *path) {
  static const char *const paths[] = {"/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo", "/etc/ssl/certs",
                                      "/etc/ssl/certs/ca-certificates.crt"};
  for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
    if (strcmp(path, paths[i]) == 0)
      return true;
  return false;
}

int preview_check_host_paths(const Model__ServiceSpec *spec, struct err *err) {
  const Model__Mount *mount;
  for (size_t i = 0; (mount = spec_mount(spec, i)); i++)
    if (*PB_STR(mount->source) == '/' && !is_public_path(mount->source))
      return err_set(err, ERR_UNPROCESSABLE,
                     "%s mounts the host path %s, which a preview would read unmasked: use a named volume for data, or a relative path for "
                     "configuration files",
                     spec->name, mount->source);
  return 0;
}
