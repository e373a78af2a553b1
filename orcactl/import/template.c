#include "orcactl/import/template.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/envfile/envfile.h"
#include "common/file.h"
#include "common/spec/spec.h"
#include "orcactl/import/copy_tree.h"
#include "orcactl/import/write_project.h"

#define TEXT_MAX ((size_t)1 << 20)

static int keep_secret(void *arg, const char *name, const char *value, size_t len, unsigned line, struct err *err) {
  (void)line;
  return json_object_set_new(arg, name, json_stringn(value, len)) < 0 ? err_set(err, ERR_INVALID, "%s is not UTF-8", name) : 0;
}

/* Those of the .env file that is there, and new ones for the services. */
static int collect_secrets(const char *folder, const struct spec_set *set, json_t *given, json_t *secrets, struct err *err) {
  char path[PATH_MAX + 8];
  struct buf old = BUF_INIT(TEXT_MAX);
  int rc = 0;
  snprintf(path, sizeof path, "%s/.env", folder);
  if (access(path, F_OK) == 0)
    rc = file_read(path, 0, &old, err) < 0 || envfile_parse(buf_str(&old), old.len, keep_secret, secrets, err) < 0 ? err_context(err, "%s", path) : 0;
  json_t *random = rc == 0 ? template_random_secrets(set, given, err) : NULL;
  rc = random ? 0 : -1;
  json_object_update_missing(secrets, random);
  json_decref(random);
  buf_wipe(&old);
  return rc;
}

static int parse(const char *file, const struct buf *text, const char *project, struct spec_set *ret, struct err *err) {
  struct spec_faults faults = {0};
  int rc = spec_parse_services(file, text->data ? (const char *)text->data : "", text->len, project, ret, &faults);
  if (rc < 0)
    spec_faults_err(&faults, err);
  spec_faults_free(&faults);
  return rc;
}

static int refuse_twice(const struct spec_set *old, const struct spec_set *new, const char *file, struct err *err) {
  for (size_t i = 0; i < old->service_count; i++)
    for (size_t k = 0; k < new->service_count; k++)
      if (strcmp(PB_STR(old->services[i]->name), PB_STR(new->services[k]->name)) == 0)
        return err_set(err, ERR_CONFLICT, "%s already defines service %s: nothing was written; choose another project with -p PROJECT", file,
                       old->services[i]->name);
  return 0;
}

/* A first service.toml would take the place of the project's Compose file, and a push would remove its services. */
static int refuse_to_hide_compose(const char *path, struct err *err) {
  struct folder_source folder;
  if (folder_source_open(&folder, path, false, NULL) < 0)
    return 0;
  const char *file = compose_default_file(&folder.source);
  int rc = file && !import_compose_is_for_orca(&folder.source, file)
               ? err_set(err, ERR_CONFLICT,
                         "%s/%s would be ignored next to a service.toml: nothing was written; add the line `x-orca: {}` to it first", path, file)
               : 0;
  folder_source_close(&folder);
  return rc;
}

static int copy_files(const char *dir, const struct template_addition *addition, json_t *written, struct err *err) {
  char root[PATH_MAX];
  if (template_folder(root, err) < 0)
    return -1;
  char *from = xasprintf("%s/%s", root, addition->files), *below = xasprintf("services/%s/%s", addition->project, addition->as);
  char *to = xasprintf("%s/%s", dir, below);
  json_t *each = json_array();
  int rc = access(to, F_OK) == 0 ? err_set(err, ERR_CONFLICT, "%s already exists: nothing was written", to) : copy_tree(from, dir, below, each, err);
  json_array_append_new(written, json_string(below));
  json_decref(each);
  free(to);
  free(below);
  free(from);
  return rc;
}

int template_add(const char *dir, const struct template_addition *addition, json_t **ret_written, struct err *err) {
  const char *project = addition->project;
  const struct buf *text = addition->text;
  char folder[PATH_MAX], path[PATH_MAX];
  struct spec_set old = {0}, new = {0};
  struct buf all = BUF_INIT(TEXT_MAX * 2);
  struct import_project shared = {.secrets = json_object()};
  *ret_written = json_array();
  snprintf(shared.name, sizeof shared.name, "%s", project);
  int rc = !spec_name_valid(project) ? err_set(err, ERR_INVALID, "invalid project name: use 1 to 63 lowercase letters, digits and hyphens") : 0;
  if (rc == 0 && ((size_t)snprintf(folder, sizeof folder, "%s/services/%s", dir, project) >= sizeof folder ||
                  (size_t)snprintf(path, sizeof path, "%s/services/%s/service.toml", dir, project) >= sizeof path))
    rc = err_set(err, ERR_INVALID, "path too long: %s", dir);
  if (rc == 0 && access(path, F_OK) == 0)
    rc = file_read(path, 0, &all, err) < 0 ? -1 : parse(path, &all, project, &old, err);
  else if (rc == 0)
    rc = refuse_to_hide_compose(folder, err);
  if (rc == 0)
    rc = parse("the template", text, project, &new, err);
  if (rc == 0)
    rc = refuse_twice(&old, &new, path, err);
  if (rc == 0 && addition->edit)
    rc = addition->edit(addition->edit_arg, &all, err);
  if (rc == 0 && !addition->has_secrets)
    rc = collect_secrets(folder, &new, addition->given, shared.secrets, err);
  if (rc == 0) {
    buf_add_str(&all, all.len ? "\n" : "");
    buf_add(&all, text->data, text->len);
    rc = buf_failed(&all) ? err_set(err, ERR_TOO_LARGE, "%s is too large", path) : file_mkdir_p(folder, 0755, err);
  }
  if (rc == 0 && addition->files)
    rc = copy_files(dir, addition, *ret_written, err);
  if (rc == 0)
    rc = import_write_shared(&shared, dir, *ret_written, err);
  if (rc == 0 && (rc = file_write(path, all.data, all.len, 0644, err)) == 0)
    json_array_insert_new(*ret_written, 0, json_sprintf("services/%s/service.toml", project));
  json_decref(shared.secrets);
  spec_set_free(&old);
  spec_set_free(&new);
  buf_free(&all);
  return rc;
}
