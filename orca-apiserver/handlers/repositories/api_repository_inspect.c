/* POST /projects/NAME/repository/inspect: what a project would get from a repository. Nothing is stored. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/deploy/checks/missing_secrets.h"
#include "orca-apiserver/git/app_repo_task.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/handlers/repositories/link_secrets.h"
#include "orca-apiserver/handlers/repositories/link_settings.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/repositories/repository_link.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/edits/kept_edits.h"
#include "orca-apiserver/deploy/edits/replaced_services.h"

struct inspection {
  struct api_request *request;
  Model__RepositoryLink *link; /* the requested settings */
  json_t *notes;
};

static void strings_json(const char *key, const json_t *array, struct api_json *json) {
  api_json_array(json, key);
  json_each(item, array) {
    api_json_str(json, NULL, json_as_text(item));
  }
  api_json_array_end(json);
}

static void service_json(const struct api_cache *cache, const Model__RepositoryLink *link, const Model__ServiceSpec *spec, struct api_json *json) {
  api_json_object(json, NULL);
  api_json_str(json, "name", spec->name);
  api_json_bool(json, "job", spec->job != NULL);
  api_json_str(json, "image", spec->image);
  api_json_str(json, "build", spec->build ? PB_STR(spec->build->context) : NULL);
  api_json_str(json, "inherit", spec->inherit);
  api_json_u64(json, "port", spec->port);
  api_json_strings(json, "domains", spec->domains, spec->n_domains);
  api_json_bool(json, "release", spec->release != NULL);
  api_json_bool(json, "replaces", replaced_service(cache, link, spec->name) || repository_has_new_file(link));
  api_json_object_end(json);
}

static void errors_json(const json_t *answer, const char *error, struct api_json *json) {
  const json_t *faults = json_object_get(answer, "faults");
  if (json_array_size(faults)) {
    strings_json("errors", faults, json);
    return;
  }

  api_json_array(json, "errors");
  if (*error)
    api_json_str(json, NULL, error);
  api_json_array_end(json);
}

/* Also adds a kept domain to the set, as the deploy will. */
static int note_replacements(const struct api_cache *cache, const Model__RepositoryLink *link, const struct spec_set *set, json_t *notes,
                             struct err *err) {
  AUTO_FREE Model__ServiceSpec **merged = xcalloc(set->service_count + 1, sizeof(Model__ServiceSpec *));
  int rc = 0;
  for (size_t i = 0; rc == 0 && i < set->service_count; i++) {
    AUTO_JSON json_t *kept = allocated(json_object());
    rc = kept_edits_apply(cache, set->services[i], true, kept, &merged[i], err);
    if (!merged[i])
      merged[i] = api_copy_or_new(set->services[i], &model__service_spec__descriptor);
  }

  if (rc == 0) {
    struct kept_domain domain;
    replaced_services_keep_domain(cache, link, set, merged, &domain);
    AUTO_JSON json_t *changes = replaced_services_changes(cache, link, merged);
    AUTO_JSON json_t *volumes = replaced_services_renamed_volumes(cache, link, merged);
    json_array_extend(notes, volumes);
    json_array_extend(notes, changes);
    kept_domain_add_note(&domain, link->project, notes);
  }

  for (size_t i = 0; merged[i]; i++)
    pb_free(merged[i]);
  return rc;
}

/* Values are not compared, because the response would confirm a guess. */
static json_t *notes_of_secrets(const struct api_request *r) {
  json_t *notes = allocated(json_array());
  const char *name;
  json_t *value;
  json_object_foreach(json_object_get(r->json, "secrets"), name, value) {
    if (secrets_get(&r->api->cache, r->param, name, NULL))
      json_array_append_new(notes, json_sprintf("secret %s already exists, and its value will be replaced", name));
    else if (secrets_find(&r->api->cache, r->param, name))
      json_array_append_new(notes, json_sprintf("secret %s will override the global secret for the whole project", name));
  }
  return notes;
}

static void reply(struct api_request *r, Model__RepositoryLink *link, json_t *notes, const json_t *answer) {
  AUTO(spec_set_free) struct spec_set set = {0};
  struct err err;
  const char *error = json_text(answer, "error");
  if (!*error && app_repo_services(answer, r->param, &set, &err) < 0)
    error = err.msg;

  const Model__RepositoryLink *old = repository_link_get(&r->api->cache, link->project, NULL);
  if (old)
    repository_link_continue(link, old);

  /* Conflicting edits are no error here, because `repo sync --overwrite` needs the new settings first. */
  if (!*error && note_replacements(&r->api->cache, link, &set, notes, &err) < 0)
    json_array_append_new(notes, json_string(err.msg));
  json_array_extend(notes, json_object_get(answer, "notes"));

  api_audit_record(r, 200, "ok");
  struct api_json json = api_reply_json(r, 200);
  static const char *const texts[] = {"branch", "commit", "subject", "file", "format", "builder"};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    api_json_str(&json, texts[i], json_text(answer, texts[i]));
  strings_json("files", json_object_get(answer, "files"), &json);

  AUTO_JSON json_t *missing = allocated(json_array());
  api_json_array(&json, "services");
  for (size_t i = 0; i < set.service_count; i++) {
    service_json(&r->api->cache, link, set.services[i], &json);
    missing_secrets_add(&r->api->cache, &set, set.services[i], missing);
  }
  api_json_array_end(&json);

  strings_json("missing_secrets", missing, &json);
  strings_json("notes", notes, &json);
  errors_json(answer, error, &json);
  api_reply_end(r);
}

/* Errors in the files are part of the response, so that the caller can choose another file. */
static void on_read(void *arg, json_t *answer, const struct err *err) {
  AUTO_FREE struct inspection *inspection = arg;
  AUTO_PB Model__RepositoryLink *link = inspection->link;
  AUTO_JSON json_t *notes = inspection->notes;
  struct api_request *r = inspection->request;
  if (json_flag(answer, "changed"))
    reply(r, link, notes, answer);
  else
    api_fail_with(r, ERR_UNPROCESSABLE, "%s", err ? err->msg : json_text(answer, "error"));
  api_request_unref(r);
}

void api_post_repository_inspect(struct api_request *r) {
  AUTO_PB Model__RepositoryLink *link = link_settings_read(r);
  if (!link)
    return;

  struct api *api = r->api;
  struct err err;
  if (api_request_flag(r, "only_new") && link_secrets_check_only_new(api, link->project, json_object_get(r->json, "secrets"), &err) < 0) {
    api_fail(r, &err);
    return;
  }

  json_t *request = app_repo_request(&api->cache, &api->keyring, api->config, link, !api_auth_is_limited(&api->cache, &r->who), &err);
  struct inspection *inspection = xcalloc(1, sizeof *inspection);
  if (!request || !git_task_start(api->loop, request, on_read, inspection, &err)) {
    free(inspection);
    api_fail(r, &err);
    return;
  }

  *inspection = (struct inspection){r, TAKE(link), notes_of_secrets(r)};
  api_request_ref(r);
}
