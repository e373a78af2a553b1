#include "orca-agent/containers/operation.h"

#include "common/alloc.h"
#include "orca-agent/docker/docker_cause.h"

struct operation *operation_new(struct container_context *ctx, const struct agent_action *act) {
  return xmemdup(&(struct operation){ctx, *act}, sizeof(struct operation));
}

void operation_answer(struct container_context *ctx, const struct agent_action *act, enum agent_event_kind kind, enum err_code code,
                      const char *text) {
  char why[1024];
  if (code != ERR_NONE)
    docker_cause_first(text, why, sizeof why);
  struct agent_event ev = {.kind = kind, .op = act->op, .instance = act->instance, .code = code, .text = code == ERR_NONE ? text : why};
  agent_event(ctx->agent, &ev);
}
