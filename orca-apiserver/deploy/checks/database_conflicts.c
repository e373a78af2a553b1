#include "orca-apiserver/deploy/checks/database_conflicts.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/data_directory.h"
#include "common/spec/sandbox_name.h"
#include "orca-apiserver/state/backups/member_restore.h"
#include "orca-apiserver/state/dependencies/exited_servers.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define CORRUPTS "two database servers would corrupt the data in %.100s: "

/* The possible users of one data directory. Each map's key is PROJECT/NAME, and its values are borrowed. */
struct users {
  struct api_smap changed;  /* struct database_change */
  struct api_smap deployed; /* Model__Service */
  struct api_smap deleted;  /* Model__Removed */
};

/* The changes that are stored together. The maps are filled on first use, because most requests add no database. */
struct batch {
  const struct database_change *changes;
  size_t count;
  struct api_smap by_name;      /* PROJECT/NAME → struct database_change */
  struct api_smap by_directory; /* data_directory.id → struct users, owned */
};

struct claim {
  const struct api_cache *cache;
  struct batch *batch;
  const Model__Service *service;
  struct data_directory directory;
  bool is_new; /* the service did not have this directory before */
};

/* ---- the index ---- */

static void add_by_name(struct api_smap *map, const char *project, const char *name, const void *value) {
  char id[SERVICE_ID_MAX];
  *api_smap_slot(map, service_id(id, project, name)) = (void *)(uintptr_t)value;
}

/* Returns NULL if the spec has no data directory. */
static struct users *users_of(struct batch *batch, const Model__ServiceSpec *spec) {
  struct data_directory directory;
  if (!data_directory_find(spec, &directory))
    return NULL;

  AUTO_FREE char *id = directory.id;
  return api_smap_record(&batch->by_directory, id, sizeof(struct users));
}

static void index_deployed(struct batch *batch, const Model__Service *service, const Model__ServiceSpec *spec) {
  struct users *users = users_of(batch, spec);
  if (users && !project_is_sandbox(service->project))
    add_by_name(&users->deployed, service->project, service->name, service);
}

static void index_users(const struct api_cache *cache, struct batch *batch) {
  for (size_t i = 0; i < batch->count; i++) {
    const struct database_change *change = &batch->changes[i];
    struct users *users = change->service ? users_of(batch, change->spec) : NULL;
    add_by_name(&batch->by_name, change->project, change->name, change);
    if (users)
      add_by_name(&users->changed, change->project, change->name, change);
  }

  struct api_records all = api_records(cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));) {
    index_deployed(batch, service, api_service_spec(cache, service));
    index_deployed(batch, service, completed_spec(cache, service));
  }

  all = api_records(cache, API_REMOVED);
  for (const Model__Removed *removed; (removed = api_next(&all));) {
    struct users *users = removed->service && removed->revision ? users_of(batch, removed->revision->spec) : NULL;
    if (users)
      add_by_name(&users->deleted, removed->service->project, removed->service->name, removed);
  }
}

static void free_users(void *value) {
  struct users *users = value;
  api_smap_clear(&users->changed, NULL);
  api_smap_clear(&users->deployed, NULL);
  api_smap_clear(&users->deleted, NULL);
  free(users);
}

static void batch_fini(struct batch *batch) {
  api_smap_clear(&batch->by_name, NULL);
  api_smap_clear(&batch->by_directory, free_users);
}

/* ---- checks ---- */

/* Returns "" unless the directory is a host path of one known node. */
static const char *host_of(const struct api_cache *cache, const struct data_directory *directory) {
  const Model__ServiceSpec *spec = directory->spec;
  if (!directory->is_host_path || directory->is_shared)
    return "";
  if (spec->placement && spec->placement->node)
    return spec->placement->node;

  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
    const Model__VolumeRecord *record = volume_get(cache, spec->project, use.name, "", NULL);
    if (volume_exists(record) && use.path && strcmp(use.path, directory->source) == 0)
      return volume_home(record);
  }
  return "";
}

static bool are_on_different_hosts(const struct api_cache *cache, const struct data_directory *a, const struct data_directory *b) {
  const char *first = host_of(cache, a), *second = host_of(cache, b);
  return *first && *second && strcmp(first, second) != 0;
}

static bool uses_directory(const struct claim *claim, const Model__ServiceSpec *spec) {
  struct data_directory other;
  if (!data_directory_find(spec, &other))
    return false;

  bool collides = data_directories_collide(&claim->directory, &other) && !are_on_different_hosts(claim->cache, &claim->directory, &other);
  free(other.id);
  return collides;
}

static bool is_named(const Model__Service *service, const char *project, const char *name) {
  return strcmp(service->name, name) == 0 && strcmp(service->project, project) == 0;
}

