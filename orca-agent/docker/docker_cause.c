#include "orca-agent/docker/docker_cause.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "common/image_ref.h"
#include "common/text_elide.h"
#include "orca-agent/docker/docker_mount.h"
#include "orca-agent/node/rejected_logins.h"

#define NEAR 40 /* a cause within the first so many bytes stays where it is */

/* Returns the start of the last two clauses before `cause`, which name the port, program or host. Clauses end in ": ". */
static const char *clauses_before(const char *message, const char *cause) {
  const char *at = cause;
  for (unsigned clauses = 0; clauses < 2 && at > message; clauses++)
    for (at -= at - message > 2 ? 2 : 1; at > message && strncmp(at - 2 < message ? message : at - 2, ": ", 2) != 0;)
      at--;
  return at;
}

/* runc says `exec: "PROGRAM": WHY` after several clauses about itself. */
static bool explain_program(const char *message, char *out, size_t size) {
  static const char mark[] = "exec: \"";
  const char *program = strstr(message, mark), *end = program ? strstr(program += strlen(mark), "\": ") : NULL;
  if (!end)
    return false;
  int len = end - program < 120 ? (int)(end - program) : 120;
  if (strstr(end, "executable file not found") || strstr(end, "no such file or directory"))
    snprintf(out, size, "the image has no program \"%.*s\": change `entrypoint` or `command`%s", len, program,
             memchr(program, ' ', (size_t)len) ? ", and pass each argument as a separate string" : "");
  else if (strstr(end, "permission denied") || strstr(end, "is a directory"))
    snprintf(out, size, "\"%.*s\" in the image is not executable: change its mode, or `entrypoint` or `command`", len, program);
  else
    return false;
  return true;
}

/* If Docker is killed during a container's start, it can leak the port until its next restart (moby/libnetwork#1790). */
static bool explain_allocated_port(const char *message, char *out, size_t size) {
  static const char mark[] = "Bind for ";
  const char *address = strstr(message, mark);
  if (!address)
    return false;

  address += strlen(mark);
  const char *end = strstr(address, " failed: port is already allocated");
  if (!end)
    return false;

  snprintf(
      out, size,
      "port is already allocated (%.*s): stop the container that uses it; if `docker ps` on the node shows none, run `systemctl restart docker`, "
      "which stops all its containers",
      (int)(end - address), address);
  return true;
}

struct cause {
  const char *text;
  const char *subject; /* the text before the cause */
  int subject_length;
  const char *rest; /* the text after the cause */
};

/* Finds a known cause that is not at the beginning of the message. */
static bool find_late_cause(const char *message, struct cause *ret) {
  static const char *const causes[] = {
      "address already in use",
      "cannot assign requested address",
      "exec format error",
      "no such file or directory",
      "permission denied",
      "not a directory",
      "no space left on device",
      "cannot allocate memory",
      "manifest unknown",
      "pull access denied",
      "unauthorized",
      "no such host",
      "connection refused",
      "no route to host",
      "i/o timeout",
      "certificate signed by unknown authority",
      "server gave HTTP response to HTTPS client",
  };

  for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
    const char *at = strstr(message, causes[i]);
    if (!at || at - message <= NEAR)
      continue;

    const char *of = clauses_before(message, at);
    int len = (int)(at - of);
    while (len && strchr(": ", of[len - 1]))
      len--;
    *ret = (struct cause){causes[i], of, len, at + strlen(causes[i])};
    return true;
  }
  return false;
}

void docker_cause_first(const char *message, char *out, size_t size) {
  if (explain_program(message, out, size) || explain_allocated_port(message, out, size))
    return;
  if (strstr(message, "\"" DOCKER_MOUNT_MUST_EXIST "\"")) {
    snprintf(out, size, "a volume no longer exists on the node: %s", message);
    return;
  }

  struct cause cause;
  if (find_late_cause(message, &cause))
    snprintf(out, size, "%s (%.*s): %s", cause.text, cause.subject_length, cause.subject, message);
  else
    snprintf(out, size, "%s", message);
}

void docker_pull_cause(const char *message, const char *registry, char *out, size_t size) {
  if (strstr(message, "manifest unknown")) {
    snprintf(out, size, "manifest unknown (the tag or digest was not found in the registry)");
    return;
  }

  if (image_error_is_rate_limit(message)) { /* the agent looks for this code in the result */
    snprintf(out, size, "toomanyrequests (the registry's rate limit was exceeded)");
    return;
  }

  char advice[360] = "";
  if (pull_refusal_of(message) != PULL_NOT_REFUSED && !strstr(message, "permission denied"))
    snprintf(advice, sizeof advice, ": check the image name, or run `orcactl registry login %.255s` or `orcactl registry import`", registry);

  struct cause cause;
  if (find_late_cause(message, &cause))
    text_format_elided(out, size, "%s (%.*s)%s%s", cause.text, cause.subject_length, cause.subject, cause.rest, advice);
  else
    text_format_elided(out, size, "%s%s", message, advice);
}
