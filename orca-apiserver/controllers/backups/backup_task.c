#include "orca-apiserver/controllers/backups/backup_task.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/engines/backup_rules.h"
#include "common/spec/members.h"
#include "common/spec/postgres_version.h"
#include "common/spec/sandbox_name.h"
#include "orca-apiserver/controllers/backups/backup_images.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"

#define WORK(name) NODE__BACKUP_WORK__WORK_##name

/* ---- repositories ---- */

static bool is_cluster(const char *project) {
  return strcmp(project, BACKUP_CLUSTER_PROJECT) == 0;
}

static char *open_secret(const struct api_cache *cache, const struct keyring *ring, const char *name, struct err *err) {
  struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
  char *text = secrets_open_internal(cache, ring, BACKUP_SECRETS, name, &value, err) < 0 ? NULL : xstrdup(buf_str(&value));
  buf_wipe(&value);
  return text;
}

int backup_repository_path(const struct api_cache *cache, const struct keyring *ring, const char *project, const char *service,
                           char out[BACKUP_PATH_MAX], struct err *err) {
  if (!is_cluster(project)) {
    snprintf(out, BACKUP_PATH_MAX, "%.63s/%.63s", api_sandbox_origin(cache, project), service);
    return 0;
  }
  char *key = open_secret(cache, ring, BACKUP_CLUSTER_KEY, err);
  if (!key)
    return -1;
  snprintf(out, BACKUP_PATH_MAX, "_cluster/%.*s", BACKUP_KEY_ID_LEN, key);
  secrets_text_free(key);
  return 0;
}

/* Each service's repository has a password of its own: a node learns only those of services whose volumes it has. */
static char *password(const struct api_cache *cache, const struct keyring *ring, const char *project, const char *path, struct err *err) {
  uint8_t digest[32];
  char *secret = open_secret(cache, ring, is_cluster(project) ? BACKUP_CLUSTER_KEY : BACKUP_PASSWORD, err);
  if (!secret || is_cluster(project))
    return secret;
  char *hex = xmalloc(2 * sizeof digest + 1);
  crypto_hmac_sha256(secret, strlen(secret), path, strlen(path), digest);
  crypto_hex(digest, sizeof digest, hex);
  crypto_wipe(digest, sizeof digest);
  secrets_text_free(secret);
  return hex;
}

static bool has_copy_in(const Model__Backup *b, const char *target) {
  for (size_t i = 0; i < b->n_copies; i++)
    if (backup_copy_is_usable(b->copies[i]) && strcmp(PB_STR(b->copies[i]->target), target) == 0)
      return true;
  return false;
}

static bool reads_backup(const struct backup_order *o) {
  return o->backup && o->work != WORK(BACKUP);
}

/* A restore also tries targets that have no copy on record, after the others: the repository may have been copied there. */
static bool has_turn(const struct backup_order *o, const char *target, unsigned pass) {
  if (reads_backup(o))
    return has_copy_in(o->backup, target) ? pass == 0 : pass == 1 && o->work == WORK(RESTORE);
  return pass == 0 && !(o->skipped && api_smap_has(o->skipped, target));
}

/* cluster.toml may name a target twice. */
static bool is_first_mention(const Model__BackupPolicy *policy, size_t at, const char *target) {
  char other[BACKUP_TARGET_MAX];
  for (size_t i = 0; i < at; i++) {
    backup_target_name(policy->targets[i], other);
    if (strcmp(other, target) == 0)
      return false;
  }
  return true;
}

static int add_repositories(const struct api_cache *cache, const struct keyring *ring, const struct backup_order *o, Node__BackupTask *task,
                            struct err *err) {
  const Model__BackupPolicy *policy = api_settings(cache)->backup;
  size_t count = policy ? policy->n_targets : 0;
  task->repositories = xcalloc(count, sizeof *task->repositories);
  for (size_t turn = 0; turn < 2 * count; turn++) {
    const Model__BackupTarget *target = policy->targets[turn % count];
    char name[BACKUP_TARGET_MAX];
    backup_target_name(target, name);
    if (!has_turn(o, name, turn >= count) || !is_first_mention(policy, turn % count, name))
      continue;
    Node__BackupRepository *r = task->repositories[task->n_repositories++] = pb_new(&node__backup_repository__descriptor);
    r->target = xstrdup(name);
    backup_target_expect(cache, o->node, task->path, r);
    if (backup_target_is_folder(name))
      continue;
    r->region = xstrdup(PB_STR(target->region));
    if (!(r->access_key = secrets_fill_in(cache, ring, PB_STR(target->access_key), err)) ||
        !(r->secret_key = secrets_fill_in(cache, ring, PB_STR(target->secret_key), err)))
      return err_context(err, "%s", name);
  }
  if (!task->n_repositories && o->work != WORK(SCAN))
    return err_set(err, ERR_CONFLICT, "the backup is not in any of the [[backup.targets]] in cluster.toml");
  return 0;
}

