#include "orca-agent/exec/exec_create.h"

#include <string.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/engines/engine.h"
#include "orca-agent/exec/exec_context.h"
#include "orca-agent/volumes/volume_pause.h"

#define DOCKER_TIMEOUT (10 * NS_PER_SEC)
#define ASSIGNMENT "ORCA_SERVER_COMMAND="
#define VARIABLE_MAX ((size_t)64 << 10) /* Linux limits one variable to 128 KiB */

struct exec_create {
  struct exec_context *ctx;
  const char *container;
  json_t *request; /* until Docker has it */
  struct docker_call *docker;
  struct loop_timer timer;
  docker_done_fn *done;
  void *arg;
};

static bool server_command_is_missing(const json_t *request) {
  const json_t *name = json_array_get(json_object_get(request, "Cmd"), ENGINE_SCRIPT_NAME_INDEX);
  if (strcmp(json_as_text(name), ENGINE_SCRIPT_NAME) != 0)
    return false;

  json_each(variable, json_object_get(request, "Env")) {
    if (strncmp(json_as_text(variable), ASSIGNMENT, strlen(ASSIGNMENT)) == 0)
      return false;
  }
  return true;
}

static void server_command_add(json_t *request, const json_t *container) {
  struct buf variable = BUF_INIT(VARIABLE_MAX);
  buf_printf(&variable, ASSIGNMENT "%s", json_text(container, "Path"));
  json_each(argument, json_object_get(container, "Args")) {
    buf_printf(&variable, "\n%s", json_as_text(argument));
  }

  json_array_append_new(json_object_get(request, "Env"), json_string(buf_failed(&variable) ? ASSIGNMENT : buf_str(&variable)));
  buf_wipe(&variable);
}

static void finish(void *arg, const struct docker_reply *reply) {
  struct exec_create *c = arg;
  c->docker = NULL;
  c->done(c->arg, reply);
}

static void advance(void *arg);

static void on_container_inspected(void *arg, const struct docker_reply *reply) {
  struct exec_create *c = arg;
  if (reply->code != ERR_NONE) {
    finish(c, reply);
    return;
  }

  c->docker = NULL;
  server_command_add(c->request, reply->json);
  advance(c);
}

/* Docker refuses a command for a paused container. */
static void advance(void *arg) {
  struct exec_create *c = arg;
  if (volume_pause_left(c->ctx->volumes, c->container))
    loop_timer_in(c->ctx->agent->loop, &c->timer, VOLUME_PAUSE_POLL);
  else if (server_command_is_missing(c->request))
    c->docker = docker_ask(c->ctx->agent->docker, on_container_inspected, c, DOCKER_TIMEOUT, NULL, "GET", "/containers/%s/json", c->container);
  else
    c->docker = docker_ask(c->ctx->agent->docker, finish, c, DOCKER_TIMEOUT, TAKE(c->request), "POST", "/containers/%s/exec", c->container);
}

struct exec_create *exec_create_start(struct exec_context *ctx, const char *container, json_t *request, docker_done_fn *done, void *arg) {
  struct exec_create *c = xmalloc(sizeof *c);
  *c = (struct exec_create){.ctx = ctx, .container = container, .request = request, .timer = {.cb = advance, .arg = c}, .done = done, .arg = arg};

  advance(c);
  return c;
}

void exec_create_free(struct exec_create *c) {
  if (!c)
    return;

  loop_timer_cancel(c->ctx->agent->loop, &c->timer);
  docker_cancel(c->docker);
  json_decref(c->request);
  free(c);
}
