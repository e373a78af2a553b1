#include "orca-apiserver/checkpoints/rollback_archive.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/state/backups/archived_databases.h"
#include "orca-apiserver/state/operations/database_work.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define REPOSITORY_PREFIX "PGBACKREST_REPO"

static bool affects_access(const char *variable) {
  if (strcmp(variable, "PGBACKREST_STANZA") == 0)
    return true;
  return strncmp(variable, REPOSITORY_PREFIX, strlen(REPOSITORY_PREFIX)) == 0 && !strstr(variable, "_RETENTION_");
}

static bool has_settings_of(const Model__ServiceSpec *spec, const Model__ServiceSpec *other) {
  for (size_t i = 0; i < other->n_env; i++) {
    const Model__Pair *variable = other->env[i];
    const char *value = pairs_value(spec->env, spec->n_env, variable->key);
    if (affects_access(variable->key) && strcmp(PB_STR(value), PB_STR(variable->value)) != 0)
      return false;
  }
  return true;
}

static bool uses_same_archive(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *restored) {
  const Model__ServiceSpec *current = instance_spec(cache, instance);
  return !current || (has_settings_of(current, restored) && has_settings_of(restored, current));
}

static const char *failed_archive_check(const Model__InstanceStatus *status) {
  for (size_t i = 0; status && i < status->n_failed_checks; i++)
    if (strcmp(PB_STR(status->failed_checks[i]->name), "archive") == 0)
      return PB_STR(status->failed_checks[i]->reason);
  return NULL;
}

const char *rollback_archive_problem(const struct api_cache *cache, const Model__ServiceSpec *restored) {
  if (!postgres_runs_patroni(restored))
    return NULL;

  struct api_records all = api_records_of(cache, API_INSTANCES, restored->project, restored->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const char *problem = failed_archive_check(api_cache_instance_status(cache, instance));
    if (problem && uses_same_archive(cache, instance, restored))
      return problem;
  }
  return NULL;
}

const Model__Instance *rollback_serving_primary(const struct api_cache *cache, const Model__Service *service) {
  struct err err;
  const Model__Instance *primary = service->stopped ? NULL : database_primary(cache, service, &err);
  return primary && api_cache_instance_status(cache, primary)->ready ? primary : NULL;
}

const Model__Instance *rollback_archive_tester(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *restored) {
  if (!archived_database_spec(cache, service))
    return NULL;

  const Model__Instance *primary = rollback_serving_primary(cache, service);
  return primary && uses_same_archive(cache, primary, restored) ? primary : NULL;
}

int rollback_archive_refuse(const Model__Service *service, const char *problem, struct err *err) {
  return err_set(err, ERR_CONFLICT,
                 "archiving of %s/%s is failing (%.120s), so the database may not start after a rollback: repair the archive and retry when "
                 "`orcactl db status` shows no error, or accept the downtime by running `orcactl stop %s/%s` first",
                 service->project, service->name, problem, service->project, service->name);
}
