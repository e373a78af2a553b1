#include "orca-apiserver/helpers/git/checkout.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/context/context_filter.h"
#include "common/file.h"
#include "common/json.h"
#include "orca-apiserver/helpers/git/branch.h"
#include "orca-apiserver/helpers/git/git.h"
#include "orca-apiserver/helpers/git/lfs.h"
#include "orca-apiserver/helpers/git/submodule.h"

#define LIST_MAX ((size_t)8 << 20)
#define TEXT_MAX ((size_t)1 << 20)
#define POINTER_MAX 1024
#define REPOSITORIES_MAX 64u /* a submodule may name its own parent */
#define GITLINK 0160000u

struct repository {
  char *path; /* below "files"; "" for the build's own */
  char *address;
  char commit[GIT_COMMIT_MAX];
  const char *key; /* borrowed; "": none */
};

struct checkout {
  const json_t *request;
  struct repository list[REPOSITORIES_MAX]; /* fetched one after the other, each into "repo.git" */
  size_t count;
  uint64_t bytes;
  char real[PATH_MAX];
  const char *context; /* in `real`; NULL while it is not written yet */
  struct context_filter filter;
};

struct entry { /* of the index */
  unsigned mode;
  char object[65];
  const char *name; /* in its repository */
  char path[PATH_MAX];
};

const char *checkout_resolve(const char *path, char real[PATH_MAX]) {
  char top[PATH_MAX], *full = xasprintf("files/%s", path);
  bool ok = realpath("files", top) && realpath(full, real) && context_path_is_within(real, top);
  free(full);
  return ok ? real + strlen(top) + (real[strlen(top)] == '/') : NULL;
}

/* A hostile commit may have a link and a folder with one name. */
static int check_no_links(const char *path, struct err *err) {
  char real[PATH_MAX];
  const char *found = checkout_resolve(path, real);
  return found && strcmp(found, path) == 0 ? 0 : err_set(err, ERR_UNPROCESSABLE, "the path %.200s contains a symbolic link", path);
}

/* ---- what the build needs ---- */

struct context_source checkout_source(const json_t *request, const char *folder) {
  return (struct context_source){.folder = folder,
                                 .dockerfile = json_text(request, "dockerfile"),
                                 .text = json_text(request, "dockerfile_inline"),
                                 .top = "files",
                                 .builder = json_text(request, "builder")};
}

/* After each repository, since the context or its ignore file may be in a submodule. */
static int read_filter(struct checkout *c, struct err *err) {
  context_filter_free(&c->filter);
  c->context = checkout_resolve(json_text(c->request, "context"), c->real);
  const struct context_source source = checkout_source(c->request, c->real);
  return c->context ? context_filter_read(&c->filter, &source, err) : 0;
}

static bool is_needed(const struct checkout *c, const char *path, bool is_folder) {
  char named[PATH_MAX];
  if (!c->context) {
    snprintf(named, sizeof named, "%s", json_text(c->request, "context"));
    context_path_clean(named);
    return context_path_is_within(named, path);
  }
  snprintf(named, sizeof named, "%.2000s/%.2000s", c->context, json_text(c->request, "dockerfile"));
  context_path_clean(named);
  if (context_path_is_within(c->context, path) || (c->filter.adds_dockerfile && context_path_is_within(named, path)))
    return true;
  if (!context_path_is_within(path, c->context))
    return false;
  const char *inner = path + strlen(c->context) + (*c->context != 0);
  snprintf(named, sizeof named, "%s", json_text(c->request, "dockerfile"));
  context_path_clean(named);
  return context_path_is_within(named, inner) || context_filter_takes(&c->filter, inner, is_folder);
}

/* ---- the index ---- */

