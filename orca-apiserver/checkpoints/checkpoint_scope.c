#include "orca-apiserver/checkpoints/checkpoint_scope.h"

#include <ctype.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/postgres_version.h"
#include "common/spec/rollout/routing_change.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/spec.h"
#include "common/string_match.h"
#include "orca-apiserver/checkpoints/checkpoint_secrets.h"
#include "orca-apiserver/checkpoints/deleted_services.h"
#include "orca-apiserver/checkpoints/replaced_volumes.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/operations/database_work.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"

#define UNCOVERED_MAX 12u

/* ---- when ---- */

static bool awaits_build(const struct workload *workload) {
  return spec_awaits_build(workload->wanted->spec) && !workload_is_stopped(workload);
}

/* Returns whether it is stopped, and has a new revision that runs when it is started. */
static bool awaits_start(const struct workloads *all, const struct workload *workload) {
  if (!workload_is_stopped(workload) || !workload->running || workload->wanted->number <= workload->running->number)
    return false;
  if (workload->job)
    return true;

  return revision_of_containers(workload->wanted) != revision_of_containers(workload->running) &&
         !api_revision_failed(all->cache, all->project, workload->name, workload->wanted->number);
}

static bool share_key(const struct api_smap *a, const struct api_smap *b) {
  for (size_t i = 0; i < a->count; i++)
    if (api_smap_has(b, a->list[i].key))
      return true;
  return false;
}

static bool share_dependency_or_volume(const struct workload *a, const struct workload *b) {
  for (size_t i = 0; i < a->needs.count; i++)
    for (size_t k = 0; k < b->needs.count; k++) {
      const struct workload *of_a = a->needs.list[i].value, *of_b = b->needs.list[k].value;
      if (of_a == of_b || share_key(&of_a->volumes, &of_b->volumes))
        return true;
    }
  return false;
}

/* A migration job or a worker can start its new revision first, while the owner is still being built or is stopped. */
static bool is_part_of_deploy(const struct workloads *all, const struct workload *changed, const struct workload *owner) {
  if (changed == owner)
    return true;
  if (api_smap_has(&owner->needs, changed->name) && (changed->job || spec_inherits(changed->wanted->spec)))
    return true;

  const Model__Build *build = api_build_get(all->cache, all->project, owner->name, 0, NULL);
  bool changes_later = awaits_build(owner) || awaits_start(all, owner) || (build && !build->ended_ms);
  return changes_later && share_dependency_or_volume(changed, owner);
}

/* A cluster recovery can rebuild a lost image before the service's data is back. */
static bool is_being_recovered(const struct api_cache *cache, const char *id) {
  const Model__Operation *recovery = operation_newest(cache, OPERATION_RESTORE_CLUSTER);
  for (size_t i = 0; recovery && operation_is_open(recovery) && i < recovery->n_steps; i++)
    if (recovery->steps[i]->state != OPERATION(SUCCEEDED) && strcmp(PB_STR(recovery->steps[i]->subject), id) == 0)
      return true;
  return false;
}

bool checkpoint_is_due(const struct workloads *all, const struct workload *workload) {
  const Model__Project *project = api_record(all->cache, API_PROJECTS, all->project, NULL);
  if (!workload_takes_checkpoints(workload) || (project && project->sandbox) || api_record(all->cache, API_PREVIEWS, all->project, NULL))
    return false;

  /* A database upgrade keeps the old volume, and its database must not start on that volume again. */
  char id[SERVICE_ID_MAX];
  if (database_operation_on(all->cache, service_id(id, all->project, workload->name)) || is_being_recovered(all->cache, id))
    return false;

  for (size_t i = 0; i < all->count; i++)
    if (all->list[i].changes && is_part_of_deploy(all, &all->list[i], workload))
      return true;
  return false;
}

