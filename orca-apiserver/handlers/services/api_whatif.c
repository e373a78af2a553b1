/* GET /whatif and /services/{name}/whatif: what the scheduler would do if a node failed, was drained or came, or a service was scaled. */

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/deploy/plan_steps.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/views/node_impact.h"

#define REPLICAS_MAX 10000

/* A further node: as large as the largest one. NULL: there is none. */
static const Model__NodeStatus *largest(const struct api_cache *cache) {
  const Model__NodeStatus *best = NULL;
  struct api_records all = api_records(cache, API_NODE_STATUS);
  for (const Model__NodeStatus *status; (status = api_next(&all));)
    if (!best || PB_GET(status, memory, 0) > PB_GET(best, memory, 0))
      best = status;
  return best;
}

/* The scaler would give each service with replicas = "per-node" a further instance, unless it wants labels. The caller frees the changes. */
static void add_per_node_changes(const struct api_cache *cache, Node__Plan *plan) {
  struct api_records all = api_records(cache, API_SERVICES);
  size_t size = 0;
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *spec = api_spec(cache, service->project, service->name, service->revision);
    if (service_replicas_mode(service) != MODEL__REPLICAS_MODE__REPLICAS_PER_NODE || !spec || (spec->placement && spec->placement->n_labels))
      continue;
    Node__PlannedChange *change = pb_new(&node__planned_change__descriptor);
    change->project = xstrdup(service->project);
    change->name = xstrdup(service->name);
    change->service = (Model__Service *)(void *)pb_clone(&service->base);
    PB_SET(change->service, replicas, service->replicas + 1);
    ARRAY_PUSH(plan->changes, plan->n_changes, size) = change;
  }
}

static void add_impact(struct api_request *r, const char *node, const Node__Planned *planned, struct api_json *json) {
  node_impact_json(&r->api->cache, node, planned, api_now_ms(r->api), api_request_sees, r, json);
}

void api_get_whatif(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  const char *down = api_request_query(r, "node_down"), *drained = api_request_query(r, "drain"), *named = down ? down : drained;
  bool added = api_request_flag(r, "node_add");
  Node__Plan plan = NODE__PLAN__INIT;
  Model__NodeStatus node = MODEL__NODE_STATUS__INIT, *list[] = {&node};
  char *name = PB_BORROW(named), new_name[] = "new-node";
  if (!down + !drained + !added != 2) {
    api_fail_with(r, ERR_INVALID, "specify exactly one of node_down=NODE, drain=NODE and node_add=true");
    return;
  }
  if (named && !api_cache_node(cache, named, NULL)) {
    api_fail_with(r, ERR_NOT_FOUND, "node not found");
    return;
  }
  if (down) {
    plan.nodes_down = &name;
    plan.n_nodes_down = 1;
  } else if (drained) {
    plan.nodes_drained = &name;
    plan.n_nodes_drained = 1;
  } else {
    const Model__NodeStatus *like = largest(cache);
    if (like)
      node = *like;
    node.name = new_name;
    plan.nodes = list;
    plan.n_nodes = 1;
    add_per_node_changes(cache, &plan);
  }
  struct api_json json = api_reply_json(r, 200);
  if (down)
    api_ask_steps_of_loss(r, json, &plan, add_impact);
  else
    api_ask_steps(r, json, &plan);
  for (size_t i = 0; i < plan.n_changes; i++)
    pb_free(plan.changes[i]);
  free(plan.changes);
}

void api_get_service_whatif(struct api_request *r) {
  const Model__Service *service = api_find_service(r);
  const char *text = api_request_query(r, "replicas");
  uint64_t replicas;
  if (!service)
    return;
  if (!text || !api_parse_number(text, &replicas) || replicas > REPLICAS_MAX) {
    api_fail_with(r, ERR_INVALID, "replicas: expected a number from 0 to 10000");
    return;
  }
  Model__Service scaled = *service; /* borrows from the cache */
  PB_SET(&scaled, replicas, (uint32_t)replicas);
  Node__PlannedChange change = NODE__PLANNED_CHANGE__INIT, *list[] = {&change};
  Node__Plan plan = NODE__PLAN__INIT;
  change.project = scaled.project;
  change.name = scaled.name;
  change.service = &scaled;
  plan.changes = list;
  plan.n_changes = 1;
  api_ask_steps(r, api_reply_json(r, 200), &plan);
}
