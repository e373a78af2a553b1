#include "orca-apiserver/helpers/git/branch.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/file.h"
#include "common/json.h"
#include "orca-apiserver/helpers/git/git.h"

#define FILES_BYTES_MAX ((uint64_t)256 << 20)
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

/* The cause that a person can act on, from what git or ssh printed. */
static int explain_fetch(const json_t *request, struct buf *output, struct err *err) {
  static const struct {
    const char *printed, *cause;
  } known[] = {
      {"couldn't find remote ref", "it has no such branch"},
      {"could not read Username", "it asks for a password: use its SSH address, and add the key of `orcactl git key` there as a deploy key"},
      {"Authentication failed", "it asks for a password: use its SSH address, and add the key of `orcactl git key` there as a deploy key"},
      {"Host key verification failed", "the host's SSH key has changed: `orcactl git key --forget-host` accepts the new one"},
      {"HOST IDENTIFICATION HAS CHANGED", "the host's SSH key has changed: `orcactl git key --forget-host` accepts the new one"},
      {"Permission denied", "it refuses the key: add that of `orcactl git key` there as a deploy key"},
      {"not found", "there is no such repository, or it is private: `orcactl git key` has a key for it"},
      {"Could not resolve host", "the master can't resolve the host's name"},
  };
  const char *text = buf_str(output), *last = text;
  for (size_t i = 0; i < sizeof known / sizeof *known; i++)
    if (strcasestr(text, known[i].printed))
      return err_set(err, ERR_UNAVAILABLE, "%.200s, branch %.100s: %s", json_text(request, "repo"), json_text(request, "branch"), known[i].cause);
  for (const char *line = text; line && *line; line = strchr(line, '\n') ? strchr(line, '\n') + 1 : NULL)
    last = strncmp(line, "fatal: ", 7) == 0 ? line + 7 : last;
  return err_set(err, ERR_UNAVAILABLE, "%.200s: %.*s", json_text(request, "repo"), (int)strcspn(last, "\n"), last);
}

static void ref_of(const json_t *request, char out[REF_MAX]) {
  const char *branch = json_text(request, "branch");
  snprintf(out, REF_MAX, "%s%s", strncmp(branch, "refs/", 5) == 0 ? "" : "refs/heads/", branch); /* a pull request has a ref of its own */
}

static int fetch(const json_t *request, unsigned commits, struct err *err) {
  char ref[REF_MAX], refs[REF_MAX + 32], depth[32];
  struct buf output = BUF_INIT(TEXT_MAX);
  const char *const init[] = {"init", "--quiet", "--bare", "--template=", NULL};
  ref_of(request, ref);
  snprintf(refs, sizeof refs, "+%s:" REF, ref);
  snprintf(depth, sizeof depth, "--depth=%u", commits);
  const char *const args[] = {
      "fetch", "--quiet", "--no-tags", "--no-recurse-submodules", "--no-write-fetch-head", depth, "--", json_text(request, "repo"), refs, NULL};
  int rc = git_run(init, true, &output, err);
  if (rc == 0)
    rc = git_run(args, true, &output, err);
  if (rc > 0)
    rc = explain_fetch(request, &output, err);
  buf_free(&output);
  return rc;
}

static void add_known_hosts(json_t *answer) {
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
    rc = explain_fetch(request, &output, err);
  else if (rc == 0)
    rc = strstr(buf_str(&output), line) != NULL;
  buf_free(&output);
  if (rc)
    add_known_hosts(answer);
  if (rc > 0)
    json_object_set_new(answer, "commit", json_string(commit));
  return rc;
}

int branch_fetch(const json_t *request, unsigned commits, json_t *answer, char commit[GIT_COMMIT_MAX], struct err *err) {
  const char *const parse[] = {"rev-parse", "--verify", REF "^{commit}", NULL};
  if (write_keys(request, err) < 0)
    return -1;
  int rc = fetch(request, commits, err);
  unlink("key");
  add_known_hosts(answer);
  if (rc < 0)
    return -1;
  if (git_line(parse, commit, GIT_COMMIT_MAX) < 0)
    return err_set(err, ERR_INTERNAL, "the branch has no commit");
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
static int check_size(const char *commit, struct err *err) {
  struct buf list = BUF_INIT((size_t)8 << 20);
  const char *const args[] = {"ls-tree", "-r", "-l", "--full-tree", commit, NULL};
  uint64_t sum = 0;
  int rc = git_run(args, false, &list, err);
  for (const char *line = buf_str(&list); rc == 0 && line && *line; line = strchr(line, '\n') ? strchr(line, '\n') + 1 : NULL) {
    unsigned long long size; /* "100644 blob SHA    SIZE\tPATH"; of a submodule "-" */
    if (sscanf(line, "%*s %*s %*s %llu", &size) == 1)
      sum += size;
  }
  buf_free(&list);
  if (rc > 0 || sum > FILES_BYTES_MAX)
    return err_set(err, ERR_TOO_LARGE, "the repository has more than %llu MiB of files, or too many", (unsigned long long)(FILES_BYTES_MAX >> 20));
  return rc;
}

int commit_write_files(const char *commit, bool links, struct err *err) {
  struct buf output = BUF_INIT(TEXT_MAX);
  const char *const read[] = {"read-tree", commit, NULL}, *const write[] = {"-c",
                                                                            links ? "core.symlinks=true" : "core.symlinks=false",
                                                                            "--work-tree=files",
                                                                            "checkout-index",
                                                                            "--all",
                                                                            "--force",
                                                                            NULL};
  int rc = check_size(commit, err);
  home_remove("files");
  if (rc == 0 && mkdir("files", 0700) < 0)
    rc = err_errno(err, errno, "files");
  if (rc == 0)
    rc = git_run(read, true, &output, err);
  if (rc == 0)
    rc = git_run(write, true, &output, err);
  if (rc > 0)
    rc = err_set(err, ERR_IO, "the files can't be written: %.300s", buf_str(&output));
  buf_free(&output);
  return rc;
}
