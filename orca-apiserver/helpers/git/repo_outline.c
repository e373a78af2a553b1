#include "orca-apiserver/helpers/git/repo_outline.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/application/application.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/context/builder.h"
#include "common/context/context_plan.h"
#include "common/context/dockerfile.h"
#include "common/file.h"
#include "common/file_source.h"
#include "common/json.h"
#include "common/spec/application/app_files.h"
#include "orca-apiserver/helpers/git/branch.h"
#include "orca-apiserver/helpers/git/git.h"

#define SECONDS_MAX 40

static int describe_generated(const char *directory, json_t *answer, struct err *err) {
  AUTO(folder_source_close) struct folder_source folder = {.fd = -1};
  if (folder_source_open(&folder, directory, true, err) < 0)
    return -1;
  if (!application_is_supported(&folder.source, false))
    return 0;

  AUTO(application_free) struct application application = {0};
  struct err problem;
  json_object_set_new(answer, "builder", json_string(BUILDER_GENERATED));
  if (application_generate(&folder.source, &(struct application_settings){0}, &application, &problem) < 0) {
    pb_make_utf8(problem.msg);
    json_object_set_new(answer, "problem", json_string(problem.msg));
    return 0;
  }

  json_object_set_new(answer, "stack", json_string(application.summary));
  json_object_set(answer, "warnings", application.warnings);
  json_object_set_new(answer, "port", json_integer(application.port));
  return 0;
}

/* The checkout has no links, and the apiserver has checked that `context` stays in it. */
int repo_outline_describe(const char *context, json_t *answer, struct err *err) {
  char *folder = path_join("files", context), *path = path_join(folder, "Dockerfile");
  struct buf text = BUF_INIT(DOCKERFILE_MAX);
  bool has_dockerfile = access(path, F_OK) == 0;
  int rc = access(folder, F_OK) < 0 ? err_set(err, ERR_NOT_FOUND, "the repository has no directory %.200s", context)
           : has_dockerfile         ? file_read(path, 0, &text, err)
                                    : 0;
  json_object_set_new(answer, "builder", json_string(has_dockerfile ? "dockerfile" : context_plan_is_static(folder) ? "static" : "nixpacks"));
  json_object_set_new(answer, "port", json_integer(dockerfile_exposed_port(buf_str(&text))));
  if (rc == 0 && !has_dockerfile)
    rc = describe_generated(folder, answer, err);
  buf_free(&text);
  free(path);
  free(folder);
  return rc;
}

static int add_application_files(const char *context, json_t *answer, struct err *err) {
  AUTO_FREE char *path = path_join("files", context);
  AUTO(folder_source_close) struct folder_source folder = {.fd = -1};
  if (folder_source_open(&folder, path, true, err) < 0)
    return -1;

  json_object_set_new(answer, "files", app_files_find(&folder.source));
  return 0;
}

static bool has_nixpacks(void) {
  AUTO_BUF struct buf output = BUF_INIT(4096);
  struct err ignored;
  return program_run((const char *const[]){"nixpacks", "--version", NULL}, "", true, &output, &ignored) == 0;
}

static int read_outline(json_t *request, json_t *answer, struct err *err) {
  char commit[GIT_COMMIT_MAX], branch[256];
  if (git_open(json_text(request, "home"), SECONDS_MAX, err) < 0)
    return -1;
  if (!*json_text(request, "branch")) {
    if (branch_find_default(request, branch, err) < 0)
      return -1;
    pb_make_utf8(branch);
    json_object_set_new(request, "branch", json_string(branch));
  }
  json_object_set(answer, "branch", json_object_get(request, "branch"));
  if (branch_fetch(request, 1, answer, commit, err) < 0 || commit_write_files(commit, err) < 0)
    return -1;
  commit_add_subject(commit, answer);
  if (repo_outline_describe(json_text(request, "context"), answer, err) < 0)
    return -1;

  json_object_set_new(answer, "has_nixpacks", json_boolean(has_nixpacks()));
  return add_application_files(json_text(request, "context"), answer, err);
}

json_t *repo_outline_read(const json_t *request) {
  struct err err = {0};
  json_t *answer = allocated(json_object()), *own = allocated(json_deep_copy(request));
  if (read_outline(own, answer, &err) < 0) {
    pb_make_utf8(err.msg);
    json_object_set_new(answer, "error", json_string(err.msg));
  }
  json_decref(own);
  home_remove("files");
  return answer;
}
