/* The phases QUEUED and COPYING. The snapshot's ID is the sandbox's name. */
#include <inttypes.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/rollout/current.h"
#include "common/spec/spec.h"
#include "orca-apiserver/controllers/sandboxes/sandbox_step.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/volumes/volume_snapshot.h"

#define QUEUE_TIMEOUT_MS (INT64_C(3600) * 1000)
#define MEMORY_PERCENT_PLANNED 95u

/* ---- the volumes ---- */

static bool mounts_copy_of(const Model__ServiceSpec *copy, const char *volume) {
  char portable[VOLUME_NAME_MAX];
  volume_portable_name(volume, portable);
  return spec_uses_volume(copy, portable);
}

static void add_source(struct volume_snapshot_sources *sources, const Model__VolumeRecord *record) {
  for (size_t i = 0; i < sources->count; i++)
    if (sources->records[i] == record)
      return;
  sources->records[sources->count++] = record;
}

/* Adds the host paths that the sandbox spec has replaced with named volumes. */
static int add_host_paths(const struct step *s, const Model__ServiceSpec *copy, struct volume_snapshot_sources *sources, struct err *err) {
  struct api_records all = volumes_of_project(s->ctx->cache, s->sandbox->origin);

  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    if (!volume_exists(record) || record->storage != MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH || !mounts_copy_of(copy, record->name))
      continue;
    if (sources->count == VOLUME_GROUP_MAX)
      return err_set(err, ERR_UNPROCESSABLE, "a sandbox is limited to %d volumes", VOLUME_GROUP_MAX);
    add_source(sources, record);
  }
  return 0;
}

/* Also sets the entry's node, which changes with a database's primary. */
static int add_volumes(const struct step *s, Model__SandboxService *entry, struct volume_snapshot_sources *sources, struct err *err) {
  const struct api_cache *cache = s->ctx->cache;
  const Model__ServiceSpec *copy = sandbox_spec_of(cache, s->project->name, entry->name);
  if (!copy)
    return err_set(err, ERR_NOT_FOUND, "a sandbox service was removed");

  const Model__ServiceSpec *deployed = api_service_spec(cache, api_cache_service(cache, s->sandbox->origin, entry->name, NULL));
  Model__ServiceSpec original = copy->identity && deployed ? *deployed : *copy; /* shares its parts */
  original.project = s->sandbox->origin;
  if (volume_snapshot_add_sources(cache, &original, sources, err) < 0 || add_host_paths(s, copy, sources, err) < 0)
    return -1;

  for (size_t i = 0; i < sources->count; i++) {
    if (!mounts_copy_of(copy, sources->records[i]->name))
      continue;
    if (*volume_home(sources->records[i]))
      api_set_text(&entry->node, volume_home(sources->records[i]));
    return 0;
  }
  return err_set(err, ERR_CONFLICT,
                 "%s has no data to copy, because it has not started yet or its volumes are gone: start it, or deploy without a rehearsal",
                 entry->name);
}

/* ---- the nodes ---- */

/* The copy is expected to need as much as the largest instance in production. */
static uint64_t expected_memory(const struct step *s, const char *service) {
  struct api_records all = api_records_of(s->ctx->cache, API_INSTANCES, s->sandbox->origin, service);
  uint64_t largest = 0;

  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const struct api_usage *usage = api_stats_instance(s->ctx->stats, instance->project, service, instance->number);
    if (usage && usage->memory > largest)
      largest = usage->memory;
  }
  return largest;
}

static int check_memory(const struct step *s, const Model__Sandbox *sandbox, const char *node, struct err *err) {
  uint64_t needed = 0;
  for (size_t i = 0; i < sandbox->n_services; i++)
    if (strcmp(sandbox_node_of(sandbox, sandbox->services[i]), node) == 0)
      needed += expected_memory(s, sandbox->services[i]->name);

  const Model__NodeStatus *status = api_cache_node_status(s->ctx->cache, node);
  const struct api_node_use *use = api_stats_node(s->ctx->stats, node);
  uint64_t used = use ? use->memory : status->memory / 100 * status->memory_percent;
  if (used + needed <= status->memory / 100 * MEMORY_PERCENT_PLANNED)
    return 0;

  return err_set(err, ERR_MEMORY,
                 "the sandbox needs about %" PRIu64 " MiB of memory, but node %s already uses %" PRIu64 " of %" PRIu64 " MiB: free memory there",
                 needed >> 20, node, used >> 20, status->memory >> 20);
}

static int check_nodes(const struct step *s, const Model__Sandbox *sandbox, struct err *err) {
  for (size_t i = 0; i < sandbox->n_services; i++) {
    const char *node = sandbox_node_of(sandbox, sandbox->services[i]);
    if (sandbox_check_turn(s->ctx->cache, s->project, node, err) < 0)
      return -1;
    if (sandbox_check_node(s->ctx->cache, node, err) < 0 || check_memory(s, sandbox, node, err) < 0)
      return -1;
  }
  return 0;
}

