#include "orca-agent/context.h"

#include <string.h>

void agent_event(struct agent_context *agent, const struct agent_event *ev) {
  if (!agent->closing)
    agent->deliver(agent->host, ev);
}

void agent_done(struct agent_context *agent, const struct agent_action *act, enum err_code code, const char *text) {
  agent_event(agent, &(struct agent_event){.kind = AGENT_EV_DONE, .op = act->op, .instance = act->instance, .code = code, .text = text});
}

bool agent_knows(void *agent, const char *container) {
  const struct agent_core *core = ((const struct agent_context *)agent)->core;
  char name[AGENT_NAME_MAX];

  for (size_t n = 0; n < core->count; n++) {
    agent_container_name(core, core->instances[n], name);
    if (strcmp(name, container) == 0)
      return true;
  }
  return false;
}

struct agent_now agent_now(const struct agent_context *agent) {
  return (struct agent_now){loop_now(agent->loop), loop_wall(agent->loop) / NS_PER_MS};
}
