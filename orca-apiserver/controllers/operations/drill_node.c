/* drill-node: drains a node, watches the services, and returns the node to its earlier state. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/state/node_maintenance.h"
#include "orca-apiserver/views/status_view.h"

#define PHASE_DRAIN "drain"
#define STEP_NODE "node"
#define STEP_SERVICE "service"
#define DRAIN_MS (INT64_C(300) * 1000)

static uint32_t instances_on(const struct operation_round *round) {
  return (uint32_t)api_cache_with(round->cache, API_INSTANCES, round->operation->subject)->count;
}

static Model__OperationStep *node_step(const struct operation_round *round) {
  return operation_add_step(round->operation, STEP_NODE, round->operation->subject);
}

static bool is_in_maintenance(const Model__Node *node) {
  return node->reboot && reboot_under_way(node->reboot->state);
}

/* Returns the next service that wants instances and has no ready one, as PROJECT/NAME, or NULL. The caller frees it. */
static char *next_unavailable(const struct operation_round *round, struct api_records *services) {
  for (const Model__Service *service; (service = api_next(services));) {
    struct api_view view;
    api_view(round->cache, round->stats, service, &view);
    if (view.replicas > view.completed && !view.ready)
      return xasprintf("%s/%s", service->project, service->name);
  }
  return NULL;
}

static void put_node(const struct operation_round *round, const Model__Node *changed) {
  uint64_t mod;
  const Model__Node *stored = api_cache_node(round->cache, changed->name, &mod);
  api_put(round->txn, API_NODES, changed->name, mod, &changed->base);

  if (stored->drain != changed->drain)
    writer_service_event(round->writer, round->txn, round->operation->by, changed->drain ? "node.drained" : "node.undrained", "", "",
                         "node %s is %s drill %s", changed->name, changed->drain ? "draining for" : "schedulable again after", round->operation->id);
}

static void begin(const struct operation_round *round, const Model__Node *node) {
  Model__Operation *operation = round->operation;
  if (is_in_maintenance(node)) {
    operation_fail(operation, "%s is being rebooted or updated", node->name);
    return;
  }

  Model__DrillWork *drill = operation->drill = pb_new(&model__drill_work__descriptor);
  PB_SET(drill, was_drained, node->drain);
  PB_SET(drill, instances, instances_on(round));
  PB_SET(drill, remaining, drill->instances);

  size_t capacity = 0;
  struct api_records services = api_records(round->cache, API_SERVICES);
  for (char *id; (id = next_unavailable(round, &services));)
    ARRAY_PUSH(drill->unavailable, drill->n_unavailable, capacity) = id;

  Model__Node drained = *node; /* shares its parts */
  PB_SET(&drained, drain, true);
  put_node(round, &drained);
  operation_set_step(node_step(round), OPERATION(RUNNING), "draining");
  operation_set_phase(operation, PHASE_DRAIN, round->now_ms);
}

/* A reboot that began during the drill still needs the drain, and ends it itself. */
static void restore_node(const struct operation_round *round) {
  const Model__DrillWork *drill = round->operation->drill;
  const Model__Node *node = api_cache_node(round->cache, round->operation->subject, NULL);
  if (!drill || !node)
    return;

  AUTO_PB Model__Node *restored = api_copy_or_new(node, &model__node__descriptor);
  if (is_in_maintenance(node) && node->reboot->work != MODEL__NODE_WORK__WORK_ORCA)
    PB_SET(restored->reboot, was_drained, drill->was_drained);
  else
    PB_SET(restored, drain, drill->was_drained);
  put_node(round, restored);
}

static void watch_services(const struct operation_round *round) {
  const Model__DrillWork *drill = round->operation->drill;
  struct api_records services = api_records(round->cache, API_SERVICES);

  for (char *id; (id = next_unavailable(round, &services)); free(id))
    if (!names_contain(drill->unavailable, drill->n_unavailable, id))
      operation_set_step(operation_add_step(round->operation, STEP_SERVICE, id), OPERATION(FAILED), "was unavailable during the drill");
}

static const char *plural(size_t count) {
  return count == 1 ? "" : "s";
}

static void conclude(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  const Model__DrillWork *drill = operation->drill;
  size_t unavailable = operation_count_steps(operation, OPERATION(FAILED));

  restore_node(round);
  operation_set_step(node_step(round), drill->remaining ? OPERATION(FAILED) : OPERATION(SUCCEEDED), "%u of %u instance%s left %s in %.0f s",
                     drill->instances > drill->remaining ? drill->instances - drill->remaining : 0, drill->instances, plural(drill->instances),
                     operation->subject, (double)(round->now_ms - operation->phase_ms) / 1000);

  AUTO_FREE char *error = NULL;
  if (drill->remaining || unavailable)
    error = xasprintf("%u instance%s could not move, and %zu service%s became unavailable", drill->remaining, plural(drill->remaining), unavailable,
                      plural(unavailable));
  else if (operation_find_step(operation, "master", operation->subject))
    error = xstrdup("the leading master changed, so service availability was not observed throughout: repeat the drill");

  operation_end(operation, error ? OPERATION(FAILED) : OPERATION(SUCCEEDED), error, round->now_ms);
}

static void advance(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  const Model__Node *node = api_cache_node(round->cache, operation->subject, NULL);
  if (!node) {
    operation_fail(operation, "node %s was removed", operation->subject);
    return;
  }
  if (!operation->drill) {
    begin(round, node);
    return;
  }
  if (!node->drain) {
    operation_fail(operation, "node %s was undrained during the drill", node->name);
    return;
  }

  if (round->took_over)
    operation_set_step(operation_add_step(operation, "master", node->name), OPERATION(SUCCEEDED),
                       "service availability was not observed during a master failover");
  watch_services(round);

  PB_SET(operation->drill, remaining, instances_on(round));
  operation_set_step(node_step(round), OPERATION(RUNNING), "draining: %u remaining", operation->drill->remaining);
  if (!operation->drill->remaining || round->now_ms - operation->phase_ms >= DRAIN_MS)
    conclude(round);
}

static void cancel(const struct operation_round *round) {
  restore_node(round);
  PB_SET(node_step(round), state, OPERATION(CANCELLED));
  operation_end_cleanup(round->operation, round->now_ms);
}

const struct operation_kind drill_node_kind = {.name = OPERATION_DRILL_NODE, .advance = advance, .cancel = cancel};
