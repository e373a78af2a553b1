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

#include "common/alloc.h"
#include "common/application/application.h"
#include "common/buf.h"
#include "common/cleanup.h"
#include "common/context/builder.h"
#include "common/context/context_filter.h"
#include "common/context/context_plan.h"
#include "common/context/private_files.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/file_tree.h"

#define LIST_MAX ((size_t)256 << 20)      /* names of all files */
#define CONTENT_MAX (UINT64_C(256) << 20) /* a master takes no larger archive */

/* Appends the names of all files and folders that belong to the context, each with a NUL behind it. */
static int list_files(const struct context_source *source, const struct context_filter *filter, struct buf *names, struct err *err) {
  AUTO(private_files_free) struct private_files private = {0};
  const char *folder = source->folder;
  if (source->omits_private && private_files_read(&private, folder, err) < 0)
    return -1;

  FTS *tree = file_tree_open(folder, err);
  if (!tree)
    return -1;
  size_t len = strlen(folder), skip = len + (!len || folder[len - 1] != '/');
  int rc = 0;
  for (FTSENT *e; rc == 0 && (e = fts_read(tree));) {
    const char *path = e->fts_pathlen >= skip ? e->fts_path + skip : "";
    if (e->fts_info == FTS_DP || !*path)
      continue;
    if (!context_filter_takes(filter, path, e->fts_info == FTS_D) || (private_files_contain(&private, path) && !context_filter_needs(filter, path))) {
      fts_set(tree, e, FTS_SKIP);
      continue;
    }
    if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS)
      rc = err_errno(err, e->fts_errno, "%s", e->fts_path);
    else if (S_ISREG(e->fts_statp->st_mode) || S_ISDIR(e->fts_statp->st_mode) || S_ISLNK(e->fts_statp->st_mode))
      buf_add(names, path, strlen(path) + 1);
  }
  fts_close(tree);
  return rc == 0 && buf_failed(names) ? err_set(err, ERR_TOO_LARGE, "%s has too many files: exclude some in .dockerignore", folder) : rc;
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
    err_errno(err, errno, "the file list");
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

static int make_folder(struct build_files *files, struct err *err) {
  char path[PATH_MAX];
  const char *parent = getenv("TMPDIR");
  snprintf(path, sizeof path, "%.3900s/orca-plan-XXXXXX", parent && *parent ? parent : "/tmp");
  if (mkdtemp(path) && realpath(path, files->plan))
    return 0;
  *files->plan = '\0';
  return err_errno(err, errno, "%s", path);
}

static int write_added(const struct build_files *files, const char *suffix, const struct buf *text, const char *more, struct err *err) {
  char *path = xasprintf("%s/" CONTEXT_ADDED_DOCKERFILE "%s", files->plan, suffix);
  int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
  int rc =
      fd < 0 || file_write_all(fd, text->data, text->len) < 0 || file_write_all(fd, more, strlen(more)) < 0 ? err_errno(err, errno, "%s", path) : 0;
  if (fd >= 0)
    close(fd);
  free(path);
  return rc;
}

/* With an ignore file of its own, which keeps both out of the image. */
static int add_dockerfile(const struct context_filter *filter, struct build_files *files, struct err *err) {
  if (make_folder(files, err) < 0 || write_added(files, "", &filter->dockerfile, "", err) < 0)
    return -1;
  return write_added(files, IGNORE_FILE, &filter->rules, "\n" CONTEXT_ADDED_DOCKERFILE "\n" CONTEXT_ADDED_DOCKERFILE IGNORE_FILE "\n", err);
}

static int read_filter(struct context_filter *filter, const struct context_source *source, struct err *err) {
  if (context_filter_read(filter, source, err) < 0)
    return -1;
  if (filter->has_dockerfile || strcmp(context_dockerfile_name(source->dockerfile, source->text), "Dockerfile") == 0)
    return 0;
  return err_set(err, ERR_NOT_FOUND, "%.200s was not found %s the build context: check `dockerfile` in [service.build]", source->dockerfile,
                 filter->adds_dockerfile ? "outside" : "in");
}

bool context_is_generated(const struct context_source *source) {
  if (!builder_may_generate(source->builder))
    return false;

  /* Packing reports what cannot be read. */
  AUTO(context_filter_free) struct context_filter filter = {0};
  AUTO(folder_source_close) struct folder_source folder = {.fd = -1};
  struct err err;
  if (read_filter(&filter, source, &err) < 0 || filter.has_dockerfile || folder_source_open(&folder, source->folder, true, &err) < 0)
    return false;

  return application_is_supported(&folder.source, builder_is(source->builder, BUILDER_GENERATED));
}

/* A nixpacks.toml asks for nixpacks, where that is installed. */
static bool may_use_nixpacks(const struct context_source *source) {
  AUTO_FREE char *settings = xasprintf("%s/" APPLICATION_NIXPACKS_FILE, source->folder);
  return !builder_is(source->builder, BUILDER_GENERATED) && (!context_is_generated(source) || access(settings, F_OK) == 0);
}

