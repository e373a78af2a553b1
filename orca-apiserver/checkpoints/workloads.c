#include "orca-apiserver/checkpoints/workloads.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/engine.h"
#include "common/spec/postgres_version.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/checkpoints/deleted_services.h"
#include "orca-apiserver/state/checkpoints/client_stop.h"
#include "orca-apiserver/state/dependencies/service_dependencies.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"

static const Model__Revision *revision_of(const struct workloads *all, const char *name, uint64_t number) {
  const Model__Revision *revision = api_cache_revision(all->cache, all->project, name, number);
  return revision && revision->spec ? revision : NULL;
}

/* A revision that has not completed its rollout counts only if it has replaced the stable one. */
static uint64_t running_number(const struct api_cache *cache, const Model__Service *service, const Model__Rollout *rollout) {
  if (data_restore_is_due(service, rollout))
    return service->restored->revision;
  if (!rollout)
    return 0;
  if (!rollout->stable_revision || rollout_is_reverted(rollout))
    return rollout->stable_revision;

  uint64_t number = rollout->stable_revision;
  struct api_records instances = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&instances));) {
    if (instance->job || instance->desired != MODEL__DESIRED__DESIRED_RUN || !*PB_STR(instance->node))
      continue;
    if (instance->revision == rollout->stable_revision)
      return instance->revision;
    number = instance->revision;
  }
  return number;
}

static void add_service(struct workloads *all, const Model__Service *service, uint64_t mod) {
  struct workload added = {.name = service->name, .service = service, .mod = mod, .wanted = revision_of(all, service->name, service->revision)};
  if (!added.wanted)
    return;

  const Model__Rollout *rollout = api_cache_rollout(all->cache, all->project, service->name);
  added.running = revision_of(all, service->name, running_number(all->cache, service, rollout));
  added.gate = checkpoint_gate_of_service(service, rollout, added.wanted, revision_of(all, service->name, rollout ? rollout->stable_revision : 0));
  added.changes = added.gate == CHECKPOINT_GATE_WAITS;
  all->list[all->count++] = added;
}

static void add_job(struct workloads *all, const Model__Job *job, uint64_t mod) {
  struct workload added = {.name = job->name, .job = job, .mod = mod, .wanted = revision_of(all, job->name, job->revision)};
  if (!added.wanted || !added.wanted->spec->job)
    return;

  const Model__JobState *state = api_cache_job_state(all->cache, all->project, job->name);
  uint64_t running = job->revision;
  if (*PB_STR(added.wanted->spec->job->schedule))
    running = state && state->created_ms == job->created_ms ? state->revision : 0;
  else if (api_job_outcome(all->cache, job, NULL) == JOB_OUTCOME_OPEN)
    running = job_completed_revision(job, state);

  added.running = revision_of(all, job->name, running);
  added.gate = checkpoint_gate_of_job(job, state, added.wanted);
  added.changes = added.gate == CHECKPOINT_GATE_WAITS && running != job->revision;
  all->list[all->count++] = added;
}

struct workloads workloads_of_project(const struct api_cache *cache, const char *project) {
  struct api_records services = api_records_of_project(cache, API_SERVICES, project), jobs = api_records_of_project(cache, API_JOBS, project);
  struct workloads all = {.cache = cache, .project = project, .list = xcalloc(services.count + jobs.count + 1, sizeof *all.list)};

  for (const Model__Service *service; (service = api_next(&services));)
    add_service(&all, service, services.mod);
  for (const Model__Job *job; (job = api_next(&jobs));)
    add_job(&all, job, jobs.mod);
  return all;
}

void workloads_fini(struct workloads *all) {
  for (size_t i = 0; i < all->count; i++) {
    api_smap_clear(&all->list[i].needs, NULL);
    api_smap_clear(&all->list[i].volumes, NULL);
    api_smap_clear(&all->list[i].outside, NULL);
  }
  free(all->list);
}

struct workload *workloads_find(const struct workloads *all, const char *name) {
  for (size_t i = 0; i < all->count; i++)
    if (strcmp(all->list[i].name, name) == 0)
      return &all->list[i];
  return NULL;
}

/* ---- dependencies ---- */

static void add_need(struct workload *workload, struct workload *needed) {
  if (workload && needed)
    *api_smap_slot(&workload->needs, needed->name) = needed;
}

struct link {
  const struct workloads *all;
  struct workload *workload;
};

/* The data of a renamed service is with the services that mount its volumes now. */
static void add_deleted_dependency(const struct link *link, const Model__ServiceSpec *deleted) {
  bool has_successor = false;
  for (struct workload *other = link->all->list; other < link->all->list + link->all->count; other++) {
    if (!other->service || !specs_share_volume(deleted, other->wanted->spec))
      continue;

    add_need(link->workload, other);
    has_successor = true;
  }

  struct volume_use use;
  AUTO_FREE char *text = xasprintf("the deleted dependency %s", deleted->name);
  if (!has_successor && (spec_next_volume(deleted, &(size_t){0}, &use) || engine_of_service(deleted)))
    api_smap_slot(&link->workload->outside, text);
}

static void add_dependency(void *arg, const struct dependency *dependency) {
  const struct link *link = arg;
  if (dependency->kind == DEPENDENCY_OUTSIDE)
    api_smap_slot(&link->workload->outside, dependency->text);
  if (!dependency->revision)
    return;

  struct workload *needed = workloads_find(link->all, dependency->revision->name);
  if (needed)
    add_need(link->workload, needed);
  else if (!dependency->is_guess)
    add_deleted_dependency(link, dependency->revision->spec);
}