static void add_snapshots(const struct api_cache *cache, const struct backup_order *o, Node__BackupTask *task) {
  struct api_records list = api_records_of(cache, API_BACKUPS, o->project, o->service);
  size_t capacity = 0;
  for (const Model__Backup *b; (b = api_next(&list));)
    for (size_t i = 0; (!reads_backup(o) || b->number == o->backup->number) && i < b->n_copies; i++)
      if (*PB_STR(b->copies[i]->snapshot))
        ARRAY_PUSH(task->snapshots, task->n_snapshots, capacity) = xstrdup(b->copies[i]->snapshot);
}

/* ---- volumes and hooks ---- */

static Node__BackupVolume *add_volume(Node__BackupTask *task, const char *name) {
  task->volumes = xreallocarray(task->volumes, task->n_volumes + 1, sizeof *task->volumes);
  Node__BackupVolume *v = task->volumes[task->n_volumes++] = pb_new(&node__backup_volume__descriptor);
  v->name = xstrdup(name);
  return v;
}

/* With `to`, one volume of the backup goes into a volume of another name. */
static const char *name_in_snapshot(const struct backup_order *o, const Model__VolumeRecord *record) {
  const Model__BackupUse *use = o->work == WORK(RESTORE) ? o->backup->restore : NULL;
  for (size_t i = 0; use && project_is_sandbox(o->project) && i < o->backup->n_volumes; i++) { /* the volume may stand in for a host path */
    char portable[VOLUME_NAME_MAX];
    volume_portable_name(o->backup->volumes[i], portable);
    if (strcmp(portable, record->name) == 0)
      return o->backup->volumes[i];
  }

  return !use || !*PB_STR(use->to) ? record->name : *PB_STR(use->volume) ? use->volume : o->backup->volumes[0];
}

static const char *host_path_target(const Model__ServiceSpec *spec, const char *volume) {
  for (size_t i = 0; spec && i < spec->n_mounts; i++) {
    char name[VOLUME_NAME_MAX];
    volume_name_of_host_path(PB_STR(spec->mounts[i]->source), name);
    if (strcmp(name, volume) == 0)
      return spec->mounts[i]->target;
  }
  return NULL;
}

static void add_volumes(const struct backup_order *o, const Model__ServiceSpec *spec, Node__BackupTask *task) {
  for (size_t i = 0; !o->group && o->backup && i < o->backup->n_volumes; i++) {
    const Model__Volume *volume = api_spec_volume(spec, o->backup->volumes[i]);
    for (size_t k = 0; volume && volume->subpath && k < spec->n_volumes; k++) /* verify_hook gets the whole volume */
      if (strcmp(PB_STR(spec->volumes[k]->source), o->backup->volumes[i]) == 0 && !spec->volumes[k]->subpath)
        volume = spec->volumes[k];
    add_volume(task, o->backup->volumes[i])->target = xstrdup(volume ? volume->target : host_path_target(spec, o->backup->volumes[i]));
  }
  for (size_t i = 0; o->group && i < o->group->count; i++) {
    const Model__VolumeRecord *record = o->group->records[i];
    const Model__VolumeCopy *copy = o->work == WORK(BACKUP) ? volume_current(record) : volume_copy(record, record->operation->copy);
    bool wanted = o->work == WORK(RESTORE) ? record->operation->fill == MODEL__VOLUME_FILL__FILL_BACKUP
                                           : o->work == WORK(BACKUP) || record->operation->fill != MODEL__VOLUME_FILL__FILL_NONE;
    char host_copy[VOLUME_COPY_MAX];
    bool reads_host = o->work == WORK(BACKUP) && record->storage == MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH;
    volume_host_copy(host_copy, record->project, record->name);
    if (copy && wanted)
      add_volume(task, name_in_snapshot(o, record))->copy = xstrdup(reads_host ? host_copy : copy->name);
  }
}

static void add_label(const struct backup_order *o, Node__BackupTask *task) {
  const Model__Backup *b = o->backup;
  Node__BackupSnapshot *label = task->label = pb_new(&node__backup_snapshot__descriptor);
  PB_SET(label, number, b->number);
  PB_SET(label, requested_ms, b->requested_ms);
  PB_SET(label, gap, b->gap);
  label->by = xstrdup(b->by);
  label->node = xstrdup(o->work == WORK(BACKUP) ? o->node : b->node);
  label->slot = xstrdup(b->slot);
  label->volumes = xcalloc(task->n_volumes, sizeof *label->volumes);
  for (; label->n_volumes < task->n_volumes; label->n_volumes++)
    label->volumes[label->n_volumes] = xstrdup(task->volumes[label->n_volumes]->name);
}

/* The volumes were chosen when the backup was requested. A deploy may have changed the method since. */
static bool lacks_database(const struct backup_rules *rules, const Model__Backup *backup) {
  const Model__Volume *needed = rules->method == MODEL__BACKUP_METHOD__METHOD_DUMP ? rules->dump : rules->data;
  if (!needed || backup_rules_exclude(rules, needed->source))
    return false;
  return !names_contain(backup->volumes, backup->n_volumes, needed->source);
}

