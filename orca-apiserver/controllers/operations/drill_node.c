/* drill-node: drains a node, watches the services, returns the node to its earlier state, and waits for the instances that were stopped. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/state/node_maintenance.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/views/status_view.h"

#define PHASE_DRAIN "drain"
#define PHASE_RECOVER "recover"
#define STEP_NODE "node"
#define STEP_SERVICE "service"
#define STEP_RECOVER "recover"
#define DRAIN_MS (INT64_C(300) * 1000)
#define RECOVER_MS (INT64_C(300) * 1000)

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

static bool is_fully_ready(const struct operation_round *round, const Model__Service *service) {
  struct api_view view;
  api_view(round->cache, round->stats, service, &view);

  /* After a drain, a per-node service regains its replica count with a delay. */
  uint32_t wanted = view.replicas;
  if (view.spec && !service->stopped && service->replicas_mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
    wanted = eligible_nodes(round->cache, view.spec, false);
  return view.ready + view.completed >= wanted;
}

/* Members and per-node instances do not move: a drain stops them, and they must start again afterward. */
static void add_recovery_steps(const struct operation_round *round) {
  const struct api_smap *on_node = api_cache_with(round->cache, API_INSTANCES, round->operation->subject);

  for (size_t i = 0; i < on_node->count; i++) {
    const Model__Instance *instance = API_MSG(&on_node->list[i], Model__Instance);
    AUTO_FREE char *id = xasprintf("%s/%s", instance->project, instance->service);
    const Model__Service *service = api_record(round->cache, API_SERVICES, id, NULL);
    if (service && is_fully_ready(round, service))
      operation_add_step(round->operation, STEP_RECOVER, id);
  }
}

static bool awaits_recovery(const Model__OperationStep *step) {
  return step->state == OPERATION(RUNNING) && strcmp(step->kind, STEP_RECOVER) == 0;
}

static void skip_recovery(Model__Operation *operation) {
  for (size_t i = 0; i < operation->n_steps; i++)
    if (awaits_recovery(operation->steps[i]))
      PB_SET(operation->steps[i], state, OPERATION(CANCELLED));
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
  add_recovery_steps(round);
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

static void recover(const struct operation_round *round, const Model__Node *node) {
  Model__Operation *operation = round->operation;
  const char *waiting = NULL;
  if (operation->drill->was_drained || is_in_maintenance(node))
    skip_recovery(operation);

  for (size_t i = 0; i < operation->n_steps; i++) {
    Model__OperationStep *step = operation->steps[i];
    if (!awaits_recovery(step))
      continue;

    const Model__Service *service = api_record(round->cache, API_SERVICES, step->subject, NULL);
    if (!service || is_fully_ready(round, service)) {
      operation_set_step(step, OPERATION(SUCCEEDED), "%s", "");
      continue;
    }
    operation_set_step(step, OPERATION(RUNNING), "not all instances are ready again");
    waiting = step->subject;
  }

  if (round->took_over) /* the statuses may be outdated */
    PB_SET(operation, phase_ms, round->now_ms);

  if (!waiting) {
    operation_end(operation, OPERATION(SUCCEEDED), NULL, round->now_ms);
  } else if (round->now_ms - operation->phase_ms >= RECOVER_MS) {
    AUTO_FREE char *error = xasprintf("%s has not regained all of its instances: see `orcactl explain %s`", waiting, waiting);
    operation_end(operation, OPERATION(FAILED), error, round->now_ms);
  }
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

  if (!error) {
    operation_set_phase(operation, PHASE_RECOVER, round->now_ms);
    return;
  }

  skip_recovery(operation);
  operation_end(operation, OPERATION(FAILED), error, round->now_ms);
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
  if (strcmp(PB_STR(operation->phase), PHASE_RECOVER) == 0) {
    recover(round, node);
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
  skip_recovery(round->operation);
  PB_SET(node_step(round), state, OPERATION(CANCELLED));
  operation_end_cleanup(round->operation, round->now_ms);
}

const struct operation_kind drill_node_kind = {.name = OPERATION_DRILL_NODE, .advance = advance, .cancel = cancel};