bool checkpoint_keeps_database_version(const struct workload *workload, const Model__Revision *before) {
  if (!workload_is_database(workload) || !before || workload->wanted->spec->release)
    return false;

  const Model__ServiceSpec *old = before->spec, *next = workload->wanted->spec;
  if (postgres_has_members(old) && postgres_has_members(next))
    return !postgres_majors_differ(old, next);

  /* A tag such as `latest` can resolve to another major version. */
  const char *tag = strrchr(PB_STR(next->image), ':');
  bool is_versioned = tag && !strchr(tag, '/') && (isdigit((unsigned char)tag[1]) || strchr(next->image, '@'));
  return is_versioned && strcmp(PB_STR(old->image), next->image) == 0;
}

bool checkpoint_is_optional(const struct workloads *all) {
  for (size_t i = 0; i < all->count; i++)
    if (all->list[i].changes && !checkpoint_keeps_database_version(&all->list[i], all->list[i].running))
      return false;
  return true;
}

/* ---- volumes ---- */

static void append_once(char ***list, size_t *count, const char *text) {
  if (names_contain(*list, *count, text))
    return;

  *list = xreallocarray(*list, *count + 1, sizeof **list);
  (*list)[(*count)++] = xstrdup(text);
}

/* For example, one that was renamed from another project. */
static bool mounts_older_volume(const struct workloads *all, const struct workload *workload) {
  int64_t created_ms = workload->job ? workload->job->created_ms : workload->service->created_ms;
  struct api_records volumes = volumes_of_project(all->cache, all->project);

  for (const Model__VolumeRecord *record; (record = api_next(&volumes));)
    if (record->state == MODEL__VOLUME_STATE__VOLUME_READY && record->created_ms < created_ms &&
        spec_uses_volume(workload->wanted->spec, record->name))
      return true;
  return false;
}

/* A renamed service takes over the data of one that the same deploy has removed. */
static bool uses_existing_data(const struct workloads *all, const struct workload *workload) {
  const Model__ServiceSpec *spec = workload->wanted->spec;
  for (size_t i = 0; i < all->count; i++)
    if (all->list[i].running && specs_share_volume(spec, all->list[i].running->spec))
      return true;
  return !postgres_runs_patroni(spec) && (deleted_volume_user(all->cache, spec) || mounts_older_volume(all, workload));
}

/* Managed PostgreSQL has no primary to copy before it has run. An undeleted database must start anyway, and is listed as not covered. */
static int check_not_renamed(const struct api_cache *cache, const Model__ServiceSpec *spec, struct err *err) {
  char id[SERVICE_ID_MAX];
  const Model__ServiceSpec *former = postgres_runs_patroni(spec) ? deleted_volume_user(cache, spec) : NULL;
  if (!former || api_record(cache, API_REMOVED, service_id(id, spec->project, spec->name), NULL))
    return 0;

  struct volume_snapshot_sources data = {0};
  if (volume_snapshot_add_sources(cache, spec, &data, err) == 0 && !data.count)
    return 0;
  return err_set(err, ERR_UNPROCESSABLE, "database %s has the data of %s, which cannot be copied during a rename: restore the former name",
                 spec->name, former->name);
}

/* An import or restore leaves a stopped database behind, whose name may still occur in settings. Without a primary, it cannot be copied. */
static bool is_retired_database(const struct workload *database, const struct workload *client) {
  const Model__Service *service = database->service;
  const Model__ServiceSpec *spec = client->wanted->spec;
  if (!service || !service->stopped || service->paused || service->replicas == 1 || !postgres_runs_patroni(database->wanted->spec))
    return false;

  char id[SERVICE_ID_MAX];
  service_id(id, service->project, service->name);
  for (size_t i = 0; spec_dependency(spec, i); i++)
    if (strcmp(spec_dependency(spec, i), service->name) == 0 || strcmp(spec_dependency(spec, i), id) == 0)
      return false;
  return true;
}

