#include "orca-agent/containers/exit_check.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orca-agent/containers/operation.h"
#include "orca-agent/docker/docker_lines.h"

#define LATE_EVENT (5 * NS_PER_SEC) /* an inspection may show the end before its event is in the log */

struct check {
  struct operation op;
  struct agent_container c;
  struct docker_lines lines;
  bool killed, died;
};

bool exit_check_needed(const struct container_context *ctx, const struct agent_action *act, const struct agent_container *c) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  if (!i || i->completed || !c->ours || c->state != AGENT_C_EXITED || c->restart == MODEL__RESTART_POLICY__RESTART_ALWAYS)
    return false;

  bool may_run_once = !i->assigned || agent_instance_checks_failures(i);
  bool may_be_lost = c->exit_code == AGENT_EXIT_LOST && agent_instance_is_job(i);
  return c->exit_code == 0 || may_run_once || may_be_lost;
}

static bool on_line(void *arg, const char *text, size_t len) {
  struct check *check = arg;
  json_t *event = json_loadb(text, len, 0, NULL);
  check->killed |= strcmp(json_text(event, "Action"), "kill") == 0;
  check->died = strcmp(json_text(event, "Action"), "die") == 0;
  json_decref(event);
  return !check->died;
}

static bool on_data(void *arg, const uint8_t *data, size_t len) {
  struct check *check = arg;
  return docker_lines_feed(&check->lines, data, len, on_line, check);
}

static void on_end(void *arg, const struct docker_reply *reply) {
  struct check *check = arg;
  const struct agent_action *act = &check->op.act;
  check->c.interrupted = check->killed || !check->died;
  if (check->died || reply->code == ERR_NONE)
    agent_event(check->op.ctx->agent,
                &(struct agent_event){.kind = AGENT_EV_DONE, .op = act->op, .instance = act->instance, .text = "", .containers = &check->c});
  else /* it is inspected again; ERR_NOT_FOUND would say that the container is gone */
    operation_answer(check->op.ctx, act, AGENT_EV_DONE, reply->code == ERR_NOT_FOUND ? ERR_INTERNAL : reply->code, reply->message);
  docker_lines_fini(&check->lines);
  free(check);
}

void exit_check(struct container_context *ctx, const struct agent_action *act, const struct agent_container *c) {
  struct check *check = xmalloc(sizeof *check);
  *check = (struct check){.op = {ctx, *act}, .c = *c, .lines = DOCKER_LINES_INIT};
  int64_t now = loop_wall(ctx->agent->loop),
          since = c->started_ns > 0 && c->started_ns < now ? c->started_ns : NS_PER_SEC; /* else the clock was set back */
  int64_t until = c->finished_ns <= now && c->finished_ns + LATE_EVENT > now ? c->finished_ns + LATE_EVENT : now;
  char filters[200], escaped[3 * sizeof filters];
  snprintf(filters, sizeof filters, "{\"container\":[\"%.64s\"],\"event\":[\"kill\",\"die\"]}", c->id);
  http_escape(filters, escaped, sizeof escaped);
  char *path = xasprintf("/events?since=%" PRId64 ".%09" PRId64 "&until=%" PRId64 ".%09" PRId64 "&filters=%s", since / NS_PER_SEC, since % NS_PER_SEC,
                         until / NS_PER_SEC, until % NS_PER_SEC, escaped);
  docker_call(ctx->agent->docker,
              &(struct docker_options){.method = "GET", .path = path, .timeout_ns = QUICK, .data = on_data, .done = on_end, .arg = check});
  free(path);
}
