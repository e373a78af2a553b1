#include "orca-agent/tools/tool_run.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/alloc.h"

#define QUICK (30 * NS_PER_SEC)

struct run {
  struct agent_context *agent;
  char name[AGENT_NAME_MAX], error[200];
  int exit_code;
  tool_run_fn *done;
  void *arg;
};

static void on_removed(void *arg, const struct docker_reply *reply) {
  struct run *r = arg;
  (void)reply; /* one that stays is removed before the next with its name */
  r->done(r->arg, r->agent->closing ? -1 : r->exit_code, r->error);
  free(r);
}

static void remove_container(struct run *r, const char *error) {
  snprintf(r->error, sizeof r->error, "%.199s", error);
  if (r->agent->closing)
    on_removed(r, NULL);
  else
    docker_ask(r->agent->docker, on_removed, r, QUICK, NULL, "DELETE", "/containers/%s?force=1", r->name);
}

static void on_exit_code(void *arg, const struct docker_reply *reply) {
  struct run *r = arg;
  const json_t *status = reply->code == ERR_NONE ? json_object_get(reply->json, "StatusCode") : NULL;
  if (json_is_integer(status) && json_integer_value(status) >= 0 && json_integer_value(status) <= 255)
    r->exit_code = (int)json_integer_value(status);
  remove_container(r, reply->code == ERR_NONE ? "" : reply->message);
}

static void on_started(void *arg, const char *id, const char *error) {
  struct run *r = arg;
  if (*error)
    remove_container(r, error);
  else
    docker_ask(r->agent->docker, on_exit_code, r, QUICK, NULL, "POST", "/containers/%s/wait", id);
}

void tool_run(struct agent_context *agent, const char *name, json_t *body, tool_run_fn *done, void *arg) {
  struct run *r = xmalloc(sizeof *r);
  *r = (struct run){.agent = agent, .exit_code = -1, .done = done, .arg = arg};
  snprintf(r->name, sizeof r->name, "%s", name);
  tool_container_start(agent, name, body, on_started, r);
}
