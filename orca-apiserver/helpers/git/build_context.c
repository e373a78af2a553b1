#include "orca-apiserver/helpers/git/build_context.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include "common/bus/pb.h"
#include "common/context/context.h"
#include "common/context/context_filter.h"
#include "common/helper/helper.h"
#include "common/json.h"
#include "orca-apiserver/helpers/git/branch.h"
#include "orca-apiserver/helpers/git/checkout.h"
#include "orca-apiserver/helpers/git/commit_pack.h"
#include "orca-apiserver/helpers/git/git.h"
#include "orca-apiserver/helpers/git/links.h"
#include "orca-apiserver/helpers/git/watched_files.h"

#define SECONDS_MAX 100 /* the apiserver waits for 120 */
#define TREE_MAX ((size_t)8 << 20)

static int pack(const json_t *request, struct err *err) {
  const char *context = json_text(request, "context");
  char folder[PATH_MAX];
  const struct context_source source = checkout_source(request, folder);
  struct context_filter filter;
  struct build_files files;
  if (!checkout_resolve(context, folder))
    return err_set(err, ERR_NOT_FOUND, "the repository has no directory %.200s: check [service.build] context", context);
  int rc = context_filter_read(&filter, &source, err);
  if (rc == 0 && !filter.has_dockerfile)
    rc = links_check("files", err);
  context_filter_free(&filter);
  return rc == 0 && context_pack(&source, HELPER_FIRST_FILE, &files, err) == 0 ? context_packed(&files, err) : -1;
}

/* Adds "watched" to the answer. Returns 1 when it is that of the request. */
static int compare_watched(const json_t *request, const char *commit, json_t *answer, struct err *err) {
  char digest[WATCHED_DIGEST_MAX];
  struct buf tree = BUF_INIT(TREE_MAX);
  if (!json_array_size(json_object_get(request, "watch")))
    return 0;
  int rc = git_run((const char *const[]){"ls-tree", "-r", "-z", "--full-tree", commit, NULL}, false, &tree, err);
  if (rc > 0 || buf_failed(&tree)) {
    rc = err_set(err, ERR_TOO_LARGE, "failed to list the repository's files: there may be too many");
  } else if (rc == 0) {
    watched_files_digest(request, buf_str(&tree), tree.len, digest);
    json_object_set_new(answer, "watched", json_string(digest));
    rc = strcmp(digest, json_text(request, "watched")) == 0;
  }
  buf_free(&tree);
  return rc;
}

static int read_context(const json_t *request, json_t *answer, struct err *err) {
  char commit[GIT_COMMIT_MAX];
  bool only_head = json_flag(request, "only_head");
  if (!only_head && fcntl(HELPER_FIRST_FILE, F_SETFD, FD_CLOEXEC) < 0) /* of the programs that are started, only tar gets it */
    return err_set(err, ERR_INTERNAL, "orca-git received no file for the build context: restart orca-apiserver");
  if (git_open(json_text(request, "home"), SECONDS_MAX, err) < 0)
    return -1;
  int unchanged = branch_is_at(request, json_text(request, "last"), answer, err);
  if (unchanged)
    return unchanged < 0 ? -1 : 0;
  if (only_head)
    return branch_fetch(request, 1, answer, commit, err);

  int restored = commit_pack_restore(request, HELPER_FIRST_FILE, answer, commit, err);
  if (restored < 0 || (!restored && branch_fetch(request, 1, answer, commit, err) < 0))
    return -1;
  if (strcmp(commit, json_text(request, "last")) == 0)
    return 0;
  commit_add_subject(commit, answer);
  unchanged = compare_watched(request, commit, answer, err);
  if (unchanged)
    return unchanged < 0 ? -1 : json_object_set_new(answer, "skipped", json_true());
  umask(022); /* images get the checkout's modes, and the unit's mask would leave them to root; nobody else reaches the home */
  int rc = checkout_write(request, commit, err);
  home_add_known_hosts(answer);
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