/* ---- deploys in production ---- */

/* A held rollout may be waiting for the image that this sandbox rehearses. */
static bool is_rolling_out(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  if (service->stopped || !spec || spec_awaits_build(spec))
    return false;
  if (!rollout_is_current(rollout, service))
    return true;
  if (rollout->state != MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING || rollout->canary_ready)
    return false;
  return strcmp(PB_STR(rollout->phase), CHECKPOINT_WAIT_PHASE) == 0 || (!rollout->held && !rollout->awaits_dependency);
}

/* A snapshot from before the end of a migration has a schema that the rehearsed deploy will not find. */
static int check_no_migration(const struct step *s, struct err *err) {
  const struct api_cache *cache = s->ctx->cache;
  struct api_records services = api_records_of_project(cache, API_SERVICES, s->sandbox->origin);
  for (const Model__Service *service; (service = api_next(&services));)
    if (is_rolling_out(cache, service))
      return err_set(err, ERR_BUSY, "%s/%s is being deployed", service->project, service->name);

  struct api_records runs = api_records_of_project(cache, API_JOB_RUNS, s->sandbox->origin);
  for (const Model__JobRun *run; (run = api_next(&runs));) {
    const Model__Job *job = api_cache_job(cache, run->project, run->name, NULL);
    const Model__ServiceSpec *spec = api_spec(cache, run->project, run->name, run->revision);
    bool may_migrate = spec && !(job && job->task) && !(spec->job && *PB_STR(spec->job->schedule));
    if (may_migrate && run->instance && !api_run_is_over(run))
      return err_set(err, ERR_BUSY, "a run of %s/%s may be changing the data", run->project, run->name);
  }
  return 0;
}

/* ---- the phases ---- */

static int leave_queue(const struct step *s, Model__Sandbox *changed, struct err *err) {
  struct volume_snapshot_sources sources = {0};
  for (size_t i = 0; i < changed->n_services; i++)
    if (changed->services[i]->from_snapshot && add_volumes(s, changed->services[i], &sources, err) < 0)
      return -1;
  if (check_nodes(s, changed, err) < 0 || (sources.count && check_no_migration(s, err) < 0))
    return -1;

  const struct volume_snapshot_request request = {
      .id = s->project->name, .origin = changed->owner, .sources = &sources, .expires_ms = changed->deadline_ms};
  struct volume_edit edit = volume_edit_begin(s->ctx->writer, s->txn, "apiserver");
  int rc = sources.count ? volume_snapshot_begin(&edit, &request, err) : 0;
  volume_edit_end(&edit);
  if (rc < 0)
    return -1;

  PB_SET(changed, phase, sources.count ? PHASE(COPYING) : PHASE(STARTING));
  PB_SET(changed, since_ms, s->now_ms);
  return 0;
}

void sandbox_advance_queue(const struct step *s) {
  if (!sandbox_is_due(s->ctx->cache, s->project))
    return;

  AUTO_PB Model__Sandbox *changed = api_copy_or_new(s->sandbox, &model__sandbox__descriptor);
  if (!changed->waiting)
    PB_SET(changed, since_ms, s->now_ms);

  struct err err;
  bool waits = leave_queue(s, changed, &err) < 0;
  if (waits && (err.code != ERR_BUSY || s->now_ms - changed->since_ms > QUEUE_TIMEOUT_MS)) {
    sandbox_fail(s, NULL, err.msg);
    return;
  }

  api_set_text(&changed->waiting, waits ? err.msg : NULL);
  if (!pb_equal(&changed->base, &s->sandbox->base))
    sandbox_put(s->ctx->cache, s->project, changed, s->txn);
}

void sandbox_advance_copy(const struct step *s) {
  struct volume_snapshot_status snapshot = volume_snapshot_status(s->ctx->cache, s->sandbox->origin, s->project->name);
  if (snapshot.state == VOLUME_SNAPSHOT_COPYING)
    return;
  if (snapshot.state != VOLUME_SNAPSHOT_COMPLETE) {
    sandbox_fail(s, NULL, snapshot.error);
    return;
  }

  struct err err;
  struct volume_edit edit = volume_edit_begin(s->ctx->writer, s->txn, "apiserver");
  int rc = volume_snapshot_hand_over(&edit, s->sandbox->origin, s->project->name, s->project->name, &err);
  volume_edit_end(&edit);
  if (rc < 0) {
    sandbox_fail(s, NULL, err.msg);
    return;
  }

  Model__Sandbox changed = *s->sandbox;
  PB_SET(&changed, phase, PHASE(STARTING));
  PB_SET(&changed, since_ms, s->now_ms);
  if (!changed.data_ms) /* a backup is older */
    PB_SET(&changed, data_ms, snapshot.moment_ms);
  sandbox_put(s->ctx->cache, s->project, &changed, s->txn);
}
