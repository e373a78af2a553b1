/* The infra directory: cluster.toml, and services/PROJECT/ with a service.toml or a Compose file. */
#include "common/spec/formats/spec_infra.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/formats/command_file.h"
#include "common/spec/formats/mount_files.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/ids.h"
#include "common/spec/import/import.h"

#define TOML_MAX (1u << 20)
#define PATH_LEN 4096

struct infra {
  const char *dir;
  int dir_fd;
  const json_t *variables, *drafts;
  struct spec_set *set;
  struct mount_files files;
  const char *environment;
  size_t layers; /* files of the environment */
};

/* service.ENVIRONMENT.toml of the project. 1: there is none; -1: it can't be read, which is a fault. */
static int read_layer(struct infra *in, const char *project, char path[PATH_LEN], struct buf *text, struct spec_faults *faults) {
  struct stat st;
  struct err err;
  if (!*in->environment || (size_t)snprintf(path, PATH_LEN, "services/%s/service.%s.toml", project, in->environment) >= PATH_LEN ||
      (fstatat(in->dir_fd, path, &st, 0) < 0 && errno == ENOENT))
    return 1;
  in->layers++;
  if (spec_read_file(in->dir_fd, path, text, &err) == 0)
    return 0;
  spec_fault_add(faults, "", 0, 0, "", "%s", err.msg); /* which names the file */
  return -1;
}

/* Beside a service.toml it may be what that was imported from, so there it must show that it is meant for orca. */
static bool is_meant(struct infra *in, const char *project, const struct file_source *folder, const char *file) {
  bool has_toml = json_object_get(in->drafts, project) || file_source_kind(folder, "service.toml") != FILE_KIND_ABSENT;
  bool meant = !has_toml || import_compose_is_for_orca(folder, file);
  if (!meant && !in->set->notes)
    in->set->notes = json_array();
  if (!meant)
    json_array_append_new(in->set->notes,
                          json_pack("{s:s, s:o, s:s, s:s, s:s, s:b}", "project", project, "file", json_sprintf("services/%s/%s", project, file),
                                    "key", "services", "meaning", "the file is ignored because its directory also has a service.toml", "advice",
                                    "to deploy both, add the line `x-orca: {}` to it", "left_out", true));
  return meant;
}

/* It reads no file outside of its project's folder, since on a master those are not the project's. */
static void read_compose(struct infra *in, const char *name, struct spec_faults *faults) {
  char *shown = path_join("services", name), *path = path_join(in->dir, shown);
  struct folder_source folder = {.fd = -1};
  struct file_facts facts;
  bool has_layer = false;
  const char *file = in->variables && folder_source_open(&folder, path, true, NULL) == 0 ? compose_default_file(&folder.source) : NULL;
  const struct compose_input input = {.source = &folder.source, .shown = shown, .name = name, .environment = in->variables, .layer = in->environment};
  if (file && (in->files.source->describe(in->files.source, shown, &facts, NULL) < 0 || facts.kind == FILE_KIND_LINK)) {
    if (file_source_kind(&folder.source, "service.toml") == FILE_KIND_ABSENT)
      spec_fault_add(faults, shown, 0, 0, "", "a project with a Compose file must be a directory, not a symbolic link");
  } else if (file && !spec_name_valid(name)) {
    spec_fault_add(faults, shown, 0, 0, "", "the directory name is used as the project name, and %s", spec_check_name(name));
  } else if (file && is_meant(in, name, &folder.source, file)) {
    import_compose_into_set(&input, false, &in->files, &has_layer, faults);
  }
  in->layers += has_layer;
  folder_source_close(&folder);
  free(path);
  free(shown);
}

