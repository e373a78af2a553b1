/* Starts and removes sandboxes by their records; sandboxes/sandbox.h has the phases. Threads: the loop's. */
#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "orca-apiserver/access/quoted_output.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/state/backups/backup_restore.h"
#include "orca-apiserver/state/service_startup.h"
#include "orca-apiserver/state/volumes/volume_requests.h"

#define PHASE(name) MODEL__SANDBOX_PHASE__SANDBOX_##name
#define SOON (20 * NS_PER_MS)
#define POLL (250 * NS_PER_MS)
#define NODE_TIMEOUT_MS 60000
#define READ_ERROR_MS 60000 /* after the deadline, for the owner to read the error */

struct step {
  const struct controller_context *ctx;
  const Model__Project *project;
  const Model__Sandbox *sandbox;
  int64_t now_ms;
  struct storec_txn *txn;
};

/* service: the one that does not work on its data; NULL if the cause lies in the cluster. */
static void fail(const struct step *s, const char *service, const char *error) {
  Model__Sandbox changed = *s->sandbox;
  PB_SET(&changed, phase, PHASE(FAILED));
  changed.failed_service = PB_BORROW(service);
  changed.error = PB_BORROW(error);
  sandbox_put(s->ctx->cache, s->project, &changed, s->txn);
}

static void fail_startup(const struct step *s, const char *service, const struct startup *startup) {
  AUTO_FREE char *message = xasprintf("%s %s", service, startup->reason);
  AUTO_FREE char *error = with_quoted_output(s->ctx->cache, s->ctx->keyring, s->sandbox->origin, message, startup->output);
  fail(s, startup_blames_data(startup) ? service : NULL, error);
}

/* ---- starting ---- */

static const Model__Backup *backup_in(const struct api_cache *cache, const char *project, const Model__SandboxService *entry) {
  char key[KEY_MAX];
  key_numbered(key, KEY_BACKUPS, project, entry->name, entry->backup);
  return api_record_at(cache, API_BACKUPS, key, NULL);
}

/* The backup controller restores the sandbox's copy of the record like any other backup. */
static void request_restore(const struct step *s, const Model__SandboxService *entry) {
  const Model__Backup *original = backup_in(s->ctx->cache, s->sandbox->origin, entry);
  if (!original || !backup_is_restorable(original)) {
    fail(s, NULL, "a backup that the sandbox needs has expired");
    return;
  }

  Model__BackupUse restore = MODEL__BACKUP_USE__INIT;
  restore.by = s->sandbox->owner;
  restore.node = s->sandbox->node;
  PB_SET(&restore, requested_ms, s->now_ms);
  PB_SET(&restore, stop, true);

  Model__Backup copy = *original;
  copy.project = s->project->name;
  copy.slot = NULL;
  copy.verify = NULL;
  copy.restore = &restore;

  char key[KEY_MAX];
  backup_key(&copy, key);
  api_put_at(s->txn, key, 0, &copy.base);
}

static void watch_loader(const struct step *s, const Model__Service *service, const Model__BackupUse *restore) {
  struct volume_group group;
  if (restore->loading || !volume_group_find(s->ctx->cache, s->project->name, PB_STR(restore->operation), &group))
    return;
  if (group.operation->phase != MODEL__VOLUME_PHASE__VOLUME_PHASE_LOAD)
    return;

  struct startup loader =
      loader_startup(s->ctx->cache, service, (struct startup_times){.started_ms = group.operation->since_ms, .now_ms = s->now_ms});
  if (loader.result == STARTUP_BLOCKED)
    fail_startup(s, service->name, &loader);
}

/* Returns whether the service's volumes are restored. */
static bool advance_restore(const struct step *s, const Model__SandboxService *entry, const Model__Service *service) {
  const Model__Backup *copy = backup_in(s->ctx->cache, s->project->name, entry);
  if (!copy) {
    request_restore(s, entry);
    return false;
  }
  if (backup_use_is_open(copy->restore)) {
    watch_loader(s, service, copy->restore);
    return false;
  }
  if (!*PB_STR(copy->restore->error))
    return true;

  AUTO_FREE char *error = xasprintf("the restore of %s failed: %s", entry->name, copy->restore->error);
  fail(s, copy->restore->attempts ? entry->name : NULL, error);
  return false;
}

