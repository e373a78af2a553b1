#include "orca-agent/tools/link_check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orca-agent/host_path.h"
#include "orca-agent/tools/tool_run.h"

struct check {
  struct agent_context *agent;
  json_t *paths;
  size_t next;
  const char *path; /* that a container examines */
  struct err err;   /* the refusal, unless the container finds no link */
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

static void on_tested(void *arg, int exit_code, const char *error) {
  struct check *c = arg;
  if (c->agent->closing)
    err_set(&c->err, ERR_CANCELLED, "the agent is shutting down");
  else if (exit_code == 1)
    err_set(&c->err, ERR_DENIED, "%s is missing or contains a symbolic link that the agent cannot follow: specify the link's target instead",
            c->path);
  else if (*error)
    err_context(&c->err, "%.100s", error);
  if (exit_code == 0)
    check_next(c);
  else
    finish(c, c->err.code, c->err.msg);
}

/* For test(1). rest: begins with a slash. */
static json_t *expression(const char *rest, bool exists) {
  json_t *args = json_pack("[s*, s, o]", exists ? NULL : "!", "-e", json_sprintf(LINK_CHECK_FOLDER "%s", rest));
  for (const char *at = rest; args && *(at += strspn(at, "/"));) {
    at += strcspn(at, "/");
    json_t *more = json_pack("[s, s, s, o]", "-a", "!", "-L", json_sprintf(LINK_CHECK_FOLDER "%.*s", (int)(at - rest), rest));
    if (json_array_extend(args, more) < 0) {
      json_decref(args);
      args = NULL;
    }
    json_decref(more);
  }
  return args;
}

json_t *link_check_tool(const struct agent_core *core, const char *path, size_t seen, const char *program, json_t *args, bool read_only) {
  char folder[PATH_MAX];
  snprintf(folder, sizeof folder, "%.*s", seen ? (int)seen : 1, path);
  return tool_container_json(core, program, args, json_pack("[o]", tool_container_bind(folder, LINK_CHECK_FOLDER, read_only)),
                             json_pack("{s:[s]}", "CapAdd", "DAC_OVERRIDE"));
}

json_t *link_check_test(const struct agent_core *core, const char *path, size_t seen, bool exists) {
  return link_check_tool(core, path, seen, "/usr/bin/test", expression(path + seen, exists), true);
}

static void check_next(struct check *c) {
  int seen = 0;
  while (!seen && (c->path = json_string_value(json_array_get(c->paths, c->next++))))
    seen = host_path_find_link(c->path, &c->err);
  if (seen > 0)
    tool_run(c->agent, c->name, link_check_test(c->agent->core, c->path, (size_t)seen, true), on_tested, c);
  else if (seen < 0)
    finish(c, c->err.code, c->err.msg);
  else
    finish(c, ERR_NONE, "");
}

void link_check(struct agent_context *agent, const char *owner, json_t *paths, link_check_fn *done, void *arg) {
  struct check *c = xmalloc(sizeof *c);
  *c = (struct check){.agent = agent, .paths = paths, .done = done, .arg = arg};
  snprintf(c->name, sizeof c->name, "links-%.*s", (int)sizeof c->name - 8, owner); /* no container of a service begins so */
  check_next(c);
}
