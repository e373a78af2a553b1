#include "orca-apiserver/controllers/volumes/volumes.h"

#include "common/bus/pb.h"
#include "orca-apiserver/controllers/volumes/volume_moves.h"
#include "orca-apiserver/controllers/volumes/volume_reconcile.h"
#include "orca-apiserver/rest/worker.h"

#define SOON (2 * NS_PER_MS)            /* a new service waits for two rounds */
#define BUSY NS_PER_SEC                 /* while operations have time limits */
#define IDLE (60 * NS_PER_SEC)          /* for copies that expire */
#define PER_RECORD (20 * INT64_C(1000)) /* ns between rounds, so that a large cluster spends a bounded share of its time on them */

struct volumes {
  struct worker worker;
  struct volume_moves moves;
};

static void run_soon(void *arg) {
  struct volumes *v = arg;
  const struct api_cache *cache = &v->worker.api->cache;
  worker_run_within(&v->worker, SOON + PER_RECORD * (int64_t)(cache->tables[API_VOLUMES].count + cache->tables[API_INSTANCES].count));
}

static bool has_operations(const struct api_cache *cache) {
  struct api_records all = api_records(cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (volume_replacement(record))
      return true;
  return false;
}

static void run(void *arg) {
  struct volumes *v = arg;
  struct api *api = v->worker.api;
  bool leads = api->store_connected && api->gateway && api_leads(api);
  worker_run_in(&v->worker, leads && !has_operations(&api->cache) ? IDLE : BUSY);
  if (api->store_connected && !api_leads(api))
    volume_moves_fini(&v->moves);
  if (!leads || v->worker.storing || api->cache.revision < v->worker.revision) /* the change of the cache starts the next round */
    return;
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&api->writer, txn, "apiserver");
  if (!cluster_is_held(&api->cache))
    volume_moves_step(&v->moves, &edit);
  volumes_reconcile(&edit);
  volume_edit_end(&edit);
  if (storec_txn_ops(txn))
    worker_commit(&v->worker, txn);
  else
    storec_txn_free(txn);
}

static bool has_volumes(const struct api_cache *cache, const char *project, const char *service, uint64_t revision) {
  struct volume_use use;
  size_t at = 0;
  const Model__ServiceSpec *spec = api_spec(cache, project, service, revision);
  return spec ? spec_next_volume(spec, &at, &use) : volumes_of_project(cache, PB_STR(project)).count != 0;
}

static bool node_status_matters(const Model__NodeStatus *old, const Model__NodeStatus *now) {
  return !old || !now || old->state != now->state || old->machine_answers != now->machine_answers || old->n_volumes != now->n_volumes ||
         !pb_equal((const ProtobufCMessage *)old->storage, (const ProtobufCMessage *)now->storage);
}

static bool matters(const struct api_cache *cache, enum api_kind kind, const void *old, const void *now) {
  const void *any = now ? now : old;
  const Model__Instance *instance = any;
  const Model__InstanceStatus *status = any;
  if (kind == API_INSTANCES)
    return has_volumes(cache, instance->project, instance->service, instance->revision);
  if (kind == API_INSTANCE_STATUS)
    return volumes_of_project(cache, PB_STR(status->project)).count != 0;
  if (kind == API_NODE_STATUS)
    return node_status_matters(old, now);
  if (kind == API_SERVICES || kind == API_JOBS || kind == API_NODES)
    return cache->tables[API_VOLUMES].count != 0;
  return kind == API_VOLUMES || kind == API_STORAGE || kind == API_LEADER;
}

void volumes_changed(struct volumes *v, enum api_kind kind, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  if (v && matters(&v->worker.api->cache, kind, old, now))
    run_soon(v);
}

static void stop(void *arg) {
  struct volumes *v = arg;
  volume_moves_fini(&v->moves);
  v->worker.api->volumes = NULL;
}

static void on_stored(void *arg, bool succeeded, const struct err *err) {
  (void)succeeded;
  if (!err)
    run_soon(arg);
}

void volumes_open(struct api *api) {
  static const struct worker_ops ops = {
      .run = run, .stored = on_stored, .stop = stop, .not_stored = "a volume's record was not stored", .after_error = BUSY};
  struct volumes *v = api->volumes = worker_new(api, sizeof *v, &ops);
  volume_moves_init(&v->moves, api, run_soon, v);
  worker_run_in(&v->worker, SOON);
}
