#include "orca-apiserver/backup/backup_task.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/backup/backup_state.h"
#include "orca-apiserver/state/volume_lookup.h"

bool backup_open_work(const Model__Backup *backup, Node__BackupWork *ret) {
  *ret = !backup->ended_ms                               ? NODE__BACKUP_WORK__WORK_BACKUP
         : backup->restore && !backup->restore->ended_ms ? NODE__BACKUP_WORK__WORK_RESTORE
                                                         : NODE__BACKUP_WORK__WORK_VERIFY;
  return *ret != NODE__BACKUP_WORK__WORK_VERIFY || (backup->verify && !backup->verify->ended_ms);
}

/* "/var/lib/orca/backups", or "https://s3.example.com/BUCKET" */
static void backup_target_name(const Model__BackupTarget *target, char out[600]) {
  if (PB_GET(target, type, 0) == MODEL__BACKUP_TARGET_TYPE__BACKUP_S3)
    snprintf(out, 600, "%.256s/%.256s", PB_STR(target->endpoint), PB_STR(target->bucket));
  else
    snprintf(out, 600, "%s", PB_STR(target->path));
}

/* ---- the node ---- */

static const char *node_with_volume(const struct api_cache *cache, const char *project, const char *volume) {
  return volume_home(volume_get(cache, project, volume, "", NULL));
}

const char *backup_node(const struct api_cache *cache, const Model__Backup *b, Node__BackupWork work, struct err *err) {
  const char *to = b->restore ? PB_STR(b->restore->to) : "";
  if (work == NODE__BACKUP_WORK__WORK_VERIFY && api_cache_node(cache, PB_STR(b->node), NULL))
    return b->node;
  for (size_t i = 0; i < b->n_volumes; i++) {
    const char *node = node_with_volume(cache, PB_STR(b->project), work == NODE__BACKUP_WORK__WORK_RESTORE && *to ? to : b->volumes[i]);
    if (*node)
      return node;
  }
  if (work == NODE__BACKUP_WORK__WORK_BACKUP) {
    err_set(err, ERR_NOT_FOUND, "no node has the volume %s/%s", PB_STR(b->project), b->n_volumes ? b->volumes[0] : "");
    return "";
  }
  size_t count;
  const struct api_smap_entry *nodes = api_cache_all(cache, API_NODES, &count);
  if (api_cache_node(cache, PB_STR(b->node), NULL))
    return b->node;
  if (count)
    return PB_STR(API_MSG(&nodes[0], Model__Node)->name);
  err_set(err, ERR_UNAVAILABLE, "there is no node");
  return "";
}

/* ---- repositories ---- */

bool backup_is_cluster(const Model__Backup *backup) {
  return strcmp(PB_STR(backup->project), BACKUP_CLUSTER_PROJECT) == 0;
}

/* Each service's repository has a password of its own: a node learns only those of services whose volumes it has. */
static char *derive(const struct buf *secret, const Model__Backup *b) {
  uint8_t digest[32];
  char name[130], *hex = xmalloc(2 * sizeof digest + 1);
  int len = snprintf(name, sizeof name, "%s/%s", b->project, b->service);
  crypto_hmac_sha256(secret->data, secret->len, name, len > 0 ? (size_t)len : 0, digest);
  crypto_hex(digest, sizeof digest, hex);
  crypto_wipe(digest, sizeof digest);
  return hex;
}

static char *password(const struct api *api, const Model__Backup *b, struct err *err) {
  struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
  bool cluster = backup_is_cluster(b);
  if (secrets_open_internal(&api->cache, &api->keyring, BACKUP_SECRETS, cluster ? BACKUP_CLUSTER_KEY : BACKUP_PASSWORD, &value, err) < 0)
    return NULL;
  char *text = cluster ? xstrdup(buf_str(&value)) : derive(&value, b);
  buf_wipe(&value);
  return text;
}

static int fill_repository(const struct api *api, const Model__Backup *b, const char *password, const Model__BackupTarget *target,
                           Node__BackupRepository *r, struct err *err) {
  char name[600], below[140];
  backup_target_name(target, name);
  if (backup_is_cluster(b))
    snprintf(below, sizeof below, "_cluster/%.*s", BACKUP_KEY_ID_LEN, password);
  else
    snprintf(below, sizeof below, "%.63s/%.63s", b->project, b->service);
  r->target = xstrdup(name);
  if (PB_GET(target, type, 0) == MODEL__BACKUP_TARGET_TYPE__BACKUP_LOCAL) {
    r->folder = xasprintf("%s/%s", name, below);
    return 0;
  }
  r->region = xstrdup(PB_STR(target->region));
  r->url = xasprintf("s3:%s/%s", name, below);
  if (!(r->access_key = secrets_fill_in(&api->cache, &api->keyring, PB_STR(target->access_key), err)) ||
      !(r->secret_key = secrets_fill_in(&api->cache, &api->keyring, PB_STR(target->secret_key), err)))
    return err_context(err, "%s", name);
  return 0;
}

static const char *snapshot_in(const Model__Backup *b, const Model__BackupTarget *target) {
  char name[600];
  backup_target_name(target, name);
  for (size_t i = 0; i < b->n_copies; i++)
    if (strcmp(PB_STR(b->copies[i]->target), name) == 0)
      return PB_STR(b->copies[i]->snapshot);
  return "";
}

