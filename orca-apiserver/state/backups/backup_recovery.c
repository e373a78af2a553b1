#include "orca-apiserver/state/backups/backup_recovery.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/mutant.h"
#include "common/spec/engines/backup_rules.h"
#include "orca-apiserver/state/backups/archived_databases.h"
#include "orca-apiserver/state/backups/copy_evidence.h"
#include "orca-apiserver/state/backups/interrupted_rollback.h"
#include "orca-apiserver/state/backups/recovery_hold.h"
#include "orca-apiserver/state/commands/command_runs.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define NOT_VERIFIED "was neither restored nor verified, and its driver's storage may be empty: check the data"
#define NOT_FOUND "no node had it when the cluster was restored"

const char *recovery_action_name(enum recovery_action action) {
  static const char *const names[] = {"keep", "restore", "anew", "wait", "lost", "archive", "replica"};
  return names[action];
}

static struct recovery_volume *volume_at(const struct recovery_plan *plan, size_t at) {
  return plan->volumes.list[at].value;
}

static struct recovery_volume *find(const struct recovery_plan *plan, const char *project, const char *name, const char *slot) {
  char id[VOLUME_ID_MAX];
  volume_id(id, project, name, slot);
  return api_smap_get(&plan->volumes, id);
}

static struct recovery_volume *add(struct recovery_plan *plan, const char *project, const char *name, const char *slot) {
  char id[VOLUME_ID_MAX];
  volume_id(id, project, name, slot);
  struct recovery_volume *v = api_smap_record(&plan->volumes, id, sizeof *v);
  *v = (struct recovery_volume){.project = project, .name = name, .slot = slot, .action = RECOVERY_LOST, .node = slot};
  return v;
}

/* ---- the plan ---- */

/* A node that is there, and has not said which volumes it has, may have any. */
static struct volume_outcome outcome_of(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const char *home = volume_home(record);
  const Model__NodeStatus *status = api_cache_node_status(cache, home);
  struct volume_outcome outcome = volume_hold_outcome(cache, record);
  if (status && !node_is_gone(cache, home) && !(status->storage && status->storage->listed))
    outcome.node = home;
  return outcome;
}

/* Returns the directory that the local driver binds the volume to, or NULL. Accepts NULL. */
static const char *bound_directory(const Model__Volume *volume) {
  if (!volume || (*PB_STR(volume->driver) && strcmp(volume->driver, "local") != 0))
    return NULL;

  const char *device = spec_volume_option(volume, "device");
  bool is_local_path = device[0] == '/' && device[1] != '/';
  return is_local_path && strstr(spec_volume_option(volume, "o"), "bind") ? device : NULL;
}

