#include "common/spec/application/app_files.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/application/procfile_services.h"
#include "common/spec/formats/mount_files.h"
#include "common/spec/ids.h"
#include "common/spec/import/import.h"
#include "common/string_match.h"

#define TEXT_MAX ((size_t)1 << 20)

static const json_t *current_variables; /* spec_resolve_env() passes no argument to its lookup */
static bool found_reference;

enum app_files_format app_files_format(const char *file) {
  if (ends_with(file, ".toml"))
    return APP_FILES_FORMAT_TOML;
  if (ends_with(file, ".yaml") || ends_with(file, ".yml"))
    return APP_FILES_FORMAT_COMPOSE;
  if (strncmp(file, APP_FILES_PROCFILE, strlen(APP_FILES_PROCFILE)) == 0 || strcmp(file, APP_FILES_NO_FILE) == 0)
    return APP_FILES_FORMAT_PROCFILE;
  return APP_FILES_FORMAT_NONE;
}

const char *app_files_format_text(enum app_files_format format) {
  static const char *const texts[] = {"", "toml", "procfile", "compose"};
  return texts[format];
}

/* A Compose file beside a Procfile is usually meant for development, so it comes last. */
json_t *app_files_find(const struct file_source *source) {
  const char *const names[] = {"service.toml", APP_FILES_PROCFILE, compose_default_file(source)};
  json_t *found = allocated(json_array());

  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (names[i] && file_source_kind(source, names[i]) != FILE_KIND_ABSENT)
      json_array_append_new(found, json_string(names[i]));
  return found;
}

/* ---- the formats ---- */

static const char *find_variable(const char *name) {
  const char *value = json_text_or_null(current_variables, name);
  found_reference |= value && strstr(value, "${secrets.");
  return value;
}

static void read_toml(const struct app_files *app, struct buf *text, struct spec_set *set, struct spec_faults *faults) {
  struct mount_files files = {.source = app->source, .set = set};
  struct spec_reader reader = {.faults = faults, .file = app->file, .project = app->project};
  mount_files_attach(&files, &reader);
  if (spec_parse_file(&reader, buf_str(text), text->len, &spec_service_file, set) < 0)
    return;

  /* One at a time, because these faults come without a line. */
  current_variables = app->variables;
  for (size_t i = 0; i < set->service_count; i++) {
    size_t first = faults->count;
    found_reference = false;
    spec_resolve_env(&(struct spec_set){.services = &set->services[i], .service_count = 1, .places = &set->places[i], .place_count = 1},
                     find_variable, faults);
    if (found_reference)
      spec_fault_add(faults, app->file, 0, 0, set->services[i]->name,
                     "${env.NAME} is literal text and cannot refer to a secret: write ${secrets.NAME} in the file instead");

    for (size_t k = first; k < faults->count; k++)
      faults->list[k].line = set->places[i].line;
  }
  current_variables = NULL;
}

static void read_compose(const struct app_files *app, struct spec_set *set, struct spec_faults *faults) {
  const char *const files[] = {app->file, NULL};
  const struct compose_input input = {
      .source = app->source, .name = app->project, .environment = app->variables, .has_references = true, .files = files};

  import_compose_into_set(&input, true, &(struct mount_files){.set = set}, NULL, faults);
}

static int read_text(const struct app_files *app, struct buf *text, struct err *err) {
  if (strcmp(app->file, APP_FILES_NO_FILE) == 0)
    return 0;

  enum file_kind kind = file_source_kind(app->source, app->file);
  if (kind == FILE_KIND_ABSENT)
    return err_set(err, ERR_NOT_FOUND, "the file does not exist: restore it, or select another or `none` with `orcactl repo connect --file`");
  if (kind != FILE_KIND_REGULAR)
    return err_set(err, ERR_INVALID, "must be a regular file: symbolic links are not followed");

  return file_source_read_text(app->source, app->file, text, err);
}

static void read_file(const struct app_files *app, struct spec_set *set, struct spec_faults *faults) {
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  struct err err;
  if (read_text(app, &text, &err) < 0) {
    spec_fault_add(faults, app->file, 0, 0, "", "%s", err.msg);
    return;
  }

  switch (app_files_format(app->file)) {
  case APP_FILES_FORMAT_TOML:
    read_toml(app, &text, set, faults);
    break;
  case APP_FILES_FORMAT_PROCFILE:
    procfile_services_read(app, buf_str(&text), text.len, set, faults);
    break;
  case APP_FILES_FORMAT_COMPOSE:
    read_compose(app, set, faults);
    break;
  case APP_FILES_FORMAT_NONE:
    spec_fault_add(faults, app->file, 0, 0, "", "unknown format: use a Procfile, or a file that ends in .toml, .yaml or .yml");
    break;
  }
}

/* ---- the result ---- */

static void check_services(const struct app_files *app, const struct spec_set *set, struct spec_faults *faults) {
  if (!set->service_count)
    spec_fault_add(faults, app->file, 0, 0, "", "declares no service or job: add one, or run `orcactl repo disconnect`");
  if (set->service_count > APP_FILES_SERVICES_MAX)
    spec_fault_add(faults, app->file, 0, 0, "", "declares more than %u services and jobs", APP_FILES_SERVICES_MAX);

  for (size_t i = 0; i < set->service_count; i++) {
    const struct spec_place *place = i < set->place_count ? &set->places[i] : NULL;
    if (strcmp(set->services[i]->project, app->project) != 0)
      spec_fault_add(faults, app->file, place ? place->line : 0, 0, "project", "this repository deploys only to project %s: remove the key",
                     app->project);
  }
  spec_check_names(set, faults);
}

Model__ServiceSpec *app_files_public_service(const struct spec_set *set, const char *service) {
  const char *name = *service ? service : "web";
  Model__ServiceSpec *first_with_port = NULL;

  for (size_t i = 0; i < set->service_count; i++) {
    Model__ServiceSpec *spec = set->services[i];
    if (!spec->job && strcmp(spec->name, name) == 0)
      return spec;
    if (!first_with_port && !spec->job && spec->has_port)
      first_with_port = spec;
  }
  return *service ? NULL : first_with_port;
}

static void publish(const struct app_files *app, struct spec_set *set, struct spec_faults *faults) {
  if (!*app->domain && !app->port)
    return;

  Model__ServiceSpec *spec = app_files_public_service(set, app->service);
  if (!spec) {
    spec_fault_add(faults, app->file, 0, 0, "", "has no service %s for the domain and port: select one with `orcactl repo connect --service`",
                   *app->service ? app->service : "web");
    return;
  }

  if (app->port)
    PB_SET(spec, port, app->port);
  if (*app->domain && !spec->has_port)
    spec_fault_add(faults, app->file, 0, 0, spec->name, "needs a port for its domain: set one with `orcactl repo connect --port`");
  if (*app->domain && !names_contain(spec->domains, spec->n_domains, app->domain))
    spec_repeated_add(&spec->base, "domains", xstrdup(app->domain));
}

int app_files_read(const struct app_files *app, struct spec_set *ret, struct spec_faults *faults) {
  size_t before = faults->count;
  *ret = (struct spec_set){0};

  read_file(app, ret, faults);
  if (faults->count == before)
    check_services(app, ret, faults);
  if (faults->count == before)
    publish(app, ret, faults);
  return faults->count == before ? 0 : -1;
}
