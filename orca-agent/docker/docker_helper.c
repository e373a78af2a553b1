#include "orca-agent/docker/docker_helper.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/wait.h>

#include "common/crypto/crypto.h"
#include "common/subprocess.h"
#include "orca-agent/docker/docker_parse.h"

#define OUTPUT_MAX ((size_t)65536)

struct docker_helper {
  struct docker_helpers *list;
  struct loop_io io; /* its pidfd */
  struct loop_timer timer;
  struct subprocess process;
  char name[DOCKER_HELPER_NAME];
  docker_helper_fn *done;
  void *arg;
  struct docker_helper *next;
};

static void wipe(struct buf *output) {
  if (output->data)
    crypto_wipe(output->data, output->size);
  buf_free(output);
}

/* Call it after the process has ended. */
static void finish(struct docker_helper *h, const char *user, const char *secret, const char *why) {
  struct docker_helper **at = &h->list->running;
  while (*at != h)
    at = &(*at)->next;
  *at = h->next;
  loop_timer_cancel(h->list->loop, &h->timer);
  h->done(h->arg, user, secret, why);
  free(h);
}

/* Returns the program's status. */
static int end_process(struct docker_helper *h, struct buf *output) {
  loop_io_remove(h->list->loop, &h->io); /* before its descriptor is closed */
  return subprocess_finish(&h->process, output);
}

static void kill_process(struct docker_helper *h) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  end_process(h, &output);
  wipe(&output);
}

static void on_deadline(void *arg) {
  struct docker_helper *h = arg;
  char why[160];
  kill_process(h);
  snprintf(why, sizeof why, "docker-credential-%s has not answered in %d s", h->name, (int)(DOCKER_HELPER_TIMEOUT / NS_PER_SEC));
  finish(h, NULL, NULL, why);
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

static void on_end(void *arg, uint32_t events) {
  (void)events;
  struct docker_helper *h = arg;
  struct buf output = BUF_INIT(OUTPUT_MAX);
  int status = end_process(h, &output);
  if (buf_failed(&output)) {
    finish(h, NULL, NULL, "its answer could not be read");
  } else if (status != 0) {
    failed(h, status, buf_str(&output));
  } else {
    json_t *json = docker_parse_json(buf_str(&output), output.len);
    const char *user = json_string_value(json_object_get(json, "Username")), *secret = json_string_value(json_object_get(json, "Secret"));
    char why[160];
    snprintf(why, sizeof why, "docker-credential-%s did not print a login", h->name);
    finish(h, user && secret ? user : NULL, secret, user && secret ? "" : why);
    if (secret)
      crypto_wipe((void *)(uintptr_t)secret, strlen(secret));
    json_decref(json);
  }
  wipe(&output);
}

static int start(struct docker_helper *h, const char *server, struct err *err) {
  char program[DOCKER_HELPER_NAME + 32];
  const char *const argv[] = {program, "get", NULL};
  snprintf(program, sizeof program, "docker-credential-%s", h->name);
  return subprocess_start(&h->process, &(struct subprocess_options){.argv = argv, .input = server, .output_max = OUTPUT_MAX}, err);
}

int docker_helper_get(struct docker_helpers *list, const char *name, const char *server, docker_helper_fn *done, void *arg, struct err *err) {
  static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
  if (!*name || strlen(name) >= DOCKER_HELPER_NAME || strspn(name, letters) != strlen(name))
    return err_set(err, ERR_INVALID, "the name of a credential helper is not one: %.64s", name);
  struct docker_helper *h = calloc(1, sizeof *h);
  if (!h)
    return err_set(err, ERR_MEMORY, "no memory for a credential helper");
  *h = (struct docker_helper){.list = list, .done = done, .arg = arg, .next = list->running};
  h->io = (struct loop_io){.cb = on_end, .arg = h, .fd = -1};
  h->timer = (struct loop_timer){.cb = on_deadline, .arg = h};
  snprintf(h->name, sizeof h->name, "%s", name);
  if (start(h, server, err) < 0) {
    free(h);
    return -1;
  }
  if (loop_io_add(list->loop, &h->io, h->process.ended, EPOLLIN, err) < 0) {
    kill_process(h);
    free(h);
    return -1;
  }
  loop_timer_in(list->loop, &h->timer, DOCKER_HELPER_TIMEOUT);
  list->running = h;
  return 0;
}

void docker_helpers_close(struct docker_helpers *list) {
  while (list->running) {
    kill_process(list->running);
    finish(list->running, NULL, NULL, "closed from this side");
  }
}