const char *recovery_host_path(const struct api_cache *cache, const Model__VolumeRecord *record) {
  if (volume_exists(record) && record->storage == MODEL__VOLUME_STORAGE__STORAGE_DRIVER)
    return bound_directory(volume_definition(cache, record->project, record->name));
  if (!volume_exists(record) || record->storage != MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH)
    return NULL;

  struct spec_walk walk = specs_of_project(cache, record->project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    for (size_t i = 0; spec->backup && i < spec->backup->n_host_paths; i++) {
      char name[VOLUME_NAME_MAX];
      volume_name_of_host_path(spec->backup->host_paths[i], name);
      if (strcmp(name, record->name) == 0)
        return spec->backup->host_paths[i];
    }
  return NULL;
}

const char *recovery_unsaved_host_path(const struct api_cache *cache, const Model__VolumeRecord *record) {
  if (!volume_exists(record) || record->storage != MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH || recovery_host_path(cache, record))
    return NULL;

  struct volume_use use;
  struct spec_walk walk = specs_of_project(cache, record->project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    for (size_t at = 0; spec_next_volume(spec, &at, &use);)
      if (strcmp(use.name, record->name) == 0)
        return use.path;
  return NULL;
}

/* Nodes do not report host paths. On a node that answers, a path is restored only if restore-cluster has found it missing or empty there. */
static bool is_lost_host_path(const struct api_cache *cache, const Model__VolumeRecord *record) {
  bool mounted = recovery_host_path(cache, record) || recovery_unsaved_host_path(cache, record);
  return mounted && (record->state == MODEL__VOLUME_STATE__VOLUME_LOST || node_is_gone(cache, volume_home(record)));
}

static void add_recorded(const struct api_cache *cache, struct recovery_plan *plan) {
  struct api_records all = api_records(cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    if (!volume_exists(record) || record->renamed_to ||
        (record->storage == MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH && !is_lost_host_path(cache, record)))
      continue;
    struct recovery_volume *v = add(plan, PB_STR(record->project), PB_STR(record->name), PB_STR(record->slot));
    const struct volume_outcome outcome = outcome_of(cache, record);
    const char *survivor = MUTANT(RESTORE_OVER_LIVING) || is_lost_host_path(cache, record) ? NULL : outcome.node;
    v->record = record;
    v->undecided = survivor && outcome.undecided;
    v->newer_backup = survivor ? outcome.later_use.backup : NULL;
    v->later_active_on = survivor && !v->newer_backup ? outcome.later_use.node : NULL;
    v->also_used_on = survivor ? outcome.also_used_on : NULL;
    v->node = survivor ? survivor : *v->slot && !record->member ? v->slot : volume_home(record);
    v->action = survivor ? RECOVERY_KEEP : RECOVERY_LOST;
  }
}

/* A volume that the state does not know is restored if a spec names it. Storage of a driver may have outlived its node. */
static struct recovery_volume *add_unrecorded(const struct api_cache *cache, struct recovery_plan *plan, const Model__Backup *b, const char *name) {
  const Model__Volume *definition = volume_definition(cache, b->project, name);
  const char *slot = backup_restore_slot(cache, b);
  bool of_member = volume_slot_member(cache, b->project, name, slot) != 0;
  if (!definition || spec_volume_storage(definition) != MODEL__VOLUME_STORAGE__STORAGE_DOCKER ||
      volume_exists(volume_get(cache, b->project, name, slot, NULL)) || (*slot && !of_member && !api_cache_node(cache, slot, NULL)))
    return NULL;
  struct recovery_volume *v = add(plan, b->project, name, slot);
  v->node = of_member ? "" : slot;
  return v;
}

bool recovery_can_replace(const struct api_cache *cache, const Model__Backup *backup, const Model__Backup *planned, char **volumes, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (!names_contain(backup->volumes, backup->n_volumes, volumes[i]))
      return false;

  return backup_is_restorable(backup) && strcmp(backup_restore_slot(cache, backup), backup_restore_slot(cache, planned)) == 0;
}

static void choose_backups(const struct api_cache *cache, struct recovery_plan *plan) {
  struct api_records all = api_records(cache, API_BACKUPS);
  for (const Model__Backup *b; (b = api_next(&all));)
    for (size_t i = 0; !backup_is_cluster(b) && backup_is_restorable(b) && i < b->n_volumes; i++) {
      struct recovery_volume *v = find(plan, b->project, b->volumes[i], backup_restore_slot(cache, b));
      v = v ? v : add_unrecorded(cache, plan, b, b->volumes[i]);
      if (!v || v->action == RECOVERY_KEEP || recovery_unsaved_host_path(cache, v->record) || !backup_is_preferred(cache, b, v->backup))
        continue;
      bool own = (*v->slot && !volume_slot_member(cache, v->project, v->name, v->slot)) ||
                 service_replicas_mode(api_cache_service(cache, b->project, b->service, NULL)) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE;
      v->backup = b;
      v->action = own && *v->node && node_is_gone(cache, v->node) ? RECOVERY_WAIT : RECOVERY_RESTORE;
    }
}

static bool is_from_same_service(const struct recovery_volume *v, const Model__Backup *b) {
  return v->backup != b && strcmp(v->backup->service, b->service) == 0;
}

static bool is_restored_whole(const struct recovery_plan *plan, const Model__Backup *b, const char *slot) {
  for (size_t i = 0; i < b->n_volumes; i++) {
    const struct recovery_volume *v = find(plan, b->project, b->volumes[i], slot);
    if (!v || v->action != RECOVERY_RESTORE || v->backup != b)
      return false;
  }
  return true;
}

static bool overwrites_volume_of(const struct restore_rules *rules, const Model__Backup *other) {
  for (size_t i = 0; i < other->n_volumes; i++)
    if (restore_rules_rebuild(rules, other->volumes[i]))
      return true;
  return false;
}

/* A dump is loaded only if its backup is restored as a whole, and it then replaces the data volume. So the service's best backup decides for all
 * volumes: no other backup may take one of its volumes, bring older files, or load an older dump. */
static void follow_best_backup(const struct api_cache *cache, const struct recovery_plan *plan, const Model__Backup *best) {
  const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, best->project, best->service, NULL));
  const struct restore_rules rules = restore_rules_of(spec, best);
  const char *slot = backup_restore_slot(cache, best);
  if (!spec)
    return;

  bool mounted = false;
  for (size_t i = 0; i < best->n_volumes; i++)
    mounted |= spec_uses_volume(spec, best->volumes[i]);
  if (!mounted)
    return;

  for (size_t i = 0; rules.load != RESTORE_FILES && i < best->n_volumes; i++) {
    struct recovery_volume *v = find(plan, best->project, best->volumes[i], slot);
    if (v && v->action == RECOVERY_RESTORE)
      v->backup = best;
  }

  for (size_t i = 0; i < spec->n_volumes; i++) {
    struct recovery_volume *v = find(plan, best->project, PB_STR(spec->volumes[i]->source), slot);
    if (!v || v->action != RECOVERY_RESTORE || !is_from_same_service(v, best))
      continue;

    const struct restore_rules older = restore_rules_of(spec, v->backup);
    bool loads_older_dump = is_restored_whole(plan, v->backup, slot) && overwrites_volume_of(&older, best);
    if (restore_rules_rebuild(&rules, v->name) || loads_older_dump) {
      v->action = RECOVERY_ANEW;
      v->backup = best;
    }
  }
}

