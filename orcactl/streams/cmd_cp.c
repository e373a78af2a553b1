/* orcactl cp. Files travel as a tar stream, as Docker makes and takes it; the program tar packs and unpacks them here. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/file.h"
#include "orcactl/core/api.h"
#include "orcactl/streams/exec_client.h"
#include "orcactl/setup/run_program.h"

#define TAR_BLOCK 512
#define TAR_TYPE 156 /* place of the type in a header */

/* NAME:/PATH. false: it is a local path. */
static bool split(const char *text, char name[256], const char **path) {
  const char *colon = strstr(text, ":/");
  if (!colon || colon == text || (size_t)(colon - text) >= 256 || *text == '/' || *text == '.')
    return false;
  memcpy(name, text, (size_t)(colon - text));
  name[colon - text] = 0;
  *path = colon + 1;
  return true;
}

/* One stream of the API: its input is read from `in`, its output written to `out`; -1: none. Returns an exit code. */
static int stream(struct ctl *ctl, const char *name, const char *path, bool write, int in, int out, bool quiet) {
  struct exec_options options = {.stdin_open = in >= 0, .redirected = true, .in = in, .out = out, .quiet = quiet};
  struct buf url = BUF_INIT((size_t)16 << 10);
  struct err err;
  char base[512];
  int rc = api_service_path(name, "/files", write ? "write=true" : "write=false", base, &err);
  buf_add_str(&url, base);
  if (rc < 0)
    rc = ctl_fail(ctl, &err);
  else if (api_add_query(&url, "path", path) < 0 || api_add_query(&url, "container", ctl_value(ctl, "container")) < 0)
    rc = ctl_usage(ctl, "%s:%s is too long", name, path);
  else
    rc = exec_client_run(ctl, buf_str(&url), &options);
  buf_free(&url);
  return rc;
}

/* Returns whether the process succeeded. */
static bool wait_for(pid_t pid) {
  int status = 0;
  while (waitpid(pid, &status, 0) < 0)
    if (errno != EINTR)
      return false;
  return status == 0;
}

/* Connects tar to a stream of the API: its stdout with `write`, else its stdin. Returns an exit code. */
static int run_tar(struct ctl *ctl, const char *const *argv, const char *name, const char *path, bool write, const char *local) {
  posix_spawn_file_actions_t actions;
  struct err err;
  int ends[2];
  pid_t pid;
  if (pipe2(ends, O_CLOEXEC) < 0)
    return CTL_FAILED;
  int tars = ends[write], ours = ends[!write];
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, tars, write ? STDOUT_FILENO : STDIN_FILENO);
  int failed = posix_spawnp(&pid, "tar", &actions, NULL, (char *const *)(uintptr_t)argv, environ);
  posix_spawn_file_actions_destroy(&actions);
  if (failed)
    run_program_start_error("tar", failed, &err);
  close(tars);
  int rc = failed ? ctl_fail(ctl, &err) : stream(ctl, name, path, write, write ? ours : -1, write ? -1 : ours, false);
  close(ours);
  if (!failed && !wait_for(pid) && rc == CTL_OK)
    rc = ctl_error(ctl, ERR_IO, "%s: tar could not %s", local, write ? "read all of it" : "unpack it");
  return rc;
}

/* Removes trailing slashes; returns the last part. */
static const char *last_part(char *path) {
  size_t len = strlen(path);
  while (len > 1 && path[len - 1] == '/')
    path[--len] = 0;
  char *slash = strrchr(path, '/');
  return slash ? slash + 1 : path;
}

/* ---- out of a container ---- */

/* Everything is unpacked beside its destination first, so that an interrupted copy leaves no half of it there. */
static int take_over(struct ctl *ctl, const char *scratch, const char *part, const char *local) {
  char from[2 * PATH_MAX], to[2 * PATH_MAX];
  struct stat st;
  bool into = stat(local, &st) == 0 && S_ISDIR(st.st_mode);
  snprintf(from, sizeof from, "%s/%s", scratch, part);
  snprintf(to, sizeof to, "%s%s%s", local, into ? "/" : "", into ? part : "");
  struct err err;
  if (rename(from, to) == 0)
    return CTL_OK;
  err_errno(&err, errno, "%s", to);
  return ctl_fail(ctl, &err);
}

