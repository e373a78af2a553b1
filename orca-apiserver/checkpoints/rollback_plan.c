#include "orca-apiserver/checkpoints/rollback_plan.h"

#include <inttypes.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/connection.h"
#include "common/spec/engines/redis_persistence.h"
#include "common/spec/rollout/routing_change.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/spec_table.h"
#include "common/spec/spec.h"
#include "orca-apiserver/checkpoints/access_rules.h"
#include "orca-apiserver/checkpoints/checkpoint_scope.h"
#include "orca-apiserver/checkpoints/checkpoint_secrets.h"
#include "orca-apiserver/checkpoints/default_checkpoint.h"
#include "orca-apiserver/checkpoints/replaced_volumes.h"
#include "orca-apiserver/checkpoints/rollback_archive.h"
#include "orca-apiserver/checkpoints/rollback_dependencies.h"
#include "orca-apiserver/checkpoints/unfinished_revisions.h"
#include "orca-apiserver/deploy/rollback_checks.h"
#include "orca-apiserver/state/operations/database_work.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/team/team_policy.h"

#define REQUEST_MS 60000 /* a removal has the time at which its request began, which is before that of the new revisions */

const Model__Checkpoint *rollback_choose_checkpoint(const struct api_cache *cache, const Model__Service *service, const char *id, struct err *err) {
  const char *project = service->project, *name = service->name;
  const Model__Checkpoint *latest = checkpoint_latest(cache, project, name);
  if (!id && !latest) {
    const char *remedy = spec_takes_checkpoints(api_service_spec(cache, service))
                             ? "a deploy takes one only if there already is data in volumes, or in `host_paths` of [service.backup]"
                             : "set `checkpoint = true` in [service.deploy] to take one before each deploy";
    err_set(err, ERR_NOT_FOUND, "%s/%s has no checkpoint: %s. For now, restore a backup", project, name, remedy);
    return NULL;
  }

  AUTO_FREE char *problem = id ? NULL : checkpoint_default_problem(cache, latest, name);
  if (problem) {
    err_set(err, ERR_CONFLICT,
            "%s/%s has no default checkpoint, because %s: add --checkpoint %s for the data from before the last deploy, or --checkpoint %s for "
            "the data from before the earlier, incomplete deploy",
            project, name, problem, latest->id, latest->follows);
    return NULL;
  }

  const Model__Checkpoint *chosen = latest;
  if (id || latest->follows)
    chosen = checkpoint_get(cache, project, id ? id : latest->follows);

  const Model__CheckpointMember *member = chosen && chosen->complete ? checkpoint_member(cache, chosen, name) : NULL;
  if (member && (id || member->revision))
    return chosen;
  if (id && chosen && chosen->complete && checkpoint_passes_to(cache, chosen, service))
    return chosen;

  if (id)
    err_set(err, ERR_NOT_FOUND, "%s/%s has no checkpoint %.64s: see `orcactl checkpoint list %s/%s`", project, name, id, project, name);
  else if (member)
    err_set(err, ERR_CONFLICT,
            "the checkpoint of %s/%s is from before its first deploy, so the service would stay stopped: to use it, add --checkpoint %s", project,
            name, chosen->id);
  else
    err_set(err, ERR_CONFLICT,
            "the last checkpoint of %s/%s was taken after a failed deploy, which may have changed the data: to use it, add --checkpoint %s", project,
            name, latest->id);
  return NULL;
}

static bool is_affected(const struct rollback_plan *plan, const struct workload *workload) {
  return workload && (checkpoint_member(plan->all.cache, plan->checkpoint, workload->name) || workload_is_client(workload, plan->checkpoint));
}

/* A client that names its database only in a file or in code cannot be detected. If it kept running, it would write its cached state and
 * unfinished work to the restored data. */
static void add_possible_clients(struct rollback_plan *plan) {
  for (const struct rollback_item *item = plan->items; item < plan->items + plan->count; item++)
    plan->has_database |= workload_is_database(item->workload) && workload_holds(item->workload, plan->checkpoint);

  for (const struct workload *other = plan->all.list; plan->has_database && other < plan->all.list + plan->all.count; other++) {
    if (workload_is_task(other) || workload_is_database(other) || is_affected(plan, other))
      continue;

    const Model__Revision *kept = other->running ? other->running : other->wanted;
    plan->items[plan->count++] =
        (struct rollback_item){.workload = other, .revision = kept->number, .starts = !workload_is_stopped(other), .is_possible_client = true};
  }
}