static void read_project(struct infra *in, const char *name, struct spec_faults *faults) {
  char path[PATH_LEN], layer_path[PATH_LEN];
  if ((size_t)snprintf(path, sizeof path, "services/%s/service.toml", name) >= sizeof path)
    return;
  struct stat st;
  const char *draft = json_string_value(json_object_get(in->drafts, name));
  if (!draft && fstatat(in->dir_fd, path, &st, 0) < 0 && (errno == ENOENT || errno == ENOTDIR))
    return; /* a folder of something else */
  struct buf text = BUF_INIT(TOML_MAX), layer_text = BUF_INIT(TOML_MAX);
  struct err err;
  if (draft)
    buf_add_str(&text, draft);

  if (!spec_name_valid(name)) {
    spec_fault_add(faults, path, 0, 0, "", "the directory name is used as the project name, and %s", spec_check_name(name));
  } else if (!draft && spec_read_file(in->dir_fd, path, &text, &err) < 0) {
    spec_fault_add(faults, "", 0, 0, "", "%s", err.msg); /* which names the file */
  } else {
    int has_layer = read_layer(in, name, layer_path, &layer_text, faults);
    struct spec_layer layer = {.file = layer_path, .text = buf_str(&layer_text), .len = layer_text.len};
    struct spec_reader r = {.faults = faults, .file = path, .project = name, .layer = has_layer == 0 ? &layer : NULL};
    mount_files_attach(&in->files, &r);
    spec_parse_file(&r, buf_str(&text), text.len, &spec_service_file, in->set);
  }
  buf_free(&text);
  buf_free(&layer_text);
}

static void locate_builds(struct infra *in) {
  for (size_t i = 0; i < in->set->place_count; i++) {
    const Model__ServiceBuild *build = in->set->services[i]->build;
    if (!build || !build->in_infra)
      continue;
    free(in->set->places[i].build_folder);
    in->set->places[i].build_folder = xstrdup(in->dir);
  }
}

static void read_cluster(struct infra *in, struct spec_faults *faults) {
  struct buf text = BUF_INIT(TOML_MAX);
  struct err err;
  struct stat st;
  if (fstatat(in->dir_fd, "cluster.toml", &st, 0) < 0 && errno == ENOENT)
    return;
  if (spec_read_file(in->dir_fd, "cluster.toml", &text, &err) < 0)
    spec_fault_add(faults, "", 0, 0, "", "%s", err.msg);
  else
    spec_parse_cluster("cluster.toml", buf_str(&text), text.len, &in->set->cluster, faults);
  buf_free(&text);
}

static void read_commands(struct infra *in, struct spec_faults *faults) {
  struct stat st;
  if (fstatat(in->dir_fd, COMMAND_FILE, &st, 0) < 0 && errno == ENOENT)
    return;

  struct err err;
  AUTO_BUF struct buf text = BUF_INIT(TOML_MAX);
  if (spec_read_file(in->dir_fd, COMMAND_FILE, &text, &err) < 0)
    spec_fault_add(faults, "", 0, 0, "", "%s", err.msg);
  else
    command_file_parse(buf_str(&text), text.len, &in->set->commands, faults);
}

json_t *spec_own_variables(void) {
  json_t *variables = allocated(json_object());
  for (char **pair = environ; pair && *pair; pair++) {
    const char *equals = strchr(*pair, '=');
    if (equals)
      json_object_setn_new(variables, *pair, (size_t)(equals - *pair), json_string(equals + 1));
  }
  return variables;
}

