#include "orca-apiserver/helpers/git/branch.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/file.h"
#include "common/file_source.h"
#include "common/json.h"
#include "orca-apiserver/helpers/git/git.h"

#define TEXT_MAX ((size_t)64 << 10)
#define REF_MAX 512
#define REF "refs/orca/branch"

/* ---- files in the home ---- */

void home_remove(const char *path) {
  file_remove_tree(path);
}

/* ---- git ---- */

int git_line(const char *const *args, char *out, size_t size) {
  struct buf text = BUF_INIT(TEXT_MAX);
  struct err err;
  int rc = git_run(args, false, &text, &err);
  snprintf(out, size, "%.*s", (int)strcspn(buf_str(&text), "\n"), buf_str(&text));
  pb_make_utf8(out);
  buf_free(&text);
  return rc == 0 ? 0 : -1;
}

int git_explain(const char *repo, const char *branch, struct buf *output, struct err *err) {
  static const struct {
    const char *printed, *cause;
  } known[] = {
      {"couldn't find remote ref", "branch not found"},
      {"could not read Username",
       "authentication is required: use the repository's SSH address, and add the key from `orcactl git key` as a deploy key"},
      {"Authentication failed",
       "authentication is required: use the repository's SSH address, and add the key from `orcactl git key` as a deploy key"},
      {"Host key verification failed", "the SSH host key has changed: run `orcactl git key --forget-host` to accept the new key"},
      {"HOST IDENTIFICATION HAS CHANGED", "the SSH host key has changed: run `orcactl git key --forget-host` to accept the new key"},
      {"Permission denied", "the SSH key was rejected: add the key from `orcactl git key` to the repository as a deploy key (use -p PROJECT if the "
                            "project has its own key)"},
      {"not found", "the repository does not exist or is private: run `orcactl git key` to get a deploy key"},
      {"Could not resolve host", "the master cannot resolve the hostname"},
  };
  const char *text = buf_str(output), *last = text;
  for (size_t i = 0; i < sizeof known / sizeof *known; i++)
    if (strcasestr(text, known[i].printed))
      return err_set(err, ERR_UNAVAILABLE, "%.200s%s%.100s: %s", repo, *branch ? ", branch " : "", branch, known[i].cause);
  for (const char *line = text; line && *line; line = strchr(line, '\n') ? strchr(line, '\n') + 1 : NULL)
    last = strncmp(line, "fatal: ", 7) == 0 ? line + 7 : last;
  return err_set(err, ERR_UNAVAILABLE, "%.200s: %.*s", repo, (int)strcspn(last, "\n"), last);
}

static void ref_of(const json_t *request, char out[REF_MAX]) {
  const char *branch = json_text(request, "branch");
  snprintf(out, REF_MAX, "%s%s", strncmp(branch, "refs/", 5) == 0 ? "" : "refs/heads/", branch); /* a pull request has a ref of its own */
}

int git_fetch(const char *repo, const char *refs, unsigned commits, struct buf *output, struct err *err) {
  char depth[32] = "--no-depth";
  const char *const init[] = {"init", "--quiet", "--bare", "--template=", NULL};
  const char *const args[] = {"fetch", "--quiet", "--no-tags", "--no-recurse-submodules", "--no-write-fetch-head", depth, "--", repo, refs, NULL};
  if (commits)
    snprintf(depth, sizeof depth, "--depth=%u", commits);
  int rc = git_run(init, true, output, err);
  return rc == 0 ? git_run(args, true, output, err) : rc;
}

static int fetch(const json_t *request, unsigned commits, struct err *err) {
  char ref[REF_MAX], refs[REF_MAX + 32];
  struct buf output = BUF_INIT(TEXT_MAX);
  ref_of(request, ref);
  snprintf(refs, sizeof refs, "+%.511s:" REF, *json_text(request, "commit") ? json_text(request, "commit") : ref);
  int rc = git_fetch(json_text(request, "repo"), refs, commits, &output, err);
  if (rc > 0)
    rc = git_explain(json_text(request, "repo"), json_text(request, "branch"), &output, err);
  buf_free(&output);
  return rc;
}

void home_add_known_hosts(json_t *answer) {
  char text[8192];
  ssize_t len = file_read_start("known_hosts", text, sizeof text);
  if (len > 0)
    json_object_set_new(answer, "known_hosts", json_stringn(text, (size_t)len));
}

static int write_keys(const json_t *request, struct err *err) {
  return home_write("key", json_text(request, "key"), err) < 0 ? -1 : home_write("known_hosts", json_text(request, "known_hosts"), err);
}

int branch_is_at(const json_t *request, const char *commit, json_t *answer, struct err *err) {
  char ref[REF_MAX], line[GIT_COMMIT_MAX + REF_MAX + 2];
  if (!*commit)
    return 0;
  if (write_keys(request, err) < 0)
    return -1;
  struct buf output = BUF_INIT(TEXT_MAX);
  ref_of(request, ref);
  snprintf(line, sizeof line, "%.*s\t%s\n", GIT_COMMIT_MAX - 1, commit, ref);
  const char *const args[] = {"ls-remote", "--", json_text(request, "repo"), ref, NULL};
  int rc = git_run(args, true, &output, err);
  unlink("key");
  if (rc > 0)
    rc = git_explain(json_text(request, "repo"), json_text(request, "branch"), &output, err);
  else if (rc == 0)
    rc = strstr(buf_str(&output), line) != NULL;
  buf_free(&output);
  if (rc)
    home_add_known_hosts(answer);
  if (rc > 0)
    json_object_set_new(answer, "commit", json_string(commit));
  return rc;
}