static bool ran_before_rollback(const struct workload *workload, const Model__DataRollbackWork *work) {
  for (size_t i = 0; work && work->stopped && i < work->n_members; i++)
    if (strcmp(work->members[i]->name, workload->name) == 0)
      return !work->members[i]->stopped;

  return !workload_is_stopped(workload);
}

static bool starts_after_switch(const struct rollback_item *item, const Model__DataRollbackWork *work) {
  const Model__Service *service = item->workload->service;
  if (!item->revision || (service && service->paused))
    return false;

  return !item->member->stopped || ran_before_rollback(item->workload, work);
}

/* A child follows the revision of its parent, so it cannot return without it. */
static const Model__VolumeRecord *renamed_volume_of_group(const struct rollback_plan *plan, const Model__ServiceSpec *spec) {
  const struct api_cache *cache = plan->all.cache;
  const Model__VolumeRecord *own = rollback_renamed_volume(cache, spec);
  const Model__CheckpointMember *parent = spec_inherits(spec) ? checkpoint_member(cache, plan->checkpoint, spec->inherit) : NULL;
  if (own || !parent || !parent->revision)
    return own;

  return rollback_renamed_volume(cache, api_spec(cache, plan->all.project, parent->name, parent->revision));
}

/* After a volume's rename, only a database with an unchanged version has a revision that both starts and matches the data. */
static void choose_revision(const struct rollback_plan *plan, struct rollback_item *item) {
  if (!item->member || !item->member->revision)
    return;

  const Model__Revision *recorded = api_cache_revision(plan->all.cache, plan->all.project, item->member->name, item->member->revision);
  item->renamed = renamed_volume_of_group(plan, recorded->spec);

  if (!item->renamed)
    item->revision = recorded->number;
  else if (checkpoint_keeps_database_version(item->workload, recorded))
    item->revision = item->workload->wanted->number;
}

struct rollback_plan rollback_plan_new(const struct api_cache *cache, const struct keyring *ring, const Model__Checkpoint *checkpoint,
                                       const Model__DataRollbackWork *work) {
  struct rollback_plan plan = {.checkpoint = checkpoint, .all = workloads_of_project(cache, checkpoint->project), .has_started = work != NULL};
  workloads_link(&plan.all, ring);
  plan.items = xcalloc(plan.all.count + 1, sizeof *plan.items);

  for (const struct workload *workload = plan.all.list; workload < plan.all.list + plan.all.count; workload++) {
    struct rollback_item item = {.workload = workload, .member = checkpoint_member(cache, checkpoint, workload->name)};
    if (workload_is_task(workload) || (!item.member && !workload_is_client(workload, checkpoint)))
      continue;

    choose_revision(&plan, &item);
    item.starts = starts_after_switch(&item, work);
    item.resumes = item.starts && !ran_before_rollback(workload, work);
    plan.items[plan.count++] = item;
  }

  rollback_resolve_dependencies(&plan, ring);
  add_possible_clients(&plan);
  return plan;
}

void rollback_plan_fini(struct rollback_plan *plan) {
  api_smap_clear(&plan->uncovered, NULL);
  api_smap_clear(&plan->notes, NULL);
  workloads_fini(&plan->all);
  free(plan->items);
}

void rollback_plan_record(const struct rollback_plan *plan, Model__DataRollbackWork *work) {
  while (work->n_members)
    pb_free(work->members[--work->n_members]);

  for (size_t i = 0; i < plan->count; i++) {
    Model__CheckpointMember *member = workload_record(&plan->all, plan->items[i].workload, &work->members, &work->n_members);
    if (plan->items[i].is_possible_client) /* an unfinished rollout continues */
      PB_SET(member, revision, member->target);
    unfinished_revision_mark_inactive(plan->all.cache, plan->items[i].workload, member);
  }
}

/* ---- checks ---- */

/* Takes text. */
static void add_note(struct rollback_plan *plan, char *text) {
  api_smap_slot(&plan->notes, text);
  free(text);
}

static void note_deleted(struct rollback_plan *plan, const char *name) {
  add_note(plan, xasprintf("%s has been deleted, and is not restored: if the restored code needs it, deploy its earlier version", name));
}

