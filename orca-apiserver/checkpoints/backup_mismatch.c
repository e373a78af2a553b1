#include "orca-apiserver/checkpoints/backup_mismatch.h"

#include <inttypes.h>
#include <string.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/checkpoints/checkpoint_records.h"

#define TEXT_MAX 8192u

/* ---- rollbacks ---- */

static bool shares_volume(const Model__Checkpoint *checkpoint, const Model__Backup *backup) {
  for (size_t i = 0; i < backup->n_volumes; i++)
    if (names_contain(checkpoint->volumes, checkpoint->n_volumes, backup->volumes[i]))
      return true;
  return false;
}

static const Model__Checkpoint *last_undo_before(const struct api_cache *cache, const Model__Backup *backup, uint64_t order) {
  const Model__Checkpoint *last = NULL;
  struct api_records all = api_records_of_project(cache, API_CHECKPOINTS, backup->project);

  for (const Model__Checkpoint *undo; (undo = api_next(&all));)
    if (checkpoint_kind(undo) == CHECKPOINT_UNDO && undo->order < order && shares_volume(undo, backup) && (!last || undo->order > last->order))
      last = undo;
  return last;
}

/* Returns the undo checkpoint of the rollback that may have discarded the contents of the backup's volumes as of time_ms, or NULL.
 * The search continues from each restored checkpoint, so it skips rollbacks that were undone. */
static const Model__Checkpoint *discarded_by(const struct api_cache *cache, const Model__Backup *backup, int64_t time_ms) {
  const Model__Checkpoint *undo = last_undo_before(cache, backup, UINT64_MAX);

  while (undo && time_ms <= undo->created_ms) {
    const Model__Checkpoint *restored = checkpoint_get(cache, backup->project, undo->restored);
    if (!restored || restored->order >= undo->order || time_ms > restored->moment_ms)
      return undo;
    undo = last_undo_before(cache, backup, restored->order);
  }
  return NULL;
}

/* The deploy history still has the time of a rollback whose undo checkpoint was deleted. */
static bool predates_deleted_undo(const struct api_cache *cache, const Model__Backup *backup) {
  const Model__Service *service = api_cache_service(cache, backup->project, backup->service, NULL);
  if (!service || !service->restored)
    return false;

  struct api_records checkpoints = api_records_of_project(cache, API_CHECKPOINTS, backup->project);
  for (const Model__Checkpoint *undo; (undo = api_next(&checkpoints));) {
    const Model__CheckpointMember *member = checkpoint_member(cache, undo, service->name);
    if (checkpoint_kind(undo) == CHECKPOINT_UNDO && member && member->attempt + 1 == service->restored->attempt)
      return false;
  }

  int64_t switched_ms = INT64_MAX;
  struct api_records deploys = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&deploys));)
    for (size_t i = 0; strcmp(PB_STR(deploy->kind), "rollback") == 0 && i < deploy->n_services; i++) {
      const Model__DeployedService *entry = deploy->services[i];
      bool is_own = strcmp(entry->project, service->project) == 0 && strcmp(entry->name, service->name) == 0;
      if (is_own && entry->generation == service->restored->attempt && deploy->started_ms < switched_ms)
        switched_ms = deploy->started_ms;
    }
  return switched_ms != INT64_MAX && backup->ended_ms <= switched_ms;
}

static const Model__Backup *best_alternative(const struct api_cache *cache, const Model__Backup *backup) {
  const Model__Backup *best = NULL;
  struct api_records all = api_records_of_project(cache, API_BACKUPS, backup->project);

  for (const Model__Backup *other; (other = api_next(&all));) {
    /* Another service can share the volumes, but its backup must not replace any others. */
    if (strcmp(other->service, backup->service) != 0 && other->n_volumes != backup->n_volumes)
      continue;

    bool fits = recovery_can_replace(cache, other, backup, backup->volumes, backup->n_volumes);
    if (fits && !discarded_by(cache, backup, other->ended_ms) && backup_is_preferred(cache, other, best))
      best = other;
  }
  return best;
}

/* ---- release commands ---- */

static bool is_reverted(const struct api_cache *cache, const Model__Backup *backup, const Model__JobRun *run) {
  const Model__Checkpoint *undo = discarded_by(cache, backup, run->ended_ms);
  return undo && checkpoint_get(cache, backup->project, undo->restored);
}