static void advance_start(const struct step *s) {
  const struct api_cache *cache = s->ctx->cache;
  assert(s->sandbox->ready < s->sandbox->n_services);

  uint64_t mod;
  const Model__SandboxService *entry = s->sandbox->services[s->sandbox->ready];
  const Model__Service *service = api_cache_service(cache, s->project->name, entry->name, &mod);
  if (!service) {
    fail(s, NULL, "a sandbox service was removed");
    return;
  }
  if (entry->backup && !advance_restore(s, entry, service))
    return;

  if (service->stopped) {
    Model__Service started = *service;
    PB_SET(&started, stopped, false);
    PB_SET(&started, updated_ms, s->now_ms);
    api_put_service(s->txn, mod, &started);
    return;
  }

  struct startup startup = service_startup(cache, service, (struct startup_times){.started_ms = service->updated_ms, .now_ms = s->now_ms});
  if (startup.result == STARTUP_PENDING)
    return;
  if (startup.result != STARTUP_READY) {
    fail_startup(s, entry->name, &startup);
    return;
  }

  Model__Sandbox changed = *s->sandbox;
  PB_SET(&changed, ready, s->sandbox->ready + 1);
  PB_SET(&changed, since_ms, s->now_ms);
  if (changed.ready == changed.n_services)
    PB_SET(&changed, phase, PHASE(RUNNING));
  sandbox_put(cache, s->project, &changed, s->txn);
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
}

/* Returns whether a volume is left. Removed volumes count until their node has deleted them, unless it is unreachable. */
static bool remove_volumes(const struct step *s) {
  struct api_records all = volumes_of_project(s->ctx->cache, s->project->name);
  struct volume_edit edit = volume_edit_begin(s->ctx->writer, s->txn, "apiserver");
  bool left = false;

  for (const Model__VolumeRecord *volume; (volume = api_next(&all));) {
    left |= volume_exists(volume) || (volume->n_copies && !node_is_gone(s->ctx->cache, s->sandbox->node));
    if (!volume_exists(volume) || volume->operation || volume_edit_is_full(&edit))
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

  char key[KEY_MAX];
  key_named(key, KEY_PROJECTS, s->project->name);
  storec_delete(s->txn, key);
}

/* ---- a round ---- */

static int check_viable(const struct step *s, struct err *err) {
  const char *node = s->sandbox->node;

  if (s->now_ms > s->sandbox->deadline_ms)
    return err_set(err, ERR_TIMEOUT, "the sandbox timed out");
  if (sandbox_check_node(s->ctx->cache, node, err) < 0)
    return -1;
  if (node_is_gone(s->ctx->cache, node) && s->now_ms - api_cache_node_status(s->ctx->cache, node)->since_ms > NODE_TIMEOUT_MS)
    return err_set(err, ERR_UNAVAILABLE, "node %s is unreachable", node);
  return 0;
}

static void advance(const struct step *s) {
  if (s->sandbox->phase == PHASE(REMOVING)) {
    advance_removal(s);
    return;
  }
  if (s->sandbox->phase == PHASE(FAILED)) {
    if (s->now_ms > s->sandbox->deadline_ms + READ_ERROR_MS)
      sandbox_release(s->ctx->cache, s->project, s->txn);
    return;
  }

  struct err err;
  if (check_viable(s, &err) < 0)
    fail(s, NULL, err.msg);
  else if (s->sandbox->phase == PHASE(STARTING) && node_can_work(s->ctx->cache, s->sandbox->node))
    advance_start(s);
}

static void run_round(void *arg) {
  struct controller *controller = arg;
  const struct controller_context *ctx = controller->ctx;
  struct api_records all = api_records_of_sandboxes(ctx->cache, API_PROJECTS);
  if (!all.count)
    return;

  controller_run_in(controller, POLL);
  if (controller->storing || ctx->cache->revision < controller->revision || !ctx->store->is_connected(ctx->host))
    return;
  if (!controller_leads(ctx) || cluster_is_held(ctx->cache))
    return;

  struct storec_txn *txn = storec_txn_new();
  for (const Model__Project *project; !storec_txn_ops(txn) && (project = api_next(&all));)
    if (project->sandbox)
      advance(&(struct step){.ctx = ctx, .project = project, .sandbox = project->sandbox, .now_ms = controller_now_ms(ctx), .txn = txn});

  if (storec_txn_ops(txn))
    controller_commit(controller, txn);
  else
    storec_txn_free(txn);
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
    .size = sizeof(struct controller),
    .run = run_round,
    .changed = on_changed,
    .synced = on_synced,
    .not_stored = "failed to store a sandbox record",
    .after_commit = SOON,
    .after_error = NS_PER_SEC,
};
