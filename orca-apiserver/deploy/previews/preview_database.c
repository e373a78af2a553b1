#include "orca-apiserver/deploy/previews/preview_database.h"

#include <fnmatch.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/connection.h"
#include "common/spec/pairs.h"
#include "common/spec/server_addresses.h"
#include "orca-apiserver/deploy/previews/preview_egress.h"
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

struct database_search {
  const Model__ServiceSpec *database;
  bool found;
};

static void match_address(void *arg, const char *address) {
  struct database_search *search = arg;
  search->found |= preview_is_name_of(search->database, address);
}

static bool names_database(const Model__ServiceSpec *client, const Model__ServiceSpec *database) {
  struct database_search search = {database, false};
  for (size_t i = 0; i < client->n_env; i++)
    server_addresses_find(PB_STR(client->env[i]->key), PB_STR(client->env[i]->value), false, match_address, &search);
  return search.found;
}

/* A database without dependencies of its own cannot become part of a cycle. */
static bool is_independent_database(const Model__ServiceSpec *spec) {
  AUTO(connection_fini) struct connection connection = {0};
  struct err err;
  return !spec->job && !spec->inherit && !spec->release && !spec_dependency(spec, 0) && connection_of_service(spec, &connection, &err) == 0;
}

static bool waits_for(const Model__ServiceSpec *client, const Model__ServiceSpec *database) {
  AUTO_FREE char *id = xasprintf("%s/%s", PB_STR(client->project), database->name);
  for (size_t i = 0; spec_dependency(client, i); i++)
    if (strcmp(spec_dependency(client, i), database->name) == 0 || strcmp(spec_dependency(client, i), id) == 0)
      return true;
  return false;
}

void preview_database_await(Model__ServiceSpec *spec, const Model__ServiceSpec *const *sources) {
  for (size_t i = 0; spec->release && sources[i]; i++) {
    if (!is_independent_database(sources[i]) || !names_database(spec, sources[i]) || waits_for(spec, sources[i]))
      continue;

    spec->depends_on = xreallocarray(spec->depends_on, spec->n_depends_on + 1, sizeof *spec->depends_on);
    spec->depends_on[spec->n_depends_on++] = xstrdup(sources[i]->name);
  }
}
