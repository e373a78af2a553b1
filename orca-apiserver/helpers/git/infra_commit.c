#include "orca-apiserver/helpers/git/infra_commit.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/helpers/git/branch.h"
#include "orca-apiserver/helpers/git/git.h"

#define SECONDS_MAX 60
#define TEXT_MAX ((size_t)1 << 20)

static int run(const char *const *args, const char *what, struct err *err) {
  struct buf output = BUF_INIT(TEXT_MAX);
  int rc = git_run(args, true, &output, err);
  if (rc > 0 && (strstr(buf_str(&output), "fetch first") || strstr(buf_str(&output), "non-fast-forward")))
    rc = err_set(err, ERR_CONFLICT, "the branch was updated concurrently: try again");
  else if (rc > 0 && (strcasestr(buf_str(&output), "denied") || strcasestr(buf_str(&output), "read only") || strcasestr(buf_str(&output), "403")))
    rc = err_set(err, ERR_DENIED, "the git host rejected the push: grant write access to the key from `orcactl git key`");
  else if (rc > 0)
    rc = err_set(err, ERR_UNAVAILABLE, "%s: %.300s", what, buf_str(&output));
  buf_free(&output);
  return rc;
}

static int commit(const json_t *change, const char *parent, const json_t *paths, char hash[GIT_COMMIT_MAX], struct err *err) {
  char author[200], tree[GIT_COMMIT_MAX];
  snprintf(author, sizeof author, "user.name=%.150s", json_text(change, "author"));
  json_each(path, paths) { /* .gitignore often names .env */
    const char *const add[] = {"--work-tree=files", "add", "--force", "--", json_as_text(path), NULL};
    if (run(add, "the change", err) < 0)
      return -1;
  }
  const char *const write[] = {"write-tree", NULL};
  if (git_line(write, tree, sizeof tree) < 0)
    return err_set(err, ERR_INTERNAL, "git failed to create a tree");
  const char *const make[] = {"-c", author, "-c", "user.email=orca@localhost", "commit-tree", "-p", parent, "-m", json_text(change, "message"),
                              tree, NULL};
  return git_line(make, hash, GIT_COMMIT_MAX) < 0 ? err_set(err, ERR_INTERNAL, "git failed to create a commit") : 0;
}

static int push(const json_t *change, infra_edit_fn *edit, json_t *paths, json_t *answer, struct err *err) {
  char parent[GIT_COMMIT_MAX], hash[GIT_COMMIT_MAX], refs[400];
  if (git_open(json_text(change, "home"), SECONDS_MAX, err) < 0 || branch_fetch(change, 1, answer, parent, err) < 0 ||
      commit_write_files(parent, err) < 0)
    return -1;

  AUTO_JSON json_t *task = allocated(json_copy(PB_BORROW(change)));
  json_object_set_new(task, "parent", json_string(parent));
  if (edit(task, paths, err) < 0)
    return -1;
  if (commit(change, parent, paths, hash, err) < 0)
    return -1;

  snprintf(refs, sizeof refs, "%s:refs/heads/%.250s", hash, json_text(change, "branch"));
  const char *const args[] = {"push", "--quiet", "--", json_text(change, "repo"), refs, NULL};
  int rc = home_write("key", json_text(change, "key"), err) < 0 ? -1 : run(args, "the push", err);
  home_remove("key");
  json_object_set_new(answer, "commit", json_string(hash));
  return rc;
}

json_t *infra_commit_push(const json_t *task, infra_edit_fn *edit) {
  struct err err = {0};
  json_t *answer = json_object(), *paths = allocated(json_array());
  if (answer && push(task, edit, paths, answer, &err) < 0) {
    pb_make_utf8(err.msg);
    json_object_set_new(answer, "error", json_string(err.msg));
    json_object_set_new(answer, "conflict", json_boolean(err.code == ERR_CONFLICT));
  }
  json_decref(paths);
  home_remove("files");
  return answer;
}