static void add_backup_method(const struct api_cache *cache, const struct backup_order *o, const struct backup_subject *subject,
                              Node__BackupTask *task) {
  const struct backup_rules rules = backup_rules_of(subject->spec);
  bool has_instance = backup_instance_on(cache, o->project, o->service, o->node, false) != NULL;
  task->rules = backup_rules_hooks(&rules, has_instance);

  PB_SET(task->label, method, rules.method);
  if (!subject->service)
    return;
  if (rules.engine)
    task->label->engine = xstrdup(engine_name(rules.engine));

  bool is_shared_part = spec_has_members(subject->spec) && !*PB_STR(o->backup->slot);
  if (!has_instance && backup_rules_need_instance(&rules))
    PB_SET(task->label, gap, MODEL__BACKUP_GAP__GAP_HOOK);
  else if (!task->label->gap && !is_shared_part && lacks_database(&rules, o->backup))
    PB_SET(task->label, gap, MODEL__BACKUP_GAP__GAP_EXCLUDED);
}

static void add_rules(const struct api_cache *cache, const struct backup_order *o, const struct backup_subject *subject, Node__BackupTask *task) {
  const Model__BackupPolicy *policy = api_settings(cache)->backup;
  add_label(o, task);

  if (o->work != WORK(BACKUP)) {
    const struct restore_rules rules = restore_rules_of(subject->spec, o->backup);
    task->rules = restore_rules_hooks(&rules);
  } else if (!task->cluster) {
    add_backup_method(cache, o, subject, task);
  }

  if (policy) {
    Model__BackupPolicy retention = *policy;
    retention.n_targets = 0;
    task->policy = (Model__BackupPolicy *)(void *)pb_clone(&retention.base);
  }
  if (!subject->service || !subject->spec)
    return;
  const Model__RevisionStatus *resolved = api_cache_revision_status(cache, o->project, o->service, subject->service->revision);
  task->image = xstrdup(resolved && *PB_STR(resolved->image) ? resolved->image : PB_STR(subject->spec->image));
  task->user = xstrdup(PB_STR(subject->spec->user));
}

static int add_access(const struct api_cache *cache, const struct keyring *ring, const struct backup_order *o, Node__BackupTask *task,
                      struct err *err) {
  char path[BACKUP_PATH_MAX];
  if (backup_repository_path(cache, ring, o->project, o->service, path, err) < 0)
    return -1;
  task->path = xstrdup(path);
  add_snapshots(cache, o, task);
  if (!(task->password = password(cache, ring, o->project, path, err)) ||
      (task->cluster && !(task->secret = open_secret(cache, ring, BACKUP_PASSWORD, err))))
    return -1;
  return add_repositories(cache, ring, o, task, err);
}

/* The members are backed up one after another, so a replica's backup can have WAL that the primary's lacks. */
static bool restores_postgres_member(const struct backup_order *o, const struct backup_subject *subject) {
  if (o->work != WORK(RESTORE) || project_is_sandbox(o->project) || *PB_STR(o->backup->restore->to))
    return false;
  return subject->service && subject->service->replicas > 1 && postgres_runs_patroni(subject->spec);
}

Node__BackupTask *backup_task(const struct api_cache *cache, const struct keyring *ring, const struct backup_order *o, struct err *err) {
  struct backup_subject subject;
  Node__BackupTask *task = pb_new(&node__backup_task__descriptor);
  backup_subject_find(cache, o->project, o->service, &subject);
  PB_SET(task, work, o->work);
  PB_SET(task, cluster, is_cluster(o->project) && o->work == WORK(BACKUP));
  PB_SET(task, check_first, o->work == WORK(BACKUP) && backup_repository_is_suspect(cache, o->project, o->service));
  PB_SET(task, postgres_member, restores_postgres_member(o, &subject));
  task->images = task->cluster ? backup_images_wanted(cache) : NULL;
  task->project = xstrdup(o->project);
  task->service = xstrdup(o->service);
  task->node = xstrdup(o->node);
  add_volumes(o, subject.spec, task);
  if (o->backup)
    add_rules(cache, o, &subject, task);
  if (o->work == WORK(BACKUP) && o->backup && !task->label->gap && image_volumes_missing_in(cache, o->backup))
    PB_SET(task->label, gap, MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME);
  if (o->work == WORK(LOAD) || add_access(cache, ring, o, task, err) == 0)
    return task;
  backup_task_free(task);
  return NULL;
}

static void wipe(char **text) {
  secrets_text_free(*text);
  *text = NULL;
}

void backup_task_free(Node__BackupTask *task) {
  if (!task)
    return;
  wipe(&task->password);
  wipe(&task->secret);
  for (size_t i = 0; i < task->n_repositories; i++) {
    wipe(&task->repositories[i]->access_key);
    wipe(&task->repositories[i]->secret_key);
  }
  pb_free(task);
}
