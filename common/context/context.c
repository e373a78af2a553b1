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
#include "common/context/ignore.h"
#include "common/file.h"
#include "common/file_tree.h"

#define IGNORE_MAX ((size_t)1 << 20)
#define LIST_MAX ((size_t)256 << 20) /* names of all files */

static int read_ignore(const char *folder, struct ignore *ignore, struct err *err) {
  char path[PATH_MAX];
  struct buf text = BUF_INIT(IGNORE_MAX);
  snprintf(path, sizeof path, "%.3900s/" IGNORE_FILE, folder);
  int rc = file_read(path, FILE_NO_LINK, &text, err) < 0 && err->sys_errno != ENOENT ? -1 : 0;
  if (rc == 0)
    ignore_read(ignore, buf_str(&text), text.len);
  buf_free(&text);
  return rc;
}

/* Appends the names of all files and folders that belong to the context, each with a NUL behind it. */
static int list_files(const char *folder, const char *dockerfile, const struct ignore *ignore, struct buf *names, struct err *err) {
  FTS *tree = file_tree_open(folder, err);
  if (!tree)
    return -1;
  size_t skip = strlen(folder) + 1;
  int rc = 0;
  for (FTSENT *e; rc == 0 && (e = fts_read(tree));) {
    const char *path = e->fts_pathlen >= skip ? e->fts_path + skip : "";
    if (e->fts_info == FTS_DP || !*path)
      continue;
    bool needed = strcmp(path, dockerfile) == 0 || strcmp(path, IGNORE_FILE) == 0;
    if (!needed && ignore_matches(ignore, path)) {
      size_t n = strlen(path); /* the Dockerfile may lie below */
      if (e->fts_info == FTS_D && !ignore->has_keeps && !(strncmp(dockerfile, path, n) == 0 && dockerfile[n] == '/'))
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

/* tar reads the names from its stdin. */
static int start_tar(const char *folder, const struct buf *names, int out, pid_t *pid, struct err *err) {
  char where[PATH_MAX + 16];
  snprintf(where, sizeof where, "--directory=%s", folder);
  const char *const argv[] = {
      "tar",       "--create",  "--file=-",        where, "--null", "--verbatim-files-from", "--no-recursion", "--files-from=-",
      "--owner=0", "--group=0", "--numeric-owner", NULL};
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

/* nixpacks copies the files to the folder `plan`, beside a Dockerfile of its own. Its output goes to stderr: stdout may be an answer. */
static int make_dockerfile(const char *folder, const char *dockerfile, struct build_files *files, struct err *err) {
  const char *const argv[] = {"nixpacks", "build", folder, "--out", files->plan, NULL};
  char made[PATH_MAX + 32], wanted[2 * PATH_MAX];
  const char *parent = getenv("TMPDIR");
  snprintf(files->plan, sizeof files->plan, "%.3900s/orca-plan-XXXXXX", parent && *parent ? parent : "/tmp");
  if (!mkdtemp(files->plan)) {
    err_errno(err, errno, "%s", files->plan);
    *files->plan = '\0';
    return -1;
  }
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
  int rc = posix_spawnp(&files->pid, argv[0], &actions, NULL, (char *const *)(uintptr_t)argv, environ);
  posix_spawn_file_actions_destroy(&actions);
  if (rc)
    return err_set(err, ERR_NOT_FOUND, "there is no %.200s in the build's context, and no program nixpacks that could make one", dockerfile);
  snprintf(made, sizeof made, "%s/.nixpacks/Dockerfile", files->plan);
  snprintf(wanted, sizeof wanted, "%s/%s", files->plan, dockerfile);
  if (wait_for(files->pid) != 0 || rename(made, wanted) < 0)
    return err_set(err, ERR_NOT_FOUND, "there is no %.200s in the build's context, and nixpacks does not know how to build it", dockerfile);
  return 0;
}

bool context_needs_plan(const char *folder, const char *dockerfile) {
  char path[2 * PATH_MAX];
  snprintf(path, sizeof path, "%s/%s", folder, dockerfile);
  return access(path, R_OK) < 0;
}

int context_pack(const char *folder, const char *dockerfile, int out, struct build_files *ret, struct err *err) {
  struct ignore ignore = {0};
  struct buf names = BUF_INIT(LIST_MAX);
  *ret->plan = '\0';
  while (strncmp(dockerfile, "./", 2) == 0)
    dockerfile += 2;
  int rc = context_needs_plan(folder, dockerfile) ? make_dockerfile(folder, dockerfile, ret, err) : 0;
  if (*ret->plan)
    folder = ret->plan;
  if (rc == 0)
    rc = read_ignore(folder, &ignore, err);
  if (rc == 0)
    rc = list_files(folder, dockerfile, &ignore, &names, err);
  if (rc == 0)
    rc = start_tar(folder, &names, out, &ret->pid, err);
  if (rc < 0)
    remove_plan(ret);
  ignore_free(&ignore);
  buf_free(&names);
  return rc;
}

int context_packed(struct build_files *files, struct err *err) {
  int status = wait_for(files->pid);
  remove_plan(files);
  return status == 0 ? 0 : err_set(err, ERR_IO, "tar could not read all files of the context");
}
