#include "orca-apiserver/controllers/checkpoints/checkpoint_round.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/checkpoints/checkpoint_scope.h"
#include "orca-apiserver/state/deploy_records.h"

#define ACTOR "orca"
#define BUSY_TIMEOUT_MS UINT64_C(300000) /* unless deploy.timeout is shorter */
#define OPTIONAL_BUSY_TIMEOUT_MS UINT64_C(30000)
#define COPY_TIMEOUT_HOURS 6

struct round {
  struct record_writer *writer;
  struct workloads *all;
  struct storec_txn *txn;
};

/* cause: NULL lets the revision start. */
static void put_verdict(const struct round *r, const struct workload *workload, const char *cause) {
  AUTO_FREE char *error = cause ? xasprintf("the checkpoint failed: %s. Deploy again, or set deploy.checkpoint = false", cause) : NULL;
  if (error)
    pb_make_utf8(error);

  Model__CheckpointVerdict verdict = MODEL__CHECKPOINT_VERDICT__INIT;
  verdict.error = error;
  PB_SET(&verdict, revision, workload->wanted->number);

  if (workload->job) {
    Model__Job job = *workload->job; /* shares its parts */
    PB_SET(&verdict, attempt, job.requested);
    job.checkpoint = &verdict;
    workload_put_job(workload, &job, r->txn);
    return;
  }

  Model__Service service = *workload->service; /* shares its parts */
  PB_SET(&verdict, attempt, service.generation);
  service.checkpoint = &verdict;
  api_put_service(r->txn, workload->mod, &service);
}

static const struct workload *workload_of(const struct round *r, const Model__DeployedService *entry) {
  const struct workload *workload = strcmp(entry->project, r->all->project) == 0 ? workloads_find(r->all, entry->name) : NULL;
  bool is_target =
      workload && workload->service && workload->service->revision == entry->revision && workload->service->generation == entry->generation;
  return is_target && entry->rolls && !entry->has_result ? workload : NULL;
}

static bool has_waiting_service(const struct round *r, const Model__Deploy *deploy) {
  for (size_t i = 0; deploy_is_open(deploy) && i < deploy->n_services; i++) {
    const struct workload *workload = workload_of(r, deploy->services[i]);
    if (workload && workload->changes)
      return true;
  }
  return false;
}

static void cancel_restart(const struct round *r, Model__DeployedService *entry) {
  const struct workload *workload = workload_of(r, entry);
  const Model__Rollout *rollout = workload ? api_cache_rollout(r->all->cache, entry->project, entry->name) : NULL;
  if (!rollout || workload->changes || rollout->revision != entry->revision || rollout->generation == entry->generation)
    return;

  Model__Service service = *workload->service; /* shares its parts */
  PB_SET(&service, generation, rollout->generation);
  api_put_service(r->txn, workload->mod, &service);

  PB_SET(entry, result, MODEL__DEPLOY_RESULT__DEPLOY_FAILED);
  api_set_text(&entry->status, "failed");
  api_set_text(&entry->reason, "it was not restarted, because the checkpoint failed");
}

/* A deploy that changes only a service's secrets restarts it. The scheduler delays that, but no verdict can fail it. */
static void cancel_restarts(const struct round *r) {
  struct api_records all = api_records(r->all->cache, API_DEPLOYS);
  for (const Model__Deploy *stored; (stored = api_next(&all));) {
    if (!has_waiting_service(r, stored))
      continue;

    AUTO_PB Model__Deploy *deploy = api_copy_or_new(stored, &model__deploy__descriptor);
    for (size_t i = 0; i < deploy->n_services; i++)
      cancel_restart(r, deploy->services[i]);
    api_put_at(r->txn, all.key, all.mod, &deploy->base);
  }
}

/* Returns the cause if the failed checkpoint fails the deploy, or NULL if the deploy continues without it. */
static const char *handle_failure(const struct round *r, const char *cause) {
  if (checkpoint_is_optional(r->all)) {
    writer_service_event(r->writer, r->txn, NULL, "checkpoint.skipped", r->all->project, "", "%s", cause);
    return NULL;
  }

  cancel_restarts(r);
  return cause;
}

static void discard(struct volume_edit *edit, const Model__Checkpoint *checkpoint) {
  volume_snapshot_discard(edit, checkpoint->project, checkpoint->snapshot);
  checkpoint_delete(edit->cache, checkpoint, edit->txn);
}

/* Deleting a service keeps its data, and an undo checkpoint has the only copy of the writes that were rolled back. */
static void remove_obsolete(struct volume_edit *edit, const Model__Checkpoint *checkpoint) {
  if (checkpoint_kind(checkpoint) != CHECKPOINT_UNDO || edit->now_ms >= checkpoint_expires_ms(checkpoint)) {
    discard(edit, checkpoint);
    return;
  }

  volume_snapshot_keep_as_old_copies(edit, checkpoint->project, checkpoint->snapshot);
  checkpoint_delete(edit->cache, checkpoint, edit->txn);
}