/* Returns when the deploy that took the checkpoint created its first revision. */
static int64_t deploy_time_ms(const struct rollback_plan *plan) {
  int64_t deployed_ms = plan->checkpoint->created_ms;
  for (size_t i = 0; checkpoint_kind(plan->checkpoint) != CHECKPOINT_UNDO && i < plan->checkpoint->n_members; i++) {
    const Model__CheckpointMember *member = plan->checkpoint->members[i];
    const Model__Revision *target = api_cache_revision(plan->all.cache, plan->all.project, member->name, member->target);
    const Model__Revision *before = target ? api_cache_revision(plan->all.cache, plan->all.project, member->name, member->target - 1) : NULL;
    if (before && before->spec && spec_awaits_build(before->spec))
      target = before;
    if (target && target->created_ms < deployed_ms)
      deployed_ms = target->created_ms;
  }
  return deployed_ms;
}

/* A deploy removes services before its checkpoint is taken, so they are not members. */
static void note_removed_services(struct rollback_plan *plan) {
  int64_t deployed_ms = deploy_time_ms(plan);
  struct api_records all = api_records_of_project(plan->all.cache, API_REMOVED, plan->all.project);
  for (const Model__Removed *removed; (removed = api_next(&all));) {
    bool existed = removed->service && removed->service->created_ms <= deployed_ms && removed->removed_ms >= deployed_ms - REQUEST_MS;
    if (existed && !workloads_find(&plan->all, removed->service->name))
      note_deleted(plan, removed->service->name);
  }
}

/* The checkpoint has no revision for a possible client, so newer code would start on the older data. */
static int check_possible_client(struct rollback_plan *plan, const struct workload *workload, struct err *err) {
  if (workload_is_stopped(workload) || (workload->job && !*PB_STR(workload->wanted->spec->job->schedule)))
    return 0;

  const Model__Revision *code = api_cache_revision(plan->all.cache, plan->all.project, workload->name, revision_of_containers(workload->wanted));
  if ((code ? code : workload->wanted)->created_ms >= deploy_time_ms(plan))
    return err_set(err, ERR_CONFLICT,
                   "%s/%s is newer than checkpoint %s, and may use its database without `depends_on`: stop it with `orcactl %s`, and start it "
                   "after the rollback only if it works with the restored data",
                   plan->all.project, workload->name, plan->checkpoint->id, workload->job ? "job stop" : "stop");

  add_note(plan, xasprintf("%s may use the database without `depends_on`, so it is restarted, but not rolled back", workload->name));
  return 0;
}

static bool replaces_member(const struct rollback_plan *plan, const Model__CheckpointMember *member) {
  for (const struct rollback_item *item = plan->items; item < plan->items + plan->count; item++)
    if (item->is_recreated && strcmp(item->workload->name, member->name) == 0)
      return !member->holds_data || workload_is_database(item->workload);
  return false;
}

static int check_deleted_members(struct rollback_plan *plan, struct err *err) {
  const Model__Checkpoint *checkpoint = plan->checkpoint;
  for (size_t i = 0; i < checkpoint->n_members; i++) {
    const Model__CheckpointMember *member = checkpoint->members[i];
    if (!member->revision || checkpoint_member(plan->all.cache, checkpoint, member->name) || replaces_member(plan, member))
      continue;
    if (member->holds_data && !member->job && workloads_find(&plan->all, member->name))
      return err_set(err, ERR_CONFLICT,
                     "%s/%s was recreated after checkpoint %s, so the revision that matches its data is gone: restore a backup instead",
                     checkpoint->project, member->name, checkpoint->id);

    note_deleted(plan, member->name);
  }
  return 0;
}

bool rollback_plan_stops_task(const struct rollback_plan *plan, const struct workload *workload) {
  return workload_is_task(workload) && (plan->has_database || workload_is_client(workload, plan->checkpoint));
}

/* The dependencies of a deleted service are unknown. */
static bool must_stop(const struct rollback_plan *plan, const Model__Instance *instance) {
  const struct workload *workload = workloads_find(&plan->all, PB_STR(instance->service));
  if (!workload || rollback_plan_stops_task(plan, workload))
    return true;

  for (size_t i = 0; i < plan->count; i++)
    if (plan->items[i].workload == workload)
      return true;
  return false;
}

