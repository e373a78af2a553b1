#include "orca-apiserver/helpers/notify/apprise.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "common/json.h"
#include "common/subprocess.h"
#include "orca-apiserver/helpers/notify/message.h"

#define LIMIT_MS 45000
#define TEXT_MAX ((size_t)64 << 10)

/* Channels show it as a colour or an icon. */
static const char *type_of(const json_t *alert) {
  const char *state = json_text(alert, "state");
  if (strcmp(state, "test") == 0)
    return "info";
  return strcmp(state, "ended") == 0 || strcmp(json_text(alert, "kind"), "rollout.completed") == 0 ? "success" : "failure";
}

static int explain_failure(int status, const char *output, struct err *err) {
  const char *code = strstr(output, "error=");
  long http_status = code ? strtol(code + 6, NULL, 10) : 0;
  if (status < 0)
    return err_set(err, ERR_TIMEOUT, "apprise did not finish within %d s", LIMIT_MS / 1000);
  if (!WIFEXITED(status))
    return err_set(err, ERR_INTERNAL, "apprise was killed by signal %d", WTERMSIG(status));
  if (strstr(output, "at least one server URL"))
    return err_set(err, ERR_INVALID, "the installed apprise does not accept this URL: run `apprise --details` to list the supported formats");
  if (http_status >= 100 && http_status <= 599)
    return err_set(err, ERR_UNAVAILABLE, "HTTP status %ld", http_status);
  if (strcasestr(output, "connection error"))
    return err_set(err, ERR_UNAVAILABLE, "apprise could not connect to the service");
  return err_set(err, ERR_UNAVAILABLE, "apprise failed with exit code %d: test the URL with `apprise -vv -b test` on a master", WEXITSTATUS(status));
}

int apprise_send(const char *program, const char *url, const json_t *alert, struct err *err) {
  struct buf body = BUF_INIT(TEXT_MAX), output = BUF_INIT(TEXT_MAX);
  struct subprocess process;
  if (!url[strspn(url, " \t\r\n")]) /* apprise would turn to its own configuration files */
    return err_set(err, ERR_INVALID, "its secret is empty");
  if (setenv("APPRISE_URLS", url, 1) < 0 || setenv("HOME", "/nonexistent", 1) < 0 || setenv("LC_ALL", "C.UTF-8", 1) < 0)
    return err_errno(err, errno, "set the environment for apprise");
  int rc = message_body(MESSAGE_APPRISE, alert, &body) < 0 ? err_set(err, ERR_MEMORY, "not enough memory for the message") : 0;
  const char *const argv[] = {program, "--verbose", "--disable-async", "--notification-type", type_of(alert), "--title", "orca", NULL};
  const struct subprocess_options options = {.argv = argv, .input = buf_str(&body), .output_max = TEXT_MAX - 1, .errors_too = true};
  if (rc == 0)
    rc = subprocess_start(&process, &options, err);
  int status = rc == 0 ? subprocess_wait(&process, LIMIT_MS, &output) : 0;
  if (status != 0)
    rc = explain_failure(status, buf_str(&output), err);
  buf_free(&body);
  buf_wipe(&output);
  return rc;
}