static int copy_out(struct ctl *ctl, const char *name, const char *path, const char *local) {
  char scratch[PATH_MAX], source[PATH_MAX], beside[PATH_MAX];
  struct err err;
  struct stat st;
  snprintf(source, sizeof source, "%s", path);
  snprintf(beside, sizeof beside, "%s", local);
  const char *part = last_part(source);
  bool into = stat(local, &st) == 0 && S_ISDIR(st.st_mode);
  if (!into)
    *(char *)(uintptr_t)last_part(beside) = 0;
  if (!*part || strcmp(part, ".") == 0 || strcmp(part, "..") == 0)
    return ctl_usage(ctl, "%s:%s: specify a file or directory below /", name, path);
  if (snprintf(scratch, sizeof scratch, "%s%s.orcactl-cp-XXXXXX", beside, into ? "/" : "") >= (int)sizeof scratch)
    return ctl_usage(ctl, "%s: the path is too long", local);
  if (!mkdtemp(scratch)) {
    err_errno(&err, errno, "%s", local);
    return ctl_fail(ctl, &err);
  }
  int rc = run_tar(ctl, (const char *[]){"tar", "-xf", "-", "--no-same-owner", "-C", scratch, NULL}, name, path, false, local);
  if (rc == CTL_OK)
    rc = take_over(ctl, scratch, part, local);
  file_remove_tree(scratch);
  return rc;
}

/* ---- into a container ---- */

/* Whether the path is a folder in the container: the first header of its archive says so. */
static bool is_folder(struct ctl *ctl, const char *name, const char *path) {
  int ends[2];
  uint8_t header[TAR_BLOCK] = {0};
  size_t have = 0;
  if (pipe2(ends, O_CLOEXEC) < 0)
    return false;
  pid_t pid = fork();
  if (pid == 0) {
    close(ends[0]);
    signal(SIGPIPE, SIG_DFL);
    _exit(stream(ctl, name, path, false, -1, ends[1], true));
  }
  close(ends[1]);
  for (ssize_t n; pid > 0 && have < sizeof header && (n = read(ends[0], header + have, sizeof header - have)) > 0;)
    have += (size_t)n;
  close(ends[0]);
  if (pid > 0)
    wait_for(pid);
  return have == sizeof header && header[TAR_TYPE] == '5';
}

/* For the right side of tar's --transform: its special characters are escaped. */
static void quote(const char *part, char *out, size_t size) {
  size_t at = 0;
  for (; *part && at + 3 < size; part++) {
    if (strchr("\\&|", *part))
      out[at++] = '\\';
    out[at++] = *part;
  }
  out[at] = 0;
}

static int copy_in(struct ctl *ctl, const char *local, const char *name, const char *path) {
  char source[PATH_MAX], folder[PATH_MAX], target[PATH_MAX], part[2 * NAME_MAX + 4], rule[2 * NAME_MAX + 40];
  struct stat st;
  struct err err;
  if (!realpath(local, source) || stat(source, &st) < 0) {
    err_errno(&err, errno, "%s", local);
    return ctl_fail(ctl, &err);
  }
  snprintf(target, sizeof target, "%s", path);
  bool slash = path[strlen(path) - 1] == '/', into = is_folder(ctl, name, path);
  if ((slash || strcmp(path, "/") == 0) && !into)
    return ctl_usage(ctl, "%s:%s: no such directory", name, path);
  const char *end = last_part(target);
  quote(into ? last_part(source) : end, part, sizeof part);
  if (into)
    snprintf(folder, sizeof folder, "%s", path);
  else
    snprintf(folder, sizeof folder, "%.*s", end - target > 1 ? (int)(end - target) : 1, target);
  char from_folder[PATH_MAX], item[NAME_MAX + 4] = ".";
  snprintf(from_folder, sizeof from_folder, "%s", source);
  if (!S_ISDIR(st.st_mode)) {
    const char *file = last_part(from_folder);
    snprintf(item, sizeof item, "%s", file);
    *(char *)(uintptr_t)file = 0;
  }
  snprintf(rule, sizeof rule, S_ISDIR(st.st_mode) ? "--transform=flags=r;s|^\\.|%s|" : "--transform=flags=r;s|^.*$|%s|", part);
  return run_tar(ctl, (const char *[]){"tar", "-cf", "-", rule, "-C", from_folder, "--", item, NULL}, name, folder, true, local);
}

int cmd_cp(struct ctl *ctl) {
  char from[256], to[256];
  const char *from_path, *to_path;
  bool out = split(ctl->argv[0], from, &from_path), in = split(ctl->argv[1], to, &to_path);
  if (out == in)
    return ctl_usage(ctl, "exactly one path must be in a container, written as NAME:/PATH");
  return out ? copy_out(ctl, from, from_path, ctl->argv[1]) : copy_in(ctl, ctl->argv[0], to, to_path);
}
