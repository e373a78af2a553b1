#include "orca-agent/docker/docker_helper.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/wait.h>

#include "common/alloc.h"
#include "common/child.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/list.h"
#include "common/subprocess.h"
#include "orca-agent/docker/docker_parse.h"

#define OUTPUT_MAX ((size_t)65536)

struct docker_helper {
  struct docker_helpers *list;
  struct child process;
  char name[DOCKER_HELPER_NAME];
  docker_helper_fn *done;
  void *arg;
  struct docker_helper *next;
};

/* Call it after the process has ended. */
static void finish(struct docker_helper *h, const char *user, const char *secret, const char *why) {
  LIST_UNLINK(h->list->running, h);
  h->done(h->arg, user, secret, why);
  free(h);
}

/* A helper that fails prints the error. */
static void failed(struct docker_helper *h, int status, const char *said) {
  char why[300];
  if (strstr(said, "credentials not found")) {
    finish(h, NULL, NULL, "");
    return;
  }
  int line = *said == '{' ? 0 : (int)strcspn(said, "\r\n");
  snprintf(why, sizeof why, "docker-credential-%s failed (%s %d)%s%.*s", h->name, WIFSIGNALED(status) ? "signal" : "exit code",
           WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status), line ? ": " : "", line < 160 ? line : 160, said);
  finish(h, NULL, NULL, why);
}

static void on_end(void *arg, const struct child_result *result) {
  struct docker_helper *h = arg;
  char why[160];
  if (result->late) {
    snprintf(why, sizeof why, "docker-credential-%s timed out after %d s", h->name, (int)(DOCKER_HELPER_TIMEOUT / NS_PER_SEC));
    finish(h, NULL, NULL, why);
  } else if (result->status != 0) {
    failed(h, result->status, result->output);
  } else {
    json_t *json = docker_parse_json(result->output, result->len);
    const char *user = json_text_or_null(json, "Username"), *secret = json_text_or_null(json, "Secret");
    snprintf(why, sizeof why, "docker-credential-%s returned no credentials", h->name);
    finish(h, user && secret ? user : NULL, secret, user && secret ? "" : why);
    if (secret)
      crypto_wipe((void *)(uintptr_t)secret, strlen(secret));
    json_decref(json);
  }
}

int docker_helper_get(struct docker_helpers *list, const char *name, const char *server, docker_helper_fn *done, void *arg, struct err *err) {
  static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
  if (!*name || strlen(name) >= DOCKER_HELPER_NAME || strspn(name, letters) != strlen(name))
    return err_set(err, ERR_INVALID, "invalid credential helper name: %.64s", name);
  struct docker_helper *h = xcalloc(1, sizeof *h);
  *h = (struct docker_helper){.list = list, .done = done, .arg = arg, .next = list->running};
  char program[DOCKER_HELPER_NAME + 32];
  const struct subprocess_options options = {.argv = (const char *[]){program, "get", NULL}, .input = server, .output_max = OUTPUT_MAX};
  snprintf(h->name, sizeof h->name, "%s", name);
  snprintf(program, sizeof program, "docker-credential-%s", h->name);
  if (child_start(&h->process, list->loop, &options, DOCKER_HELPER_TIMEOUT, on_end, h, err) < 0) {
    free(h);
    return -1;
  }
  list->running = h;
  return 0;
}

void docker_helpers_close(struct docker_helpers *list) {
  while (list->running) {
    child_cancel(&list->running->process);
    finish(list->running, NULL, NULL, "closed locally");
  }
}
