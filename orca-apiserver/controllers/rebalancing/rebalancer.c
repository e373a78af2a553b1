#include "orca-apiserver/controllers/rebalancing/rebalancer.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/rebalance.h"

#define THRESHOLD 85u
#define DIFFERENCE (UINT64_C(2) << 30)
#define MINUTES_10 (UINT64_C(600) * 1000)
#define MOVES_MAX 32u
#define GIVE_UP_MS (INT64_C(600) * 1000) /* a move without room for so long is withdrawn */

struct figures {
  struct rebalance_node *nodes;
  size_t node_count;
  struct rebalance_instance *instances;
  size_t instance_count;
  int64_t last_move_ms;
};

static void figures_free(struct figures *f) {
  free(f->nodes);
  free(f->instances);
}

static void read_rules(const struct api_cache *cache, bool asked, struct rebalance_rules *ret) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  const Model__RebalancePolicy none = MODEL__REBALANCE_POLICY__INIT, *p = cluster && cluster->rebalance ? cluster->rebalance : &none;
  *ret = (struct rebalance_rules){.asked = asked,
                                  .threshold_percent = PB_GET(p, memory_threshold_percent, THRESHOLD),
                                  .difference = PB_GET(p, memory_difference, DIFFERENCE),
                                  .sustained_ms = PB_GET(p, sustained_ms, MINUTES_10),
                                  .cooldown_ms = PB_GET(p, cooldown_ms, MINUTES_10),
                                  .max_moves = PB_GET(p, max_moves, 1)};
  if (ret->max_moves > MOVES_MAX)
    ret->max_moves = MOVES_MAX;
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
         status->ready && !spec->anchor && !spec_binds_node_resource(spec) && !spec_volumes_bind(spec) &&
         !(spec->placement && (*PB_STR(spec->placement->node) || spec->placement->n_labels || spec->placement->n_avoid));
}

static size_t node_index(const struct figures *f, const char *name) {
  for (size_t i = 0; i < f->node_count; i++)
    if (strcmp(PB_STR(f->nodes[i].name), name) == 0)
      return i;
  return SIZE_MAX;
}

static void add_instances(const struct api_cache *cache, const Model__Service *s, struct figures *f) {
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
    f->instances[f->instance_count++] = (struct rebalance_instance){
        s->project, s->name, instance->number,
        node,       memory,  instance->desired == MODEL__DESIRED__DESIRED_RUN && may_move(cache, s, revision->spec, instance)};
  }
}

static void read_figures(const struct api_cache *cache, struct figures *f) {
  struct api_records nodes = api_records(cache, API_NODES), services = api_records(cache, API_SERVICES),
                     instances = api_records(cache, API_INSTANCES);
  *f = (struct figures){.nodes = xcalloc(nodes.count, sizeof *f->nodes), .instances = xcalloc(instances.count, sizeof *f->instances)};
  for (const Model__Node *node; (node = api_next(&nodes));) {
    const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node->name));
    if (!status || !status->memory)
      continue;
    f->nodes[f->node_count++] = (struct rebalance_node){.name = node->name,
                                                        .memory = status->memory,
                                                        .used = status->memory / 100 * PB_GET(status, memory_percent, 0),
                                                        .high_since_ms = PB_GET(status, memory_high_since_ms, 0),
                                                        .takes = status->state == MODEL__NODE_STATE__NODE_READY && !PB_GET(node, drain, false)};
  }
  for (const Model__Service *service; (service = api_next(&services));)
    add_instances(cache, service, f);
}

/* ---- moves ---- */

static void put_move(struct api *api, const struct api_request *by, const struct figures *f, const struct rebalance_move *move,
                     struct storec_txn *txn) {
  const struct rebalance_instance *instance = &f->instances[move->instance];
  uint64_t mod;
  const Model__Service *s = api_cache_service(&api->cache, instance->project, instance->service, &mod);
  if (!s)
    return;
  Model__Service copy = *s; /* shares its texts */
  Model__InstanceMove record = MODEL__INSTANCE_MOVE__INIT;
  PB_SET(&record, instance, instance->number);
  PB_SET(&record, requested_ms, api_now_ms(api));
  record.from = PB_BORROW(f->nodes[instance->node].name);
  record.to = PB_BORROW(f->nodes[move->to].name);
  copy.move = &record;
  api_put_service(txn, mod, &copy);
  api_service_event(api, txn, by, "instance.moving", s->project, s->name, "%s/%s.%" PRIu64 " moves from %s to %s, which has more memory free",
                    s->project, s->name, instance->number, record.from, record.to);
}