/* Returns NULL unless exactly one database uses the secret. */
static struct workload *database_with_secret(const struct workloads *all, const char *name) {
  struct workload *found = NULL;
  for (struct workload *workload = all->list; workload < all->list + all->count; workload++) {
    if (!workload_is_database(workload) || !secrets_uses(workload->wanted->spec, name))
      continue;
    if (found)
      return NULL;
    found = workload;
  }
  return found;
}

/* The contents of mounted files are not cached, but a file with a database's password identifies a client. */
static void link_templates(const struct workloads *all, struct workload *workload, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_mounts; i++)
    for (size_t k = 0; k < spec->mounts[i]->n_template_secrets; k++)
      add_need(workload, database_with_secret(all, spec->mounts[i]->template_secrets[k]));
}

static void link_revision(const struct workloads *all, const struct dependency_scope *scope, struct workload *workload,
                          const Model__Revision *revision) {
  AUTO_PB Model__ServiceSpec *spec = image_volumes_add_to_spec(all->cache, revision->spec);
  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);)
    api_smap_slot(&workload->volumes, use.name);

  service_dependencies(scope, spec, add_dependency, &(struct link){all, workload});
  link_templates(all, workload, spec);

  /* A process group has one image, so its members go back together. */
  struct workload *parent = spec_inherits(revision->spec) ? workloads_find(all, revision->spec->inherit) : NULL;
  add_need(workload, parent);
  if (!workload_is_task(workload))
    add_need(parent, workload);
  if (revision->one_off)
    add_need(workload, workloads_find(all, PB_STR(revision->one_off->source)));
}

void workloads_link(struct workloads *all, const struct keyring *ring) {
  AUTO(dependency_scope_fini) struct dependency_scope scope = dependency_scope_of(all->cache, ring, all->project);
  scope.includes_stopped = true;
  deleted_add_to_scope(&scope);

  struct workload *end = all->list + all->count;
  for (struct workload *workload = all->list; workload < end; workload++) {
    add_need(workload, workload);
    link_revision(all, &scope, workload, workload->wanted);
    if (workload->running && workload->running != workload->wanted)
      link_revision(all, &scope, workload, workload->running);
  }

  /* Warshall's algorithm for the transitive closure. */
  for (const struct workload *via = all->list; via < end; via++)
    for (struct workload *workload = all->list; workload < end; workload++)
      for (size_t i = 0; workload != via && i < via->needs.count && api_smap_has(&workload->needs, via->name); i++)
        add_need(workload, via->needs.list[i].value);
}

/* ---- one workload ---- */

bool workload_is_task(const struct workload *workload) {
  return workload->job && workload->job->task;
}

bool workload_is_database(const struct workload *workload) {
  return workload->service && (engine_of_service(workload->wanted->spec) || postgres_runs_patroni(workload->wanted->spec));
}

bool workload_is_stopped(const struct workload *workload) {
  return workload->job ? workload->job->suspended : workload->service->stopped;
}

bool workload_takes_checkpoints(const struct workload *workload) {
  return workload->service && spec_takes_checkpoints(workload->wanted->spec);
}

bool workload_holds(const struct workload *workload, const Model__Checkpoint *checkpoint) {
  for (size_t i = 0; i < checkpoint->n_volumes; i++)
    if (api_smap_has(&workload->volumes, checkpoint->volumes[i]))
      return true;
  return false;
}

bool workload_is_client(const struct workload *workload, const Model__Checkpoint *checkpoint) {
  for (size_t i = 0; i < workload->needs.count; i++)
    if (workload_holds(workload->needs.list[i].value, checkpoint))
      return true;
  return false;
}

Model__CheckpointMember *workload_record(const struct workloads *all, const struct workload *workload, Model__CheckpointMember ***list,
                                         size_t *count) {
  Model__CheckpointMember *entry = pb_new(&model__checkpoint_member__descriptor);
  entry->name = xstrdup(workload->name);
  PB_SET(entry, revision, workload->running ? workload->running->number : 0);
  PB_SET(entry, target, workload->wanted->number);
  PB_SET(entry, stopped, workload_is_stopped(workload));

  if (workload->job) {
    uint64_t completed = job_completed_revision(workload->job, api_cache_job_state(all->cache, all->project, workload->name));
    PB_SET(entry, job, true);
    PB_SET(entry, created_ms, workload->job->created_ms);
    PB_SET(entry, attempt, workload->job->requested);
    PB_SET(entry, completed, completed && completed >= entry->revision);
  } else {
    PB_SET(entry, created_ms, workload->service->created_ms);
    PB_SET(entry, attempt, workload->service->generation);
    PB_SET(entry, replicas, workload->service->replicas);
  }

  *list = xreallocarray(*list, *count + 1, sizeof(Model__CheckpointMember *));
  return (*list)[(*count)++] = entry;
}

bool workload_is_unchanged(const struct workload *workload, const Model__CheckpointMember *entry) {
  if (!workload || workload->wanted->number != entry->target)
    return false;
  if (workload->job)
    return entry->job && workload->job->created_ms == entry->created_ms;
  return !entry->job && workload->service->created_ms == entry->created_ms && workload->service->generation == entry->attempt;
}

void workload_put_job(const struct workload *workload, const Model__Job *changed, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_service(key, KEY_JOBS, changed->project, changed->name);
  api_put_at(txn, key, workload->mod, &changed->base);
}

void workload_set_stopped(const struct workload *workload, bool stopped, int64_t now_ms, struct storec_txn *txn) {
  if (workload->job)
    client_set_job_stopped(workload->job, workload->mod, stopped, now_ms, txn);
  else
    client_set_service_stopped(workload->service, workload->mod, stopped, now_ms, txn);
}