/* Returns how many of the service's instances can use one copy of the directory once it is started. */
static uint32_t server_count(const Model__Service *service, const struct data_directory *directory) {
  if (service_replicas_mode(service) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
    return directory->is_shared ? UINT32_MAX : 1;
  if (directory->spec->identity && service->replicas && !directory->is_shared)
    return 1;
  if (service_replicas_mode(service) == MODEL__REPLICAS_MODE__REPLICAS_AUTO && service->scale)
    return service->scale->max;
  return service->replicas;
}

static bool is_started(const Model__Service *service) {
  return !service->stopped && (service->replicas || service_replicas_mode(service) != MODEL__REPLICAS_MODE__REPLICAS_FIXED);
}

static bool has_instance(const struct claim *claim, const Model__Service *service) {
  struct api_records all = api_records_of(claim->cache, API_INSTANCES, service->project, service->name);
  return api_next(&all) != NULL;
}

/* Agents of all releases wait for the containers of a deleted service, but only on local named volumes. */
static bool agent_waits(const struct claim *claim) {
  return !claim->directory.is_host_path && !claim->directory.is_shared;
}

static int refuse(const struct claim *claim, const Model__Service *other, const char *detail, struct err *err) {
  const char *source = claim->directory.source;
  if (strcmp(other->project, claim->service->project) != 0)
    return err_set(
        err, ERR_UNPROCESSABLE,
        CORRUPTS "another project uses it. Choose another path, pin the servers to different nodes, or remove that server with `orcactl rm --purge`",
        source);
  return err_set(err, ERR_UNPROCESSABLE, CORRUPTS "%s/%s %s", source, other->project, other->name, detail);
}

static const struct database_change *change_of(const struct claim *claim, const Model__Service *service) {
  char id[SERVICE_ID_MAX];
  return api_smap_get(&claim->batch->by_name, service_id(id, service->project, service->name));
}

/* The last completed revision counts, because it may still run, and a failed rollout returns to it. */
static int check_deployed(const struct claim *claim, const Model__Service *other, struct err *err) {
  bool is_wanted = uses_directory(claim, api_service_spec(claim->cache, other));
  if (!is_wanted && !uses_directory(claim, completed_spec(claim->cache, other)))
    return 0;

  const struct database_change *change = change_of(claim, other);
  bool is_removed = change && !change->service;
  bool may_run = is_started(other) || has_instance(claim, other);
  if (!may_run && (is_removed || !claim->is_new))
    return 0;
  if (is_removed && is_wanted && agent_waits(claim))
    return 0;

  if (!is_removed && change && !uses_directory(claim, change->spec))
    return refuse(claim, other, "uses it until its rollout is complete. Deploy that service first", err);
  if (is_wanted && agent_waits(claim))
    return refuse(claim, other, "already uses it. Remove that service with `orcactl deploy --prune` or `orcactl rm --purge`; the data is kept", err);
  return refuse(claim, other, "already uses it. First remove that service with `orcactl rm --purge`; the data is kept", err);
}

static int check_deleted(const struct claim *claim, const struct users *users, struct err *err) {
  for (size_t i = 0; i < users->deleted.count; i++) {
    const Model__Removed *removed = users->deleted.list[i].value;
    const Model__Service *other = removed->service;
    if (is_named(claim->service, other->project, other->name))
      continue;

    bool is_stopping = !api_cache_service(claim->cache, other->project, other->name, NULL) && has_instance(claim, other);
    if (is_stopping && uses_directory(claim, removed->revision->spec))
      return refuse(claim, other, "was deleted, but is still stopping. Try again when it has exited", err);
  }
  return 0;
}

static int check_others(const struct claim *claim, struct err *err) {
  if (!claim->batch->by_name.count)
    index_users(claim->cache, claim->batch);

  const struct users *users = api_smap_get(&claim->batch->by_directory, claim->directory.id);
  for (size_t i = 0; i < users->changed.count; i++) {
    const struct database_change *change = users->changed.list[i].value;
    const Model__Service *other = change->service;
    if (other != claim->service && (claim->is_new || is_started(other)) && uses_directory(claim, change->spec))
      return refuse(claim, other, "would use it too. Give each server its own volume or subpath", err);
  }

  for (size_t i = 0; i < users->deployed.count; i++) {
    const Model__Service *other = users->deployed.list[i].value;
    if (!is_named(claim->service, other->project, other->name) && check_deployed(claim, other, err) < 0)
      return -1;
  }
  return agent_waits(claim) ? 0 : check_deleted(claim, users, err);
}

static int check_claim(struct claim *claim, struct err *err) {
  const Model__Service *service = claim->service, *old = api_cache_service(claim->cache, service->project, service->name, NULL);
  claim->is_new = !old || !(uses_directory(claim, api_service_spec(claim->cache, old)) || uses_directory(claim, completed_spec(claim->cache, old)));

  uint32_t servers = server_count(service, &claim->directory);
  if (servers > 1 && (claim->is_new || servers > server_count(old, &claim->directory)))
    return refuse(claim, service, "would share it between its replicas. Use one replica, or `identity = true` with a volume that is not shared", err);

  if (claim->is_new)
    return check_others(claim, err);

  bool was_down = !is_started(old) || service_has_exited_server(claim->cache, old);
  return was_down && is_started(service) ? check_others(claim, err) : 0;
}

static int check_change(const struct api_cache *cache, struct batch *batch, const struct database_change *change, struct err *err) {
  struct claim claim = {.cache = cache, .batch = batch, .service = change->service};
  if (!claim.service || !data_directory_find(change->spec, &claim.directory))
    return 0;

  int rc = check_claim(&claim, err);
  free(claim.directory.id);
  return rc;
}

void database_conflicts_check(const struct api_cache *cache, const struct database_change *changes, size_t count, struct spec_faults *faults) {
  AUTO(batch_fini) struct batch batch = {.changes = changes, .count = count};
  struct err err;
  for (size_t i = 0; i < count; i++)
    if (check_change(cache, &batch, &changes[i], &err) < 0 || member_implicit_start_check(cache, changes[i].service, &err) < 0)
      spec_fault_add(faults, "", 0, 0, "services", "%s/%s: %s", changes[i].project, changes[i].name, err.msg);
}

int database_conflicts_check_service(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *spec, struct err *err) {
  const struct database_change change = {service->project, service->name, service, spec};
  AUTO(batch_fini) struct batch batch = {.changes = &change, .count = 1};
  return check_change(cache, &batch, &change, err);
}
