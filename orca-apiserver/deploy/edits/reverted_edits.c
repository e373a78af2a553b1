#include "orca-apiserver/deploy/edits/reverted_edits.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "common/spec/engines/connection.h"
#include "common/spec/volume_record.h"
#include "common/string_match.h"
#include "orca-apiserver/deploy/origins/field_origins.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/volumes/seed_versions.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

static bool connects_data(const Model__FieldOrigin *origin) {
  bool is_attachment = strcmp(PB_STR(origin->source), REVISION_SOURCE_ATTACHMENT) == 0;
  return origin->edit && *PB_STR(origin->value) && (is_attachment || starts_with(PB_STR(origin->field), "volumes["));
}

/* Every change of a field adds an entry, except a rollback. */
static bool is_reverted(const Model__FieldOrigins *origins, size_t index, const json_t *running) {
  const Model__FieldOrigin *origin = origins->list[index];
  for (size_t i = index + 1; i < origins->n_list; i++)
    if (strcmp(PB_STR(origins->list[i]->field), PB_STR(origin->field)) == 0)
      return false;

  AUTO_JSON json_t *fields = spec_fields(running);
  return field_origin(origins, fields, PB_STR(origin->field)) != origin;
}

/* A revision whose records have expired counts as successful. */
static bool has_failed(const struct api_cache *cache, const Model__Service *service, uint64_t number) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  bool failed = false;

  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    const Model__DeployedService *entry = deploy_find_service(deploy, service->project, service->name);
    if (!entry || !entry->has_result || entry->created_ms != service->created_ms || entry->revision != number)
      continue;
    if (entry->result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED)
      return false;
    failed = true;
  }
  return failed;
}

/* Returns the JSON of the newest revision that has the edit, or NULL if the rollback undid only edits, or if files were deployed since. */
static json_t *find_edited(const struct api_cache *cache, const struct declared *current, const Model__FieldOrigin *edit) {
  const Model__Service *service = current->service;
  AUTO_JSON json_t *found = NULL;
  struct api_records all = api_records_of(cache, API_REVISIONS, service->project, service->name);

  for (const Model__Revision *revision; (revision = api_next(&all));) {
    if (!revision->spec || has_failed(cache, service, revision->number))
      continue;

    AUTO_JSON json_t *json = declared_json(revision->spec, service);
    AUTO_JSON json_t *fields = spec_fields(json);
    bool has_edit = field_origin(current->origins, fields, PB_STR(edit->field)) == edit;
    bool is_of_files = *PB_STR(revision->source) && !revision_is_edit(revision);
    bool has_newer_code = revision->number > service->revision && strcmp(PB_STR(revision->spec->image), PB_STR(current->spec->image)) != 0;
    if (!is_of_files && !(has_edit && has_newer_code))
      continue;

    json_decref(found);
    found = has_edit ? TAKE(json) : NULL;
  }
  return TAKE(found);
}

static bool has_volume(const struct api_cache *cache, const char *project, const char *name) {
  struct api_records slots = volume_slots(cache, project, name);
  for (const Model__VolumeRecord *record; (record = api_next(&slots));)
    if (volume_exists(record))
      return true;
  return volume_exists(volume_get(cache, project, name, "", NULL));
}

static bool has_database(const struct api_cache *cache, const char *project, const char *url) {
  struct spec_walk all = specs_of_project(cache, project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&all));) {
    AUTO(connection_fini) struct connection connection = {0};
    struct err err;
    if (connection_of_service(spec, &connection, &err) == 0 && strcmp(connection.url, url) == 0)
      return true;
  }
  return false;
}

/* Nobody can remove an edit that is not applied, so it ends with its volume or database. */
static bool has_data(const struct api_cache *cache, const char *project, json_t *edited, const char *field) {
  AUTO_JSON json_t *fields = spec_fields(edited);
  const json_t *value = json_object_get(fields, field);
  if (starts_with(field, "volumes["))
    return has_volume(cache, project, json_text(value, "source"));
  return has_database(cache, project, json_as_text(value));
}

json_t *reverted_edits_restore(const struct api_cache *cache, const struct declared *current, json_t *running) {
  json_t *result = json_incref(running);

  for (size_t i = 0; current->service && current->origins && i < current->origins->n_list; i++) {
    const Model__FieldOrigin *origin = current->origins->list[i];
    if (!connects_data(origin) || !is_reverted(current->origins, i, running))
      continue;

    AUTO_JSON json_t *edited = find_edited(cache, current, origin);
    if (!edited || !has_data(cache, current->service->project, edited, origin->field))
      continue;

    AUTO_JSON json_t *taken = allocated(json_pack("{s:b}", origin->field, true));
    AUTO_JSON json_t *before = result;
    result = spec_fields_merge(before, edited, taken);
  }
  return result;
}
