#include "orca-apiserver/deploy/plan_steps.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/gateway/gateway.h"

#define PLAN_TIMEOUT (5 * NS_PER_SEC)
#define PLAN_ROOM 4096u /* reserved for the rest of the message */

struct asking {
  struct api_request *request; /* counted */
  struct api_json json;
  api_steps_fn *add; /* may be NULL */
  char node[64];
};

static void step_json(const Node__PlanStep *step, struct api_json *json) {
  api_json_object(json, NULL);
  api_json_str(json, "action", PB_STR(step->what));
  api_json_str(json, "instance", PB_STR(step->instance));
  api_json_str(json, "node", PB_STR(step->node));
  api_json_str(json, "from", PB_STR(step->from));
  api_json_str(json, "reason", PB_STR(step->reason));
  api_json_u64(json, "revision", PB_GET(step, revision, 0));
  api_json_array(json, "verdicts");
  for (size_t i = 0; i < step->n_verdicts; i++) {
    const Model__NodeVerdict *v = step->verdicts[i];
    api_json_object(json, NULL);
    api_json_str(json, "node", PB_STR(v->node));
    api_json_bool(json, "chosen", PB_GET(v, chosen, 0));
    api_json_bool(json, "fits", PB_GET(v, fits, 0));
    api_json_str(json, "reason", PB_STR(v->reason));
    api_json_object_end(json);
  }
  api_json_array_end(json);
  api_json_object_end(json);
}

static bool is_seen(const struct api_request *r, const char *instance) {
  char project[64];
  size_t len = strcspn(instance, "/");
  if (len >= sizeof project)
    return false;
  memcpy(project, instance, len);
  project[len] = 0;
  return !*instance || api_auth_sees(&r->api->cache, &r->who, project);
}

static void steps_json(const struct api_request *r, const Node__Planned *planned, struct api_json *json) {
  api_json_array(json, "steps");
  for (size_t i = 0; i < planned->n_steps; i++)
    if (is_seen(r, PB_STR(planned->steps[i]->instance)))
      step_json(planned->steps[i], json);
  api_json_array_end(json);
}

static void answer(const struct asking *a, const Node__Planned *planned, const char *not_ready_reason) {
  struct api_request *r = a->request;
  struct api_json json = a->json;
  if (a->add)
    a->add(r, a->node, planned, &json);

  if (planned)
    steps_json(r, planned, &json);
  else
    api_json_null(&json, "steps");
  api_json_str(&json, "steps_missing", planned ? "" : not_ready_reason);
  api_reply_end(r);
}

static void ask_done(void *arg, const uint8_t *body, size_t len) {
  struct asking *a = arg;
  struct err err;
  Node__Reply *reply = (Node__Reply *)(void *)pb_unpack(&node__reply__descriptor, body, len, &err);
  bool ok = reply && reply->body_case == NODE__REPLY__BODY_PLAN;
  answer(a, ok ? reply->plan : NULL, reply ? "unexpected response from the scheduler" : err.msg);
  if (reply)
    node__reply__free_unpacked(reply, NULL);
  api_request_unref(a->request);
  free(a);
}

static void ask_failed(void *arg, const struct err *why) {
  struct asking *a = arg;
  answer(a, NULL, why->msg);
  api_request_unref(a->request);
  free(a);
}

static void ask_scheduler(const struct asking *question, Node__Plan *ask) {
  struct api_request *r = question->request;
  static const struct bus_call_ops ops = {.done = ask_done, .failed = ask_failed};
  struct bus_conn *scheduler = r->api->gateway ? gateway_scheduler(r->api->gateway) : NULL;
  Node__Call call = NODE__CALL__INIT;
  call.body_case = NODE__CALL__BODY_PLAN;
  call.plan = ask;
  if (!scheduler) {
    answer(question, NULL, "no scheduler is connected");
  } else if (protobuf_c_message_get_packed_size(&call.base) + PLAN_ROOM > BUS_MAX_MESSAGE) {
    answer(question, NULL, "the changes are too large for the scheduler to plan in one request");
  } else {
    struct asking *asking = xmalloc(sizeof *asking);
    *asking = *question;
    asking->request = api_request_ref(r);
    bus_call(scheduler, &call.base, PLAN_TIMEOUT, &ops, asking);
  }
}

void api_ask_steps(struct api_request *r, struct api_json json, Node__Plan *ask) {
  ask_scheduler(&(struct asking){.request = r, .json = json}, ask);
}

void api_ask_steps_of_loss(struct api_request *r, struct api_json json, Node__Plan *ask, api_steps_fn *add) {
  assert(ask->n_nodes_down == 1);
  struct asking question = {.request = r, .json = json, .add = add};
  api_text_copy(question.node, sizeof question.node, ask->nodes_down[0]);
  ask_scheduler(&question, ask);
}

void api_plan_steps(struct api_request *r, struct api_json json, const struct api_plan *plan) {
  Node__PlannedChange *changes = xcalloc(plan->count + 1, sizeof *changes), **list = xcalloc(plan->count + 1, sizeof(Node__PlannedChange *));
  Node__Planned none = NODE__PLANNED__INIT;
  Node__Plan ask = NODE__PLAN__INIT;
  ask.changes = list;
  for (size_t i = 0; i < plan->count; i++) {
    const struct api_plan_item *item = &plan->items[i];
    if (item->change == API_CHANGE_NONE || (item->is_job && item->change != API_CHANGE_CREATE))
      continue; /* a job has no steps, but the scheduler must know a new one that services wait for */
    Node__PlannedChange *c = &changes[ask.n_changes];
    node__planned_change__init(c);
    c->project = (char *)(uintptr_t)item->project;
    c->name = (char *)(uintptr_t)item->name;
    c->service = item->service; /* NULL: it is removed */
    c->revision = item->revision;
    list[ask.n_changes++] = c;
  }
  if (!ask.n_changes)
    answer(&(struct asking){.request = r, .json = json}, &none, NULL);
  else
    api_ask_steps(r, json, &ask);
  free(list);
  free(changes);
}