const Model__Instance *rollback_plan_unstoppable(const struct rollback_plan *plan) {
  const struct api_cache *cache = plan->all.cache;
  const Model__Instance *found = NULL;

  struct api_records instances = api_records_of_project(cache, API_INSTANCES, plan->all.project);
  for (const Model__Instance *instance; (instance = api_next(&instances));) {
    if (!api_cache_node(cache, PB_STR(instance->node), NULL) || node_can_work(cache, instance->node) || !must_stop(plan, instance))
      continue;
    if (node_is_gone(cache, instance->node))
      return instance;
    found = instance;
  }
  return found;
}

/* An instance that cannot be stopped would use the restored data when its node returns. */
static int check_can_stop(const struct rollback_plan *plan, struct err *err) {
  const struct workloads *all = &plan->all;
  char id[SERVICE_ID_MAX];
  for (const struct rollback_item *item = plan->items; item < plan->items + plan->count; item++)
    if (database_operation_on(all->cache, service_id(id, all->project, item->workload->name)))
      return err_set(err, ERR_CONFLICT, "%s is in use by a database operation: wait for it, see `orcactl operations list`", id);

  const Model__Instance *instance = rollback_plan_unstoppable(plan);
  if (!instance)
    return 0;

  if (instance_check_reachable(all->cache, instance, err) < 0)
    return -1;

  service_id(id, all->project, instance->service);
  if (plan->has_started) /* a running rollback outlasts a restart of the agent */
    return 0;
  return err_set(err, ERR_CONFLICT, "%s cannot be stopped, because the agent or Docker is down on node %s: see `orcactl doctor`", id, instance->node);
}

static bool is_drained(const struct api_cache *cache, const char *name) {
  const Model__Node *node = api_cache_node(cache, name, NULL);
  return node && node->drain;
}

/* Returns a drained node that has the service's data, or an instance that has found no other node. Else NULL. */
static const char *drained_node_of(const struct api_cache *cache, const Model__ServiceSpec *spec, uint32_t members) {
  struct api_records volumes = volumes_of_project(cache, spec->project);
  for (const Model__VolumeRecord *record; (record = api_next(&volumes));) {
    bool is_per_node = record->slot && !record->member;
    if (!is_per_node && record->member <= members && spec_uses_volume(spec, record->name) && is_drained(cache, volume_home(record)))
      return volume_home(record);
  }

  struct api_records instances = api_records_of(cache, API_INSTANCES, spec->project, spec->name);
  for (const Model__Instance *instance; (instance = api_next(&instances));)
    if (instance->desired == MODEL__DESIRED__DESIRED_RUN && is_drained(cache, PB_STR(instance->node)))
      return instance->node;
  return NULL;
}

/* A drained node keeps the instances that cannot leave it, but starts none. */
static int check_can_start(const struct workloads *all, const struct rollback_item *item, struct err *err) {
  if (!item->starts || !item->workload->service)
    return 0;

  const Model__ServiceSpec *spec = api_spec(all->cache, all->project, item->workload->name, item->revision);
  const char *node = drained_node_of(all->cache, spec, item->workload->service->replicas);
  if (node)
    return err_set(err, ERR_CONFLICT, "%s/%s could not start again, because node %s is drained: run `orcactl node undrain %s` first", all->project,
                   item->workload->name, node, node);
  return 0;
}

const Model__ServiceSpec *rollback_plan_restored_holder(const struct rollback_plan *plan, const struct rollback_item *item) {
  const Model__Service *service = item->workload->service;
  if (!service || !item->starts || !workload_holds(item->workload, plan->checkpoint))
    return NULL;
  return api_spec(plan->all.cache, service->project, service->name, item->revision);
}

/* A database that is already down loses nothing by waiting for its archive. */
static int check_archive(struct rollback_plan *plan, const struct rollback_item *item, struct err *err) {
  const Model__ServiceSpec *restored = rollback_plan_restored_holder(plan, item);
  const char *problem = restored ? rollback_archive_problem(plan->all.cache, restored) : NULL;
  if (!problem)
    return 0;

  const Model__Service *service = item->workload->service;
  if (rollback_serving_primary(plan->all.cache, service))
    return rollback_archive_refuse(service, problem, err);

  add_note(plan, xasprintf("archiving of %s is failing, and the database starts only when its archive is reachable", service->name));
  return 0;
}

struct caller {
  const struct api_cache *cache;
  const struct api_principal *who;
};

static bool caller_sees(void *arg, const char *project) {
  const struct caller *caller = arg;
  return api_auth_sees(caller->cache, caller->who, project);
}

