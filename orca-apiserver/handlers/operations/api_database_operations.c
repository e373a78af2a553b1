/* Starts the upgrade, import or point-in-time restore of a PostgreSQL database. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/spec/edits/upgrade_plan.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/handlers/operations/operation_start.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/operations/database_work.h"
#include "orca-apiserver/views/status_view.h"

#define MAJOR_MIN 10
#define MAJOR_MAX 99
#define IMAGE_MAX 512u
#define SPEC_TEXT_MAX ((size_t)256 << 10)

static char *id_of(const Model__Service *service) {
  return xasprintf("%s/%s", service->project, service->name);
}

static int check_idle(const struct api_request *r, const char *id, struct err *err) {
  const Model__Operation *other = database_operation_on(&r->api->cache, id);
  return other ? operation_conflict(r, other, id, err) : 0;
}

static int check_running(const struct api_request *r, const Model__Service *service, struct err *err) {
  AUTO_FREE char *id = id_of(service);
  if (check_idle(r, id, err) < 0)
    return -1;
  if (service->stopped)
    return err_set(err, ERR_CONFLICT, "%s has no running instance: start it with `orcactl start %s`", id, id);
  return database_primary(&r->api->cache, service, err) ? 0 : -1;
}

static bool is_taken(const struct api_cache *cache, const char *id) {
  return database_service(cache, id) || api_record(cache, API_JOBS, id, NULL);
}

static void record_source(Model__DatabaseWork *work, const Model__Service *source) {
  PB_SET(work, revision, source->revision);
  PB_SET(work, generation, source->generation);
}

/* ---- upgrade ---- */

static int read_upgrade(const json_t *body, struct err *err) {
  if (operation_check_keys(body, (const char *const[]){"to", "image", NULL}, err) < 0)
    return -1;
  if (json_int(body, "to") < MAJOR_MIN || json_int(body, "to") > MAJOR_MAX)
    return err_set(err, ERR_INVALID, "to: expected a major version, such as 18");
  if (json_object_get(body, "image") && (!*json_text(body, "image") || strlen(json_text(body, "image")) > IMAGE_MAX))
    return err_set(err, ERR_INVALID, "image: expected an image name");
  return 0;
}

/* The caller frees *ret. */
static int choose_image(const Model__ServiceSpec *spec, unsigned to, const char *image, char **ret, struct err *err) {
  if (postgres_major(spec) >= to)
    return err_set(err, ERR_UNPROCESSABLE, "the database runs PostgreSQL %u: --to must be a later version", postgres_major(spec));
  if (!postgres_has_members(spec))
    return upgrade_plan_image(spec, to, image, ret, err);

  if (!image || !image_ref_is_built(image))
    return err_set(err, ERR_UNPROCESSABLE, "its image is built from the infra directory: run `orcactl db upgrade` there");
  *ret = xstrdup(image);
  return 0;
}

static int plan_upgrade(struct api_request *r, const json_t *body, Model__Operation *operation, const Model__Operation **ret_running,
                        struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  if (read_upgrade(body, err) < 0)
    return -1;

  const Model__Service *service = api_find_service_err(r, NULL, err);
  if (!service)
    return -1;

  AUTO_FREE char *id = id_of(service);
  unsigned to = (unsigned)json_int(body, "to");
  const char *wanted = json_text_or_null(body, "image");
  const Model__Operation *running = operation_running(cache, OPERATION_DB_UPGRADE, id);
  if (running && running->database->to_major == to && (!wanted || strcmp(wanted, running->database->image) == 0)) {
    *ret_running = running;
    return 0;
  }

  if (check_running(r, service, err) < 0)
    return -1;

  struct api_view view;
  api_view(cache, &r->api->stats, service, &view);
  if (!view.spec || view.revision != service->revision)
    return err_set(err, ERR_CONFLICT, "the last deploy of %s was rolled back: deploy a working version first", id);

  AUTO_FREE char *image = NULL;
  if (choose_image(view.spec, to, wanted, &image, err) < 0)
    return err_context(err, "%s", id);

  AUTO_FREE char *filler = xasprintf("%s/%.50s-upgrade", service->project, service->name);
  if (check_idle(r, filler, err) < 0)
    return -1;
  if (is_taken(cache, filler))
    return err_set(err, ERR_CONFLICT, "service %s already exists: if it is left over from an interrupted upgrade, run `orcactl rm --purge %s`",
                   filler, filler);

  Model__DatabaseWork *work = database_work_init(operation, id, filler);
  record_source(work, service);
  PB_SET(work, to_major, to);
  work->image = TAKE(image);
  return 0;
}

void api_post_database_upgrade(struct api_request *r) {
  operation_start(r, OPERATION_DB_UPGRADE, plan_upgrade);
}

