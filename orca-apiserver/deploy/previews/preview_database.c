#include "orca-apiserver/deploy/previews/preview_database.h"

#include <fnmatch.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/pairs.h"
#include "orca-apiserver/state/records.h"

#define DEFAULT_REPOSITORY "/var/lib/pgbackrest"

static bool matches(const char *pattern, const char *text) {
  return fnmatch(pattern, PB_STR(text), 0) == 0;
}

bool preview_is_archive_variable(const char *name) {
  return matches("PGBACKREST_REPO*", name);
}

static bool path_contains(const char *directory, const char *path) {
  size_t len = strlen(directory);
  while (len && directory[len - 1] == '/')
    len--;

  return strncmp(directory, path, len) == 0 && (!path[len] || path[len] == '/');
}

static bool holds_repository(const Model__Mount *mount, Model__Pair *const *env, size_t count) {
  const char *target = PB_STR(mount->target);

  for (size_t i = 0; i < count; i++)
    if (matches("PGBACKREST_REPO[0-9]_PATH", env[i]->key) && path_contains(target, PB_STR(env[i]->value)))
      return true;
  return path_contains(DEFAULT_REPOSITORY, target);
}

static void remove_archive(Model__Pair **env, size_t *env_count, Model__Mount **mounts, size_t *mount_count) {
  size_t kept = 0;
  for (size_t i = 0; i < *mount_count; i++) {
    if (holds_repository(mounts[i], env, *env_count))
      pb_free(mounts[i]);
    else
      mounts[kept++] = mounts[i];
  }
  *mount_count = kept;

  kept = 0;
  for (size_t i = 0; i < *env_count; i++) {
    if (matches("PGBACKREST_*", env[i]->key) || matches("POSTGRES_RESTORE_*", env[i]->key))
      pb_free(env[i]);
    else
      env[kept++] = env[i];
  }
  *env_count = kept;
}

static void remove_archive_check(Model__ServiceSpec *spec) {
  size_t kept = 0;
  for (size_t i = 0; i < spec->n_checks; i++) {
    if (matches("/archive", spec->checks[i]->path))
      pb_free(spec->checks[i]);
    else
      spec->checks[kept++] = spec->checks[i];
  }
  spec->n_checks = kept;
}

void preview_database_detach(Model__ServiceSpec *spec) {
  remove_archive(spec->env, &spec->n_env, spec->mounts, &spec->n_mounts);
  for (size_t i = 0; i < spec->n_containers; i++) {
    Model__Sidecar *sidecar = spec->containers[i];
    remove_archive(sidecar->env, &sidecar->n_env, sidecar->mounts, &sidecar->n_mounts);
  }

  Model__Pair *members = pairs_find(spec->env, spec->n_env, "POSTGRES_MEMBERS");
  if (!members)
    return;

  api_set_text(&members->value, "1");
  remove_archive_check(spec);

  /* There is no replica, so the primary serves the clients of NAME-read. */
  for (size_t i = 0; i < spec->n_roles; i++)
    if (matches("/replica*", spec->roles[i]->path))
      api_set_text(&spec->roles[i]->path, "/primary");
}
