#include "common/context/private_files.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/subprocess.h"

#define GITIGNORE_MAX ((size_t)1 << 20)
#define LISTING_MAX ((size_t)64 << 20)
#define GIT_MS 60000
#define ALWAYS "**/.env\n**/.env.local\n**/.env.*.local\n**/.git\nnode_modules\n.venv\n**/__pycache__\n"

/* Returns 1 after reading the paths, 0 if Git is missing or does not track this directory, or -1. */
static int ask_git(struct private_files *files, const char *directory, struct err *err) {
  const char *const argv[] = {
      "git", "-C", directory, "-c", "core.fsmonitor=false", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory", NULL};
  struct subprocess git;
  struct err cause;
  if (subprocess_start(&git, &(struct subprocess_options){.argv = argv, .output_max = LISTING_MAX}, &cause) < 0)
    return cause.sys_errno == ENOENT ? 0 : err_set(err, cause.code, "%s", cause.msg);

  AUTO_BUF struct buf listing = BUF_INIT(LISTING_MAX);
  int status = subprocess_wait(&git, GIT_MS, &listing);
  if (status < 0 || buf_failed(&listing))
    return err_set(err, ERR_IO, "git failed to list the ignored files of %.200s: check the repository with `git status`", directory);
  if (status != 0 || strcmp(buf_str(&listing), "./") == 0)
    return 0;

  files->ignored = allocated(json_object());
  for (const char *path = buf_str(&listing), *end = path + listing.len; path < end; path += strlen(path) + 1) {
    size_t len = strlen(path);
    json_object_setn_new_nocheck(files->ignored, path, len - (len && path[len - 1] == '/'), json_true());
  }
  return 1;
}

/* In .gitignore, unlike .dockerignore, a pattern without an inner slash matches at any depth. */
static int read_gitignore(struct private_files *files, const char *directory, struct err *err) {
  AUTO_FREE char *path = xasprintf("%s/.gitignore", directory);
  AUTO_BUF struct buf text = BUF_INIT(GITIGNORE_MAX);
  AUTO_BUF struct buf rules = BUF_INIT(4 * GITIGNORE_MAX);
  if (file_read(path, 0, &text, err) < 0)
    return err->sys_errno == ENOENT ? 0 : -1;

  for (const char *line = buf_str(&text); *(line += strspn(line, "\r\n")); line += strcspn(line, "\r\n")) {
    const char *pattern = line + (*line == '!');
    size_t len = strcspn(pattern, "\r\n");
    while (len && pattern[len - 1] == ' ')
      len--;
    if (len && *line != '#')
      buf_printf(&rules, "%s%s%.*s\n", *line == '!' ? "!" : "", memchr(pattern, '/', len - 1) ? "" : "**/", (int)len, pattern);
  }

  ignore_read(&files->gitignore, buf_str(&rules), rules.len);
  return 0;
}

/* `orcactl setup` creates ./infra, which has the configuration of all projects. */
const char *private_files_rules(const char *directory) {
  AUTO_FREE char *cluster = xasprintf("%s/infra/cluster.toml", directory);
  return access(cluster, F_OK) == 0 ? ALWAYS "infra\n" : ALWAYS;
}

int private_files_read(struct private_files *ret, const char *directory, struct err *err) {
  const char *always = private_files_rules(directory);
  *ret = (struct private_files){0};
  ignore_read(&ret->always, always, strlen(always));

  int tracked = ask_git(ret, directory, err);
  if (tracked < 0)
    return -1;
  return tracked ? 0 : read_gitignore(ret, directory, err);
}

void private_files_free(struct private_files *files) {
  ignore_free(&files->always);
  ignore_free(&files->gitignore);
  json_decref(TAKE(files->ignored));
}

bool private_files_contain(const struct private_files *files, const char *path) {
  return ignore_matches(&files->always, path) || ignore_matches(&files->gitignore, path) || json_object_get(files->ignored, path);
}
