#include "orca-agent/containers/link_check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orca-agent/host_path.h"
#include "orca-agent/tools/tool_container.h"

#define QUICK (30 * NS_PER_SEC)
#define HIDDEN "/hidden" /* where the container has the folder */

struct check {
  struct agent *a;
  json_t *paths;
  size_t next;
  const char *path; /* that a container examines */
  struct err err;   /* the refusal, unless the container finds no link */
  bool passed;
  char name[AGENT_NAME_MAX];
  link_check_fn *done;
  void *arg;
};

static void check_next(struct check *c);

static void finish(struct check *c, enum err_code code, const char *why) {
  c->done(c->arg, code, why);
  json_decref(c->paths);
  free(c);
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  struct check *c = arg;
  (void)reply; /* one that stays is removed before the next with its name */
  if (c->passed)
    check_next(c);
  else
    finish(c, c->err.code, c->err.msg);
}

static void remove_container(struct check *c) {
  if (c->a->closing)
    finish(c, ERR_CANCELLED, "the agent ends");
  else
    docker_ask(c->a->docker, on_removed, c, QUICK, NULL, "DELETE", "/containers/%s?force=1", c->name);
}

static void on_exit_code(void *arg, const struct docker_reply *reply) {
  struct check *c = arg;
  const json_t *status = reply->code == ERR_NONE ? json_object_get(reply->json, "StatusCode") : NULL;
  c->passed = json_is_integer(status) && json_integer_value(status) == 0;
  if (json_integer_value(status) == 1)
    err_set(&c->err, ERR_DENIED, "%s is missing, or has a symbolic link where the agent can't follow it: name the path that the link leads to",
            c->path);
  remove_container(c);
}

static void on_started(void *arg, const char *id, const char *error) {
  struct check *c = arg;
  if (*error) {
    err_context(&c->err, "%.100s", error);
    remove_container(c);
  } else {
    docker_ask(c->a->docker, on_exit_code, c, QUICK, NULL, "POST", "/containers/%s/wait", id);
  }
}

/* For test(1): the path exists, and none of its parts is a link. rest: begins with a slash. */
static json_t *expression(const char *rest) {
  json_t *args = json_pack("[s, o]", "-e", json_sprintf(HIDDEN "%s", rest));
  for (const char *at = rest; args && *(at += strspn(at, "/"));) {
    at += strcspn(at, "/");
    json_t *more = json_pack("[s, s, s, o]", "-a", "!", "-L", json_sprintf(HIDDEN "%.*s", (int)(at - rest), rest));
    if (json_array_extend(args, more) < 0) {
      json_decref(args);
      args = NULL;
    }
    json_decref(more);
  }
  return args;
}

static void ask_docker(struct check *c, int seen) {
  char folder[PATH_MAX];
  snprintf(folder, sizeof folder, "%.*s", seen, c->path);
  json_t *body = tool_container_json(&c->a->core, "/usr/bin/test", expression(c->path + seen),
                                     json_pack("[o]", tool_container_bind(folder, HIDDEN, true)), json_pack("{s:[s]}", "CapAdd", "DAC_OVERRIDE"));
  c->passed = false;
  tool_container_start(c->a, c->name, body, on_started, c);
}

static void check_next(struct check *c) {
  int seen = 0;
  while (!seen && (c->path = json_string_value(json_array_get(c->paths, c->next++))))
    seen = host_path_find_link(c->path, &c->err);
  if (seen > 0)
    ask_docker(c, seen);
  else if (seen < 0)
    finish(c, c->err.code, c->err.msg);
  else
    finish(c, ERR_NONE, "");
}

void link_check(struct agent *a, const char *owner, json_t *paths, link_check_fn *done, void *arg) {
  struct check *c = xmalloc(sizeof *c);
  *c = (struct check){.a = a, .paths = paths, .done = done, .arg = arg};
  snprintf(c->name, sizeof c->name, "links-%.*s", (int)sizeof c->name - 8, owner); /* no container of a service begins so */
  ;
  check_next(c);
}
