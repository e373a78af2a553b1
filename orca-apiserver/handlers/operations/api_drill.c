/* GET /cluster/addresses, and the drills of a floating IP and of a node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/handlers/operations/operation_start.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/node_health.h"
#include "orca-apiserver/state/operations/drills.h"

#define AGENT_TIMEOUT (5 * NS_PER_SEC)

void api_get_addresses(struct api_request *r) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&r->api->cache, NULL);
  if (!api_requires_all_projects(r))
    return;
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "addresses");
  for (size_t i = 0; cluster && i < cluster->n_addresses; i++) {
    const Model__SharedAddress *a = cluster->addresses[i];
    api_json_object(&json, NULL);
    api_json_str(&json, "ip", PB_STR(a->ip));
    api_json_str(&json, "method", *PB_STR(a->method) ? a->method : "arp");
    api_json_str(&json, "node", floating_ip_holder(&r->api->cache, PB_STR(a->ip)));
    api_json_strings(&json, "nodes", a->nodes, a->n_nodes);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

/* ---- floating IP ---- */

struct drill {
  struct api_request *request;
  char node[64], operation[64];
};

static void reply_drill(struct api_request *r, const char *node, const char *operation) {
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "node", node);
  api_json_u64(&json, "seconds", DRILL_ADDRESS_MS / 1000);
  api_json_str(&json, "operation", operation);
  api_reply_end(r);
}

/* The agent ends the drill itself, so it also works while earlier masters prevent a record. */
static int build_address_drill(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct drill *d = w->ctx;
  struct api_request *r = w->request;
  if (operations_check_supported(&w->api->cache, err) < 0)
    return 1;

  AUTO_PB Model__Operation *operation = operation_new(&w->api->cache, OPERATION_DRILL_ADDRESS, r->who.name, api_now_ms(w->api));
  operation->subject = xstrdup(r->param);
  operation->drill = pb_new(&model__drill_work__descriptor);
  operation->drill->from = xstrdup(d->node);
  PB_SET(operation, irreversible, true);
  operation_set_phase(operation, "failover", operation->created_ms);
  operation_set_step(operation_add_step(operation, "address", r->param), OPERATION(RUNNING), "released by %s", d->node);

  snprintf(d->operation, sizeof d->operation, "%s", operation->id);
  api_put(txn, API_OPERATIONS, operation->id, 0, &operation->base);
  return 0;
}

static void answer_address_drill(struct api_write *w) {
  const struct drill *d = w->ctx;
  reply_drill(w->request, d->node, d->operation);
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct drill *d = arg;
  struct api_request *r = d->request;
  (void)body;
  (void)len;

  api_write_start(r, build_address_drill, answer_address_drill, d, free);
  api_request_unref(r);
}

static void on_failed(void *arg, const struct err *why) {
  struct drill *d = arg;
  api_fail_with(d->request, why->code, "node %s: %s", d->node, why->msg);
  api_request_unref(d->request);
  free(d);
}

void api_post_address_drill(struct api_request *r) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed};
  Node__StepBack what = NODE__STEP_BACK__INIT;
  if (!api_requires_all_projects(r))
    return;

  const Model__Operation *running = operation_running(&r->api->cache, OPERATION_DRILL_ADDRESS, r->param);
  if (running) {
    reply_drill(r, running->drill->from, running->id);
    return;
  }

  const char *node = floating_ip_holder(&r->api->cache, r->param);
  if (!node) {
    api_fail_with(r, ERR_UNPROCESSABLE, "no node holds the floating IP %.60s: see [[address]] in cluster.toml", r->param);
    return;
  }
  struct bus_conn *agent = r->api->gateway ? gateway_agent(r->api->gateway, node) : NULL;
  if (!agent) {
    api_fail_with(r, ERR_UNAVAILABLE, "the agent on node %s is not connected", node);
    return;
  }
  api_audit_target(r, "", "address %s", r->param);
  api_audit_record(r, 200, "ok");
  struct drill *d = xcalloc(1, sizeof *d);
  d->request = api_request_ref(r);
  snprintf(d->node, sizeof d->node, "%s", node);
  what.ip = r->param;
  PB_SET(&what, for_ms, DRILL_ADDRESS_MS);
  bus_call(agent, NODE_CALL(STEP_BACK, step_back, &what), AGENT_TIMEOUT, &ops, d);
}

/* ---- node ---- */

/* A drain stops members, which can run on no other node. */
static int check_can_restart(const struct api_cache *cache, const char *node, struct err *err) {
  const Model__NodeStatus *status = api_cache_node_status(cache, node);
  struct node_problem problems[NODE_PROBLEMS_MAX];
  if (!status || !node_is_degraded(cache, status) || !node_problems(cache, status, problems))
    return 0;

  return err_set(err, ERR_CONFLICT, "node %s may be unable to restart the instances that a drill stops: %.250s. See `orcactl status`", node,
                 problems[0].text);
}

static int plan_node_drill(struct api_request *r, const json_t *body, Model__Operation *operation, const Model__Operation **ret_running,
                           struct err *err) {
  (void)body;
  if (!api_cache_node(&r->api->cache, r->param, NULL))
    return err_set(err, ERR_NOT_FOUND, "node not found: %.64s", r->param);

  operation->subject = xstrdup(r->param);

  struct api_records all = api_records(&r->api->cache, API_OPERATIONS);
  for (const Model__Operation *other; (other = api_next(&all));) {
    if (other->state != OPERATION(RUNNING) || !operation_is(other, OPERATION_DRILL_NODE))
      continue;
    if (strcmp(PB_STR(other->subject), r->param) != 0)
      return err_set(err, ERR_CONFLICT,
                     "only one node is drained for a drill at a time: wait for the drill of %s with `orcactl operations follow %s`",
                     PB_STR(other->subject), other->id);
    *ret_running = other;
  }
  return *ret_running ? 0 : check_can_restart(&r->api->cache, r->param, err);
}

void api_post_node_drill(struct api_request *r) {
  if (api_requires_all_projects(r))
    operation_start(r, OPERATION_DRILL_NODE, plan_node_drill);
}
