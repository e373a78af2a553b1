#include "common/context/context.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/context/context_filter.h"
#include "common/context/context_plan.h"
#include "common/file.h"
#include "common/file_tree.h"

#define LIST_MAX ((size_t)256 << 20) /* names of all files */

/* Appends the names of all files and folders that belong to the context, each with a NUL behind it. */
static int list_files(const char *folder, const struct context_filter *filter, struct buf *names, struct err *err) {
  FTS *tree = file_tree_open(folder, err);
  if (!tree)
    return -1;
  size_t len = strlen(folder), skip = len + (!len || folder[len - 1] != '/');
  int rc = 0;
  for (FTSENT *e; rc == 0 && (e = fts_read(tree));) {
    const char *path = e->fts_pathlen >= skip ? e->fts_path + skip : "";
    if (e->fts_info == FTS_DP || !*path)
      continue;
    if (!context_filter_takes(filter, path, e->fts_info == FTS_D)) {
      fts_set(tree, e, FTS_SKIP);
      continue;
    }
    if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS)
      rc = err_errno(err, e->fts_errno, "%s", e->fts_path);
    else if (S_ISREG(e->fts_statp->st_mode) || S_ISDIR(e->fts_statp->st_mode) || S_ISLNK(e->fts_statp->st_mode))
      buf_add(names, path, strlen(path) + 1);
  }
  fts_close(tree);
  return rc == 0 && buf_failed(names) ? err_set(err, ERR_TOO_LARGE, "%s has too many files: is there a .dockerignore?", folder) : rc;
}

/* tar reads the names from its stdin. The plan's files follow, if there is one. */
static int start_tar(const char *folder, const struct buf *names, const char *plan, int out, pid_t *pid, struct err *err) {
  char where[PATH_MAX + 16];
  snprintf(where, sizeof where, "--directory=%s", folder);
  const char *const argv[] = {"tar",
                              "--create",
                              "--file=-",
                              "--owner=0",
                              "--group=0",
                              "--numeric-owner",
                              where,
                              "--null",
                              "--verbatim-files-from",
                              "--no-recursion",
                              "--files-from=-",
                              *plan ? "--recursion" : NULL,
                              "--directory",
                              plan,
                              ".",
                              NULL};
  int list = memfd_create("context", MFD_CLOEXEC);
  if (list < 0 || file_write_all(list, names->data, names->len) < 0 || lseek(list, 0, SEEK_SET) < 0) {
    err_errno(err, errno, "the list of files");
    if (list >= 0)
      close(list);
    return -1;
  }
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
  posix_spawn_file_actions_adddup2(&actions, list, STDIN_FILENO);
  int rc = posix_spawnp(pid, "tar", &actions, NULL, (char *const *)(uintptr_t)argv, environ);
  posix_spawn_file_actions_destroy(&actions);
  close(list);
  return rc ? err_errno(err, rc, "tar") : 0;
}

static int wait_for(pid_t pid) {
  int status = 0;
  while (waitpid(pid, &status, 0) < 0)
    if (errno != EINTR)
      return -1;
  return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void remove_plan(struct build_files *files) {
  if (*files->plan)
    file_remove_tree(files->plan);
  *files->plan = '\0';
}

static int make_plan(const char *folder, const char *dockerfile, struct context_filter *filter, struct build_files *files, struct err *err) {
  char path[PATH_MAX];
  const char *parent = getenv("TMPDIR");
  if (strcmp(dockerfile, "Dockerfile") != 0)
    return err_set(err, ERR_NOT_FOUND, "there is no %.200s in the build's context: [service.build] dockerfile names it", dockerfile);
  snprintf(path, sizeof path, "%.3900s/orca-plan-XXXXXX", parent && *parent ? parent : "/tmp");
  if (!mkdtemp(path) || !realpath(path, files->plan)) {
    *files->plan = '\0';
    return err_errno(err, errno, "%s", path);
  }
  int rc = context_plan_write(folder, buf_str(&filter->rules), files->plan, err);
  if (rc) {
    remove_plan(files);
    return rc < 0 ? -1 : 0;
  }
  context_filter_free(filter);
  return context_filter_read(filter, files->plan, dockerfile, err);
}

int context_pack(const char *folder, const char *dockerfile, int out, struct build_files *ret, struct err *err) {
  struct context_filter filter;
  struct buf names = BUF_INIT(LIST_MAX);
  *ret->plan = '\0';
  while (strncmp(dockerfile, "./", 2) == 0)
    dockerfile += 2;
  int rc = context_filter_read(&filter, folder, dockerfile, err);
  if (rc == 0 && !filter.has_dockerfile)
    rc = make_plan(folder, dockerfile, &filter, ret, err);
  if (rc == 0)
    rc = list_files(folder, &filter, &names, err);
  if (rc == 0)
    rc = start_tar(folder, &names, ret->plan, out, &ret->pid, err);
  if (rc < 0)
    remove_plan(ret);
  context_filter_free(&filter);
  buf_free(&names);
  return rc;
}

int context_packed(struct build_files *files, struct err *err) {
  int status = wait_for(files->pid);
  remove_plan(files);
  return status == 0 ? 0 : err_set(err, ERR_IO, "tar could not read all files of the context");
}
