#include "orca-apiserver/state/rebalance_records.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/architecture.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/node_maintenance.h"

#define THRESHOLD 85u
#define DIFFERENCE (UINT64_C(2) << 30)
#define MINUTES_10 (UINT64_C(600) * 1000)

void rebalance_figures_fini(struct rebalance_figures *f) {
  free(f->nodes);
  free(f->instances);
}

void rebalance_read_rules(const struct api_cache *cache, bool asked, struct rebalance_rules *ret) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  const Model__RebalancePolicy none = MODEL__REBALANCE_POLICY__INIT, *p = cluster && cluster->rebalance ? cluster->rebalance : &none;
  *ret = (struct rebalance_rules){.asked = asked,
                                  .threshold_percent = PB_GET(p, memory_threshold_percent, THRESHOLD),
                                  .difference = PB_GET(p, memory_difference, DIFFERENCE),
                                  .sustained_ms = PB_GET(p, sustained_ms, MINUTES_10),
                                  .cooldown_ms = PB_GET(p, cooldown_ms, MINUTES_10),
                                  .max_moves = PB_GET(p, max_moves, 1)};
  if (ret->max_moves > REBALANCE_MOVES_MAX)
    ret->max_moves = REBALANCE_MOVES_MAX;
}

static uint64_t reserved_by(const Model__ServiceSpec *spec) {
  const Model__Resources *r = spec->resources;
  uint64_t memory = r ? PB_GET(r, memory_request, PB_GET(r, memory, 0)) : 0;
  for (size_t i = 0; i < spec->n_containers; i++)
    memory += spec->containers[i]->resources ? PB_GET(spec->containers[i]->resources, memory, 0) : 0;
  return memory;
}

/* Whether its service has nothing else under way, and nothing keeps it on its node. */
static bool may_move(const struct api_cache *cache, const Model__Service *s, const Model__ServiceSpec *spec, const Model__Instance *instance) {
  const Model__Rollout *rollout = api_cache_rollout(cache, PB_STR(s->project), PB_STR(s->name));
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  return rollout && rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE && rollout->revision == s->revision && !s->move && status &&
         status->ready && !spec->anchor && !spec->identity && !spec_binds_node_resource(spec) && !spec_volumes_bind(spec) &&
         !(spec->placement && (*PB_STR(spec->placement->node) || spec->placement->n_labels || spec->placement->n_avoid));
}

static size_t node_index(const struct rebalance_figures *f, const char *name) {
  for (size_t i = 0; i < f->node_count; i++)
    if (strcmp(PB_STR(f->nodes[i].name), name) == 0)
      return i;
  return SIZE_MAX;
}

static void add_instances(const struct api_cache *cache, const Model__Service *s, struct rebalance_figures *f) {
  struct api_records all = api_records_of(cache, API_INSTANCES, PB_STR(s->project), PB_STR(s->name));
  if (s->move && s->move->requested_ms > f->last_move_ms)
    f->last_move_ms = s->move->requested_ms;
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__Revision *revision = api_cache_revision(cache, s->project, s->name, instance->revision);
    size_t node = node_index(f, PB_STR(instance->node));
    if (node == SIZE_MAX || !revision || !revision->spec || instance->release)
      continue;
    uint64_t memory = reserved_by(revision->spec);
    f->nodes[node].reserved += memory;
    f->instances[f->instance_count++] =
        (struct rebalance_instance){s->project,
                                    s->name,
                                    instance->number,
                                    node,
                                    memory,
                                    instance->desired == MODEL__DESIRED__DESIRED_RUN && may_move(cache, s, revision->spec, instance),
                                    ARCHITECTURE_ALL & ~architecture_of_revision(revision)};
  }
}

void rebalance_read_figures(const struct api_cache *cache, struct rebalance_figures *f) {
  struct api_records nodes = api_records(cache, API_NODES), services = api_records(cache, API_SERVICES),
                     instances = api_records(cache, API_INSTANCES);
  *f = (struct rebalance_figures){.nodes = xcalloc(nodes.count, sizeof *f->nodes), .instances = xcalloc(instances.count, sizeof *f->instances)};
  for (const Model__Node *node; (node = api_next(&nodes));) {
    const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node->name));
    if (!status || !status->memory)
      continue;
    f->nodes[f->node_count++] = (struct rebalance_node){.name = node->name,
                                                        .memory = status->memory,
                                                        .used = status->memory / 100 * PB_GET(status, memory_percent, 0),
                                                        .high_since_ms = PB_GET(status, memory_high_since_ms, 0),
                                                        .architecture = architecture_parse(status->arch),
                                                        .takes = status->state == MODEL__NODE_STATE__NODE_READY && !PB_GET(node, drain, false) &&
                                                                 !(node->reboot && reboot_under_way(node->reboot->state)),
                                                        .unmeasured = !status->has_memory_percent};
  }
  for (const Model__Service *service; (service = api_next(&services));)
    add_instances(cache, service, f);
}

/* ---- moves ---- */

void rebalance_put_move(struct record_writer *writer, const char *actor, const struct rebalance_figures *f, const struct rebalance_move *move,
                        struct storec_txn *txn) {
  const struct rebalance_instance *instance = &f->instances[move->instance];
  uint64_t mod;
  const Model__Service *s = api_cache_service(writer->cache, instance->project, instance->service, &mod);
  if (!s)
    return;
  Model__Service copy = *s; /* shares its texts */
  Model__InstanceMove record = MODEL__INSTANCE_MOVE__INIT;
  PB_SET(&record, instance, instance->number);
  PB_SET(&record, requested_ms, writer_now_ms(writer));
  record.from = PB_BORROW(f->nodes[instance->node].name);
  record.to = PB_BORROW(f->nodes[move->to].name);
  copy.move = &record;
  api_put_service(txn, mod, &copy);
  writer_service_event(writer, txn, actor, "instance.moving", s->project, s->name,
                       "moving %s/%s.%" PRIu64 " from %s to %s, which has more free memory", s->project, s->name, instance->number, record.from,
                       record.to);
}
