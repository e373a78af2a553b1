/* orcactl wasm run: tries a module on this machine, by the program orca-wasm. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/spec_units.h"
#include "common/subprocess.h"
#include "orcactl/core/ctl.h"

#define ENV_MAX 138
#define WORDS_MAX 18

/* The environment of the module's process: only what was asked for, not the caller's own, which may hold secrets. */
struct env {
  char *list[ENV_MAX + 1];
  size_t count;
};

static int add_env(struct env *env, const char *name, const char *value, struct err *err) {
  if (env->count == ENV_MAX)
    return err_set(err, ERR_INVALID, "too many environment variables (the limit is %d)", ENV_MAX - 10);
  env->list[env->count++] = xasprintf("%s%s%s", name, *name ? "=" : "", value);
  return 0;
}

/* stdin is a file or a pipe, not a terminal or /dev/null. */
static bool has_body(void) {
  struct stat st;
  return fstat(STDIN_FILENO, &st) == 0 && (S_ISREG(st.st_mode) || S_ISFIFO(st.st_mode));
}

static int make_env(const struct ctl *ctl, struct env *env, struct err *err) {
  const char *path = ctl->argc > 1 ? ctl->argv[1] : "/", *query = strchr(path, '?'), *value;
  static const char *const connection[] = {"GATEWAY_INTERFACE=CGI/1.1",
                                           "SERVER_PROTOCOL=HTTP/1.1",
                                           "SERVER_NAME=localhost",
                                           "SERVER_PORT=80",
                                           "HTTP_HOST=localhost",
                                           "REMOTE_ADDR=127.0.0.1",
                                           NULL};
  char only_path[4096];
  snprintf(only_path, sizeof only_path, "%.*s", query ? (int)(query - path) : (int)strlen(path), path);
  for (size_t i = 0; (value = ctl_value_at(ctl, "env", i)); i++)
    if (!strchr(value, '='))
      return err_set(err, ERR_INVALID, "--env %s: expected NAME=VALUE", value);
    else if (add_env(env, "", value, err) < 0)
      return -1;
  if (ctl_value(ctl, "port"))
    return 0;
  for (const char *const *one = connection; *one; one++)
    if (add_env(env, "", *one, err) < 0)
      return -1;
  return add_env(env, "REQUEST_METHOD", has_body() ? "POST" : "GET", err) < 0 || add_env(env, "PATH_INFO", only_path, err) < 0 ||
                 add_env(env, "REQUEST_URI", path, err) < 0
             ? -1
             : add_env(env, "QUERY_STRING", query ? query + 1 : "", err);
}

/* Makes the user's folder for compiled modules. False: there is none, and each run compiles. */
static bool make_cache(char out[PATH_MAX]) {
  const char *base = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
  bool named = base && *base == '/';
  struct stat st;
  if (!named && (!home || *home != '/'))
    return false;
  int len = snprintf(out, PATH_MAX, "%.4000s%s", named ? base : home, named ? "" : "/.cache");
  if (mkdir(out, 0700) < 0 && errno != EEXIST)
    return false;
  snprintf(out + len, PATH_MAX - (size_t)len, "/orca-wasm");
  /* It holds machine code: nobody else may have written it. */
  return (mkdir(out, 0700) == 0 || errno == EEXIST) && lstat(out, &st) == 0 && S_ISDIR(st.st_mode) && st.st_uid == geteuid() && !(st.st_mode & 022);
}

static void warn_of_size(const char *module) {
  struct stat st;
  if (stat(module, &st) == 0 && (size_t)st.st_size > SPEC_WASM_MODULE_MAX)
    fprintf(stderr, "warning: `orcactl deploy` would reject this module: it is " SPEC_WASM_TOO_LARGE "\n");
}

int cmd_wasm_run(struct ctl *ctl) {
  const char *port = ctl_value(ctl, "port"), *memory = ctl_value(ctl, "memory"), *timeout = ctl_value(ctl, "timeout"), *fuel = ctl_value(ctl, "fuel");
  char program[PATH_MAX], cache[PATH_MAX], memory_text[24], timeout_text[24];
  const char *words[WORDS_MAX] = {program, port ? "serve" : "call"};
  struct env env = {0};
  struct err err;
  uint64_t number;
  size_t n = 2;
  if (port) {
    words[n++] = "--address";
    words[n++] = "127.0.0.1";
    words[n++] = "--port";
    words[n++] = port;
  }
  if (memory) {
    if (spec_parse_size(memory, &number, &err) < 0)
      return ctl_usage(ctl, "--memory: %s", err.msg);
    snprintf(memory_text, sizeof memory_text, "%" PRIu64, number);
    words[n++] = "--memory";
    words[n++] = memory_text;
  }
  if (timeout) {
    if (spec_parse_duration(timeout, &number, &err) < 0)
      return ctl_usage(ctl, "--timeout: %s", err.msg);
    snprintf(timeout_text, sizeof timeout_text, "%" PRIu64, number);
    words[n++] = "--timeout-ms";
    words[n++] = timeout_text;
  }
  if (fuel) {
    words[n++] = "--fuel";
    words[n++] = fuel;
  }
  if (make_cache(cache)) {
    words[n++] = "--cache";
    words[n++] = cache;
  }
  words[n] = ctl->argv[0];
  warn_of_size(ctl->argv[0]);
  if (make_env(ctl, &env, &err) < 0 || subprocess_beside("orca-wasm", program, &err) < 0)
    return ctl_fail(ctl, &err);
  if (access(program, X_OK) < 0) /* packages have it beside the daemons */
    snprintf(program, sizeof program, "%s", "/usr/libexec/orca/orca-wasm");
  if (port)
    fprintf(stderr, "Listening on http://127.0.0.1:%s/ (press Ctrl-C to stop)\n", port);
  execve(program, (char *const *)(uintptr_t)words, env.list);
  return ctl_error(ctl, ERR_NOT_FOUND, "failed to start %s: install the orca-wasm package", program);
}
