#include "orcactl/infra/project_directory.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/file_source.h"
#include "common/spec/spec.h"
#include "common/toml/toml_edit.h"
#include "orcactl/infra/compose_files.h"

#define SERVICE_FILE_MAX ((size_t)16 << 20)

static const char *find_other_project(const struct toml_value *tables, const char *project) {
  if (!tables || tables->type != TOML_ARRAY)
    return NULL;

  for (size_t i = 0; i < tables->array.count; i++) {
    const struct toml_value *table = tables->array.items[i];
    const struct toml_value *name = table->type == TOML_TABLE ? toml_get(table, "project") : NULL;
    if (name && name->type == TOML_STRING && strcmp(name->string.data, project) != 0)
      return name->string.data;
  }

  return NULL;
}

/* A service can set `project`, in which case the directory's name may be that of an unrelated project. */
static int check_declared_projects(const char *services, const char *project, struct err *err) {
  AUTO_FREE char *file = xasprintf("%s/%s/service.toml", services, project);
  AUTO_BUF struct buf text = BUF_INIT(SERVICE_FILE_MAX);
  if (file_read(file, 0, &text, err) < 0)
    return err->code == ERR_NOT_FOUND ? 0 : -1;

  AUTO(toml_freep) struct toml_doc *doc = toml_parse(buf_str(&text), text.len, NULL, NULL);
  if (toml_fault_count(doc))
    return err_set(err, ERR_INVALID, "%s is invalid: fix the errors that `orcactl plan` reports, or specify the project", file);

  const char *other = find_other_project(toml_get(toml_root(doc), "service"), project);
  if (!other)
    other = find_other_project(toml_get(toml_root(doc), "job"), project);
  if (other)
    return err_set(err, ERR_INVALID, "%s defines services for project %s: specify the project", file, other);

  return 0;
}

/* An overlay, or any other file in a project's directory, does not describe the whole project. */
static bool is_project_file(const char *name) {
  static const char *const names[] = {"service.toml", "compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (strcmp(name, names[i]) == 0)
      return true;

  return false;
}

static int find_in_infra(struct ctl *ctl, const char *file, enum project_search search, char ret[64], struct err *err) {
  const char *start = file ? file : ".";
  AUTO_FREE char *directory = realpath(start, NULL);
  struct stat st;
  if (!directory || stat(directory, &st) < 0)
    return err_errno(err, errno, "%s", start);

  if (!S_ISDIR(st.st_mode)) {
    char *slash = strrchr(directory, '/');
    if (!is_project_file(slash + 1))
      return err_set(err, ERR_INVALID, "%s is not the main file of a project: use -p PROJECT", start);
    *slash = 0;
  }

  AUTO_FREE char *infra = file ? spec_find_infra(directory) : ctl_infra_dir(ctl, err);
  AUTO_FREE char *root = infra ? realpath(infra, NULL) : NULL;
  if (!root)
    return 0;

  AUTO_FREE char *services = path_join(root, "services");
  const char *below = path_below(services, directory);
  if (!below || (search == PROJECT_EXACT && strchr(below, '/')))
    return 0;

  AUTO_FREE char *project = xstrndup(below, strcspn(below, "/"));
  if (!spec_name_valid(project))
    return 0;
  if (check_declared_projects(services, project, err) < 0)
    return -1;

  snprintf(ret, 64, "%s", project);
  return 1;
}

int project_directory_find(struct ctl *ctl, enum project_search search, char ret[64], struct err *err) {
  const char *file = ctl_value(ctl, "file");
  bool is_compose = compose_files_are_meant(ctl), has_overlays = ctl->command->run == cmd_down;
  if (!is_compose && has_overlays && (ctl_flag(ctl, "env") || ctl_flag(ctl, "env-file")))
    return err_set(err, ERR_INVALID, "--env and --env-file can select a project only for a standalone Compose file: use -p PROJECT");
  if (!is_compose)
    return find_in_infra(ctl, file, search, ret, err);

  /* In `exec` and `shell`, --env is a variable and must not select an overlay. */
  struct ctl without_options = {.command = ctl->command};
  return file || compose_files_are_here() ? compose_files_project(has_overlays ? ctl : &without_options, ret, err) : 0;
}
