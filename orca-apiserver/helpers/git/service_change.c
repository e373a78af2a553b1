#include "orca-apiserver/helpers/git/service_change.h"

#include <fcntl.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "common/spec/edits/spec_patch.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/spec.h"
#include "orca-apiserver/helpers/git/git.h"
#include "orca-apiserver/helpers/git/infra_commit.h"

#define TEXT_MAX ((size_t)1 << 20)

static const json_t *variables; /* spec_resolve_env() passes no argument to its lookup */

static const char *find_variable(const char *name) {
  return json_text_or_null(variables, name);
}

/* Returns the spec as written, with the values of ${env.X} if the change has "env". The caller decrefs it. */
static json_t *resolve(const json_t *change, Model__ServiceSpec **spec, struct err *err) {
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  variables = json_object_get(change, "env");
  if (variables && spec_resolve_env(&(struct spec_set){.services = spec, .service_count = 1}, find_variable, &faults) < 0) {
    spec_faults_err(&faults, err);
    return NULL;
  }

  AUTO_JSON json_t *json = allocated(spec_service_to_json(*spec));
  return spec_as_written(json);
}

/* Returns the service of the checkout, like resolve(). ret_file (may be NULL): its path below "files", which the caller frees. */
static json_t *read_service(const json_t *change, char **ret_file, struct err *err) {
  const char *project = json_text(change, "project"), *name = json_text(change, "name");
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_read_environment("files", json_text(change, "environment"), json_object_get(change, "env"), &set, &faults, err) < 0)
    return NULL;

  for (size_t i = 0; i < set.place_count; i++) {
    bool is_toml = strcmp(PB_STR(strrchr(set.places[i].file, '.')), ".toml") == 0;
    if (!is_toml || strcmp(set.services[i]->name, name) != 0 || strcmp(set.services[i]->project, project) != 0)
      continue;

    if (ret_file)
      *ret_file = xstrdup(set.places[i].file);
    return resolve(change, &set.services[i], err);
  }

  err_set(err, ERR_NOT_FOUND, "the repository has no service %s/%s in a service.toml: edit Compose services in their Compose file", project, name);
  return NULL;
}

/* The cluster can lag behind the branch, so a matching ETag is not enough. Git rejects the push if the branch moves after this check. */
static int check_base(const json_t *change, const json_t *current, struct err *err) {
  AUTO_JSON json_t *base = spec_as_written(json_object_get(change, "base"));
  if (strcmp(json_text(change, "parent"), json_text(change, "deployed")) == 0 || json_equal(base, current))
    return 0;

  return err_set(err, ERR_CONFLICT,
                 "%s/%s has changed in the infra repository: reload it after commit %.10s is deployed, and apply your change again",
                 json_text(change, "project"), json_text(change, "name"), json_text(change, "parent"));
}

/* Returning an uncommitted edit to the repository's value needs a deploy, although no file changes. */
static bool changes_an_edit(const json_t *change, const json_t *wanted) {
  AUTO_JSON json_t *base = spec_as_written(json_object_get(change, "base"));
  AUTO_JSON json_t *base_fields = spec_fields(base);
  AUTO_JSON json_t *wanted_fields = spec_fields(wanted);
  AUTO_JSON json_t *changed = spec_fields_changed(base_fields, wanted_fields);

  json_each(name, changed) {
    if (json_object_get(json_object_get(change, "edits"), json_as_text(name)))
      return true;
  }
  return false;
}

/* Returns the spec that the changed text should have, like resolve(). */
static json_t *patch_text(const json_t *change, const json_t *current, struct buf *text, struct err *err) {
  if (check_base(change, current, err) < 0)
    return NULL;

  const char *toml = json_text(change, "toml");
  AUTO(spec_set_free) struct spec_set sent = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_parse_services("service.toml", toml, strlen(toml), json_text(change, "project"), &sent, &faults) < 0 || sent.service_count != 1) {
    err_set(err, ERR_INVALID, "the change is not a single valid service");
    return NULL;
  }

  AUTO_JSON json_t *written = allocated(spec_service_to_json(sent.services[0]));
  AUTO_JSON json_t *wanted = resolve(change, &sent.services[0], err);
  if (!wanted)
    return NULL;
  if (json_equal(wanted, current) && !changes_an_edit(change, wanted)) {
    err_set(err, ERR_UNPROCESSABLE, "the repository already has these settings: `orcactl git deploy` applies them");
    return NULL;
  }

  if (spec_patch_apply(text, &(struct spec_patch){.before = current, .after = written}, err) < 0)
    return NULL;
  return TAKE(wanted);
}

static int edit(const json_t *change, json_t *paths, struct err *err) {
  AUTO_FREE char *file = NULL;
  AUTO_JSON json_t *current = read_service(change, &file, err);
  if (!current)
    return -1;

  AUTO_FREE char *path = xasprintf("files/%s", file);
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  if (spec_read_file(AT_FDCWD, path, &text, err) < 0)
    return -1;

  AUTO_JSON json_t *wanted = NULL;
  if (json_object_get(change, "base")) {
    wanted = patch_text(change, current, &text, err);
    if (!wanted)
      return -1;
  } else if (spec_patch_replace(&text, current, json_text(change, "toml"), err) < 0) {
    return -1;
  }

  if (home_write(path, buf_str(&text), err) < 0)
    return -1;

  AUTO_JSON json_t *result = read_service(change, NULL, err);
  if (!result)
    return -1;
  if (wanted && !json_equal(wanted, result))
    return err_set(err, ERR_UNPROCESSABLE, "%s: the environment overlay overrides this change: edit it in the repository", file);

  json_array_append_new(paths, json_string(file));
  return 0;
}

json_t *service_change_push(const json_t *change) {
  return infra_commit_push(change, edit);
}
