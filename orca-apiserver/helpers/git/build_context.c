#include "orca-apiserver/helpers/git/build_context.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/context/context.h"
#include "common/helper/helper.h"
#include "common/json.h"
#include "orca-apiserver/helpers/git/branch.h"
#include "orca-apiserver/helpers/git/git.h"
#include "orca-apiserver/helpers/git/links.h"

#define SECONDS_MAX 100 /* the apiserver waits for 120 */

/* The folder of the context; a link in the repository may not lead out of it. */
static int find_folder(const char *context, char out[PATH_MAX], struct err *err) {
  char path[PATH_MAX], files[PATH_MAX];
  snprintf(path, sizeof path, "files/%.3000s", context);
  if (!realpath("files", files))
    return err_errno(err, errno, "files");
  size_t len = strlen(files);
  if (!realpath(path, out) || strncmp(out, files, len) != 0 || (out[len] && out[len] != '/'))
    return err_set(err, ERR_NOT_FOUND, "the repository has no folder %.200s, which [service.build] context names", context);
  return 0;
}

static int pack(const json_t *request, struct err *err) {
  char folder[PATH_MAX];
  struct build_files files;
  if (find_folder(json_text(request, "context"), folder, err) < 0)
    return -1;
  if (context_needs_plan(folder, json_text(request, "dockerfile")) && links_check("files", err) < 0)
    return -1;
  return context_pack(folder, json_text(request, "dockerfile"), HELPER_FIRST_FILE, &files, err) == 0 ? context_packed(&files, err) : -1;
}

static int read_context(const json_t *request, json_t *answer, struct err *err) {
  char commit[GIT_COMMIT_MAX];
  if (fcntl(HELPER_FIRST_FILE, F_SETFD, FD_CLOEXEC) < 0) /* of the programs that are started, only tar gets it */
    return err_set(err, ERR_INTERNAL, "orca-git got no file for the build's context: restart orca-apiserver");
  if (git_open(json_text(request, "home"), SECONDS_MAX, err) < 0)
    return -1;
  int unchanged = branch_is_at(request, json_text(request, "last"), answer, err);
  if (unchanged)
    return unchanged < 0 ? -1 : 0;
  if (branch_fetch(request, 1, answer, commit, err) < 0)
    return -1;
  if (strcmp(commit, json_text(request, "last")) == 0)
    return 0;
  commit_add_subject(commit, answer);
  int rc = commit_write_files(commit, true, err);
  home_remove("repo.git"); /* the home is in memory */
  if (rc == 0)
    rc = pack(request, err);
  home_remove("files");
  if (rc == 0)
    json_object_set_new(answer, "packed", json_true());
  return rc;
}

json_t *build_context_read(const json_t *request) {
  struct err err = {0};
  json_t *answer = json_object();
  if (answer && read_context(request, answer, &err) < 0) {
    pb_make_utf8(err.msg);
    json_object_set_new(answer, "error", json_string(err.msg));
  }
  return answer;
}