/* A workload that has never run has no state to return to, and must not block the deploy that repairs it. */
static int add_data(const struct workloads *all, const struct workload *root, Model__Checkpoint *checkpoint, struct volume_snapshot_sources *sources,
                    struct err *err) {
  for (size_t i = 0; i < root->needs.count; i++) {
    const struct workload *needed = root->needs.list[i].value;
    if (is_retired_database(needed, root))
      continue;
    if (!needed->running && check_not_renamed(all->cache, needed->wanted->spec, err) < 0)
      return -1;
    if (!needed->running && !uses_existing_data(all, needed))
      continue;
    if (needed->running && volume_snapshot_add_sources(all->cache, needed->running->spec, sources, err) < 0)
      return -1;
    if (volume_snapshot_add_sources(all->cache, needed->wanted->spec, sources, err) < 0)
      return -1;
  }

  for (size_t i = 0; i < sources->count; i++)
    append_once(&checkpoint->volumes, &checkpoint->n_volumes, sources->records[i]->name);
  return 0;
}

/* The other data of a client must match the shared data, if the deploy changes that client or if it takes checkpoints itself. */
static int add_data_of_clients(const struct workloads *all, Model__Checkpoint *checkpoint, struct volume_snapshot_sources *sources, struct err *err) {
  for (size_t known = 0; known != sources->count;) {
    known = sources->count;
    for (const struct workload *client = all->list; client < all->list + all->count; client++) {
      bool joins = (client->changes || awaits_start(all, client) || workload_takes_checkpoints(client)) && workload_is_client(client, checkpoint);
      if (joins && add_data(all, client, checkpoint, sources, err) < 0)
        return -1;
    }
  }
  return 0;
}

static bool covers_volume(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const char *name) {
  const Model__VolumeRecord *record = volume_get(cache, checkpoint->project, name, "", NULL);
  AUTO_FREE char *prefix = xasprintf("%s/", checkpoint->project);
  if (record && record->renamed_to && starts_with(record->renamed_to, prefix))
    name = record->renamed_to + strlen(prefix);

  return names_contain(checkpoint->volumes, checkpoint->n_volumes, name);
}

void checkpoint_find_uncovered(const struct workloads *all, const struct workload *workload, const Model__Checkpoint *checkpoint,
                               struct api_smap *ret) {
  for (size_t i = 0; i < workload->outside.count; i++)
    api_smap_slot(ret, workload->outside.list[i].key);

  if (postgres_runs_patroni(workload->wanted->spec) && workload_holds(workload, checkpoint)) /* its other volume is the archive */
    return;

  const Model__ServiceSpec *before = workload->running ? workload->running->spec : deleted_volume_user(all->cache, workload->wanted->spec);
  struct volume_use use;
  for (size_t at = 0; before && spec_next_volume(before, &at, &use);) {
    AUTO_FREE char *text = use.path ? xasprintf("bind mount %s", use.path) : xasprintf("volume %s", use.name);
    if (!covers_volume(all->cache, checkpoint, use.name))
      api_smap_slot(ret, text);
  }

  const Model__ServiceSpec *spec = workload->wanted->spec;
  for (size_t i = 0; i < spec->n_mounts; i++) {
    AUTO_FREE char *text = xasprintf("bind mount %s", PB_STR(spec->mounts[i]->source));
    if (spec->mounts[i]->shared && !spec->mounts[i]->read_only) /* it has no volume record */
      api_smap_slot(ret, text);
  }

  struct image_volume_walk walk = image_volumes_reported(all->cache);
  for (const Model__ImageVolume *volume; (volume = image_volume_next(&walk));) {
    if (volume->retired_ms || strcmp(PB_STR(volume->project), all->project) != 0 || strcmp(PB_STR(volume->service), workload->name) != 0)
      continue;

    AUTO_FREE char *text = xasprintf("image volume %s of %s", PB_STR(volume->path), workload->name);
    api_smap_slot(ret, text);
  }
}

/* ---- earlier deploys ---- */