static int make_plan(const struct context_source *source, struct context_filter *filter, struct build_files *files, struct err *err) {
  if (make_folder(files, err) < 0)
    return -1;
  int rc = context_plan_write(source->folder, buf_str(&filter->rules), may_use_nixpacks(source), files->plan, err);
  if (rc) {
    remove_plan(files);
    return rc < 0 ? -1 : 0;
  }
  context_filter_free(filter);
  return context_filter_read(filter, &(struct context_source){.folder = files->plan}, err);
}

int context_pack(const struct context_source *source, int out, struct build_files *ret, struct err *err) {
  const char *folder = source->folder;
  struct context_filter filter;
  struct buf names = BUF_INIT(LIST_MAX);
  *ret->plan = '\0';
  int rc = read_filter(&filter, source, err);
  if (rc == 0 && !filter.has_dockerfile)
    rc = make_plan(source, &filter, ret, err);
  else if (rc == 0 && filter.adds_dockerfile)
    rc = add_dockerfile(&filter, ret, err);
  if (rc == 0)
    rc = list_files(source, &filter, &names, err);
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
  return status == 0 ? 0 : err_set(err, ERR_IO, "tar could not read all files in the build context");
}

/* ---- the digest ---- */

static void add_part(struct crypto_sha256 *hash, const void *data, uint64_t len) {
  crypto_sha256_add(hash, &len, sizeof len);
  crypto_sha256_add(hash, len ? data : "", len);
}

/* total: bytes of content so far. */
static int add_content(struct crypto_sha256 *hash, const char *path, uint64_t *total, struct err *err) {
  uint8_t piece[1 << 16];
  struct crypto_sha256 content;
  ssize_t n = -1;
  int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  crypto_sha256_start(&content);
  while (fd >= 0 && (n = read(fd, piece, sizeof piece)) > 0 && (*total += (uint64_t)n) <= CONTENT_MAX)
    crypto_sha256_add(&content, piece, (size_t)n);
  int rc = n < 0   ? err_errno(err, errno, "%s", path)
           : n > 0 ? err_set(err, ERR_TOO_LARGE, "the build context exceeds 256 MiB at %.200s: exclude files in .dockerignore", path)
                   : 0;
  if (fd >= 0)
    close(fd);
  crypto_sha256_end(&content, piece);
  add_part(hash, piece, 32);
  return rc;
}

static int add_file(struct crypto_sha256 *hash, const char *folder, const char *name, uint64_t *total, struct err *err) {
  char *path = xasprintf("%s/%s", folder, name), link[PATH_MAX];
  struct stat st = {0};
  ssize_t len = 0;
  int rc = lstat(path, &st) < 0 || (S_ISLNK(st.st_mode) && (len = readlink(path, link, sizeof link)) < 0) ? err_errno(err, errno, "%s", path) : 0;
  uint32_t mode = st.st_mode;
  add_part(hash, name, strlen(name));
  add_part(hash, &mode, sizeof mode);
  if (rc == 0 && S_ISREG(mode))
    rc = add_content(hash, path, total, err);
  else if (rc == 0)
    add_part(hash, link, (uint64_t)len);
  free(path);
  return rc;
}

static int by_name(const void *a, const void *b) {
  return strcmp(*(const char *const *)a, *(const char *const *)b);
}

int context_digest(const struct context_source *source, char out[65], struct err *err) {
  struct context_filter filter;
  struct buf names = BUF_INIT(LIST_MAX);
  struct crypto_sha256 hash;
  const char **sorted = NULL, *dockerfile = context_dockerfile_name(source->dockerfile, source->text);
  size_t count = 0, size = 0;
  uint64_t total = 0;
  uint8_t digest[32];
  int rc = read_filter(&filter, source, err) < 0 ? -1 : list_files(source, &filter, &names, err);
  for (size_t at = 0; rc == 0 && at < names.len; at += strlen((const char *)names.data + at) + 1)
    ARRAY_PUSH(sorted, count, size) = (const char *)names.data + at;
  if (count)
    qsort(sorted, count, sizeof *sorted, by_name);
  crypto_sha256_start(&hash);
  add_part(&hash, dockerfile, strlen(dockerfile));
  add_part(&hash, filter.dockerfile.data, filter.dockerfile.len);
  add_part(&hash, filter.rules.data, filter.rules.len);
  for (size_t i = 0; rc == 0 && i < count; i++)
    rc = add_file(&hash, source->folder, sorted[i], &total, err);
  crypto_sha256_end(&hash, digest);
  crypto_hex(digest, sizeof digest, out);
  free(sorted);
  buf_free(&names);
  context_filter_free(&filter);
  return rc;
}
