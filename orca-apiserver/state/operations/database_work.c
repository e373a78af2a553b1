#include "orca-apiserver/state/operations/database_work.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/state/role_holders.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

static const char *const *phases_of(const Model__Operation *operation) {
  static const char *const upgrade[] = {DB_PHASE_CHECK,  DB_PHASE_PREPARE, DB_PHASE_INSPECT, DB_PHASE_LOCK, DB_PHASE_COPY,
                                        DB_PHASE_VERIFY, DB_PHASE_STOP,    DB_PHASE_SWITCH,  NULL};
  static const char *const import[] = {DB_PHASE_CHECK,  DB_PHASE_INSPECT, DB_PHASE_RESERVE, DB_PHASE_LOCK, DB_PHASE_COPY,
                                       DB_PHASE_VERIFY, DB_PHASE_STOP,    DB_PHASE_RELEASE, NULL};
  static const char *const restore[] = {DB_PHASE_ARCHIVE, DB_PHASE_START, NULL};

  if (operation_is(operation, OPERATION_DB_UPGRADE))
    return upgrade;
  return operation_is(operation, OPERATION_DB_IMPORT) ? import : restore;
}

static bool works_on_target(const char *phase) {
  static const char *const phases[] = {DB_PHASE_PREPARE, DB_PHASE_INSPECT, DB_PHASE_RESERVE, DB_PHASE_RELEASE, DB_PHASE_START};

  for (size_t i = 0; i < sizeof phases / sizeof *phases; i++)
    if (strcmp(phases[i], phase) == 0)
      return true;
  return false;
}

char *database_project(const char *id) {
  return xstrndup(id, strcspn(id, "/"));
}

static void add_project_of(Model__Operation *operation, const char *id) {
  AUTO_FREE char *project = database_project(id);
  operation_add_project(operation, project);
}

Model__DatabaseWork *database_work_init(Model__Operation *operation, const char *source, const char *target) {
  operation->database = pb_new(&model__database_work__descriptor);
  operation->database->source = xstrdup(source);
  operation->database->target = xstrdup(target);
  operation->subject = xstrdup(operation_is(operation, OPERATION_DB_UPGRADE) ? source : target);
  add_project_of(operation, source);
  add_project_of(operation, target);

  for (const char *const *phase = phases_of(operation); *phase; phase++)
    operation_add_step(operation, *phase, works_on_target(*phase) ? target : source);

  operation_set_phase(operation, operation->steps[0]->kind, operation->created_ms);
  return operation->database;
}

const Model__Service *database_service(const struct api_cache *cache, const char *id) {
  return api_record(cache, API_SERVICES, id, NULL);
}

const Model__Operation *database_operation_on(const struct api_cache *cache, const char *id) {
  struct api_records all = api_records(cache, API_OPERATIONS);

  for (const Model__Operation *operation; (operation = api_next(&all));) {
    const Model__DatabaseWork *work = operation->database;
    if (!work || operation->state != OPERATION(RUNNING))
      continue;

    bool changes_source = !operation_is(operation, OPERATION_DB_RESTORE);
    if (strcmp(PB_STR(work->target), id) == 0 || (changes_source && strcmp(PB_STR(work->source), id) == 0))
      return operation;
  }
  return NULL;
}

const Model__Instance *database_primary(const struct api_cache *cache, const Model__Service *service, struct err *err) {
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  bool by_role = postgres_runs_patroni(spec) && spec->n_roles;
  bool any_running = false;

  struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (!status || status->phase != MODEL__PHASE__PHASE_RUNNING || instance->release || instance->desired != MODEL__DESIRED__DESIRED_RUN)
      continue;

    any_running = true;
    if (by_role ? instance_has_role(cache, instance, service->name) : status->ready)
      return instance;
  }

  err_set(err, ERR_CONFLICT, "%s/%s has no %s: see `orcactl explain %s/%s`", service->project, service->name,
          any_running ? "primary" : "running instance", service->project, service->name);
  return NULL;
}

int database_check_new_volume(const struct api_cache *cache, const char *project, const char *name, struct err *err) {
  struct api_records all = volumes_of_project(cache, project);

  for (const Model__VolumeRecord *volume; (volume = api_next(&all));) {
    if (!volume_exists(volume) || strcmp(volume->name, name) != 0)
      continue;

    char id[VOLUME_ID_MAX];
    volume_record_id(id, volume);
    return err_set(err, ERR_CONFLICT,
                   "the new database's volume already exists: if you no longer need its data, delete it with `orcactl volume rm %s`", id);
  }
  return 0;
}