/* ---- starting ---- */

/* covered: gets the names of the checkpoint's owners. */
static int start_for(const struct round *r, struct volume_edit *edit, const struct workload *owner, struct api_smap *covered, struct err *err) {
  AUTO_PB Model__Checkpoint *checkpoint = checkpoint_new(r->writer, r->all->project);
  struct volume_snapshot_sources sources = {0};
  if (checkpoint_scope(r->all, owner, checkpoint, &sources, err) < 0)
    return -1;
  if (!checkpoint->n_members)
    return 0;

  AUTO_FREE char *origin = xasprintf("checkpoint %s", checkpoint->id);
  if (volume_snapshot_begin(edit, &(struct volume_snapshot_request){.id = checkpoint->snapshot, .origin = origin, .sources = &sources}, err) < 0)
    return -1;

  for (size_t i = 0; i < checkpoint->n_members; i++)
    if (checkpoint->members[i]->owner)
      api_smap_slot(covered, checkpoint->members[i]->name);
  checkpoint_put(r->all->cache, checkpoint, edit->txn);
  return 0;
}

/* Returns the owner whose checkpoint cannot start, or NULL. */
static const struct workload *start_all(const struct round *r, struct storec_txn *txn, struct err *err) {
  struct volume_edit edit = volume_edit_begin(r->writer, txn, ACTOR);
  struct api_smap covered = {0};
  const struct workload *failed = NULL;

  for (const struct workload *owner = r->all->list; !failed && owner < r->all->list + r->all->count; owner++)
    if (checkpoint_is_due(r->all, owner) && !api_smap_has(&covered, owner->name) && start_for(r, &edit, owner, &covered, err) < 0)
      failed = owner;

  api_smap_clear(&covered, NULL);
  volume_edit_end(&edit);
  return failed;
}

static bool may_wait_longer(const struct round *r, const struct workload *owner) {
  int64_t deployed_ms = 0;
  for (const struct workload *workload = r->all->list; workload < r->all->list + r->all->count; workload++) {
    int64_t updated_ms = workload->job ? workload->job->updated_ms : workload->service->updated_ms;
    if (workload->changes && updated_ms > deployed_ms)
      deployed_ms = updated_ms;
  }

  uint64_t limit_ms = checkpoint_is_optional(r->all) ? OPTIONAL_BUSY_TIMEOUT_MS : BUSY_TIMEOUT_MS;
  uint64_t timeout_ms = PB_GET(owner->wanted->spec->deploy, timeout_ms, limit_ms);
  return writer_now_ms(r->writer) - deployed_ms < (int64_t)(timeout_ms < limit_ms ? timeout_ms : limit_ms);
}

static void start(const struct round *r) {
  /* A trial run keeps the first checkpoints from starting if a later one cannot. */
  struct err err;
  struct storec_txn *trial = storec_txn_new();
  const struct workload *failed = start_all(r, trial, &err);
  bool has_data = storec_txn_ops(trial) > 0;
  storec_txn_free(trial);

  if (failed && err.code == ERR_BUSY && may_wait_longer(r, failed))
    return;
  if (!failed && has_data) {
    failed = start_all(r, r->txn, &err);
    assert(!failed);
    return;
  }

  const char *cause = failed ? handle_failure(r, err.msg) : NULL;
  for (const struct workload *workload = r->all->list; workload < r->all->list + r->all->count; workload++)
    if (workload->gate == CHECKPOINT_GATE_WAITS)
      put_verdict(r, workload, workload->changes ? cause : NULL);
}

/* ---- finishing ---- */

static const Model__Checkpoint *next_incomplete(struct api_records *all) {
  for (const Model__Checkpoint *checkpoint; (checkpoint = api_next(all));)
    if (!checkpoint->complete)
      return checkpoint;
  return NULL;
}

static const struct workload *still_waiting(const struct round *r, const Model__CheckpointMember *entry) {
  const struct workload *workload = workloads_find(r->all, entry->name);
  return workload_is_unchanged(workload, entry) && workload->gate == CHECKPOINT_GATE_WAITS ? workload : NULL;
}

/* If a later deploy has replaced a waiting revision, the others must wait for its checkpoint too. */
static bool is_superseded(const struct round *r, const Model__Checkpoint *checkpoint) {
  for (size_t i = 0; i < checkpoint->n_waiting; i++)
    if (!still_waiting(r, checkpoint->waiting[i]))
      return true;
  return false;
}

static void complete(const struct round *r, const Model__Checkpoint *stored) {
  const struct volume_snapshot_status status = volume_snapshot_status(r->all->cache, stored->project, stored->snapshot);
  Model__Checkpoint checkpoint = *stored; /* shares its parts */
  checkpoint.n_waiting = 0;
  PB_SET(&checkpoint, complete, true);
  PB_SET(&checkpoint, moment_ms, status.moment_ms);
  PB_SET(&checkpoint, pause_ms, status.pause_ms);
  PB_SET(&checkpoint, bytes, status.bytes);
  checkpoint_put(r->all->cache, &checkpoint, r->txn);
  writer_service_event(r->writer, r->txn, NULL, "checkpoint.created", stored->project, "", "checkpoint %s", stored->id);
}