/* A revision whose image no node has resolved has never had a container. */
static bool may_have_run(const struct workloads *all, const struct workload *workload, uint64_t number) {
  const Model__ServiceSpec *spec = api_spec(all->cache, all->project, workload->name, number);
  const Model__RevisionStatus *status = api_cache_revision_status(all->cache, all->project, workload->name, number);
  return !spec || spec_awaits_build(spec) || spec->release || number == workload->wanted->number || (status && *PB_STR(status->image));
}

static bool has_failed(const struct workloads *all, const struct workload *workload, const Model__CheckpointMember *member) {
  if (workload->job) {
    const Model__JobState *state = api_cache_job_state(all->cache, all->project, workload->name);
    return !*PB_STR(workload->wanted->spec->job->schedule) && job_completed_revision(workload->job, state) < member->target;
  }

  const Model__Rollout *rollout = api_cache_rollout(all->cache, all->project, workload->name);
  const Model__Revision *stable = api_cache_revision(all->cache, all->project, workload->name, rollout ? rollout->stable_revision : 0);
  bool is_in_effect =
      stable && stable->number >= member->target && (stable->number == member->target || revision_of_containers(stable) > member->revision);
  return !is_in_effect && may_have_run(all, workload, member->target);
}

/* Returns whether the member was stopped at the checkpoint, and has not completed a new revision since. */
static bool is_delayed(const struct workload *workload, const Model__CheckpointMember *member) {
  return member->stopped && member->target && workload->running && workload->running->number == member->revision;
}

static bool owner_has_later_deploy(const struct workloads *all, const Model__Checkpoint *checkpoint) {
  for (const struct workload *workload = all->list; workload < all->list + all->count; workload++) {
    const Model__CheckpointMember *member = checkpoint_member(all->cache, checkpoint, workload->name);
    if (!member || !member->owner || is_delayed(workload, member))
      continue;

    uint64_t wanted = revision_of_containers(workload->wanted);
    if (wanted > member->target && wanted > member->revision)
      return true;
  }
  return false;
}

/* A failed or stopped member that nobody deploys again must not turn all later checkpoints into retries. */
static bool deploy_has_failed(const struct workloads *all, const Model__Checkpoint *checkpoint) {
  for (const struct workload *workload = all->list; workload < all->list + all->count; workload++) {
    const Model__CheckpointMember *member = checkpoint_member(all->cache, checkpoint, workload->name);
    if (!member || !(member->owner || workload->changes))
      continue;

    bool was_deployed = member->target && checkpoint_kind(checkpoint) != CHECKPOINT_UNDO;
    bool was_being_built = member->owner && !was_deployed && workload->changes && workload->running && workload->running->number == member->revision;
    const Model__Build *build = was_being_built ? api_build_get(all->cache, all->project, workload->name, 0, NULL) : NULL;
    if (build && build->created_ms <= checkpoint->created_ms && build->ended_ms >= checkpoint->created_ms)
      return true;
    if (!was_deployed)
      continue;

    bool is_unfinished = is_delayed(workload, member) ? !owner_has_later_deploy(all, checkpoint) : has_failed(all, workload, member);
    if (is_unfinished)
      return true;
  }
  return false;
}

static const Model__Checkpoint *previous_checkpoint(const struct api_cache *cache, const Model__Checkpoint *checkpoint) {
  const Model__Checkpoint *previous = NULL;
  struct api_records all = api_records_of_project(cache, API_CHECKPOINTS, checkpoint->project);
  for (const Model__Checkpoint *other; (other = api_next(&all));)
    for (size_t i = 0; other->complete && i < other->n_volumes; i++)
      if (names_contain(checkpoint->volumes, checkpoint->n_volumes, other->volumes[i]) && (!previous || other->order > previous->order))
        previous = other;
  return previous;
}

/* A user who has restored or reverted all data has dealt with the failed deploy. A reset, for example of a cache, does not show that. */
static bool has_recovered_data(const struct api_cache *cache, const Model__Checkpoint *checkpoint) {
  struct replaced_volumes replaced;
  checkpoint_replaced_volumes(cache, checkpoint, &replaced);
  return replaced.are_all_recovered;
}

