#include "orca-agent/exec/exec_request.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/http/http.h"
#include "common/json.h"

#define SIDE_MAX 10000u
/* Docker detaches from a terminal when it receives the detach keys: choose a sequence that nobody types. */
#define NO_DETACH_KEYS "ctrl-@,ctrl-^,ctrl-@,ctrl-_,ctrl-@,ctrl-^,ctrl-@,ctrl-_"

int exec_request_check(const Node__StartExec *m, struct err *err) {
  size_t text = 0;
  if (!PB_GET(m, session, 0))
    return err_set(err, ERR_INVALID, "exec requires a session");
  if (!m->n_argv || m->n_argv > EXEC_ARGS_MAX || !*m->argv[0])
    return err_set(err, ERR_INVALID, "exec requires a command with at most %u arguments", EXEC_ARGS_MAX);
  if (m->n_env > EXEC_ARGS_MAX)
    return err_set(err, ERR_INVALID, "more than %u variables", EXEC_ARGS_MAX);
  for (size_t n = 0; n < m->n_argv; n++)
    text += strlen(m->argv[n]);
  for (size_t n = 0; n < m->n_env; n++) {
    const char *equals = strchr(m->env[n], '=');
    if (!equals || equals == m->env[n])
      return err_set(err, ERR_INVALID, "an environment variable must have the form KEY=VALUE");
    text += strlen(m->env[n]);
  }
  if (text > EXEC_TEXT_MAX || strlen(PB_STR(m->user)) > 256 || strlen(PB_STR(m->workdir)) > 4096)
    return err_set(err, ERR_TOO_LARGE, "the command is too long");
  if (*PB_STR(m->workdir) && *m->workdir != '/')
    return err_set(err, ERR_INVALID, "the working directory must be an absolute path");
  if (PB_GET(m, rows, 0) > SIDE_MAX || PB_GET(m, cols, 0) > SIDE_MAX)
    return err_set(err, ERR_INVALID, "the terminal size exceeds the limit of %u rows or columns", SIDE_MAX);
  return 0;
}

json_t *exec_request_json(const Node__StartExec *m) {
  json_t *args = json_strings(m->argv, m->n_argv), *env = json_strings(m->env, m->n_env);
  return json_pack("{s:o, s:o, s:b, s:b, s:b, s:b, s:s, s:s, s:s}", "Cmd", args, "Env", env, "AttachStdin", PB_GET(m, stdin, 0), "AttachStdout", 1,
                   "AttachStderr", 1, "Tty", PB_GET(m, tty, 0), "User", PB_STR(m->user), "WorkingDir", PB_STR(m->workdir), "DetachKeys",
                   NO_DETACH_KEYS);
}

void exec_request_start(const char *api, const char *exec_id, bool tty, struct buf *out) {
  const char *body = tty ? "{\"Detach\":false,\"Tty\":true}" : "{\"Detach\":false,\"Tty\":false}";
  buf_printf(out,
             "POST %s/exec/%s/start HTTP/1.1\r\nHost: docker\r\nContent-Type: application/json\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n"
             "Content-Length: %zu\r\n\r\n%s",
             api, exec_id, strlen(body), body);
}

void exec_request_attach(const char *api, const char *container, bool with_stdin, struct buf *out) {
  char keys[3 * sizeof NO_DETACH_KEYS];
  out->failed |= http_escape(NO_DETACH_KEYS, keys, sizeof keys) < 0;
  buf_printf(out,
             "POST %s/containers/%s/attach?stream=1&stdin=%d&stdout=1&stderr=1&detachKeys=%s HTTP/1.1\r\nHost: docker\r\n"
             "Connection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: 0\r\n\r\n",
             api, container, with_stdin, keys);
}
