/* The steps of a plan: which instances the scheduler would create and stop. A connected scheduler computes them on a copy of its state; without one,
 * the plan contains only diffs and the reason. Threads: the loop's. */
#ifndef ORCA_APISERVER_PLAN_STEPS_H
#define ORCA_APISERVER_PLAN_STEPS_H

#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/rest/api.h"
#include "proto/node.pb-c.h"

/* Completes the response: adds `steps` (null if unknown) and `steps_missing` (the reason), now or when the scheduler has answered. The plan is
 * borrowed until the function returns. */
void api_plan_steps(struct api_request *request, struct api_json json, const struct api_plan *plan);

/* The same for any question to the scheduler; `ask` is borrowed until the function returns. */
void api_ask_steps(struct api_request *request, struct api_json json, Node__Plan *ask);

/* The same for a question about one node in `nodes_down`. `add` writes further fields first; `planned` is NULL if the steps are unknown. */
typedef void api_steps_fn(struct api_request *request, const char *node, const Node__Planned *planned, struct api_json *json);
void api_ask_steps_of_loss(struct api_request *request, struct api_json json, Node__Plan *ask, api_steps_fn *add);

#endif