static int add_repositories(const struct api *api, const Model__Backup *b, const char *node, Node__RunBackup *task, struct err *err) {
  const Model__BackupPolicy *policy = api_settings(&api->cache)->backup;
  bool writes = task->work == NODE__BACKUP_WORK__WORK_BACKUP, elsewhere = false;
  task->repositories = xcalloc(policy ? policy->n_targets : 0, sizeof *task->repositories);
  for (size_t i = 0; policy && i < policy->n_targets; i++) {
    const Model__BackupTarget *target = policy->targets[i];
    const char *snapshot = writes ? "" : snapshot_in(b, target);
    bool away = PB_GET(target, type, 0) == MODEL__BACKUP_TARGET_TYPE__BACKUP_LOCAL && strcmp(node, PB_STR(b->node)) != 0;
    elsewhere = elsewhere || (*snapshot && away);
    if (!writes && (!*snapshot || away))
      continue;
    Node__BackupRepository *r = task->repositories[task->n_repositories++] = pb_new(&node__backup_repository__descriptor);
    if (fill_repository(api, b, task->password, target, r, err) < 0)
      return -1;
    r->snapshot = writes ? NULL : xstrdup(snapshot);
  }
  if (task->n_repositories)
    return 0;
  return elsewhere ? err_set(err, ERR_CONFLICT, "its copies are in folders of node %s, and the volume is on %s", PB_STR(b->node), node)
                   : err_set(err, ERR_CONFLICT, "none of the [[backup.targets]] in cluster.toml has it");
}

/* ---- volumes and hooks ---- */

static void add_volumes(const Model__Backup *b, const Model__ServiceSpec *spec, Node__RunBackup *task) {
  const Model__BackupUse *restore = task->work == NODE__BACKUP_WORK__WORK_RESTORE ? b->restore : NULL;
  task->volumes = xcalloc(b->n_volumes + 1, sizeof(Node__BackupVolume *));
  for (size_t i = 0; i < b->n_volumes; i++) {
    if (restore && *PB_STR(restore->volume) && strcmp(restore->volume, b->volumes[i]) != 0)
      continue;
    Node__BackupVolume *v = pb_new(&node__backup_volume__descriptor);
    task->volumes[task->n_volumes++] = v;
    v->name = xstrdup(b->volumes[i]);
    const Model__Volume *volume = api_spec_volume(spec, b->volumes[i]);
    v->target = xstrdup(volume ? PB_STR(volume->target) : "");
    v->to = restore && *PB_STR(restore->to) ? xstrdup(restore->to) : NULL;
  }
}

/* A container of the service on the node, a ready one if there is any. */
static const char *container_of(const struct api_cache *cache, const Model__Backup *b, const char *node) {
  const char *found = "";
  struct api_records list = api_records_of(cache, API_INSTANCES, b->project, b->service);
  for (const Model__Instance *instance; (instance = api_next(&list));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (!status || instance->release || status->phase != MODEL__PHASE__PHASE_RUNNING || strcmp(PB_STR(instance->node), node) != 0)
      continue;
    if (status->ready)
      return PB_STR(status->container_id);
    found = PB_STR(status->container_id);
  }
  return found;
}

static int add_rules(const struct api_cache *cache, const Model__Backup *b, const char *node, const Model__ServiceSpec *spec, Node__RunBackup *task,
                     struct err *err) {
  const Model__Service *service = api_cache_service(cache, b->project, b->service, NULL);
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  const char *container = container_of(cache, b, node);
  bool hooks = spec && spec->backup && (spec->backup->n_pre_hook || spec->backup->n_post_hook);
  if (task->work == NODE__BACKUP_WORK__WORK_BACKUP && hooks && !*container && service && !service->stopped && service->replicas)
    return err_set(err, ERR_UNAVAILABLE, "no container of the service runs, and its hooks need one");
  task->container = *container ? xstrdup(container) : NULL;
  if (spec && spec->backup)
    task->rules = (Model__ServiceBackup *)(void *)pb_clone(&spec->backup->base);
  Model__BackupPolicy retention = *cluster->backup; /* whoever has a repository has its target, so there is a policy */
  retention.n_targets = 0;
  task->policy = (Model__BackupPolicy *)(void *)pb_clone(&retention.base);
  if (!service || !spec)
    return 0;
  const Model__RevisionStatus *resolved = api_cache_revision_status(cache, b->project, b->service, service->revision);
  task->image = xstrdup(resolved && *PB_STR(resolved->image) ? resolved->image : PB_STR(spec->image));
  task->user = xstrdup(PB_STR(spec->user));
  return 0;
}

Node__RunBackup *backup_task(const struct api *api, const Model__Backup *b, Node__BackupWork work, const char *node, struct err *err) {
  const struct api_cache *cache = &api->cache;
  const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, PB_STR(b->project), PB_STR(b->service), NULL));
  Node__RunBackup *task = pb_new(&node__run_backup__descriptor);
  PB_SET(task, work, work);
  PB_SET(task, cluster, backup_is_cluster(b) && work == NODE__BACKUP_WORK__WORK_BACKUP);
  task->project = xstrdup(b->project);
  task->service = xstrdup(b->service);
  task->password = password(api, b, err);
  add_volumes(b, spec, task);
  if (task->password && add_repositories(api, b, node, task, err) == 0 && add_rules(cache, b, node, spec, task, err) == 0)
    return task;
  pb_free(task);
  return NULL;
}