/* ---- import ---- */

static int plan_import(struct api_request *r, const json_t *body, Model__Operation *operation, const Model__Operation **ret_running,
                       struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  if (operation_check_keys(body, (const char *const[]){"from", NULL}, err) < 0)
    return -1;

  const char *from = json_text(body, "from");
  if (!strchr(from, '/'))
    return err_set(err, ERR_INVALID, "from: expected the source database as PROJECT/NAME");

  const Model__Service *target = api_find_service_err(r, NULL, err);
  if (!target)
    return -1;

  const Model__Service *source = database_service(cache, from);
  if (!source || !api_request_sees(r, source->project))
    return err_set(err, ERR_NOT_FOUND, "service not found: %.130s", from);
  if (source == target)
    return err_set(err, ERR_UNPROCESSABLE, "from: cannot import %s into itself", from);

  AUTO_FREE char *id = id_of(target);
  const Model__Operation *running = operation_running(cache, OPERATION_DB_IMPORT, id);
  if (running && strcmp(running->database->source, from) == 0) {
    *ret_running = running;
    return 0;
  }

  if (check_running(r, source, err) < 0 || check_running(r, target, err) < 0)
    return -1;
  record_source(database_work_init(operation, from, id), source);
  return 0;
}

void api_post_database_import(struct api_request *r) {
  operation_start(r, OPERATION_DB_IMPORT, plan_import);
}

/* ---- restore ---- */

static int read_restore(const json_t *body, struct spec_set *set, struct err *err) {
  if (operation_check_keys(body, (const char *const[]){"from", "service", NULL}, err) < 0)
    return -1;
  if (!spec_name_valid(json_text(body, "from")) || !json_is_object(json_object_get(body, "service")))
    return err_set(err, ERR_INVALID,
                   "expected `from`, the name of the archived database, and `service`, the spec of the new one in the same project");

  AUTO_JSON json_t *deploy = allocated(json_pack("{s:[O]}", "services", json_object_get(body, "service")));
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  return spec_set_from_json(deploy, set, &faults) < 0 ? spec_faults_err(&faults, err) : 0;
}

static int check_restored_spec(const struct api_request *r, const Model__ServiceSpec *spec, struct err *err) {
  if (!api_auth_sees(&r->api->cache, &r->who, spec->project))
    return err_set(err, ERR_DENIED, "%s %s has no access to project %s", api_principal_noun(&r->who), r->who.name, spec->project);
  if (!*spec_env(spec, "POSTGRES_RESTORE_STANZA") || !*spec_env(spec, "POSTGRES_RESTORE_TO") || spec->n_volumes != 1)
    return err_set(err, ERR_UNPROCESSABLE, "service: expected one volume, and the variables POSTGRES_RESTORE_STANZA and POSTGRES_RESTORE_TO");
  return 0;
}

static int plan_restore(struct api_request *r, const json_t *body, Model__Operation *operation, const Model__Operation **ret_running,
                        struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  AUTO(spec_set_free) struct spec_set set = {0};
  if (read_restore(body, &set, err) < 0 || check_restored_spec(r, set.services[0], err) < 0)
    return -1;

  const Model__ServiceSpec *spec = set.services[0];
  const char *moment = spec_env(spec, "POSTGRES_RESTORE_TO");
  AUTO_FREE char *source = xasprintf("%s/%s", spec->project, json_text(body, "from"));
  AUTO_FREE char *id = xasprintf("%s/%s", spec->project, spec->name);
  const Model__Operation *running = operation_running(cache, OPERATION_DB_RESTORE, id);
  if (running && strcmp(running->database->source, source) == 0 && strcmp(running->database->restore_to, moment) == 0) {
    *ret_running = running;
    return 0;
  }

  if (check_idle(r, id, err) < 0)
    return -1;
  if (is_taken(cache, id))
    return err_set(err, ERR_CONFLICT, "%s already exists: choose another name", id);
  if (database_check_new_volume(cache, spec->project, spec->volumes[0]->source, err) < 0)
    return -1;

  AUTO_JSON json_t *service = allocated(spec_service_to_json(spec));
  AUTO_FREE char *text = allocated(json_dumps(service, JSON_COMPACT));
  if (strlen(text) > SPEC_TEXT_MAX)
    return err_set(err, ERR_TOO_LARGE, "service: the spec is larger than %zu KiB", SPEC_TEXT_MAX >> 10);

  Model__DatabaseWork *work = database_work_init(operation, source, id);
  work->spec = TAKE(text);
  work->restore_to = xstrdup(moment);
  work->new_volume = xstrdup(spec->volumes[0]->source);
  return 0;
}

void api_post_database_restore(struct api_request *r) {
  operation_start(r, OPERATION_DB_RESTORE, plan_restore);
}