/* Removes a move that is done, or has found no room. Returns whether there was one. */
static bool forget_move(struct api *api) {
  int64_t now = api_now_ms(api);
  struct api_records all = api_records(&api->cache, API_SERVICES);
  for (const Model__Service *s; (s = api_next(&all));) {
    if (!s->move)
      continue;
    const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
    int64_t cooldown = cluster && cluster->rebalance ? (int64_t)PB_GET(cluster->rebalance, cooldown_ms, MINUTES_10) : (int64_t)MINUTES_10;
    bool over = !api_cache_instance(&api->cache, s->project, s->name, s->move->instance) && now - s->move->requested_ms > cooldown;
    if (!over && now - s->move->requested_ms < (cooldown > GIVE_UP_MS ? cooldown : GIVE_UP_MS))
      continue;
    struct storec_txn *txn = storec_txn_new();
    Model__Service copy = *s; /* shares its texts */
    copy.move = NULL;
    api_put_at(txn, all.key, all.mod, &copy.base);
    api_commit(api, txn, api_ignore_commit, NULL);
    return true;
  }
  return false;
}

void rebalancer_look(struct api *api) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  struct rebalance_move moves[MOVES_MAX];
  struct rebalance_rules rules;
  struct figures f;
  char why[160];
  if (forget_move(api) || !cluster || !cluster->rebalance || !PB_GET(cluster->rebalance, enabled, false))
    return;
  read_rules(&api->cache, false, &rules);
  read_figures(&api->cache, &f);
  size_t count = rebalance_plan(&rules, f.nodes, f.node_count, f.instances, f.instance_count, f.last_move_ms, api_now_ms(api), moves, why);
  struct storec_txn *txn = count ? storec_txn_new() : NULL;
  for (size_t i = 0; txn && i < count; i++)
    put_move(api, NULL, &f, &moves[i], txn);
  if (txn)
    api_commit(api, txn, api_ignore_commit, NULL);
  figures_free(&f);
}

/* ---- POST /rebalance ---- */

struct asked {
  struct {
    char instance[INSTANCE_ID_MAX], from[64], to[64];
    uint64_t memory;
  } moves[MOVES_MAX];
  size_t count;
  char why[160];
};

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct asked *a = w->ctx;
  (void)err;
  struct rebalance_move moves[MOVES_MAX];
  struct rebalance_rules rules;
  struct figures f;
  bool dry = api_request_flag(w->request, "dry_run");
  read_rules(&w->api->cache, true, &rules);
  read_figures(&w->api->cache, &f);
  a->count = rebalance_plan(&rules, f.nodes, f.node_count, f.instances, f.instance_count, 0, api_now_ms(w->api), moves, a->why);
  for (size_t i = 0; i < a->count; i++) {
    const struct rebalance_instance *instance = &f.instances[moves[i].instance];
    instance_id(a->moves[i].instance, instance->project, instance->service, instance->number);
    api_text_copy(a->moves[i].from, sizeof a->moves[i].from, f.nodes[instance->node].name);
    api_text_copy(a->moves[i].to, sizeof a->moves[i].to, f.nodes[moves[i].to].name);
    a->moves[i].memory = instance->memory;
    if (!dry)
      put_move(w->api, w->request, &f, &moves[i], txn);
  }
  figures_free(&f);
  return dry || !a->count ? 1 : 0;
}

static void answer(struct api_write *w) {
  const struct asked *a = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_array(&json, "moves");
  for (size_t i = 0; i < a->count; i++) {
    api_json_object(&json, NULL);
    api_json_str(&json, "instance", a->moves[i].instance);
    api_json_str(&json, "from", a->moves[i].from);
    api_json_str(&json, "to", a->moves[i].to);
    api_json_u64(&json, "memory", a->moves[i].memory);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_json_str(&json, "reason", a->count ? "" : a->why);
  api_reply_end(w->request);
}

void api_post_rebalance(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_start(r, build, answer, xcalloc(1, sizeof(struct asked)), free);
}