/* Returns the state of all incomplete checkpoints together. */
static struct volume_snapshot_status combined_status(const struct round *r) {
  struct volume_snapshot_status combined = {.state = VOLUME_SNAPSHOT_COMPLETE};
  struct api_records all = api_records_of_project(r->all->cache, API_CHECKPOINTS, r->all->project);
  for (const Model__Checkpoint *checkpoint; (checkpoint = next_incomplete(&all));) {
    const struct volume_snapshot_status status = volume_snapshot_status(r->all->cache, checkpoint->project, checkpoint->snapshot);
    if (status.state == VOLUME_SNAPSHOT_COMPLETE)
      continue;
    if (status.state != VOLUME_SNAPSHOT_COPYING)
      return (struct volume_snapshot_status){.state = VOLUME_SNAPSHOT_FAILED, .error = PB_STR(status.error)};
    if (writer_now_ms(r->writer) - checkpoint->created_ms > COPY_TIMEOUT_HOURS * INT64_C(3600000))
      return (struct volume_snapshot_status){.state = VOLUME_SNAPSHOT_FAILED, .error = "copying the volumes timed out"};
    combined.state = VOLUME_SNAPSHOT_COPYING;
  }
  return combined;
}

static void finish(const struct round *r, const Model__Checkpoint *first) {
  const struct volume_snapshot_status status = combined_status(r);
  bool superseded = is_superseded(r, first);
  if (status.state == VOLUME_SNAPSHOT_COPYING && !superseded)
    return;

  struct volume_edit edit = volume_edit_begin(r->writer, r->txn, ACTOR);
  struct api_records all = api_records_of_project(r->all->cache, API_CHECKPOINTS, r->all->project);
  for (const Model__Checkpoint *checkpoint; (checkpoint = next_incomplete(&all));) {
    if (superseded || status.error)
      discard(&edit, checkpoint);
    else
      complete(r, checkpoint);
  }
  volume_edit_end(&edit);
  if (superseded)
    return;

  const char *cause = status.error ? handle_failure(r, status.error) : NULL;
  for (size_t i = 0; i < first->n_waiting; i++)
    put_verdict(r, still_waiting(r, first->waiting[i]), cause);
}

/* ---- all projects ---- */

static bool has_partial_deploy(const struct api_cache *cache, const char *project) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&all));)
    for (size_t i = 0; deploy->partial && deploy_is_open(deploy) && i < deploy->n_services; i++)
      if (strcmp(PB_STR(deploy->services[i]->project), project) == 0)
        return true;
  return false;
}

static bool advance_project(struct record_writer *writer, const struct keyring *ring, const char *project, struct storec_txn *txn) {
  AUTO(workloads_fini) struct workloads all = workloads_of_project(writer->cache, project);
  const struct round round = {writer, &all, txn};

  struct api_records checkpoints = api_records_of_project(writer->cache, API_CHECKPOINTS, project);
  const Model__Checkpoint *incomplete = next_incomplete(&checkpoints);
  if (incomplete) {
    finish(&round, incomplete);
    return true;
  }

  bool waits = false;
  for (size_t i = 0; i < all.count; i++)
    waits |= all.list[i].gate == CHECKPOINT_GATE_WAITS;
  if (waits && !has_partial_deploy(writer->cache, project)) {
    workloads_link(&all, ring);
    start(&round);
  }
  return waits;
}

bool checkpoint_round(struct record_writer *writer, const struct keyring *ring, struct storec_txn *txn) {
  struct api_records checkpoints = api_records(writer->cache, API_CHECKPOINTS);
  struct api_smap projects = {0};
  for (const Model__Checkpoint *checkpoint; (checkpoint = api_next(&checkpoints));) {
    if (!checkpoint->complete)
      api_smap_slot(&projects, checkpoint->project);
    if (storec_txn_ops(txn) || !checkpoint_is_obsolete(writer->cache, checkpoint, writer_now_ms(writer)))
      continue;

    struct volume_edit edit = volume_edit_begin(writer, txn, ACTOR);
    remove_obsolete(&edit, checkpoint);
    volume_edit_end(&edit);
    writer_serialize_spec_change(writer, txn); /* with a request that starts a rollback to it */
  }

  struct api_records services = api_records_with_sandboxes(writer->cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&services));)
    if (spec_takes_checkpoints(api_service_spec(writer->cache, service)))
      api_smap_slot(&projects, service->project);

  bool waits = false;
  for (size_t i = 0; i < projects.count && !storec_txn_ops(txn); i++)
    waits |= advance_project(writer, ring, projects.list[i].key, txn);
  api_smap_clear(&projects, NULL);
  return waits;
}