static void note_routing(struct rollback_plan *plan, const Model__Service *service, uint64_t number) {
  AUTO_PB Model__Revision *target = team_rollback_target(plan->all.cache, service, number);
  if (access_rules_keep(plan->all.cache, service, target->spec))
    add_note(plan, xasprintf("%s keeps its current access restrictions in [service.proxy]", service->name));

  const Model__ServiceSpec *routed = routed_spec(plan->all.cache, service), *restored = target->spec;
  for (size_t i = 0; routed && i < routed->n_domains; i++)
    if (!names_contain(restored->domains, restored->n_domains, routed->domains[i]))
      add_note(plan, xasprintf("%s stops serving %s, which was added after the checkpoint", service->name, routed->domains[i]));
  for (size_t i = 0; routed && i < restored->n_domains; i++)
    if (!names_contain(routed->domains, routed->n_domains, restored->domains[i]))
      add_note(plan, xasprintf("%s serves %s again", service->name, restored->domains[i]));
}

static int check_revision(struct rollback_plan *plan, const struct rollback_item *item, struct caller *caller, struct err *err) {
  const struct api_cache *cache = plan->all.cache;
  const Model__Service *service = item->workload->service;
  const Model__Revision *target = api_cache_revision(cache, plan->all.project, item->workload->name, item->revision);
  if (!service)
    return spec_check_all(target->spec, api_cache_cluster(cache, NULL), err);

  Model__Service switched = *service; /* shares its parts */
  PB_SET(&switched, stopped, !item->starts);
  if (rollback_check_revision(cache, &switched, item->revision, caller_sees, caller, err) < 0)
    return -1;

  /* The rollback check compares a child with its parent's current revision, but the parent is rolled back too. */
  bool has_restored_parent = spec_inherits(target->spec) && checkpoint_member(cache, plan->checkpoint, target->spec->inherit);
  if (!has_restored_parent && rollback_check_group(cache, service, item->revision, err) < 0)
    return -1;

  const char *login = team_rollback_note(cache, service, target);
  if (login)
    add_note(plan, xasprintf("%s: %s", service->name, login));
  note_routing(plan, service, item->revision);
  return 0;
}

/* A rollback changes only its own project, so the user must stop such a client. */
static int check_clients_elsewhere(const struct rollback_plan *plan, const struct workload *holder, struct caller *caller, struct err *err) {
  char id[SERVICE_ID_MAX];
  service_id(id, plan->all.project, holder->name);

  struct api_records services = api_records(plan->all.cache, API_SERVICES);
  for (const Model__Service *other; (other = api_next(&services));) {
    const Model__ServiceSpec *spec = api_service_spec(plan->all.cache, other);
    if (!spec || other->stopped || strcmp(other->project, plan->all.project) == 0 || !names_contain(spec->depends_on, spec->n_depends_on, id))
      continue;
    if (!caller_sees(caller, other->project))
      return err_set(err, ERR_CONFLICT, "a service of another project depends on %s: ask a cluster admin to stop it first", id);
    return err_set(err, ERR_CONFLICT, "a service of another project depends on %s: run `orcactl stop %s/%s` first", id, other->project, other->name);
  }
  return 0;
}

static bool writes_to_path(const Model__ServiceSpec *spec, const char *path) {
  struct volume_use use;
  for (size_t at = 0; spec && spec_next_volume(spec, &at, &use);)
    if (use.path && (spec_path_below(use.path, path) || spec_path_below(path, use.path)))
      return true;
  return false;
}

/* A host path is overwritten in place, including the files of services that the rollback does not stop. */
static int check_host_path(const struct rollback_plan *plan, const Model__VolumeRecord *record, struct caller *caller, struct err *err) {
  const struct api_cache *cache = plan->all.cache;
  const char *path = volume_host_path(cache, record->project, record->name);
  if (!path || !names_contain(plan->checkpoint->volumes, plan->checkpoint->n_volumes, record->name))
    return 0;

  struct api_records instances = api_records(cache, API_INSTANCES);
  for (const Model__Instance *instance; (instance = api_next(&instances));) {
    if (strcmp(PB_STR(instance->node), volume_home(record)) != 0 || !writes_to_path(instance_spec(cache, instance), path))
      continue;
    if (strcmp(instance->project, record->project) == 0 && is_affected(plan, workloads_find(&plan->all, instance->service)))
      continue;

    if (!caller_sees(caller, instance->project))
      return err_set(err, ERR_CONFLICT, "another project also writes to %s, and would lose its changes: ask a cluster admin", path);
    return err_set(err, ERR_CONFLICT, "%s/%s also writes to %s, and would lose its changes: to accept that, stop it first", instance->project,
                   instance->service, path);
  }
  return 0;
}

