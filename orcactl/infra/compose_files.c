#include "orcactl/infra/compose_files.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/formats/mount_files.h"
#include "common/spec/import/import.h"
#include "orcactl/core/api.h"
#include "orcactl/import/local_input.h"
#include "orcactl/infra/earlier_volumes.h"
#include "orcactl/terminal/text.h"

static bool is_compose_folder(const char *path) {
  struct folder_source folder;
  if (folder_source_open(&folder, path, false, NULL) < 0)
    return false;
  bool is =
      compose_default_file(&folder.source) && !file_source_kind(&folder.source, "cluster.toml") && !file_source_kind(&folder.source, "service.toml");
  folder_source_close(&folder);
  return is;
}

/* Returns the relative path of the nearest directory with a Compose file, from the current one upwards, or NULL. The caller frees it. */
static char *find_compose_folder(void) {
  AUTO_FREE char *here = getcwd(NULL, 0);
  AUTO_FREE char *path = xstrdup(".");
  if (is_compose_folder(path))
    return TAKE(path);

  for (const char *slash = here; slash; slash = strchr(slash + 1, '/')) {
    AUTO_FREE char *child = path;
    path = path_join(child, "..");

    /* Anybody can plant a file in a directory such as /tmp. */
    struct stat st;
    if (stat(path, &st) < 0 || st.st_mode & S_IWOTH)
      return NULL;
    if (is_compose_folder(path))
      return TAKE(path);
  }
  return NULL;
}

/* services/PROJECT of an infra directory, which is read as a whole, as for a service.toml. */
static bool is_project_of_infra(const char *file) {
  char *path = realpath(file, NULL), *infra = path ? path_join(path, "../../..") : NULL, *services = path ? path_join(path, "../..") : NULL;
  char *found = infra ? spec_find_infra(infra) : NULL;
  struct folder_source folder = {.fd = -1};
  bool is = found && strcmp(found, infra) == 0 && strcmp(strrchr(services, '/'), "/services") == 0;
  char *parent = is ? path_join(path, "..") : NULL;
  const char *name = is && folder_source_open(&folder, parent, false, NULL) == 0 ? compose_default_file(&folder.source) : NULL;
  is = name && strcmp(name, strrchr(path, '/') + 1) == 0;
  folder_source_close(&folder);
  free(parent);
  free(found);
  free(services);
  free(infra);
  free(path);
  return is;
}

bool compose_files_are_meant(struct ctl *ctl) {
  const char *file = ctl_value_at(ctl, "file", 0), *dot = file ? strrchr(file, '.') : NULL, *given = getenv("ORCA_DIR");
  struct stat st;
  if (file && strcmp(file, "-") == 0)
    return true;
  if (file && stat(file, &st) == 0 && S_ISDIR(st.st_mode))
    return is_compose_folder(file);
  if (file)
    return dot && (strcasecmp(dot, ".yaml") == 0 || strcasecmp(dot, ".yml") == 0 || strcasecmp(dot, ".json") == 0) &&
           (ctl_value_at(ctl, "file", 1) || !is_project_of_infra(file));
  char *infra = ctl->dir || (given && *given) ? xstrdup("") : spec_find_infra(".");
  AUTO_FREE char *folder = infra ? NULL : find_compose_folder();
  free(infra);
  return folder != NULL;
}

static int read_input(struct ctl *ctl, const struct compose_input *input, struct spec_set *set, struct spec_faults *faults, struct err *err) {
  struct import_project project;
  struct mount_files files = {.set = set};
  if (input->name && !spec_name_valid(input->name))
    return err_set(err, ERR_INVALID, "--project %.100s: use 1 to 63 lowercase letters, digits and hyphens", input->name);
  if (import_compose(input, &project, err) < 0)
    return -1;
  int rc = import_add_to_set(&project, input, false, &files, faults) < 0 ? spec_faults_err(faults, err) : 0;
  if (rc == 0 && input->layer && !project.has_layer)
    rc = err_set(err, ERR_NOT_FOUND, "compose.%.64s.yaml does not exist", input->layer);
  if (rc == 0)
    rc = earlier_volumes_apply(ctl, &project, set, err);
  import_project_free(&project);
  return rc;
}