static int read_directory(const char *dir, const char *environment, const json_t *variables, json_t *drafts, struct spec_set *ret,
                          struct spec_faults *faults, struct err *err) {
  struct spec_set set = {0};
  struct folder_source folder, linked; /* services/ and its folders may be links; what is shipped may not */
  size_t first = faults->count, count = 0;
  char **names = NULL;
  if (folder_source_open(&folder, dir, true, err) < 0)
    return -1;
  struct infra in = {.dir = dir,
                     .variables = variables,
                     .drafts = drafts,
                     .dir_fd = folder.fd,
                     .set = &set,
                     .files = {.source = &folder.source, .set = &set},
                     .environment = environment};
  linked = folder;
  linked.confined = false;
  read_cluster(&in, faults);
  read_commands(&in, faults);
  struct file_facts services;
  int rc = linked.source.describe(&linked.source, "services", &services, err);
  if (rc == 0 && services.kind != FILE_KIND_ABSENT)
    rc = linked.source.list(&linked.source, "services", &names, &count, err);
  if (rc < 0)
    err_context(err, "%s", dir);
  for (size_t i = 0; i < count; i++) {
    read_project(&in, names[i], faults);
    read_compose(&in, names[i], faults);
  }

  const char *project;
  json_t *draft;
  json_object_foreach(drafts, project, draft) {
    if (!names_contain(names, count, project))
      read_project(&in, project, faults);
  }

  locate_builds(&in);
  free_strings(names, count);
  folder_source_close(&folder);
  if (rc == 0 && *environment && !spec_name_valid(environment))
    rc = err_set(err, ERR_INVALID, "the environment name %s", spec_check_name(environment));
  else if (rc == 0 && *environment && !in.layers) /* a misspelled name would deploy the files as they are */
    rc = err_set(err, ERR_NOT_FOUND, "no project has a file services/PROJECT/service.%s.toml or compose.%s.yaml", environment, environment);
  if (rc == 0)
    spec_check_names(&set, faults);
  if (rc == 0 && faults->count > first)
    rc = spec_faults_err(faults, err);
  if (rc == 0)
    *ret = set;
  else
    spec_set_free(&set);
  return rc;
}

int spec_read_environment(const char *dir, const char *environment, const json_t *variables, struct spec_set *ret, struct spec_faults *faults,
                          struct err *err) {
  return read_directory(dir, environment, variables, NULL, ret, faults, err);
}

int spec_read_drafts(const char *dir, json_t *drafts, struct spec_set *ret, struct spec_faults *faults, struct err *err) {
  json_t *variables = spec_own_variables();
  int rc = read_directory(dir, "", variables, drafts, ret, faults, err);
  json_decref(variables);
  return rc;
}

int spec_read_infra(const char *dir, struct spec_set *ret, struct spec_faults *faults, struct err *err) {
  return spec_read_drafts(dir, NULL, ret, faults, err);
}

json_t *spec_read_encrypted(const char *dir, const struct spec_set *set, struct err *err) {
  json_t *all = allocated(json_object());
  int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc = dir_fd < 0 ? err_errno(err, errno, "%s", dir) : 0;
  for (size_t i = 0; rc == 0 && i < set->service_count; i++) {
    char path[PATH_LEN];
    struct stat st;
    const char *project = set->services[i]->project;
    if ((size_t)snprintf(path, sizeof path, "services/%s/" SPEC_ENCRYPTED_SECRETS, project) >= sizeof path || json_object_get(all, project) ||
        fstatat(dir_fd, path, &st, 0) < 0)
      continue;
    struct buf text = BUF_INIT(SPEC_ENCRYPTED_MAX);
    rc = spec_read_file(dir_fd, path, &text, err);
    if (rc == 0 && json_object_set_new(all, project, json_string(buf_str(&text))) < 0)
      rc = err_set(err, ERR_INVALID, "%s: must be ASCII-armored: encrypt it with `age --armor`", path);
    buf_free(&text);
  }
  if (dir_fd >= 0)
    close(dir_fd);
  if (rc == 0)
    return all;
  json_decref(all);
  return NULL;
}

char *spec_find_infra(const char *from) {
  char *path = realpath(from, NULL);
  for (;;) {
    char candidate[PATH_LEN];
    if (!path || (size_t)snprintf(candidate, sizeof candidate, "%s/cluster.toml", path) >= sizeof candidate)
      break;
    if (access(candidate, F_OK) == 0)
      return path;
    char *slash = strrchr(path, '/');
    if (!slash || !path[1])
      break;
    slash[slash == path] = 0;
  }
  free(path);
  return NULL;
}