static int list_index(const struct repository *r, const char *pathspec, struct buf *to, struct err *err) {
  char *folder = xasprintf("files/%s", r->path);
  int rc = git_run((const char *const[]){"-C", folder, "--work-tree=.", "ls-files", "--stage", "-z", "--", pathspec, NULL}, false, to, err);
  free(folder);
  return rc > 0 || buf_failed(to) ? err_set(err, ERR_TOO_LARGE, "failed to list the repository's files: there may be too many") : rc;
}

/* Records are "MODE OBJECT STAGE\tNAME\0". Returns false after the last. */
static bool next_entry(const struct repository *r, struct buf *list, size_t *at, struct entry *ret) {
  while (*at < list->len) {
    const char *record = buf_str(list) + *at, *tab = strchr(record, '\t');
    char *end;
    *at += strlen(record) + 1;
    ret->mode = (unsigned)strtoul(record, &end, 8);
    if (!tab || sscanf(end, " %64[0-9a-f]", ret->object) != 1)
      continue;
    ret->name = tab + 1;
    snprintf(ret->path, sizeof ret->path, "%s%s%s", r->path, *r->path ? "/" : "", ret->name);
    return true;
  }
  return false;
}

/* ---- Git LFS ---- */

static bool read_pointer(const char *path, struct lfs_pointer *ret) {
  char text[POINTER_MAX + 1], *full = xasprintf("files/%s", path);
  ssize_t len = file_read_start(full, text, sizeof text);
  free(full);
  return len > 0 && len < POINTER_MAX && lfs_pointer_read(text, ret);
}

static int write_large_files(struct checkout *c, const struct repository *r, struct err *err) {
  struct buf list = BUF_INIT(LIST_MAX);
  struct lfs_file *files = NULL;
  size_t count = 0, capacity = 0, at = 0;
  int rc = list_index(r, ":(attr:filter=lfs)", &list, err);
  for (struct entry e; rc == 0 && next_entry(r, &list, &at, &e);) {
    struct lfs_file file;
    if (!S_ISREG(e.mode) || !is_needed(c, e.path, false) || (rc = check_no_links(e.path, err)) < 0 || !read_pointer(e.path, &file.pointer))
      continue;
    file.path = xstrdup(e.path);
    memcpy(file.blob, e.object, sizeof file.blob);
    ARRAY_PUSH(files, count, capacity) = file;
    c->bytes += file.pointer.size;
    if (c->bytes > GIT_FILES_MAX)
      rc = err_set(err, ERR_TOO_LARGE, "with %.200s from Git LFS, the build context exceeds %zu MiB: exclude some files with .dockerignore", e.path,
                   GIT_FILES_MAX >> 20);
  }
  if (rc == 0 && count)
    rc = lfs_write_files(r->address, files, count, err);
  for (size_t i = 0; i < count; i++)
    free(files[i].path);
  free(files);
  buf_free(&list);
  return rc;
}

/* ---- submodules ---- */

static int add_submodule(struct checkout *c, const struct repository *parent, const struct entry *e, struct buf *config, struct err *err) {
  const char *url = submodule_setting(buf_str(config), config->len, e->name, "url");
  const char *update = submodule_setting(buf_str(config), config->len, e->name, "update");
  struct submodule_source source;
  if (update && strcmp(update, "none") == 0)
    return 0;
  if (!url)
    return err_set(err, ERR_UNPROCESSABLE, ".gitmodules has no url for it: add one, or exclude the submodule with .dockerignore");
  if (c->count == REPOSITORIES_MAX)
    return err_set(err, ERR_TOO_LARGE, "a build can have at most %u submodules", REPOSITORIES_MAX - 1);
  if (submodule_source(c->request, parent->address, url, &source, err) < 0)
    return -1;
  struct repository *r = &c->list[c->count++];
  *r = (struct repository){.path = xstrdup(e->path),
                           .address = xstrdup(source.address),
                           .key = source.with_key ? json_text(json_object_get(c->request, "submodules"), "key") : ""};
  snprintf(r->commit, sizeof r->commit, "%s", e->object);
  return 0;
}

