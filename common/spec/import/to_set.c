/* An imported project becomes specs, by the same tables and checks as service.toml. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/formats/mount_files.h"
#include "common/spec/import/importer.h"
#include "common/spec/import/secret_hints.h"

void read_specs(const struct import_project *project, bool resolved, struct mount_files *files, struct spec_set *set, struct spec_faults *faults) {
  struct spec_reader r = {.faults = faults, .file = "", .project = project->name, .path = BUF_INIT(1024), .resolved = resolved};
  struct toml_doc *doc = toml_doc_new();
  json_t *root = json_pack("{s:O*, s:O*}", "service", project->services, "job", project->jobs);
  if (files)
    mount_files_attach(files, &r);
  spec_read_table(&r, &spec_service_file, spec_tree_from_json(doc, root, 0), set);
  json_decref(root);
  toml_free(doc);
  buf_free(&r.path);
}

/* ---- the project's files, at the paths that they would have in the infra directory ---- */

struct project_source {
  struct file_source source;
  const struct file_source *own;
  const struct import_project *project;
};

/* The entry of a text, or NULL and the path in the project's own source, which the caller frees. */
static const json_t *resolve(const struct file_source *source, const char *path, char **ret_path) {
  const struct import_project *project = ((const struct project_source *)source)->project;
  char *start = path_join(".", path), folder[80];
  const json_t *entry;
  for (char *slash; !(entry = json_object_get(project->files, start)) && (slash = strrchr(start, '/'));)
    *slash = 0;
  char *whole = path_join(".", path);
  snprintf(folder, sizeof folder, "services/%s", project->name);
  const char *from = json_text_or_null(entry, "from"), *below = path_below(from ? start : folder, whole);
  bool is_text = entry && !from && strcmp(start, whole) == 0;
  *ret_path = is_text ? NULL : path_join(from ? from : ".", below ? below : whole);
  free(start);
  free(whole);
  return is_text ? entry : NULL;
}

static const struct file_source *own_source(const struct file_source *source) {
  return ((const struct project_source *)source)->own;
}

static int describe(const struct file_source *source, const char *path, struct file_facts *ret, struct err *err) {
  char *own;
  const json_t *text = resolve(source, path, &own);
  *ret = (struct file_facts){.kind = FILE_KIND_REGULAR, .mode = (uint32_t)json_int(text, "mode"), .size = strlen(json_text(text, "content"))};
  int rc = text ? 0 : own_source(source)->describe(own_source(source), own, ret, err);
  free(own);
  return rc;
}

static int read_file(const struct file_source *source, const char *path, struct buf *to, struct err *err) {
  char *own;
  const json_t *text = resolve(source, path, &own);
  int rc = !text                                             ? own_source(source)->read(own_source(source), own, to, err)
           : buf_add_str(to, json_text(text, "content")) < 0 ? err_set(err, ERR_TOO_LARGE, "%s: larger than %zu bytes", path, to->cap)
                                                             : 0;
  free(own);
  return rc;
}

static int list(const struct file_source *source, const char *path, char ***ret, size_t *ret_count, struct err *err) {
  char *own;
  int rc = resolve(source, path, &own) ? err_set(err, ERR_INVALID, "%s: not a directory", path)
                                       : own_source(source)->list(own_source(source), own, ret, ret_count, err);
  free(own);
  return rc;
}

static char *locate(const struct file_source *source, const char *path) {
  char *own, *found = resolve(source, path, &own) || !own_source(source)->locate ? NULL : own_source(source)->locate(own_source(source), own);
  free(own);
  return found;
}

/* ---- places ---- */