static void choose_dumps(const struct api_cache *cache, const struct recovery_plan *plan) {
  struct api_smap best = {0}; /* PROJECT/SERVICE@SLOT → Model__Backup */
  struct api_records all = api_records(cache, API_BACKUPS);
  for (const Model__Backup *b; (b = api_next(&all));) {
    AUTO_FREE char *key = xasprintf("%s/%s@%s", b->project, b->service, backup_restore_slot(cache, b));
    if (backup_is_restorable(b) && backup_is_preferred(cache, b, api_smap_get(&best, key)))
      *api_smap_slot(&best, key) = PB_BORROW(b);
  }

  for (size_t i = 0; i < best.count; i++)
    follow_best_backup(cache, plan, best.list[i].value);
  api_smap_clear(&best, NULL);
}

/* A restore gives the lost volumes of the same service or job an empty copy: see volume_begin_restore(). */
static void mark_companions(const struct api_cache *cache, const struct recovery_plan *plan, const struct recovery_volume *restored) {
  struct spec_walk walk = specs_of_project(cache, restored->project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    for (size_t i = 0; api_spec_volume(spec, restored->name) && i < spec->n_volumes; i++) {
      struct recovery_volume *v = find(plan, restored->project, PB_STR(spec->volumes[i]->source), restored->slot);
      if (v && v->action == RECOVERY_LOST) {
        v->action = RECOVERY_ANEW;
        v->backup = restored->backup;
      }
    }
}

static bool has_surviving_member(const struct api_cache *cache, const struct recovery_plan *plan, const Model__Service *database) {
  const Model__ServiceSpec *spec = archived_database_spec(cache, database);

  for (uint32_t member = 1; member <= database->replicas; member++) {
    const Model__VolumeRecord *data = archived_database_volume(cache, spec, member);
    const struct recovery_volume *v = data ? find(plan, data->project, data->name, PB_STR(data->slot)) : NULL;
    if (v && v->action == RECOVERY_KEEP)
      return true;
  }
  return false;
}

static void choose_archives(const struct api_cache *cache, const struct recovery_plan *plan) {
  for (size_t i = 0; i < plan->volumes.count; i++) {
    struct recovery_volume *v = volume_at(plan, i);
    bool may_be_archived = v->record && v->action != RECOVERY_KEEP && !recovery_unsaved_host_path(cache, v->record);
    v->database = may_be_archived ? archived_database_of_volume(cache, v->record) : NULL;
    if (!v->database)
      continue;

    v->backup = NULL;
    v->action = has_surviving_member(cache, plan, v->database) ? RECOVERY_REPLICA : RECOVERY_ARCHIVE;
  }
}

void recovery_plan(const struct api_cache *cache, struct recovery_plan *plan) {
  *plan = (struct recovery_plan){0};
  add_recorded(cache, plan);
  choose_backups(cache, plan);
  choose_dumps(cache, plan);
  choose_archives(cache, plan);
  for (size_t i = 0; i < plan->volumes.count; i++)
    if (volume_at(plan, i)->action == RECOVERY_RESTORE)
      mark_companions(cache, plan, volume_at(plan, i));
}

void recovery_plan_fini(struct recovery_plan *plan) {
  api_smap_clear(&plan->volumes, free);
}

bool recovery_is_unverified(const struct recovery_volume *volume) {
  return volume->action == RECOVERY_KEEP && volume->record->storage != MODEL__VOLUME_STORAGE__STORAGE_DOCKER;
}

void recovery_backups(const struct recovery_plan *plan, struct api_smap *ids) {
  char id[BACKUP_ID_MAX];
  for (size_t i = 0; i < plan->volumes.count; i++) {
    if (volume_at(plan, i)->action != RECOVERY_RESTORE)
      continue;
    backup_id(volume_at(plan, i)->backup, id);
    api_smap_slot(ids, id);
  }
}

void recovery_unused_backups(const struct api_cache *cache, const struct recovery_plan *plan, int64_t saved_ms, struct api_smap *unused) {
  struct api_records all = api_records(cache, API_BACKUPS);

  for (const Model__Backup *b; (b = api_next(&all));)
    for (size_t i = 0; !backup_is_cluster(b) && backup_is_restorable(b) && i < b->n_volumes; i++) {
      char id[VOLUME_ID_MAX];
      volume_id(id, b->project, b->volumes[i], backup_restore_slot(cache, b));
      const struct recovery_volume *v = api_smap_get(&plan->volumes, id);

      bool left_out = v ? v->action == RECOVERY_RESTORE && backup_is_newer(b, v->backup) : b->requested_ms > saved_ms;
      left_out |= v && recovery_unsaved_host_path(cache, v->record) && b->requested_ms > saved_ms;
      if (left_out && backup_is_newer(b, api_smap_get(unused, id)))
        *api_smap_slot(unused, id) = PB_BORROW(b);
    }
}

bool recovery_has_failed(const struct api_cache *cache, const Model__Backup *b) {
  const Model__BackupUse *use = b->restore;
  for (size_t i = 0; use && use->ended_ms && *PB_STR(use->error) && i < use->n_lost_volumes; i++) {
    const Model__VolumeRecord *volume = volume_get(cache, b->project, use->lost_volumes[i], backup_restore_slot(cache, b), NULL);
    if (volume_is_placeholder(volume))
      return true;
    if (volume_exists(volume) && !volume_is_reachable(cache, volume) &&
        (!volume_current(volume) || volume_current(volume)->since_ms <= use->requested_ms))
      return true;
  }
  return false;
}

/* ---- the operation ---- */

const Model__Operation *recovery_unfinished(const struct api_cache *cache) {
  const Model__Operation *operation = operation_newest(cache, OPERATION_RESTORE_CLUSTER);
  return operation && operation_is_open(operation) ? operation : NULL;
}

bool recovery_delays_deploys(const struct api_cache *cache) {
  const Model__Operation *recovery = recovery_unfinished(cache);
  if (cluster_is_held(cache) || (recovery && recovery->state == OPERATION(RUNNING)))
    return true;

  /* A failed recovery delays deploys only while data is missing, because a failed service may need a pushed fix. */
  for (size_t i = 0; recovery && i < recovery->n_steps; i++) {
    const Model__OperationStep *step = recovery->steps[i];
    bool restores_data = strcmp(step->kind, RECOVERY_STEP_VOLUMES) == 0 || strcmp(step->kind, RECOVERY_STEP_DATABASE) == 0;
    if (restores_data && step->state != OPERATION(SUCCEEDED))
      return true;
  }
  return false;
}

bool recovery_volume_is_new(const Model__Operation *recovery, const Model__VolumeRecord *volume) {
  const Model__VolumeCopy *copy = volume_current(volume);
  return copy && copy->since_ms >= recovery->created_ms && volume->state != MODEL__VOLUME_STATE__VOLUME_LOST && !volume_is_placeholder(volume);
}

bool recovery_restores_database(const struct api_cache *cache, const Model__Service *service) {
  const Model__Operation *operation = recovery_unfinished(cache);
  if (!operation)
    return false;

  AUTO_FREE char *subject = xasprintf("%s/%s", service->project, service->name);
  const Model__OperationStep *step = operation_find_step(operation, RECOVERY_STEP_DATABASE, subject);
  return step && step->state != OPERATION(SUCCEEDED);
}

bool recovery_restores_volume(const struct api_cache *cache, const Model__VolumeRecord *volume) {
  const Model__Operation *operation = recovery_unfinished(cache);
  if (!operation || recovery_volume_is_new(operation, volume))
    return false;

  const Model__Service *database = archived_database_of_volume(cache, volume);
  if (database)
    return recovery_restores_database(cache, database);

  for (size_t i = 0; i < operation->n_steps; i++) {
    const Model__OperationStep *step = operation->steps[i];
    if (step->state != OPERATION(RUNNING) || !names_contain(step->items, step->n_items, volume->name))
      continue;
    const Model__Backup *backup = backup_by_id(cache, step->subject, NULL);
    if (backup && strcmp(backup->project, volume->project) == 0 && strcmp(backup_restore_slot(cache, backup), PB_STR(volume->slot)) == 0)
      return true;
  }
  return false;
}

static bool lacks_data(const struct api_cache *cache, const Model__VolumeRecord *volume) {
  return volume->state == MODEL__VOLUME_STATE__VOLUME_LOST || recovery_restores_volume(cache, volume) || volume_is_placeholder(volume);
}

bool recovery_delays_backup(const struct api_cache *cache, const struct backup_subject *subject, const struct backup_part *part) {
  for (size_t i = 0; i < part->count; i++)
    if (volume_is_placeholder(part->volumes[i])) /* also after a canceled recovery */
      return true;

  if (!recovery_unfinished(cache))
    return false;

  for (size_t i = 0; i < part->count; i++)
    if (lacks_data(cache, part->volumes[i]))
      return true;

  /* A backup command needs only one instance, while other members may still wait for servers. */
  if (!backup_is_by_command(subject->spec))
    return false;

  const Model__Instance *instance = backup_command_instance(cache, subject);
  struct api_records volumes = volumes_of_project(cache, subject->project);
  for (const Model__VolumeRecord *volume; (volume = api_next(&volumes));) {
    bool needed = spec_uses_volume(subject->spec, volume->name) && (!instance || volume_of_instance(cache, instance, volume->name) == volume);
    if (needed && lacks_data(cache, volume))
      return true;
  }
  return false;
}

/* The step names the backup to restore, because later backups may contain only the empty storage. */
static void report_unverified(const struct api_cache *cache, Model__Operation *operation, const struct recovery_volume *v) {
  char volume[VOLUME_ID_MAX], id[BACKUP_ID_MAX];
  volume_record_id(volume, v->record);
  Model__OperationStep *step = operation_add_step(operation, RECOVERY_STEP_UNVERIFIED, volume);

  const Model__Backup *backup = volume_preferred_backup(cache, v->record);
  if (!backup) {
    operation_set_step(step, OPERATION(SUCCEEDED), NOT_VERIFIED ". It has no backup");
    return;
  }

  backup_id(backup, id);
  operation_set_step(step, OPERATION(SUCCEEDED), NOT_VERIFIED ". If it is missing, run `orcactl backup restore %s`", id);
}

static void add_step(const struct api_cache *cache, Model__Operation *operation, const struct recovery_volume *v) {
  if (recovery_is_unverified(v)) {
    report_unverified(cache, operation, v);
  } else if (v->action == RECOVERY_ARCHIVE) {
    AUTO_FREE char *subject = xasprintf("%s/%s", v->database->project, v->database->name);
    operation_add_step(operation, RECOVERY_STEP_DATABASE, subject);
  } else if (v->action == RECOVERY_RESTORE) {
    char id[BACKUP_ID_MAX];
    backup_id(v->backup, id);
    Model__OperationStep *step = operation_add_step(operation, RECOVERY_STEP_VOLUMES, id);
    size_t capacity = step->n_items;
    ARRAY_PUSH(step->items, step->n_items, capacity) = xstrdup(v->name);
  }
}

/* Operations of the restored state belong to the lost cluster, and must be neither continued nor retried. */
static void start_operation(struct volume_edit *edit, const struct recovery_plan *plan) {
  AUTO_PB Model__Operation *operation = operation_new(edit->cache, OPERATION_RESTORE_CLUSTER, edit->by, edit->now_ms);
  struct api_records all = api_records(edit->cache, API_OPERATIONS);
  for (const Model__Operation *earlier; (earlier = api_next(&all));) {
    interrupted_rollback_release(edit, plan, earlier, operation);
    api_put_at(edit->txn, all.key, all.mod, NULL);
  }

  for (size_t i = 0; i < plan->volumes.count; i++)
    add_step(edit->cache, operation, volume_at(plan, i));
  operation_put(edit->cache, operation, edit->txn);
}

/* ---- the release ---- */

/* At once, so that no instance gets a new, empty volume, and no restore copies one that is not there. A volume whose node is gone keeps its state:
 * that node may return. */
static void mark_lost(struct volume_edit *edit, const struct recovery_volume *v) {
  if (v->action == RECOVERY_KEEP || (v->record && node_is_gone(edit->cache, volume_home(v->record))) || MUTANT(RESTORE_OVER_LIVING))
    return;
  Model__VolumeRecord *record = volume_edit_open(edit, v->project, v->name, v->slot);
  if (!volume_exists(record))
    volume_create_lost(edit, record, v->backup);
  if (record->state != MODEL__VOLUME_STATE__VOLUME_FILLING || v->backup || v->database)
    volume_set_state(record, MODEL__VOLUME_STATE__VOLUME_LOST, NOT_FOUND);

  /* A failed restore can leave the driver's Docker volume behind, which must not count as the data's return. */
  Model__VolumeCopy *copy = PB_BORROW(volume_current(record));
  if (copy && v->action == RECOVERY_RESTORE && record->storage == MODEL__VOLUME_STORAGE__STORAGE_DRIVER)
    api_set_text(&copy->origin, VOLUME_ORIGIN_PLACEHOLDER);
}

static Model__BackupUse *restore_request(const struct volume_edit *edit, const struct recovery_plan *plan, const Model__Backup *b) {
  Model__BackupUse *use = pb_new(&model__backup_use__descriptor);
  use->lost_volumes = xcalloc(b->n_volumes, sizeof *use->lost_volumes);
  for (size_t i = 0; i < b->n_volumes; i++) {
    const struct recovery_volume *v = find(plan, b->project, b->volumes[i], backup_restore_slot(edit->cache, b));
    if (v && v->action == RECOVERY_RESTORE && v->backup == b)
      use->lost_volumes[use->n_lost_volumes++] = xstrdup(b->volumes[i]);
  }
  if (!use->n_lost_volumes) {
    pb_free(use);
    return NULL;
  }
  PB_SET(use, requested_ms, edit->now_ms);
  PB_SET(use, stop, true);
  use->by = xstrdup(edit->by);
  return use;
}

static void drop_use(Model__BackupUse **use) {
  pb_free(*use);
  *use = NULL;
}

void recovery_release(struct volume_edit *edit, const struct recovery_plan *plan) {
  struct api_records all = api_records(edit->cache, API_BACKUPS);
  volumes_release_cluster(edit);
  command_file_forget(edit->cache, edit->txn);
  if (masters_have_feature_level(edit->cache, FEATURE_LEVEL_RECOVERY))
    start_operation(edit, plan);
  for (size_t i = 0; i < plan->volumes.count; i++)
    mark_lost(edit, volume_at(plan, i));
  for (const Model__Backup *b; (b = api_next(&all));) {
    Model__BackupUse *restore = restore_request(edit, plan, b);
    if (b->ended_ms && !restore && !backup_use_is_open(b->restore) && !backup_use_is_open(b->verify))
      continue;
    Model__Backup *record = api_copy_or_new(b, &model__backup__descriptor);
    if (backup_use_is_open(b->verify))
      drop_use(&record->verify);
    if (restore || backup_use_is_open(b->restore)) {
      drop_use(&record->restore);
      record->restore = restore;
    }
    api_put_at(edit->txn, all.key, all.mod, b->ended_ms ? &record->base : NULL);
    pb_free(record);
  }
}
