#include "orca-apiserver/state/volumes/snapshot_parts.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/role_holders.h"

/* Only a nearly full disk is refused here. The node makes the exact check, since it knows the sizes and whether it has reflinks. */
#define FULL_PERCENT 95u
#define AMPLE_BYTES (UINT64_C(20) << 30)

void snapshot_parts_find(const struct api_cache *cache, const char *project, const char *id, struct snapshot_parts *ret) {
  struct api_records all = volumes_of_project(cache, project);
  ret->count = 0;

  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    for (size_t i = 0; i < record->n_copies && ret->count < VOLUME_GROUP_MAX; i++) {
      const Model__VolumeCopy *copy = record->copies[i];
      if (copy->role != MODEL__COPY_ROLE__COPY_SNAPSHOT || !copy->snapshot || strcmp(PB_STR(copy->snapshot->id), id) != 0)
        continue;

      ret->records[ret->count] = record;
      ret->copies[ret->count++] = copy;
    }
}

/* The primary has every commit from before the members were stopped. Each later one is on two members, so one replica is dispensable. Replicas alone
 * prove nothing: they may still have been copying the database. */
static bool is_primary_missing_one_replica(const struct snapshot_parts *parts, size_t at) {
  if (!parts->copies[at]->primary_of)
    return false;

  size_t present = 0;
  for (size_t i = 0; i < parts->count; i++)
    present += strcmp(parts->records[i]->name, parts->records[at]->name) == 0;
  return present + 1 == parts->copies[at]->primary_of;
}

const char *snapshot_parts_problem(const struct snapshot_parts *parts) {
  if (!parts->count)
    return "the snapshot's copies no longer exist";

  size_t dispensable = 0;
  for (size_t i = 0; i < parts->count; i++)
    dispensable += is_primary_missing_one_replica(parts, i);
  if (parts->count + dispensable != parts->copies[0]->snapshot->parts)
    return "one of the snapshot's copies was deleted, or its node was removed";

  for (size_t i = 0; i < parts->count; i++) {
    char id[VOLUME_ID_MAX];
    volume_record_id(id, parts->records[i]);
    if (!parts->copies[i]->has_moment_ms)
      return "the snapshot is incomplete";
    if (strcmp(id, PB_STR(parts->copies[i]->snapshot->volume)) != 0)
      return "one of the snapshot's volumes was renamed, and is usable only under its former name";
  }
  return NULL;
}

static int check_node(const struct api_cache *cache, const char *node, const char *volume, struct err *err) {
  if (!node_can_work(cache, node))
    return err_set(err, node_is_gone(cache, node) ? ERR_CONFLICT : ERR_BUSY, "volume %s is on %s, which is not ready: see `orcactl status`", volume,
                   node);
  if (!node_has_feature_level(cache, node, FEATURE_LEVEL_CHECKPOINTS) || !masters_have_feature_level(cache, FEATURE_LEVEL_CHECKPOINTS))
    return err_set(err, ERR_UNPROCESSABLE, "node %s or a master runs a release without volume snapshots: run `orcactl update`", node);

  const Model__NodeStatus *status = api_cache_node_status(cache, node);
  uint64_t free_percent = status->disk_percent < 100 ? 100 - status->disk_percent : 0;
  if (status->disk_percent >= FULL_PERCENT && status->docker_disk_size / 100 * free_percent < AMPLE_BYTES)
    return err_set(err, ERR_NO_SPACE, "the disk of node %s is %u%% full: free space for a copy of volume %s", node, status->disk_percent, volume);
  return 0;
}

void snapshot_parts_omit_lost_replicas(const struct api_cache *cache, struct snapshot_parts *parts) {
  for (size_t i = parts->count; i-- > 0;) {
    const char *node = PB_STR(parts->copies[i]->node);
    if (!node_is_gone(cache, node) && strcmp(node, volume_home(parts->records[i])) == 0)
      continue;

    struct snapshot_parts rest = *parts;
    rest.count--;
    rest.records[i] = rest.records[rest.count];
    rest.copies[i] = rest.copies[rest.count];
    if (!snapshot_parts_problem(&rest))
      *parts = rest;
  }
}

int snapshot_check_volume(const struct api_cache *cache, const Model__VolumeRecord *record, struct err *err) {
  char id[VOLUME_ID_MAX], why[VOLUME_TEXT];
  volume_record_id(id, record);

  if (cluster_is_held(cache))
    return err_set(err, ERR_CONFLICT, "the restored cluster is on hold: see `orcactl status`");
  if (record->storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED)
    return err_set(err, ERR_UNPROCESSABLE, "volume %s is shared between nodes, so orca cannot snapshot it: use a volume without `shared`", id);
  if (record->state != MODEL__VOLUME_STATE__VOLUME_READY) {
    volume_why_not_ready(record, why);
    return err_set(err, record->operation ? ERR_BUSY : ERR_CONFLICT, "%s", why);
  }
  if (record->operation)
    return volume_busy_with_reader(record, err);

  return check_node(cache, volume_home(record), id, err);
}

uint32_t snapshot_primary_member(const struct api_cache *cache, const char *project, const char *database) {
  const Model__Service *service = api_cache_service(cache, project, database, NULL);
  if (service && service->replicas == 1)
    return 1;

  struct role_holders holders = role_holders_of(cache, project, database, database);
  const Model__Instance *primary = role_holders_next(&holders);
  return primary && !role_holders_next(&holders) ? primary->member : 0;
}