void checkpoint_link_failed_deploy(const struct workloads *all, Model__Checkpoint *checkpoint) {
  const Model__Checkpoint *previous = previous_checkpoint(all->cache, checkpoint), *first = previous;
  if (!previous || has_recovered_data(all->cache, previous))
    return;

  if (checkpoint_kind(previous) == CHECKPOINT_UNDO)
    first = checkpoint_get(all->cache, all->project, previous->restored_follows);
  else if (checkpoint_kind(previous) == CHECKPOINT_RETRY)
    first = checkpoint_get(all->cache, all->project, previous->follows);

  if (first && (deploy_has_failed(all, first) || deploy_has_failed(all, previous)))
    api_set_text(&checkpoint->follows, first->id);
}

/* ---- members ---- */

static bool has_known_data(const struct workload *workload) {
  for (size_t i = 0; i < workload->needs.count; i++) {
    const struct workload *needed = workload->needs.list[i].value;
    if (needed->volumes.count)
      return true;
  }
  return false;
}

/* A stateless workload of the same deploy may be a client whose settings do not show it. */
static bool is_member(const struct workloads *all, const struct workload *workload, const struct workload *owner,
                      const Model__Checkpoint *checkpoint) {
  if (workload_is_task(workload))
    return false;
  if (workload_is_client(workload, checkpoint))
    return true;
  return (workload->changes || awaits_start(all, workload)) && (api_smap_has(&owner->needs, workload->name) || !has_known_data(workload));
}

/* The clients of such a database name it only in files or code, so the owner may be one of them. */
static bool is_database_without_clients(const struct workloads *all, const struct workload *database) {
  if (!workload_is_database(database) || workload_is_stopped(database))
    return false;

  for (const struct workload *client = all->list; client < all->list + all->count; client++)
    if (client != database && client->service && api_smap_has(&client->needs, database->name))
      return false;
  return true;
}

int checkpoint_scope(const struct workloads *all, const struct workload *owner, Model__Checkpoint *checkpoint,
                     struct volume_snapshot_sources *sources, struct err *err) {
  if (add_data(all, owner, checkpoint, sources, err) < 0)
    return -1;
  if (add_data_of_clients(all, checkpoint, sources, err) < 0)
    return -1;
  if (!sources->count)
    return 0;

  struct api_smap uncovered = {0};
  for (const struct workload *workload = all->list; workload < all->list + all->count; workload++) {
    if (workload->changes)
      workload_record(all, workload, &checkpoint->waiting, &checkpoint->n_waiting);

    bool may_be_needed = api_smap_has(&owner->needs, workload->name) || (!workload_is_database(owner) && is_database_without_clients(all, workload));
    if (may_be_needed || is_member(all, workload, owner, checkpoint))
      checkpoint_find_uncovered(all, workload, checkpoint, &uncovered);
    if (!is_member(all, workload, owner, checkpoint))
      continue;

    Model__CheckpointMember *member = workload_record(all, workload, &checkpoint->members, &checkpoint->n_members);
    PB_SET(member, owner, checkpoint_is_due(all, workload) && workload_is_client(workload, checkpoint));
    PB_SET(member, holds_data, workload_holds(workload, checkpoint));
    if (!workload->changes && !awaits_build(workload) && !awaits_start(all, workload))
      PB_SET(member, target, 0);
  }

  for (size_t i = 0; i < uncovered.count; i++)
    append_once(&checkpoint->uncovered, &checkpoint->n_uncovered, i < UNCOVERED_MAX ? uncovered.list[i].key : "further data");
  api_smap_clear(&uncovered, NULL);

  checkpoint_secrets_record(all->cache, checkpoint);
  checkpoint_link_failed_deploy(all, checkpoint);
  return 0;
}
