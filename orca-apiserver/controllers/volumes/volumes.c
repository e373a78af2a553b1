/* The controller of volumes: on the leading master it keeps the records equal to what exists, takes operations through their phases, and
 * keeps standby copies up to date. Threads: the loop's. */
#include <stdlib.h>

#include "common/bus/pb.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/controllers/volumes/volume_moves.h"
#include "orca-apiserver/controllers/volumes/volume_passes.h"
#include "orca-apiserver/controllers/volumes/volume_reconcile.h"
#include "orca-apiserver/controllers/volumes/volume_snapshots.h"

#define SOON (2 * NS_PER_MS)            /* a new service waits for two rounds */
#define BUSY NS_PER_SEC                 /* while operations have time limits */
#define IDLE (60 * NS_PER_SEC)          /* for copies that expire */
#define PER_RECORD (20 * INT64_C(1000)) /* ns between rounds, so that a large cluster spends a bounded share of its time on them */

struct volumes {
  struct controller controller;
  struct volume_moves moves;
  struct volume_passes passes;
  struct volume_snapshots snapshots;
  struct api_smap seen; /* when this master first saw each phase of an operation */
};

static void run_soon(void *arg) {
  struct volumes *v = arg;
  const struct api_cache *cache = v->controller.ctx->cache;
  controller_run_within(&v->controller, SOON + PER_RECORD * (int64_t)(cache->tables[API_VOLUMES].count + cache->tables[API_INSTANCES].count));
}

static bool has_operations(const struct api_cache *cache) {
  struct api_records all = api_records_with_sandboxes(cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (volume_replacement(record))
      return true;
  return false;
}

static void stop(void *arg) {
  struct volumes *v = arg;
  volume_moves_fini(&v->moves);
  volume_passes_fini(&v->passes);
  volume_snapshots_fini(&v->snapshots);
  api_smap_clear(&v->seen, free);
}

static void copy_volumes(struct volumes *v, struct volume_edit *edit) {
  volume_moves_step(&v->moves, edit);
  volume_snapshots_step(&v->snapshots, edit);
  int64_t next_ms = volume_passes_step(&v->passes, edit);
  if (next_ms != INT64_MAX)
    controller_run_within(&v->controller, (next_ms - edit->now_ms) * NS_PER_MS);
}

static void run(void *arg) {
  struct volumes *v = arg;
  const struct controller_context *ctx = v->controller.ctx;
  bool leads = ctx->store->is_connected(ctx->host) && ctx->nodes->can_connect(ctx->host) && controller_leads(ctx);
  bool idle = leads && !has_operations(ctx->cache);
  controller_run_in(&v->controller, idle ? IDLE : BUSY);
  if (idle)
    api_smap_clear(&v->seen, free);
  if (ctx->store->is_connected(ctx->host) && !controller_leads(ctx))
    stop(v);
  if (!leads || v->controller.storing || ctx->cache->revision < v->controller.revision) /* the change of the cache starts the next round */
    return;
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(ctx->writer, txn, "apiserver");
  if (!cluster_is_held(ctx->cache))
    copy_volumes(v, &edit);
  volumes_reconcile(&edit, &v->seen);
  volume_edit_end(&edit);
  if (storec_txn_ops(txn))
    controller_commit(&v->controller, txn);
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
  return !old || !now || old->state != now->state || old->machine_answers != now->machine_answers || old->docker_ok != now->docker_ok ||
         old->feature_level != now->feature_level || old->n_volumes != now->n_volumes ||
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
  if (kind == API_JOBS || kind == API_NODES)
    return cache->tables[API_VOLUMES].count != 0;
  return kind == API_SERVICES || kind == API_VOLUMES || kind == API_STORAGE || kind == API_LEADER;
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct volumes *v = arg;
  (void)key;
  if (matters(v->controller.ctx->cache, kind, old, now))
    run_soon(v);
}

static void on_stored(void *arg, bool succeeded, const struct err *err) {
  (void)succeeded;
  if (!err)
    run_soon(arg);
}

static void start(void *arg) {
  struct volumes *v = arg;
  volume_moves_init(&v->moves, v->controller.ctx, run_soon, v);
  v->passes = (struct volume_passes){.ctx = v->controller.ctx, .changed = run_soon, .arg = v};
  v->snapshots = (struct volume_snapshots){.ctx = v->controller.ctx, .runner = v->moves.runner, .changed = run_soon, .arg = v};
  controller_run_in(&v->controller, SOON);
}

const struct controller_ops volumes_controller = {
    .size = sizeof(struct volumes),
    .start = start,
    .run = run,
    .stored = on_stored,
    .stop = stop,
    .changed = on_changed,
    .not_stored = "failed to store a volume record",
    .after_error = BUSY,
};
