#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/http/http.h"
#include "orcactl/core/api.h"
#include "orcactl/streams/exec_client.h"
#include "orcactl/terminal/terminal.h"

#define PATH_MAX_BYTES ((size_t)30 << 10)
#define EXIT_NOT_EXECUTABLE 126
#define EXIT_NOT_FOUND 127

static void add_query(struct buf *path, const char *key, const char *value) {
  size_t size = 3 * strlen(value) + 1;
  char *escaped = xmalloc(size);
  buf_printf(path, "%c%s=", memchr(path->data, '?', path->len) ? '&' : '?', key);
  if (escaped && http_escape(value, escaped, size) == 0)
    buf_add_str(path, escaped);
  else
    path->failed = true;
  free(escaped);
}

static void add_list(struct buf *path, const char *key, json_t *list) {
  char *text = list ? json_dumps(list, JSON_COMPACT) : NULL;
  if (text)
    add_query(path, key, text);
  else
    path->failed = true;
  free(text);
  json_decref(list);
}

static json_t *variables(const struct ctl *ctl, bool tty) {
  json_t *list = json_array();
  const char *term = getenv("TERM"), *one;
  char text[128];
  if (tty && term && *term && strlen(term) < 100) {
    snprintf(text, sizeof text, "TERM=%s", term);
    json_array_append_new(list, json_string(text));
  }
  for (size_t n = 0; (one = ctl_value_at(ctl, "env", n)); n++)
    json_array_append_new(list, json_string(one)); /* invalid UTF-8 adds nothing, which is checked later */
  return list;
}

static int check(struct ctl *ctl, size_t *variable_count) {
  const char *one;
  size_t n = 0;
  for (; (one = ctl_value_at(ctl, "env", n)); n++)
    if (!strchr(one, '=') || *one == '=')
      return ctl_usage(ctl, "--env %s: expected KEY=VALUE", one);
  *variable_count = n;
  const char *dir = ctl_value(ctl, "workdir");
  if (dir && *dir != '/')
    return ctl_usage(ctl, "--workdir %s: must begin with /", dir);
  if (ctl_flag(ctl, "tty") && ctl_flag(ctl, "stdin") && !isatty(STDIN_FILENO))
    return ctl_usage(ctl, "-it requires stdin to be a terminal: omit -t");
  return CTL_OK;
}

static json_t *command(const char *const *words, size_t count) {
  json_t *list = json_array();
  for (size_t i = 0; i < count; i++)
    json_array_append_new(list, json_string(words[i]));
  return list;
}

static int run_in_container(struct ctl *ctl, const char *const *words, size_t count, struct exec_options options) {
  options.raw = options.tty && options.stdin_open;
  struct err err;
  char base[512];
  size_t variable_count = 0;
  int rc = check(ctl, &variable_count);
  if (rc != CTL_OK)
    return rc;
  if (api_service_path(ctl->argv[0], "/exec", "", base, &err) < 0)
    return ctl_fail(ctl, &err);
  json_t *cmd = command(words, count), *env = variables(ctl, options.tty);
  if (json_array_size(cmd) != count || json_array_size(env) < variable_count) {
    json_decref(cmd);
    json_decref(env);
    return ctl_usage(ctl, "the command and its variables must be UTF-8");
  }
  struct buf path = BUF_INIT(PATH_MAX_BYTES);
  buf_add_str(&path, base);
  add_list(&path, "cmd", cmd);
  if (json_array_size(env))
    add_list(&path, "env", env);
  else
    json_decref(env);
  const char *names[] = {"instance", "member", "role", "container", "user", "workdir"};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (ctl_value(ctl, names[i]))
      add_query(&path, names[i], ctl_value(ctl, names[i]));
  uint32_t rows, cols;
  char number[16];
  if (options.stdin_open)
    add_query(&path, "stdin", "true");
  if (options.tty) {
    add_query(&path, "tty", "true");
    if (terminal_size(&rows, &cols)) {
      snprintf(number, sizeof number, "%u", rows);
      add_query(&path, "rows", number);
      snprintf(number, sizeof number, "%u", cols);
      add_query(&path, "cols", number);
    }
  }
  if (buf_failed(&path)) {
    rc = ctl_error(ctl, ERR_TOO_LARGE, "the command is too long");
  } else {
    rc = exec_client_run(ctl, buf_str(&path), &options);
  }
  buf_free(&path);
  return rc;
}

int cmd_exec(struct ctl *ctl) {
  struct exec_options options = {.stdin_open = ctl_flag(ctl, "stdin"), .tty = ctl_flag(ctl, "tty")};
  return run_in_container(ctl, (const char *const *)ctl->argv + 1, (size_t)ctl->argc - 1, options);
}

int cmd_shell(struct ctl *ctl) {
  static const char *const shells[] = {"bash", "sh"};
  AUTO_CLOSE int discard = open("/dev/null", O_WRONLY | O_CLOEXEC);
  if (discard < 0)
    return ctl_error(ctl, ERR_IO, "/dev/null: %s", strerror(errno));

  /* Each shell is probed first, because a session also exits with 127 if its last command was mistyped. */
  struct exec_options probe = {.redirected = true, .in = -1, .out = discard};
  struct exec_options session = {.stdin_open = true, .tty = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)};
  for (size_t i = 0; i < sizeof shells / sizeof *shells; i++) {
    int code = run_in_container(ctl, (const char *const[]){shells[i], "-c", ":"}, 3, probe);
    if (code == CTL_OK)
      return run_in_container(ctl, &shells[i], 1, session);
    if (code != EXIT_NOT_FOUND && code != EXIT_NOT_EXECUTABLE)
      return code;
  }

  if (ctl_value(ctl, "user") || ctl_value(ctl, "workdir"))
    return ctl_error(ctl, ERR_UNPROCESSABLE,
                     "failed to start bash or sh in %s: check that the image has a shell, and that --user and --workdir exist in it", ctl->argv[0]);
  return ctl_error(ctl, ERR_UNPROCESSABLE, "%s has neither bash nor sh: run a program directly with `orcactl exec %s -- COMMAND`", ctl->argv[0],
                   ctl->argv[0]);
}