static int add_submodules(struct checkout *c, const struct repository *r, struct err *err) {
  struct buf list = BUF_INIT(LIST_MAX), config = BUF_INIT(TEXT_MAX);
  const char *const read[] = {"config", "--no-includes", "-z", "--blob", ":.gitmodules", "--list", NULL};
  size_t at = 0;
  int rc = list_index(r, ".", &list, err);
  for (struct entry e; rc == 0 && next_entry(r, &list, &at, &e);) {
    if (e.mode != GITLINK || !is_needed(c, e.path, true))
      continue;
    if (!config.len && git_run(read, false, &config, err) < 0) /* without the file, no submodule has a url */
      rc = -1;
    else if ((rc = add_submodule(c, r, &e, &config, err)) < 0)
      err_context(err, "submodule %.150s", e.path);
  }
  buf_free(&config);
  buf_free(&list);
  return rc;
}

/* Some servers give only the newest commits of branches and tags by their ids. */
static int fetch_submodule(const struct repository *r, struct err *err) {
  struct buf output = BUF_INIT(TEXT_MAX);
  char commit[GIT_COMMIT_MAX + 16], found[GIT_COMMIT_MAX];
  int rc = git_fetch(r->address, r->commit, 1, &output, err);
  if (rc > 0 && (strstr(buf_str(&output), "unadvertised object") || strstr(buf_str(&output), "not our ref"))) {
    buf_reset(&output);
    rc = git_fetch(r->address, "+refs/heads/*:refs/orca/heads/*", 0, &output, err);
  }
  snprintf(commit, sizeof commit, "%s^{commit}", r->commit);
  if (rc > 0 && !*r->key && (strstr(buf_str(&output), "could not read Username") || strstr(buf_str(&output), "not found")))
    rc = err_set(err, ERR_DENIED,
                 "%.200s is not public: a private submodule requires an SSH address on the same host as [service.build] repo, and the key from "
                 "`orcactl git key -p PROJECT`",
                 r->address);
  else if (rc > 0)
    rc = git_explain(r->address, "", &output, err);
  else if (rc == 0 && git_line((const char *const[]){"rev-parse", "--verify", commit, NULL}, found, sizeof found) < 0)
    rc = err_set(err, ERR_NOT_FOUND, "%.200s has no commit %.10s: push the commit first", r->address, r->commit);
  buf_free(&output);
  return rc;
}

/* ---- all repositories ---- */

static int write_repository(struct checkout *c, const struct repository *r, struct err *err) {
  if (home_write("key", r->key, err) < 0 || (*r->path && (check_no_links(r->path, err) < 0 || fetch_submodule(r, err) < 0)))
    return -1;
  char *folder = xasprintf("files/%s", r->path);
  int rc = commit_write_into(r->commit, folder, true, &c->bytes, err);
  free(folder);
  return rc < 0 || read_filter(c, err) < 0 ? -1 : write_large_files(c, r, err);
}

int checkout_write(const json_t *request, const char *commit, struct err *err) {
  struct checkout *c = xcalloc(1, sizeof *c);
  c->request = request;
  c->list[c->count++] = (struct repository){.path = xstrdup(""), .address = xstrdup(json_text(request, "repo")), .key = json_text(request, "key")};
  snprintf(c->list[0].commit, sizeof c->list[0].commit, "%s", commit);
  int rc = mkdir("files", 0700) < 0 ? err_errno(err, errno, "files") : 0;
  for (size_t i = 0; rc == 0 && i < c->count; i++) {
    const struct repository *r = &c->list[i];
    rc = write_repository(c, r, err);
    if (rc == 0)
      rc = add_submodules(c, r, err);
    else if (*r->path)
      err_context(err, "submodule %.150s", r->path);
    unlink("key");
    home_remove("repo.git"); /* the home is in memory */
  }
  for (size_t i = 0; i < c->count; i++) {
    free(c->list[i].path);
    free(c->list[i].address);
  }
  context_filter_free(&c->filter);
  free(c);
  return rc;
}
