#include "orca-apiserver/helpers/git/lfs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "orca-apiserver/helpers/git/branch.h"
#include "orca-apiserver/helpers/git/git.h"

#define TEXT_MAX ((size_t)1 << 20)
#define LIST_MAX ((size_t)64 << 20)
#define VERSION "version https://git-lfs.github.com/spec/v1"

bool lfs_pointer_read(const char *text, struct lfs_pointer *ret) {
  static const char oid_key[] = "\noid sha256:", size_key[] = "\nsize ";
  const char *oid = strstr(text, oid_key), *size = strstr(text, size_key);
  if (strncmp(text, VERSION, strlen(VERSION)) != 0 || !oid || !size)
    return false;
  oid += strlen(oid_key);
  size += strlen(size_key);
  size_t digits = strspn(size, "0123456789");
  if (strspn(oid, "0123456789abcdef") != 64 || !digits || digits > 18)
    return false;
  snprintf(ret->oid, sizeof ret->oid, "%.64s", oid);
  ret->size = strtoull(size, NULL, 10);
  return true;
}

/* git-lfs fetches what a commit points to. This one has just the files that the build needs. */
static int make_commit(const struct lfs_file *files, size_t count, char commit[GIT_COMMIT_MAX], struct err *err) {
  struct buf list = BUF_INIT(LIST_MAX), output = BUF_INIT(TEXT_MAX);
  char tree[GIT_COMMIT_MAX];
  for (size_t i = 0; i < count; i++)
    buf_printf(&list, "100644 blob %s\t%zu\n", files[i].blob, i);
  int rc = git_run_with_input((const char *const[]){"mktree", NULL}, buf_str(&list), false, &output, err);
  snprintf(tree, sizeof tree, "%.*s", (int)strcspn(buf_str(&output), "\n"), buf_str(&output));
  buf_free(&list);
  buf_free(&output);
  const char *const args[] = {"-c", "user.name=orca", "-c", "user.email=orca@localhost", "commit-tree", "-m", "LFS", tree, NULL};
  if (rc > 0 || (rc == 0 && git_line(args, commit, GIT_COMMIT_MAX) < 0))
    return err_set(err, ERR_INTERNAL, "git can't list the files for git-lfs");
  return rc;
}

static int explain(const char *output, struct err *err) {
  const char *cause = strstr(output, "batch re");
  if (strstr(output, "'lfs' is not a git command"))
    return err_set(err, ERR_UNSUPPORTED, "git-lfs is not installed on the master: apt-get install git-lfs");
  if (!cause && (cause = strstr(output, "\n[")))
    cause++;
  if (!cause)
    cause = output + strcspn(output, "\n") + (strchr(output, '\n') != NULL); /* the first line names the commit */
  /* Addresses of objects have tokens in their queries. */
  return err_set(err, ERR_UNAVAILABLE, "git-lfs failed: %.*s", (int)strcspn(cause, "?\n"), cause);
}

static int fetch(const char *repo, const char *commit, struct err *err) {
  struct buf output = BUF_INIT(TEXT_MAX);
  char *origin = xasprintf("remote.origin.url=%s", repo);
  const char *const args[] = {
      "-c",     origin, "-c", "lfs.ssh.automultiplex=false", "-c", "lfs.concurrenttransfers=4", "-c", "lfs.transfer.maxretries=2", "lfs", "fetch",
      "origin", commit, NULL};
  int rc = git_run(args, true, &output, err);
  if (rc > 0)
    rc = explain(buf_str(&output), err);
  free(origin);
  buf_free(&output);
  return rc;
}

/* Into the pointer's file, which so keeps its mode. git-lfs has checked the hash. */
static int copy_object(const struct lfs_file *file, struct err *err) {
  const char *oid = file->pointer.oid;
  char *object = xasprintf("repo.git/lfs/objects/%.2s/%.2s/%s", oid, oid + 2, oid), *path = xasprintf("files/%s", file->path);
  int from = open(object, O_RDONLY | O_CLOEXEC), to = open(path, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_CLOEXEC);
  uint64_t left = file->pointer.size;
  ssize_t n = 0;
  while (to >= 0 && from >= 0 && left && (n = sendfile(to, from, NULL, left)) > 0)
    left -= (uint64_t)n;
  int rc = to < 0 || n < 0 ? err_errno(err, errno, "%s", file->path)
           : left          ? err_set(err, ERR_NOT_FOUND, "git-lfs did not fetch %.200s", file->path)
                           : 0;
  if (from >= 0)
    close(from);
  if (to >= 0)
    close(to);
  free(object);
  free(path);
  return rc;
}

int lfs_write_files(const char *repo, const struct lfs_file *files, size_t count, struct err *err) {
  char commit[GIT_COMMIT_MAX];
  if (make_commit(files, count, commit, err) < 0 || fetch(repo, commit, err) < 0) {
    err_context(err, "%.150s%s in Git LFS", files[0].path, count > 1 ? " and other files are" : " is");
    return -1;
  }
  for (size_t i = 0; i < count; i++)
    if (copy_object(&files[i], err) < 0)
      return -1;
  return 0;
}
