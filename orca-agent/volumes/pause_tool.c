#include "orca-agent/volumes/pause_tool.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/file.h"
#include "common/http/response.h"
#include "common/json.h"
#include "orca-agent/tools/tool_answer.h"

#define ANSWER_MAX ((size_t)64 << 10)
#define EXIT_TRIES 100
#define EXIT_EVERY_US 10000

struct answer {
  int status; /* 0: there was none */
  json_t *json;
};

static void read_answer(int fd, struct answer *ret) {
  struct buf body = BUF_INIT(ANSWER_MAX);
  struct err err;
  int status = http_response_read(fd, PAUSE_TOOL_HOOK_S * INT64_C(1000), &body, &err);
  if (status > 0)
    *ret = (struct answer){status, json_loads(buf_str(&body), 0, NULL)};
  buf_free(&body);
}

/* One request to Docker, for /KIND/ID/VERB; in HTTP/1.0 the answer ends with the connection. body: NULL or taken. The caller frees the JSON. */
static struct answer ask(const char *method, const char *kind, const char *id, const char *verb, json_t *body) {
  const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = PAUSE_TOOL_SOCKET};
  struct answer answer = {0};
  char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
      dprintf(fd, "%s /%s/%s/%s HTTP/1.0\r\nHost: docker\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s", method, kind, id, verb,
              text ? strlen(text) : 0, text ? text : "") > 0)
    read_answer(fd, &answer);
  if (fd >= 0)
    close(fd);
  free(text);
  json_decref(body);
  return answer;
}

/* Returns whether it says that Docker has done it. */
static bool succeeded(struct answer answer, struct err *err) {
  bool ok = answer.status >= 200 && answer.status < 300;
  if (!ok)
    err_set(err, answer.status ? ERR_CONFLICT : ERR_TIMEOUT, "%.200s",
            answer.status ? json_text(answer.json, "message") : "timed out, or Docker is not responding");
  json_decref(answer.json);
  return ok;
}

/* Docker closes the stream a little before it knows the exit code. -1: it does not say. */
static int exit_code_of(const char *exec) {
  int code = -1;
  for (int i = 0; i < EXIT_TRIES && code < 0; i++) {
    struct answer state = ask("GET", "exec", exec, "json", NULL);
    if (json_is_integer(json_object_get(state.json, "ExitCode")) && !json_flag(state.json, "Running"))
      code = (int)json_int(state.json, "ExitCode");
    else
      usleep(EXIT_EVERY_US);
    json_decref(state.json);
  }
  return code;
}

static bool run_hook(const json_t *hook, const char *which, struct err *err) {
  char exec[AGENT_CONTAINER_ID];
  json_t *words = json_object_get(hook, which);
  if (!json_array_size(words))
    return true;
  struct answer created =
      ask("POST", "containers", json_text(hook, "id"), "exec", json_pack("{s:O, s:b, s:b}", "Cmd", words, "AttachStdout", 1, "AttachStderr", 1));
  snprintf(exec, sizeof exec, "%s", json_text(created.json, "Id"));
  bool ran = succeeded(created, err) && succeeded(ask("POST", "exec", exec, "start", json_pack("{s:b}", "Detach", 0)), err);
  int code = ran ? exit_code_of(exec) : -1;
  if (ran && code)
    err_set(err, ERR_IO, "exit code %d", code);
  if (code)
    err_context(err, "%s_hook of %.130s", which, json_text(hook, "name"));
  return !code;
}

static void say(const char *error) {
  printf("%s%s\n", error ? TOOL_ERROR : TOOL_OK, error ? error : "");
  fflush(stdout);
}

int pause_tool_main(const char *text) {
  json_t *plan = json_loads(text, 0, NULL);
  const json_t *hooks = json_object_get(plan, "hooks"), *ids = json_object_get(plan, "pause");
  const struct timespec limit = {json_int(plan, "limit_ms") / 1000, json_int(plan, "limit_ms") % 1000 * 1000000};
  struct err err = {.msg = "invalid pause plan"};
  size_t hooked = 0, paused = 0;
  bool ok = plan != NULL;
  sigset_t end;
  sigemptyset(&end);
  sigaddset(&end, SIGTERM);
  sigprocmask(SIG_BLOCK, &end, NULL);
  signal(SIGPIPE, SIG_IGN);
  while (ok && hooked < json_array_size(hooks))
    ok = run_hook(json_array_get(hooks, hooked++), "pre", &err);
  while (ok && paused < json_array_size(ids)) {
    ok = succeeded(ask("POST", "containers", json_as_text(json_array_get(ids, paused)), "pause", NULL), &err);
    paused += ok || err.code == ERR_TIMEOUT; /* one that somebody else has paused stays so */
  }
  say(ok ? NULL : err.msg);
  enum pause_tool_exit result = !ok ? PAUSE_TOOL_BROKEN : sigtimedwait(&end, NULL, &limit) < 0 ? PAUSE_TOOL_EXPIRED : PAUSE_TOOL_HELD;
  bool unanswered = false;
  while (paused--) {
    if (succeeded(ask("POST", "containers", json_as_text(json_array_get(ids, paused)), "unpause", NULL), &err))
      continue;
    unanswered |= err.code == ERR_TIMEOUT;
    result = PAUSE_TOOL_BROKEN;
  }
  while (hooked--)
    if (!run_hook(json_array_get(hooks, hooked), "post", &err) && result == PAUSE_TOOL_HELD)
      result = PAUSE_TOOL_HOOK_FAILED;
  json_decref(plan);
  return unanswered ? EXIT_FAILURE : (int)result;
}