/* Returns the service's last release command that the backup may lack, or NULL. */
static const Model__JobRun *missing_release(const struct api_cache *cache, const Model__Service *service, const Model__Backup *backup) {
  const Model__JobRun *last = NULL;
  struct api_records runs = api_records_of(cache, API_JOB_RUNS, service->project, service->name);

  for (const Model__JobRun *run; (run = api_next(&runs));) {
    bool is_newer = run->state == MODEL__RUN_STATE__RUN_SUCCEEDED && run->ended_ms > backup->requested_ms;
    if (is_newer && run->revision <= api_running_revision(cache, service) && !is_reverted(cache, backup, run))
      last = run;
  }
  return last;
}

/* Any service in the project could be an undeclared client of a database. */
static bool may_write_to(const struct workloads *all, const struct workload *client, const Model__Backup *backup) {
  for (size_t i = 0; i < backup->n_volumes; i++)
    if (api_smap_has(&client->volumes, backup->volumes[i]))
      return true;

  const struct workload *owner = workloads_find(all, backup->service);
  return owner && (workload_is_database(owner) || api_smap_has(&client->needs, owner->name));
}

static void describe_releases(const struct api_cache *cache, const struct keyring *ring, const Model__Backup *backup, struct buf *text) {
  if (!api_records_of_project(cache, API_JOB_RUNS, backup->project).count)
    return;

  AUTO(workloads_fini) struct workloads all = workloads_of_project(cache, backup->project);
  workloads_link(&all, ring);

  char id[BACKUP_ID_MAX];
  backup_id(backup, id);
  for (const struct workload *client = all.list; client < all.list + all.count; client++) {
    const Model__JobRun *run = client->service ? missing_release(cache, client->service, backup) : NULL;
    if (!run || !may_write_to(&all, client, backup))
      continue;

    buf_printf(text, "%s%s predates the release command of %s/%s (revision %" PRIu64 "): ", text->len ? "; " : "", id, all.project, client->name,
               run->revision);
    if (client->wanted->spec->release && client->wanted->number == api_running_revision(cache, client->service))
      buf_printf(text, "to repeat it, run `orcactl redeploy %s/%s`", all.project, client->name);
    else
      buf_printf(text, "to repeat it, deploy a new revision with that command");
  }
}

/* ---- messages ---- */

char *backup_mismatch(const struct api_cache *cache, const struct keyring *ring, const Model__Backup *backup) {
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  const Model__Checkpoint *undo = discarded_by(cache, backup, backup->ended_ms);
  if (!undo && !predates_deleted_undo(cache, backup)) {
    describe_releases(cache, ring, backup, &text);
    return text.len ? xstrdup(buf_str(&text)) : NULL;
  }

  if (!undo || !checkpoint_get(cache, backup->project, undo->restored))
    return xasprintf("it may contain data that a later rollback of %s/%s discarded: check the data, and see `orcactl backup list %s/%s` for older "
                     "backups",
                     backup->project, backup->service, backup->project, backup->service);

  buf_printf(&text, "it contains data that the rollback of %s/%s to checkpoint %s discarded: ", backup->project, backup->service, undo->restored);
  const Model__Backup *other = best_alternative(cache, backup);
  if (!other)
    return xasprintf("%sno backup of the same volumes predates that checkpoint, so repair the data or deploy the version that matches it",
                     buf_str(&text));

  char id[BACKUP_ID_MAX];
  backup_id(other, id);
  buf_printf(&text, "to replace it with a backup without those changes, run `orcactl backup restore %s`", id);
  describe_releases(cache, ring, other, &text);
  return xstrdup(buf_str(&text));
}

char *backup_mismatch_commands(const struct api_cache *cache, const Model__Checkpoint *undo) {
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);

  for (size_t i = 0; undo && backup_has_targets(cache) && i < undo->n_members; i++) {
    const Model__CheckpointMember *member = undo->members[i];
    if (member->holds_data && api_records_of(cache, API_BACKUPS, undo->project, member->name).count)
      buf_printf(&text, "%s`orcactl backup create %s/%s`", text.len ? ", " : "", undo->project, member->name);
  }
  return text.len ? xstrdup(buf_str(&text)) : NULL;
}