int branch_find_default(const json_t *request, char out[256], struct err *err) {
  if (write_keys(request, err) < 0)
    return -1;
  struct buf output = BUF_INIT(TEXT_MAX);
  const char *const args[] = {"ls-remote", "--symref", "--", json_text(request, "repo"), "HEAD", NULL};
  int rc = git_run(args, true, &output, err);
  unlink("key");
  const char *line = strstr(buf_str(&output), "ref: refs/heads/");
  if (rc > 0)
    rc = git_explain(json_text(request, "repo"), "", &output, err);
  else if (rc == 0 && (!line || sscanf(line, "ref: refs/heads/%255s", out) != 1))
    snprintf(out, 256, "main");
  buf_free(&output);
  return rc;
}

int branch_fetch(const json_t *request, unsigned commits, json_t *answer, char commit[GIT_COMMIT_MAX], struct err *err) {
  const char *const parse[] = {"rev-parse", "--verify", REF "^{commit}", NULL};
  if (write_keys(request, err) < 0)
    return -1;
  int rc = fetch(request, commits, err);
  unlink("key");
  home_add_known_hosts(answer);
  if (rc < 0)
    return -1;
  if (git_line(parse, commit, GIT_COMMIT_MAX) < 0)
    return err_set(err, ERR_INTERNAL, "the branch has no commits");
  json_object_set_new(answer, "commit", json_string(commit));
  return 0;
}

void commit_add_subject(const char *commit, json_t *answer) {
  const char *const show[] = {"show", "--no-patch", "--format=%s", commit, NULL};
  char subject[200];
  if (git_line(show, subject, sizeof subject) == 0)
    json_object_set_new(answer, "subject", json_string(subject));
}

/* ---- files of a commit ---- */

/* Before the files are written: compressed, they may be much smaller. */
static int check_size(const char *commit, uint64_t *bytes, struct err *err) {
  struct buf list = BUF_INIT((size_t)8 << 20);
  const char *const args[] = {"ls-tree", "-r", "-l", "--full-tree", commit, NULL};
  int rc = git_run(args, false, &list, err);
  for (const char *line = buf_str(&list); rc == 0 && line && *line; line = strchr(line, '\n') ? strchr(line, '\n') + 1 : NULL) {
    unsigned long long size; /* "100644 blob SHA    SIZE\tPATH"; of a submodule "-" */
    if (sscanf(line, "%*s %*s %*s %llu", &size) == 1)
      *bytes += size;
  }
  buf_free(&list);
  if (rc > 0 || *bytes > GIT_FILES_MAX)
    return err_set(err, ERR_TOO_LARGE, "the repository exceeds %zu MiB or has too many files", GIT_FILES_MAX >> 20);
  return rc;
}

int commit_write_into(const char *commit, const char *folder, bool links, uint64_t *bytes, struct err *err) {
  struct buf output = BUF_INIT(TEXT_MAX);
  const char *const read[] = {"read-tree", commit, NULL};
  const char *const write[] = {
      "-c", links ? "core.symlinks=true" : "core.symlinks=false", "-C", folder, "--work-tree=.", "checkout-index", "--all", "--force", NULL};
  int rc = check_size(commit, bytes, err);
  if (rc == 0)
    rc = git_run(read, true, &output, err);
  if (rc == 0)
    rc = git_run(write, true, &output, err);
  if (rc > 0)
    rc = err_set(err, ERR_IO, "failed to check out the files: %.300s", buf_str(&output));
  buf_free(&output);
  return rc;
}

/* The checkout has them as plain files, so that no reader follows one. */
static int declare_links(const char *commit, const char *folder, struct err *err) {
  struct buf list = BUF_INIT((size_t)8 << 20), links = BUF_INIT((size_t)8 << 20);
  const char *const args[] = {"ls-tree", "-r", "-z", "--full-tree", commit, NULL};
  int rc = git_run(args, false, &list, err);
  const char *text = buf_str(&list);
  for (size_t at = 0; rc == 0 && at < list.len; at += strlen(text + at) + 1) {
    const char *tab = strchr(text + at, '\t'); /* "120000 blob SHA\tPATH" */
    if (tab && strncmp(text + at, "120000 ", 7) == 0)
      buf_add(&links, tab + 1, strlen(tab));
  }
  if (rc > 0)
    rc = err_set(err, ERR_IO, "failed to list the files in the commit");
  if (rc == 0)
    rc = folder_source_declare_checkout(folder, buf_str(&links), links.len, err);
  buf_free(&list);
  buf_free(&links);
  return rc;
}

int commit_write_files(const char *commit, struct err *err) {
  uint64_t bytes = 0;
  home_remove("files");
  if (mkdir("files", 0700) < 0)
    return err_errno(err, errno, "files");
  return commit_write_into(commit, "files", false, &bytes, err) < 0 ? -1 : declare_links(commit, "files", err);
}
