#include "orca-apiserver/state/volumes/move_revisions.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/deploy_records.h"
#include "common/spec/rollout/current.h"

static bool is_listed(const struct move_revisions *revisions, const Model__Revision *revision) {
  for (size_t i = 0; i < revisions->count; i++)
    if (revisions->list[i] == revision)
      return true;
  return false;
}

static bool has_completed(const struct api_cache *cache, const Model__Service *service, uint64_t revision) {
  struct api_records instances = api_records_of(cache, API_INSTANCES, service->project, service->name);
  bool completed = false;
  for (const Model__Instance *instance; (instance = api_next(&instances));) {
    if (instance->revision != revision || instance->release)
      continue;
    if (!instance->completed)
      return false;
    completed = true;
  }
  return completed;
}

static void add_revision(struct move_revisions *revisions, const struct api_cache *cache, const Model__VolumeRecord *record,
                         const Model__Service *service, uint64_t number) {
  const Model__Revision *revision = api_cache_revision(cache, service->project, service->name, number);
  if (!revision || !spec_uses_volume(revision->spec, PB_STR(record->name)) || is_listed(revisions, revision))
    return;
  if (spec_awaits_build(revision->spec) || has_completed(cache, service, number))
    return;
  if (record->member && (!revision->spec->identity || record->member > service->replicas))
    return;

  ARRAY_PUSH(revisions->list, revisions->count, revisions->capacity) = revision;
}

static bool has_instance(const struct api_cache *cache, const Model__Service *service, uint64_t revision) {
  struct api_records instances = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&instances));)
    if (instance->revision == revision && !instance->release && instance->desired == MODEL__DESIRED__DESIRED_RUN)
      return true;
  return false;
}

struct startable {
  bool target, stable;
};

/* During a rollout the stable revision counts too: it runs until the release command has ended, and after a rollback. After a failure without a
 * rollback, the instances show which revision the scheduler runs: the stable one only if a release command or a job has failed. */
static struct startable find_startable(const struct api_cache *cache, const Model__Service *service, const Model__Rollout *rollout) {
  if (!rollout_is_current(rollout, service))
    return (struct startable){.target = true, .stable = rollout != NULL};
  if (rollout_is_reverted(rollout))
    return (struct startable){.stable = true};

  struct startable running = {has_instance(cache, service, service->revision), has_instance(cache, service, rollout->stable_revision)};
  if (rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_FAILED && (running.target || running.stable))
    return running;
  return (struct startable){.target = true, .stable = true};
}

/* A service that is scaled to zero starts on the next request. */
static bool will_start(const Model__Service *service) {
  return !service->stopped && (service->replicas || service->scale);
}

static void add_users(struct move_revisions *revisions, const struct api_cache *cache, const Model__VolumeRecord *record) {
  struct api_records services = api_records_of_project(cache, API_SERVICES, record->project);
  for (const Model__Service *service; (service = api_next(&services));) {
    if (!will_start(service))
      continue;

    const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
    struct startable startable = find_startable(cache, service, rollout);
    if (startable.target)
      add_revision(revisions, cache, record, service, service->revision);
    if (startable.stable)
      add_revision(revisions, cache, record, service, rollout->stable_revision);
  }
}

struct move_revisions move_revisions_of(const struct api_cache *cache, const struct volume_group *move) {
  struct move_revisions revisions = {0};
  for (size_t i = 0; i < move->count; i++)
    add_users(&revisions, cache, move->records[i]);
  return revisions;
}

struct move_revisions move_revisions_to(const struct api_cache *cache, const char *node) {
  struct move_revisions revisions = {0};
  struct api_records records = api_records(cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&records));) {
    const Model__VolumeOperation *op = record->operation;
    if (op && op->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE && strcmp(PB_STR(op->node), node) == 0)
      add_users(&revisions, cache, record);
  }
  return revisions;
}

void move_revisions_fini(struct move_revisions *revisions) {
  free(revisions->list);
}
