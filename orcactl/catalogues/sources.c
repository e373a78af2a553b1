/* The clones of catalogues. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/spec_units.h"
#include "common/subprocess.h"
#include "orcactl/catalogues/catalogue.h"
#include "orcactl/connect/context.h"

#define GIT_LIMIT_MS (10 * 60 * 1000)

static int clone_path(const char *name, char out[PATH_MAX], struct err *err) {
  char below[100];
  if (!spec_name_valid(name))
    return err_set(err, ERR_INVALID, "invalid source name %.100s: use 1 to 63 lowercase letters, digits and hyphens", name);
  snprintf(below, sizeof below, "templates/%.63s", name);
  return context_home_path(out, below, err);
}

static int run_git(const char *const *argv, struct buf *output, struct err *err) {
  struct subprocess git;
  if (subprocess_start(&git, &(struct subprocess_options){.argv = argv, .errors_too = true, .output_max = output->cap}, err) < 0)
    return err->sys_errno == ENOENT ? err_set(err, ERR_NOT_FOUND, "git is not installed: apt install git") : -1;
  int status = subprocess_wait(&git, GIT_LIMIT_MS, output);
  if (status < 0)
    return err_set(err, ERR_TIMEOUT, "git timed out after %d minutes", GIT_LIMIT_MS / 60000);
  return status ? err_set(err, ERR_UNAVAILABLE, "git: %.400s", buf_str(output)) : 0;
}

/* Appends the templates of a clone. */
static int list_templates(const char *path, const char *source, json_t *to, struct err *err) {
  AUTO_JSON json_t *templates = catalogue_list_directory(path, err);
  json_each(one, templates) {
    if (json_object_set_new(one, "name", json_sprintf("%s/%s", source, json_text(one, "name"))) == 0)
      json_array_append(to, one);
  }
  return templates ? 0 : -1;
}

/* The caller frees it. */
static char *url_of(const char *path, struct err *err) {
  struct buf output = BUF_INIT(4096);
  int rc = run_git((const char *const[]){"git", "-C", path, "config", "--local", "remote.origin.url", NULL}, &output, err);
  char *url = rc < 0 ? NULL : xstrndup(buf_str(&output), strcspn(buf_str(&output), "\n"));
  buf_free(&output);
  return url;
}

/* Without a login that the address may have. */
static json_t *shown_url(const char *url) {
  const char *host = strstr(url, "://"), *at = host ? memchr(host + 3, '@', strcspn(host + 3, "/")) : NULL;
  return at && strncmp(url, "http", 4) == 0 ? json_sprintf("%.*s%s", (int)(host + 3 - url), url, at + 1) : json_string(url);
}

static json_t *describe_source(const char *path, const char *name, struct err *err) {
  json_t *templates = json_array(), *source = NULL;
  char *url = list_templates(path, name, templates, err) < 0 ? NULL : url_of(path, err);
  if (url)
    source = json_pack("{s:s, s:o?, s:i}", "name", name, "url", shown_url(url), "templates", (int)json_array_size(templates));
  json_decref(templates);
  free(url);
  return source;
}

/* A new clone takes the place of the old one only when it is complete and has templates. */
static json_t *fetch(const char *url, const char *name, const char *path, struct err *err) {
  struct buf output = BUF_INIT((size_t)1 << 16);
  char *fresh = xasprintf("%s.new", path), *parent = path_join(path, "..");
  const char *const argv[] = {"git", "-c", "protocol.ext.allow=never", "clone", "--quiet", "--depth", "1", "--no-tags", "--", url, fresh, NULL};
  file_remove_tree(fresh); /* of an attempt that was interrupted */
  json_t *source = file_mkdir_p(parent, 0700, err) < 0 || run_git(argv, &output, err) < 0 ? NULL : describe_source(fresh, name, err);
  if (source && renameat2(AT_FDCWD, fresh, AT_FDCWD, path, access(path, F_OK) == 0 ? RENAME_EXCHANGE : 0) < 0) {
    err_errno(err, errno, "%s", path);
    json_decref(source);
    source = NULL;
  }
  file_remove_tree(fresh);
  free(parent);
  free(fresh);
  buf_free(&output);
  return source;
}

/* https://HOST/Dokploy/templates.git is called dokploy, and https://HOST/coollabsio/coolify coolify. */
static void name_of_url(const char *url, char out[64]) {
  char *path = path_join(".", url);
  for (char *start; (start = strrchr(path, '/'));) {
    if (strncmp(start + 1, "templates", 9) != 0)
      break;
    *start = 0;
  }
  const char *last = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
  last = strrchr(last, ':') ? strrchr(last, ':') + 1 : last;
  snprintf(out, 64, "%.*s", (int)strcspn(last, "."), last);
  for (char *c = out; *c; c++)
    *c = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c == '_' ? '-' : *c;
  free(path);
}

json_t *catalogue_add(const char *url, const char *name, struct err *err) {
  char path[PATH_MAX], own[64];
  name_of_url(url, own);
  name = name ? name : own;
  if (clone_path(name, path, err) < 0)
    return NULL;
  if (access(path, F_OK) != 0)
    return fetch(url, name, path, err);
  err_set(err, ERR_CONFLICT, "source %s already exists: refresh it with `orcactl template source update`, or choose another name with --name", name);
  return NULL;
}

static int existing_path(const char *name, char out[PATH_MAX], struct err *err) {
  if (clone_path(name, out, err) < 0)
    return -1;
  return access(out, F_OK) == 0 ? 0 : err_set(err, ERR_NOT_FOUND, "source %s does not exist: see `orcactl template source list`", name);
}

json_t *catalogue_update(const char *name, struct err *err) {
  char path[PATH_MAX], *url = existing_path(name, path, err) < 0 ? NULL : url_of(path, err);
  json_t *source = url ? fetch(url, name, path, err) : NULL;
  free(url);
  return source;
}

int catalogue_remove(const char *name, struct err *err) {
  char path[PATH_MAX];
  if (existing_path(name, path, err) < 0)
    return -1;
  return file_remove_tree(path) < 0 ? err_errno(err, errno, "%s", path) : 0;
}

/* each: appends to the array. */
static json_t *of_all_sources(int (*each)(const char *path, const char *name, json_t *to, struct err *err), struct err *err) {
  char path[PATH_MAX], **names = NULL;
  struct folder_source folder;
  size_t count = 0;
  json_t *all = json_array();
  if (context_home_path(path, "templates", NULL) < 0 || folder_source_open(&folder, path, false, NULL) < 0)
    return all;
  int rc = folder.source.list(&folder.source, ".", &names, &count, err);
  for (size_t i = 0; rc == 0 && i < count; i++)
    if (clone_path(names[i], path, NULL) == 0 && each(path, names[i], all, err) < 0)
      rc = err_context(err, "source %s", names[i]);
  free_strings(names, count);
  folder_source_close(&folder);
  if (rc < 0)
    json_decref(all);
  return rc < 0 ? NULL : all;
}

static int add_source(const char *path, const char *name, json_t *to, struct err *err) {
  return json_array_append_new(to, describe_source(path, name, err));
}

json_t *catalogue_sources(struct err *err) {
  return of_all_sources(add_source, err);
}

json_t *catalogue_templates(struct err *err) {
  return of_all_sources(list_templates, err);
}

/* ---- one template ---- */

int catalogue_read(const char *name, struct template_use *use, struct err *err) {
  char path[PATH_MAX];
  AUTO_FREE char *source = xstrndup(name, strcspn(name, "/"));
  if (existing_path(source, path, err) < 0)
    return -1;
  return catalogue_read_directory(path, strchr(name, '/') + 1, use, err);
}