/* A parent directory's Compose file may belong to another project than the one that the user means. */
static int check_found_folder(const struct ctl *ctl, const char *folder, struct err *err) {
  static const char *const destructive[] = {"prune", "overwrite", "delete-files", "use-local"};
  if (strcmp(folder, ".") == 0)
    return 0;

  for (size_t i = 0; i < sizeof destructive / sizeof *destructive; i++)
    if (ctl_flag(ctl, destructive[i]))
      return err_set(err, ERR_INVALID, "--%s does not use the Compose file of a parent directory: run the command there, or add `-f %.100s`",
                     destructive[i], folder);
  return 0;
}

bool compose_files_are_here(void) {
  return is_compose_folder(".");
}

static int open_files(struct ctl *ctl, struct local_input *local, struct err *err) {
  const char *files[CTL_GIVEN_MAX];
  size_t count = 0;
  while (count < CTL_GIVEN_MAX && (files[count] = ctl_value_at(ctl, "file", count)))
    count++;

  AUTO_FREE char *folder = count ? NULL : find_compose_folder();
  if (folder && check_found_folder(ctl, folder, err) < 0)
    return -1;
  if (folder)
    files[count++] = folder;

  return local_input_open(local, ctl, files, count, err);
}

int compose_files_read(struct ctl *ctl, struct spec_set *ret, struct spec_faults *faults, struct err *err) {
  AUTO(local_input_close) struct local_input local = {.folder.fd = -1};
  if (open_files(ctl, &local, err) < 0)
    return -1;

  AUTO_FREE const char **services = xcalloc((size_t)ctl->argc + 1, sizeof *services);
  for (int i = 0; i < ctl->argc; i++) {
    const char *slash = strchr(ctl->argv[i], '/');
    services[i] = slash ? slash + 1 : ctl->argv[i];
  }
  local.input.services = services;
  return read_input(ctl, &local.input, ret, faults, err);
}

int compose_files_project(struct ctl *ctl, char ret[64], struct err *err) {
  if (!compose_files_are_meant(ctl))
    return 0;

  AUTO(local_input_close) struct local_input local = {.folder.fd = -1};
  if (open_files(ctl, &local, err) < 0)
    return -1;
  return import_compose_name(&local.input, ret, err) < 0 ? -1 : 1;
}

void compose_files_fit_master(struct ctl *ctl, struct spec_set *set) {
  bool any = set->inactive != NULL;
  for (size_t i = 0; i < set->service_count; i++)
    any |= set->services[i]->compose != NULL;
  if (!any)
    return;

  /* Any other error is reported by the request that follows. */
  AUTO_JSON json_t *probe = json_pack("{s:[], s:{}}", "services", "inactive");
  struct err err;
  if (api_call(ctl, "POST", "/api/v1/deploy?dry_run=true", probe, NULL, &err) == 0 || err.code != ERR_INVALID)
    return;

  fputs("warning: the master runs an earlier release: " IMPORT_EARLIER_RELEASE "\n", stderr);
  json_decref(TAKE(ctl->details));
  json_decref(TAKE(set->inactive));
  for (size_t i = 0; i < set->service_count; i++)
    pb_free(TAKE(set->services[i]->compose));
}

static bool has_project(const struct spec_set *set, const char *project) {
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(set->services[i]->project, project) == 0)
      return true;
  return false;
}

static bool has_compose_service(const struct spec_set *set) {
  for (size_t i = 0; i < set->service_count; i++)
    if (set->services[i]->compose)
      return true;
  return false;
}

void compose_files_print_notes(const struct spec_set *set) {
  if (has_compose_service(set))
    fputs("note: unlike Compose, orca recreates a container on `orcactl restart` or when a mounted file changes, "
          "which discards files outside volumes\n"
          "note: reverse DNS returns orca's container names instead of Compose's\n",
          stderr);

  json_each(note, set->notes) {
    char *text = import_note_text(note);
    struct buf clean = BUF_INIT((size_t)1 << 16);
    text_clean(text, &clean);
    if (has_project(set, json_text(note, "project")))
      fprintf(stderr, "%s: %s\n", json_flag(note, "left_out") ? "warning" : "note", buf_str(&clean));
    buf_free(&clean);
    free(text);
  }
}
