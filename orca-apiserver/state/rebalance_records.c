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

static bool reserves_cpu(const Model__ServiceSpec *spec) {
  const Model__Resources *r = spec->resources;
  bool reserves = r && PB_GET(r, cpu_request_milli, PB_GET(r, cpu_milli, 0));
  for (size_t i = 0; i < spec->n_containers; i++)
    reserves |= spec->containers[i]->resources && PB_GET(spec->containers[i]->resources, cpu_milli, 0);
  return reserves;
}

/* Whether the destination might lack something that only the scheduler checks. */
static bool has_other_constraints(const Model__Service *s, const Model__ServiceSpec *spec) {
  const char *spread = spec->placement ? PB_STR(spec->placement->spread) : "";
  return s->host_paths || (spec->resources && spec->resources->gpu) || (*spread && strcmp(spread, "node") != 0);
}

/* Whether its service has nothing else under way, and nothing keeps it on its node. */
static bool may_move(const struct api_cache *cache, const Model__Service *s, const Model__ServiceSpec *spec, const Model__Instance *instance) {
  const Model__Rollout *rollout = api_cache_rollout(cache, PB_STR(s->project), PB_STR(s->name));
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  return rollout && rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE && rollout->revision == s->revision && !s->move && status &&
         status->ready && !has_other_constraints(s, spec) && !spec->anchor && !spec->identity && !spec_binds_node_resource(spec) &&
         !spec_volumes_bind(spec) && !(spec->placement && (*PB_STR(spec->placement->node) || spec->placement->n_labels || spec->placement->n_avoid));
}

static size_t node_index(const struct rebalance_figures *f, const char *name) {
  for (size_t i = 0; i < f->node_count; i++)
    if (strcmp(PB_STR(f->nodes[i].name), name) == 0)
      return i;
  return SIZE_MAX;
}

/* An instance that is moving counts on its destination from the start, so that a second call does not choose too many moves. */
static void count_instance(const Model__Service *s, const Model__Instance *instance, size_t node, size_t running, struct rebalance_figures *f) {
  if (instance->desired != MODEL__DESIRED__DESIRED_RUN || instance->completed)
    return;
  if (!s->move || s->move->instance != instance->number) {
    f->nodes[node].instances++;
    return;
  }

  size_t to = node_index(f, PB_STR(s->move->to));
  bool has_replacement = running > PB_GET(s, replicas, 1);
  if (to != SIZE_MAX && !has_replacement)
    f->nodes[to].instances++;
}

static size_t count_running(struct api_records instances) {
  size_t count = 0;
  for (const Model__Instance *instance; (instance = api_next(&instances));)
    count += instance->desired == MODEL__DESIRED__DESIRED_RUN && *PB_STR(instance->node) && !instance->release;
  return count;
}

static void add_instances(const struct api_cache *cache, const struct api_stats *stats, const Model__Service *s, struct rebalance_figures *f) {
  struct api_records all = api_records_of(cache, API_INSTANCES, PB_STR(s->project), PB_STR(s->name));
  size_t running = count_running(all);
  if (s->move && s->move->requested_ms > f->last_move_ms)
    f->last_move_ms = s->move->requested_ms;
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__Revision *revision = api_cache_revision(cache, s->project, s->name, instance->revision);
    size_t node = node_index(f, PB_STR(instance->node));
    if (node == SIZE_MAX || !revision || !revision->spec || instance->release)
      continue;
    uint64_t memory = reserved_by(revision->spec);
    const struct api_usage *usage = api_stats_instance(stats, s->project, s->name, instance->number);
    f->nodes[node].reserved += memory;
    count_instance(s, instance, node, running, f);
    f->instances[f->instance_count++] =
        (struct rebalance_instance){s->project,
                                    s->name,
                                    instance->number,
                                    node,
                                    memory,
                                    instance->desired == MODEL__DESIRED__DESIRED_RUN && may_move(cache, s, revision->spec, instance),
                                    ARCHITECTURE_ALL & ~architecture_of_revision(revision),
                                    reserves_cpu(revision->spec),
                                    usage ? usage->memory : 0,
                                    usage ? usage->cpu_milli : 0};
  }
}

void rebalance_read_figures(const struct api_cache *cache, const struct api_stats *stats, struct rebalance_figures *f) {
  struct api_records nodes = api_records(cache, API_NODES), services = api_records(cache, API_SERVICES),
                     instances = api_records(cache, API_INSTANCES);
  *f = (struct rebalance_figures){.nodes = xcalloc(nodes.count, sizeof *f->nodes), .instances = xcalloc(instances.count, sizeof *f->instances)};
  for (const Model__Node *node; (node = api_next(&nodes));) {
    const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node->name));
    if (!status || !status->memory)
      continue;
    f->nodes[f->node_count++] =
        (struct rebalance_node){.name = node->name,
                                .memory = status->memory,
                                .used = status->memory / 100 * PB_GET(status, memory_percent, 0),
                                .high_since_ms = PB_GET(status, memory_high_since_ms, 0),
                                .architecture = architecture_parse(status->arch),
                                .cpu_milli = status->cpu_milli,
                                .cpu_used = (uint64_t)status->cpu_milli * PB_GET(status, cpu_percent, 0) / 100,
                                .record = node,
                                .takes = status->state == MODEL__NODE_STATE__NODE_READY && !status->suspected && !status->n_faults &&
                                         !PB_GET(node, drain, false) && !(node->reboot && reboot_under_way(node->reboot->state)),
                                .unmeasured = !status->has_memory_percent};
  }
  for (const Model__Service *service; (service = api_next(&services));)
    add_instances(cache, stats, service, f);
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
  writer_service_event(writer, txn, actor, "instance.moving", s->project, s->name, "moving %s/%s.%" PRIu64 " from %s to %s, which is less loaded",
                       s->project, s->name, instance->number, record.from, record.to);
}
