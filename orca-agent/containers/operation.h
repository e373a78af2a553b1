/* An action of the core while Docker carries it out, and the functions that start one. Each passes its result to the core as an event. The action is
 * copied. Private to this folder. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_OPERATION_H
#define ORCA_AGENT_CONTAINERS_OPERATION_H

#include "orca-agent/containers/container_context.h"

#define QUICK (30 * NS_PER_SEC)
#define CREATE_TIMEOUT (60 * NS_PER_SEC)

/* One action in progress. */
struct operation {
  struct container_context *ctx;
  struct agent_action act;
};

struct operation *operation_new(struct container_context *ctx, const struct agent_action *act); /* the callback that gets it frees it */
/* Passes the result of the action to the core. text: the result, or with a code the error. */
void operation_answer(struct container_context *ctx, const struct agent_action *act, enum agent_event_kind kind, enum err_code code,
                      const char *text);

/* container_action.c */
void container_action_do(struct container_context *ctx, const struct agent_action *act);
void container_action_remove_stray(struct container_context *ctx, const struct agent_action *act);

/* image_action.c */
void image_action_inspect(struct container_context *ctx, const struct agent_action *act);
void image_action_pull(struct container_context *ctx, const struct agent_action *act);

/* list_action.c */
void list_action_do(struct container_context *ctx, const struct agent_action *act);

/* network_action.c */
void network_action_create(struct container_context *ctx, const struct agent_action *act);
void network_action_remove(struct container_context *ctx, const struct agent_action *act);
void network_remove_twins(struct container_context *ctx, const struct agent_found_network *list,
                          size_t count); /* one of two that have the same name */

#endif
