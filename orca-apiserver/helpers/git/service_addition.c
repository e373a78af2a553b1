#include "orca-apiserver/helpers/git/service_addition.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/formats/misplaced_files.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/spec.h"
#include "orca-apiserver/helpers/git/git.h"
#include "orca-apiserver/helpers/git/infra_commit.h"

#define TEXT_MAX ((size_t)1 << 20)

/* What a push would deploy: {"services": {"PROJECT/NAME": SPEC}, "secrets": {NAME: VALUE} of the addition's project}. NULL: err. */
static json_t *read_checkout(const json_t *addition, struct err *err) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct buf unread = BUF_INIT(TEXT_MAX);
  json_t *services = NULL;
  int rc = spec_read_environment("files", json_text(addition, "environment"), json_object_get(addition, "env"), &set, &faults, err);
  if (rc == 0 && misplaced_files_find("files", &set, &unread))
    err_set(err, ERR_INVALID, "%.*s", (int)strcspn(buf_str(&unread), "\n"), buf_str(&unread));
  else if (rc == 0)
    services = spec_services_by_id(&set);
  json_t *read =
      services ? json_pack("{s:o, s:O*}", "services", services, "secrets", json_object_get(set.secrets, json_text(addition, "project"))) : NULL;
  buf_free(&unread);
  spec_faults_free(&faults);
  spec_set_free(&set);
  return read;
}

/* ---- the files ---- */

/* A file in a folder needs a new folder, and a Compose file a new project. */
static int check_free(const char *folder, const char *name, bool is_compose, struct err *err) {
  char *path = is_compose ? xstrdup(folder) : xasprintf("%s/%.*s", folder, (int)strcspn(name, "/"), name);
  int rc = (is_compose || strcmp(name, "service.toml") != 0) && access(path, F_OK) == 0
               ? err_set(err, ERR_CONFLICT, "the repository already contains %s: choose another %s", strchr(path, '/') + 1,
                         is_compose ? "project" : "name")
               : 0;
  free(path);
  return rc;
}

static int append_to_file(const char *path, const char *text, struct err *err) {
  struct buf all = BUF_INIT(TEXT_MAX);
  char *folder = xstrdup(path);
  *strrchr(folder, '/') = 0;
  int rc = access(path, F_OK) == 0 ? spec_read_file(AT_FDCWD, path, &all, err) : file_mkdir_p(folder, 0700, err);
  if (all.len)
    buf_add_str(&all, all.data[all.len - 1] == '\n' ? "\n" : "\n\n");
  buf_add_str(&all, text);
  if (rc == 0)
    rc =
        buf_failed(&all) ? err_set(err, ERR_TOO_LARGE, "%s would be larger than 1 MiB", strchr(path, '/') + 1) : home_write(path, buf_str(&all), err);
  buf_free(&all);
  free(folder);
  return rc;
}

static int write_files(const json_t *addition, json_t *paths, struct err *err) {
  json_t *files = json_object_get(addition, "files"), *text;
  char *folder = xasprintf("files/services/%s", json_text(addition, "project"));
  const char *name;
  int rc = 0;
  json_object_foreach(files, name, text) if (rc == 0) rc = check_free(folder, name, json_flag(addition, "compose"), err);
  json_object_foreach(files, name, text) if (rc == 0) {
    char *path = xasprintf("%s/%s", folder, name);
    rc = append_to_file(path, json_as_text(text), err);
    json_array_append_new(paths, json_string(strchr(path, '/') + 1));
    free(path);
  }
  free(folder);
  return rc;
}

/* ---- what they mean ---- */

static int check_names(const json_t *addition, const json_t *before, struct err *err) {
  const char *id;
  json_t *spec;
  json_object_foreach(json_object_get(addition, "services"), id, spec) if (json_object_get(json_object_get(before, "services"), id)) {
    return err_set(err, ERR_CONFLICT, "the repository already contains %s: choose another name or project", id);
  }
  return 0;
}

/* The caller's rights were checked for the planned services. In the repository, a Compose file also sees [git] env, and lacks the variables that are
 * not committed. */
static int check_result(const json_t *addition, const json_t *before, const json_t *after, struct err *err) {
  json_t *planned = json_object_get(addition, "services"), *old = json_object_get(before, "services"), *now = json_object_get(after, "services"),
         *one;
  const char *id;
  json_object_foreach(old, id, one) if (!json_equal(one, json_object_get(now, id))) {
    return err_set(err, ERR_CONFLICT, "the new files would %s %s: choose another project%s", json_object_get(now, id) ? "change" : "hide", id,
                   json_object_get(now, id) ? "" : ", or add the line `x-orca: {}` to its Compose file");
  }
  json_object_foreach(now, id, one) if (!json_object_get(old, id) && !json_object_get(planned, id)) {
    return err_set(err, ERR_CONFLICT, "the new files would also add %s, which is not in the plan", id);
  }
  json_object_foreach(planned, id, one) {
    if (!json_object_get(now, id) || (json_flag(addition, "compose") && !json_equal(one, json_object_get(now, id))))
      return err_set(err, ERR_UNPROCESSABLE,
                     "%s would differ from the plan when deployed from the repository. Secrets are not committed, so secret variables need a "
                     "recognizable name (such as DB_PASSWORD) and no default, and [git] env must not set any of the file's variables",
                     id);
  }
  json_object_foreach(json_object_get(after, "secrets"), id, one) {
    if (!json_equal(one, json_object_get(json_object_get(before, "secrets"), id)) &&
        !json_equal(one, json_object_get(json_object_get(addition, "secrets"), id)))
      return err_set(err, ERR_UNPROCESSABLE, "each push would overwrite the secret %s with a default from the file or a value from [git] env", id);
  }
  return 0;
}

static int edit(const json_t *addition, json_t *paths, struct err *err) {
  json_t *before = read_checkout(addition, err), *after = NULL;
  if (!before)
    return err_context(err, "the repository already contains an error");
  int rc = check_names(addition, before, err) < 0 || write_files(addition, paths, err) < 0 || !(after = read_checkout(addition, err))
               ? -1
               : check_result(addition, before, after, err);
  json_decref(before);
  json_decref(after);
  return rc;
}

json_t *service_addition_push(const json_t *addition) {
  return infra_commit_push(addition, edit);
}