/* "service[2].port" becomes "web.port", with the line that it comes from. */
static void place_fault(const struct import_project *project, struct spec_fault *fault) {
  const char *index = strchr(fault->path, '['), *end = strchr(fault->path, ']');
  if (!index || !end)
    return;
  const char *name = json_text(json_array_get(*fault->path == 'j' ? project->jobs : project->services, strtoul(index + 1, NULL, 10)), "name");
  const json_t *place = spec_key_place(json_object_get(project->places, name), end + 1 + (end[1] == '.'));
  char *path = xasprintf("%s%s", name, end + 1);
  free(fault->path);
  free(fault->file);
  fault->path = path;
  fault->file = xstrdup(json_text(place, "file"));
  fault->line = (unsigned)json_int(place, "line");
  fault->column = 0;
}

static void place_spec(const struct import_project *project, const struct file_source *source, const char *name, struct spec_place *place) {
  const char *build = json_text_or_null(project->builds, name);
  place->keys = json_incref(json_object_get(project->places, name));
  const json_t *own = json_object_get(place->keys, "");
  free(place->file);
  place->file = xstrdup(json_text(own, "file"));
  place->line = (unsigned)json_int(own, "line");
  place->build_folder = build && source->locate ? source->locate(source, build) : NULL;
}

/* ---- the set ---- */

static void add_secrets(json_t **all, const char *project, json_t *secrets) {
  json_t *known = json_object(), *value;
  const char *name;
  json_object_foreach(secrets, name, value) if (json_is_string(value)) json_object_set(known, name, value);
  if (json_object_size(known) && !*all)
    *all = json_object();
  if (json_object_size(known))
    json_object_set(*all, project, known);
  json_decref(known);
}

static void add_secret_hints(struct spec_set *set, const struct import_project *project) {
  if (!json_object_size(project->secret_hints))
    return;

  if (!set->initial_secrets)
    set->initial_secrets = allocated(json_object());
  if (!json_object_get(set->initial_secrets, SECRET_HINTS))
    json_object_set_new(set->initial_secrets, SECRET_HINTS, json_object());

  AUTO_FREE char *text = allocated(json_dumps(project->secret_hints, JSON_COMPACT));
  json_object_set_new(json_object_get(set->initial_secrets, SECRET_HINTS), project->name, json_string(text));
}

static void add_inactive(struct spec_set *set, const struct import_project *project) {
  if (!project->inactive)
    return;

  if (!set->inactive)
    set->inactive = allocated(json_object());
  json_object_set(set->inactive, project->name, project->inactive);
}

int import_add_to_set(const struct import_project *project, const struct compose_input *input, bool resolved, struct mount_files *files,
                      struct spec_faults *faults) {
  struct project_source source = {{describe, read_file, list, locate}, input->source, project};
  const struct file_source *before = files->source;
  struct spec_set *set = files->set;
  size_t first = set->service_count, first_fault = faults->count;
  files->source = &source.source;
  read_specs(project, resolved, files, set, faults);
  files->source = before;
  for (size_t i = first_fault; i < faults->count; i++)
    place_fault(project, &faults->list[i]);
  for (size_t i = first; i < set->service_count; i++)
    place_spec(project, input->source, set->services[i]->name, &set->places[i]);
  if (!set->notes)
    set->notes = json_array();
  json_each(note, project->notes) json_object_set_new(note, "project", json_string(project->name));
  json_array_extend(set->notes, project->notes);
  add_secrets(&set->secrets, project->name, project->secrets);
  add_secrets(&set->initial_secrets, project->name, project->initial_secrets);
  add_secret_hints(set, project);
  add_inactive(set, project);
  return faults->count > first_fault ? -1 : 0;
}

int import_compose_into_set(const struct compose_input *input, bool resolved, struct mount_files *files, bool *ret_has_layer,
                            struct spec_faults *faults) {
  struct import_project project;
  struct err err;
  if (import_compose(input, &project, &err) < 0) {
    spec_fault_add(faults, "", 0, 0, "", "%s", err.msg); /* which names the file */
    return -1;
  }
  int rc = import_add_to_set(&project, input, resolved, files, faults);
  if (ret_has_layer)
    *ret_has_layer = project.has_layer;
  import_project_free(&project);
  return rc;
}
