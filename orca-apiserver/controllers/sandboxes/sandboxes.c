/* Starts and removes sandboxes by their records; sandboxes/sandbox.h has the phases. Threads: the loop's. */
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/controllers/sandboxes/sandbox_step.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/deploy/deploy_jobs.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/volumes/volume_requests.h"
#include "orca-apiserver/state/volumes/volume_snapshot.h"

#define SOON (20 * NS_PER_MS)
#define POLL (250 * NS_PER_MS)
#define NODE_TIMEOUT_MS 60000
#define READ_ERROR_MS 60000 /* after the deadline, for the owner to read the error */

struct sandboxes {
  struct controller controller;
  struct database_checks checks;
};

void sandbox_fail(const struct step *s, const char *service, const char *error) {
  Model__Sandbox changed = *s->sandbox;
  PB_SET(&changed, phase, PHASE(FAILED));
  changed.failed_service = PB_BORROW(service);
  changed.error = PB_BORROW(error);
  sandbox_put(s->ctx->cache, s->project, &changed, s->txn);
}

/* ---- removal ---- */

static void delete_services(const struct step *s) {
  const struct api_cache *cache = s->ctx->cache;
  struct api_records backups = api_records_of_project(cache, API_BACKUPS, s->project->name);
  struct api_records services = api_records_of_project(cache, API_SERVICES, s->project->name);

  while (api_next(&backups)) /* this cancels their restores */
    storec_delete(s->txn, backups.key);

  for (const Model__Service *service; (service = api_next(&services));) {
    storec_delete(s->txn, services.key);
    api_gc_purge_revisions(cache, service->project, service->name, s->txn);
  }

  struct api_records jobs = api_records_of_project(cache, API_JOBS, s->project->name);
  for (const Model__Job *job; (job = api_next(&jobs));)
    api_job_purge(cache, job->project, job->name, jobs.mod, s->txn);
}

static bool has_reachable_copy(const struct api_cache *cache, const Model__VolumeRecord *volume) {
  for (size_t i = 0; i < volume->n_copies; i++)
    if (!node_is_gone(cache, PB_STR(volume->copies[i]->node)))
      return true;
  return false;
}

/* Returns whether a volume is left. Removed volumes count until their node has deleted them, unless it is unreachable. */
static bool remove_volumes(const struct step *s) {
  struct api_records all = volumes_of_project(s->ctx->cache, s->project->name);
  struct volume_edit edit = volume_edit_begin(s->ctx->writer, s->txn, "apiserver");
  bool left = false;
  volume_snapshot_discard(&edit, s->sandbox->origin, s->project->name);

  for (const Model__VolumeRecord *volume; (volume = api_next(&all));) {
    left |= volume_exists(volume) || has_reachable_copy(s->ctx->cache, volume);
    if (!volume_needs_removal(volume) || volume->operation || volume_edit_is_full(&edit))
      continue;

    struct err err;
    if (volume_remove(&edit, volume, 0, &err) < 0)
      log_warn("failed to remove a sandbox volume", "sandbox", s->project->name, "error", err.msg);
  }

  volume_edit_end(&edit);
  return left;
}

static void advance_removal(const struct step *s) {
  delete_services(s);
  if (storec_txn_ops(s->txn) || api_records_of_project(s->ctx->cache, API_INSTANCES, s->project->name).count)
    return;
  if (remove_volumes(s))
    return;

  struct api_records secrets = api_records_of_project(s->ctx->cache, API_SECRETS, s->project->name);
  while (api_next(&secrets))
    storec_delete(s->txn, secrets.key);

  char key[KEY_MAX];
  key_named(key, KEY_PROJECTS, s->project->name);
  storec_delete(s->txn, key);
}

/* ---- a round ---- */

static int check_viable(const struct step *s, struct err *err) {
  if (s->now_ms > s->sandbox->deadline_ms)
    return err_set(err, ERR_TIMEOUT, "the sandbox timed out");

  for (size_t i = 0; s->sandbox->phase != PHASE(QUEUED) && i < s->sandbox->n_services; i++) {
    const char *node = sandbox_node_of(s->sandbox, s->sandbox->services[i]);
    if (sandbox_check_node(s->ctx->cache, node, err) < 0)
      return -1;
    if (node_is_gone(s->ctx->cache, node) && s->now_ms - api_cache_node_status(s->ctx->cache, node)->since_ms > NODE_TIMEOUT_MS)
      return err_set(err, ERR_UNAVAILABLE, "node %s is unreachable", node);
  }
  return sandbox_check_not_stopped(s->ctx->cache, s->project->name, err);
}

static bool has_lost_owner(const struct step *s) {
  if (!s->sandbox->operation)
    return false;

  const Model__Operation *owner = api_record(s->ctx->cache, API_OPERATIONS, s->sandbox->operation, NULL);
  return !owner || owner->state != OPERATION(RUNNING);
}

static void advance(const struct step *s) {
  if (s->sandbox->phase == PHASE(REMOVING)) {
    advance_removal(s);
    return;
  }
  if (has_lost_owner(s)) {
    sandbox_release(s->ctx->cache, s->project, s->txn);
    return;
  }
  if (s->sandbox->phase == PHASE(FAILED)) {
    if (s->now_ms > s->sandbox->deadline_ms + READ_ERROR_MS)
      sandbox_release(s->ctx->cache, s->project, s->txn);
    return;
  }

  struct err err;
  if (check_viable(s, &err) < 0)
    sandbox_fail(s, NULL, err.msg);
  else if (s->sandbox->phase == PHASE(QUEUED))
    sandbox_advance_queue(s);
  else if (s->sandbox->phase == PHASE(COPYING))
    sandbox_advance_copy(s);
  else if (s->sandbox->phase == PHASE(STARTING))
    sandbox_advance_start(s);
}

static void run_round(void *arg) {
  struct sandboxes *self = arg;
  struct controller *controller = &self->controller;
  const struct controller_context *ctx = controller->ctx;
  struct api_records all = api_records_of_sandboxes(ctx->cache, API_PROJECTS);
  if (!all.count) {
    database_checks_clear(&self->checks);
    return;
  }

  controller_run_in(controller, POLL);
  if (controller->storing || ctx->cache->revision < controller->revision || !ctx->store->is_connected(ctx->host))
    return;
  if (!controller_leads(ctx) || cluster_is_held(ctx->cache))
    return;

  struct storec_txn *txn = storec_txn_new();
  for (const Model__Project *project; !storec_txn_ops(txn) && (project = api_next(&all));)
    if (project->sandbox)
      advance(&(struct step){ctx, project, project->sandbox, controller_now_ms(ctx), txn, &self->checks});

  if (storec_txn_ops(txn)) {
    controller_commit(controller, txn);
    return;
  }

  database_checks_sweep(&self->checks);
  storec_txn_free(txn);
}

static void start(void *arg) {
  struct sandboxes *self = arg;
  self->checks.controller = &self->controller;
}

static void stop(void *arg) {
  struct sandboxes *self = arg;
  database_checks_clear(&self->checks);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  (void)key;
  (void)old;
  (void)now;
  if (kind == API_PROJECTS)
    controller_run_within(arg, SOON);
}

static void on_synced(void *arg) {
  controller_run_within(arg, SOON);
}

const struct controller_ops sandboxes_controller = {
    .size = sizeof(struct sandboxes),
    .start = start,
    .stop = stop,
    .run = run_round,
    .changed = on_changed,
    .synced = on_synced,
    .not_stored = "failed to store a sandbox record",
    .after_commit = SOON,
    .after_error = NS_PER_SEC,
};
