/* GET /cluster/addresses; POST /cluster/addresses/{name}/drill: the node that has the address gives it back for some seconds. */
#include <stdio.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"

#define DRILL_MS 10000u
#define AGENT_TIMEOUT (5 * NS_PER_SEC)

/* The node that last said that it has the address; NULL: none. */
static const char *holder_of(const struct api_cache *cache, const char *ip) {
  struct api_records all = api_records(cache, API_NODE_STATUS);
  for (const Model__NodeStatus *status; (status = api_next(&all));)
    if (status->state == MODEL__NODE_STATE__NODE_READY && names_contain(status->shared_addresses, status->n_shared_addresses, ip))
      return PB_STR(status->name);
  return NULL;
}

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
    api_json_str(&json, "node", holder_of(&r->api->cache, PB_STR(a->ip)));
    api_json_strings(&json, "nodes", a->nodes, a->n_nodes);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

struct drill {
  struct api_request *request;
  char node[64];
};

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct drill *d = arg;
  (void)body;
  (void)len;
  struct api_json json = api_reply_json(d->request, 200);
  api_json_str(&json, "node", d->node);
  api_json_u64(&json, "seconds", DRILL_MS / 1000);
  api_reply_end(d->request);
  api_request_unref(d->request);
  free(d);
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
  const char *node = holder_of(&r->api->cache, r->param);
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
  PB_SET(&what, for_ms, DRILL_MS);
  bus_call(agent, NODE_CALL(STEP_BACK, step_back, &what), AGENT_TIMEOUT, &ops, d);
}