static void note_replaced_volumes(struct rollback_plan *plan) {
  struct replaced_volumes replaced;
  checkpoint_replaced_volumes(plan->all.cache, plan->checkpoint, &replaced);

  for (size_t i = 0; i < replaced.count; i++)
    add_note(plan,
             xasprintf("volume %s was reset, reverted or restored after the checkpoint, which the rollback undoes too", replaced.records[i]->name));
}

/* The database had stopped cleanly for an undo checkpoint. Any other looks like a crash to it. */
static void note_unsaved_data(struct rollback_plan *plan, const struct rollback_item *item) {
  const Model__ServiceSpec *spec = rollback_plan_restored_holder(plan, item);
  if (!spec || checkpoint_kind(plan->checkpoint) == CHECKPOINT_UNDO)
    return;

  const struct engine *engine = connection_engine(spec);
  if (engine && engine_has_unlogged_tables(engine) && !(spec->backup && spec->backup->ignore_unlogged_tables))
    add_note(plan, xasprintf("%s: any UNLOGGED tables will be empty", item->workload->name));

  enum redis_persistence redis = redis_persistence_of(spec);
  if (redis == REDIS_SAVES_PERIODICALLY || redis == REDIS_SAVES_ON_REQUEST)
    add_note(plan, xasprintf("%s: without `appendonly`, writes since its last save before the checkpoint are lost too", item->workload->name));
}

int rollback_plan_check(struct rollback_plan *plan, struct record_writer *writer, const struct keyring *ring, const struct api_principal *who,
                        struct err *err) {
  struct caller caller = {writer->cache, who};
  if (check_deleted_members(plan, err) < 0)
    return -1;
  if (rollback_check_dependencies(plan, err) < 0)
    return -1;

  note_removed_services(plan);

  struct api_records volumes = volumes_of_project(writer->cache, plan->all.project);
  for (const Model__VolumeRecord *record; (record = api_next(&volumes));)
    if (check_host_path(plan, record, &caller, err) < 0)
      return -1;

  note_replaced_volumes(plan);
  if (check_can_stop(plan, err) < 0)
    return -1;

  for (const struct rollback_item *item = plan->items; item < plan->items + plan->count; item++) {
    struct err cause;
    if (check_can_start(&plan->all, item, err) < 0)
      return -1;
    if (workload_holds(item->workload, plan->checkpoint) && check_clients_elsewhere(plan, item->workload, &caller, err) < 0)
      return -1;
    if (check_archive(plan, item, err) < 0)
      return -1;
    if (item->is_possible_client && check_possible_client(plan, item->workload, err) < 0)
      return -1;
    if (!item->is_possible_client && item->revision && check_revision(plan, item, &caller, &cause) < 0)
      return err_set(err, cause.code, "%s/%s cannot return to revision %" PRIu64 ": %s", plan->all.project, item->workload->name, item->revision,
                     cause.msg);

    if (item->renamed && !item->revision)
      add_note(plan, xasprintf("%s stays stopped until you deploy its earlier version with the new name of volume %s: %s", item->workload->name,
                               item->renamed->name, item->renamed->renamed_to));
    if (item->resumes)
      add_note(plan, xasprintf("%s was stopped after the checkpoint, and is started again", item->workload->name));
    if (item->is_recreated)
      add_note(plan, xasprintf("%s was recreated, so it runs its current revision on the restored data", item->workload->name));
    note_unsaved_data(plan, item);
    checkpoint_find_uncovered(&plan->all, item->workload, plan->checkpoint, &plan->uncovered);
  }
  for (size_t i = 0; i < plan->checkpoint->n_uncovered; i++)
    api_smap_slot(&plan->uncovered, plan->checkpoint->uncovered[i]);

  struct storec_txn *trial = storec_txn_new();
  int rc = checkpoint_secrets_restore(&(struct secret_edit){writer, ring, who->name, trial}, plan->checkpoint, &plan->notes, err);
  storec_txn_free(trial);
  return rc;
}
