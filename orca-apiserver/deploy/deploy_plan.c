#include "orca-apiserver/deploy/deploy_plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/tokens.h"
#include "orca-apiserver/deploy/plan_checks.h"
#include "orca-apiserver/deploy/plan_items.h"
#include "orca-apiserver/deploy/process_change.h"
#include "orca-apiserver/deploy/runtime/compose_deploy.h"
#include "orca-apiserver/deploy/stored_files.h"
#include "orca-apiserver/state/pushed_images.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/wanted_replicas.h"

const char *api_change_text(enum api_change change) {
  switch (change) {
  case API_CHANGE_NONE:
    return "none";
  case API_CHANGE_CREATE:
    return "create";
  case API_CHANGE_UPDATE:
    return "update";
  case API_CHANGE_RETRY:
    return "retry";
  case API_CHANGE_SCALE:
    return "scale";
  case API_CHANGE_START:
    return "start";
  case API_CHANGE_REMOVE:
    return "remove";
  }
  return "none";
}

void api_plan_free(struct api_plan *plan) {
  for (size_t i = 0; i < plan->count; i++) {
    struct api_plan_item *item = &plan->items[i];
    if (item->service)
      model__service__free_unpacked(item->service, NULL);
    if (item->job)
      model__job__free_unpacked(item->job, NULL);
    if (item->revision)
      model__revision__free_unpacked(item->revision, NULL);
    pb_free(item->host_paths);
    free(item->diff);
    free(item->removes);
  }
  free(plan->items);
  *plan = (struct api_plan){0};
}

static struct api_plan_item *add_item(struct api_plan *plan, const char *project, const char *name) {
  struct api_plan_item *item = &ARRAY_PUSH(plan->items, plan->count, plan->size);
  *item = (struct api_plan_item){0};
  snprintf(item->project, sizeof item->project, "%s", project);
  snprintf(item->name, sizeof item->name, "%s", name);
  return item;
}

Model__Revision *api_plan_revision(Model__Service *service, const Model__ServiceSpec *spec, const char *actor, int64_t now_ms) {
  Model__Revision *r = pb_new(&model__revision__descriptor);
  char hash[65];
  spec_hash(spec, hash);
  r->project = xstrdup(service->project);
  r->name = xstrdup(service->name);
  r->spec_hash = xstrdup(hash);
  r->created_by = xstrdup(actor);
  r->spec = (Model__ServiceSpec *)(void *)pb_clone(&spec->base);
  uint64_t number = service->last_revision + 1;
  PB_SET(r, number, number);
  PB_SET(r, created_ms, now_ms);
  PB_SET(service, last_revision, number);
  PB_SET(service, revision, number);
  return r;
}

/* A late report of a deleted service may have left a status under this number: the image of that one. */
void api_plan_put_revision(const struct api_cache *cache, const Model__Revision *revision, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_numbered(key, KEY_REVISION_STATUS, revision->project, revision->name, revision->number);
  if (revision->n_pushed)
    pushed_images_put_status(revision, key, txn);
  else if (!process_put_resolved_image(cache, revision, txn))
    storec_delete(txn, key);
  key_numbered(key, KEY_REVISIONS, revision->project, revision->name, revision->number);
  storec_put_message(txn, key, &revision->base, 0);
}

void api_plan_put_item_revision(const struct api_cache *cache, const struct api_plan_item *item, struct storec_txn *txn) {
  const Model__RevisionStatus *running = api_cache_revision_status(cache, item->project, item->name, item->keeps_images_of);
  if (!running) {
    api_plan_put_revision(cache, item->revision, txn);
    return;
  }

  char key[KEY_MAX];
  key_numbered(key, KEY_REVISIONS, item->project, item->name, item->revision->number);
  storec_put_message(txn, key, &item->revision->base, 0);
  if (item->revision->number == item->keeps_images_of)
    return;

  Model__RevisionStatus status = *running; /* shares its parts */
  status.has_last_lines = status.has_rollout_requests = status.has_rollout_failed = false;
  key_numbered(key, KEY_REVISION_STATUS, item->project, item->name, item->revision->number);
  storec_put_message(txn, key, &status.base, 0);
}

/* Continues the revision numbers of a purged service with this name while the scheduler hasn't deleted its instances: an old instance must not match
 * a new revision. */
uint64_t api_plan_last_revision(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Rollout *rollout = api_cache_rollout(cache, project, name);
  uint64_t last = rollout ? (rollout->revision > rollout->stable_revision ? rollout->revision : rollout->stable_revision) : 0;
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_INSTANCES, project, name, &count);
  for (size_t i = 0; i < count; i++)
    if (API_MSG(&list[i], Model__Instance)->revision > last)
      last = API_MSG(&list[i], Model__Instance)->revision;
  list = api_cache_of_service(cache, API_REVISIONS, project, name, &count);
  for (size_t i = 0; i < count; i++) /* if a job becomes a service */
    if (API_MSG(&list[i], Model__Revision)->number > last)
      last = API_MSG(&list[i], Model__Revision)->number;
  return last;
}

static uint64_t last_used_revision(const struct api_cache *cache, const char *project, const char *name) {
  uint64_t last = 0;
  size_t count;
  const struct api_smap_entry *runs = api_cache_of_service(cache, API_JOB_RUNS, project, name, &count);
  for (size_t i = 0; i < count; i++) {
    uint64_t number = API_MSG(&runs[i], Model__JobRun)->revision;
    last = number > last ? number : last;
  }
  uint64_t other = api_plan_last_revision(cache, project, name);
  return last > other ? last : other;
}

static Model__Job *new_job(const struct api_cache *cache, const char *project, const char *name, int64_t now_ms) {
  Model__Job *job = pb_new(&model__job__descriptor);
  job->project = xstrdup(project);
  job->name = xstrdup(name);
  PB_SET(job, created_ms, now_ms);
  PB_SET(job, last_revision, last_used_revision(cache, project, name));
  return job;
}

Model__Job *api_job_new_revision(const struct api_cache *cache, const Model__Job *old, const Model__ServiceSpec *spec, const char *actor,
                                 int64_t now_ms, Model__Revision **ret_revision) {
  Model__Job *job = old ? (Model__Job *)(void *)pb_clone(&old->base) : new_job(cache, spec->project, spec->name, now_ms);
  /* Revisions follow the same rules as a service's. */
  Model__Service numbers = MODEL__SERVICE__INIT;
  numbers.project = job->project;
  numbers.name = job->name;
  PB_SET(&numbers, last_revision, job->last_revision);
  Model__Revision *revision = api_plan_revision(&numbers, spec, actor, now_ms);
  if (!spec_inherits(spec)) /* else the caller knows the parent */
    process_record_image(cache, revision, NULL);
  PB_SET(job, revision, numbers.revision);
  PB_SET(job, last_revision, numbers.last_revision);
  PB_SET(job, updated_ms, now_ms);
  if (!*PB_STR(spec->job->schedule) && !spec_awaits_build(spec))
    PB_SET(job, requested, job->requested + 1);
  *ret_revision = revision;
  return job;
}

/* ---- deployed services and jobs that the set does not have ---- */

struct unsent {
  const char *project, *name;
  const Model__Service *service; /* NULL: a job */
  Model__ServiceSpec *spec;      /* NULL: its revision is missing */
  uint64_t mod;
  bool pruned;
  Model__ServiceSpec *const *successor; /* in the set: the job with this service's name, or the reverse; NULL: none */
};

struct unsent_list {
  struct unsent *list;
  size_t count, size;
};

static const char *sent_key(char key[KEY_MAX], bool is_job, const char *project, const char *name) {
  key_service(key, is_job ? KEY_JOBS : KEY_SERVICES, project, name);
  return key;
}

/* sent: the set's specs by their keys in the store, and its projects by their names. */
static void add_unsent(struct unsent_list *to, const struct api_cache *cache, bool jobs, const struct api_smap *sent, bool all_projects,
                       const struct api_plan_options *o) {
  size_t count;
  char key[KEY_MAX];
  const struct api_smap_entry *all = api_cache_all(cache, jobs ? API_JOBS : API_SERVICES, &count);
  for (size_t i = 0; i < count; i++) {
    if (api_smap_has(sent, all[i].key))
      continue;
    const Model__Service *service = jobs ? NULL : API_MSG(&all[i], Model__Service);
    const Model__Job *job = jobs ? API_MSG(&all[i], Model__Job) : NULL;
    struct unsent u = {.project = jobs ? job->project : service->project, .name = jobs ? job->name : service->name, .service = service};
    if (project_is_sandbox(u.project))
      continue;
    const Model__Revision *r = api_cache_revision(cache, u.project, u.name, jobs ? job->revision : service->revision);
    if (r && r->one_off && !api_smap_has(sent, sent_key(key, false, u.project, u.name))) /* a copy must not block changes of its source */
      continue;
    u.spec = r ? r->spec : NULL;
    u.mod = ((const struct api_object *)all[i].value)->mod;
    u.successor = api_smap_get(sent, sent_key(key, !jobs, u.project, u.name));
    if (o->prune && !(jobs && job->task)) /* tasks are never in the infra directory */
      u.pruned = o->may_prune ? o->may_prune(o->arg, u.project, u.name)
                              : (all_projects || api_smap_has(sent, u.project)) && api_auth_sees(cache, o->who, u.project);
    if (u.pruned && o->is_protected)
      u.pruned = !o->is_protected(o->arg, u.project, u.name);
    ARRAY_PUSH(to->list, to->count, to->size) = u;
  }
}

/* The caller frees the result's list. */
static struct unsent_list find_unsent(const struct api_cache *cache, const struct spec_set *set, const struct api_plan_options *o) {
  struct unsent_list unsent = {0};
  struct api_smap sent = {0};
  char key[KEY_MAX];
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    *api_smap_slot(&sent, sent_key(key, spec->job != NULL, spec->project, spec->name)) = &set->services[i];
    api_smap_slot(&sent, spec->project);
  }
  add_unsent(&unsent, cache, false, &sent, set->cluster != NULL, o);
  add_unsent(&unsent, cache, true, &sent, set->cluster != NULL, o);
  for (size_t i = 0; i < unsent.count; i++)
    unsent.list[i].pruned &= !compose_deploy_is_inactive(set, unsent.list[i].project, unsent.list[i].name);
  api_smap_clear(&sent, NULL);
  return unsent;
}

static void check(struct scope *scope, const struct unsent_list *unsent, const struct api_plan_options *o, struct spec_faults *faults) {
  AUTO_FREE Model__ServiceSpec **list = xcalloc(unsent->count, sizeof(Model__ServiceSpec *));
  size_t others = 0;
  for (size_t i = 0; i < unsent->count; i++)
    if (unsent->list[i].spec && !unsent->list[i].pruned && !(unsent->list[i].service && unsent->list[i].service->leaving))
      list[others++] = unsent->list[i].spec;

  plan_check_set(scope, list, others, o, faults);
  for (size_t i = 0; i < unsent->count; i++)
    if (unsent->list[i].pruned && unsent->list[i].service)
      plan_check_pruned_parent(unsent->list[i].service, list, others, faults);
}

/* Plans the restart of a service whose network becomes shared, or stops being shared. */
static void plan_network(const struct api_cache *cache, const struct spec_set *set, const struct unsent *u, int64_t now_ms, struct api_plan *plan) {
  if (u->pruned || !u->service || u->service->stopped || !u->spec || !plan_changes_network(cache, u->spec, set->cluster))
    return;
  struct api_plan_item *item = add_item(plan, u->project, u->name);
  item->service = (Model__Service *)(void *)pb_clone(&u->service->base);
  item->service_mod = u->mod;
  item->change = API_CHANGE_RETRY;
  item->stop_first = spec_binds_node_resource(u->spec);
  PB_SET(item->service, generation, u->service->generation + 1);
  PB_SET(item->service, updated_ms, now_ms);
}

static void plan_removal(const struct spec_set *set, const struct unsent *u, struct api_plan *plan) {
  struct api_plan_item *item = add_item(plan, u->project, u->name);
  item->change = API_CHANGE_REMOVE;
  item->is_job = !u->service;
  item->service_mod = u->mod;
  if (u->successor) /* the plan starts with one item for each spec of the set */
    plan->items[u->successor - set->services].takes_over = true;
}

static void add_awaited(struct api_smap *awaited, const Model__ServiceSpec *spec) {
  char id[SERVICE_ID_MAX];
  for (size_t i = 0; spec && i < spec->n_depends_on; i++)
    api_smap_slot(awaited, strchr(spec->depends_on[i], '/') ? spec->depends_on[i] : service_id(id, spec->project, spec->depends_on[i]));
}

struct planner {
  const struct api_cache *cache;
  const struct spec_set *set;
  const struct api_plan_options *options;
  struct api_plan *plan;
  struct api_smap awaited; /* PROJECT/NAME of all that a `depends_on` names */
  struct api_smap sent;    /* PROJECT/NAME → its place in set->services */
};

static const struct api_plan_item *sent_parent(const struct planner *p, const Model__ServiceSpec *child) {
  char id[SERVICE_ID_MAX];
  Model__ServiceSpec *const *parent = spec_inherits(child) ? api_smap_get(&p->sent, service_id(id, child->project, child->inherit)) : NULL;
  return parent ? &p->plan->items[parent - p->set->services] : NULL;
}

/* A parent that is sent again is retried. One that is not sent passes on what it runs. */
static const Model__Revision *parent_revision(const struct planner *p, const Model__ServiceSpec *child) {
  const Model__Service *stored = process_parent(p->cache, child, NULL);
  const struct api_plan_item *item = sent_parent(p, child);
  if (!item)
    return process_parent_revision(p->cache, stored);
  return item->revision ? item->revision : api_cache_revision(p->cache, stored->project, stored->name, stored->revision);
}

static void plan_spec(const struct planner *p, const Model__ServiceSpec *spec, struct api_plan_item *item) {
  const Model__Revision *parent = parent_revision(p, spec);
  if (spec->job)
    plan_job_item(p->cache, p->set, spec, parent, &p->awaited, p->options, item);
  else
    plan_service_item(p->cache, spec, parent, p->set, p->options, item);
}

/* Plans a process that the request omits but whose parent it includes. Returns whether the plan changes that process. */
static bool plan_unsent_child(const struct planner *p, const struct unsent *u) {
  if (u->pruned || (u->service && u->service->leaving) || !sent_parent(p, u->spec))
    return false;

  const Model__ServiceSpec declared = spec_declared(u->spec), spec = spec_with_declared_replicas(&declared, u->service);
  struct api_plan_item *item = add_item(p->plan, u->project, u->name);
  item->follows_parent = true;
  plan_spec(p, &spec, item);
  if (item->change != API_CHANGE_NONE)
    return true;

  free(item->removes);
  p->plan->count--;
  return false;
}

/* The plan starts with one item for each spec of the set. Parents are planned before their children. */
static void plan_changes(const struct api_cache *cache, const struct spec_set *set, const struct unsent_list *unsent,
                         const struct api_plan_options *o, struct api_plan *plan) {
  struct planner p = {.cache = cache, .set = set, .options = o, .plan = plan};
  char id[SERVICE_ID_MAX];
  for (size_t i = 0; i < set->service_count; i++) {
    add_item(plan, set->services[i]->project, set->services[i]->name);
    add_awaited(&p.awaited, set->services[i]);
    *api_smap_slot(&p.sent, service_id(id, set->services[i]->project, set->services[i]->name)) = &set->services[i];
  }
  for (size_t i = 0; i < unsent->count; i++)
    add_awaited(&p.awaited, unsent->list[i].pruned ? NULL : unsent->list[i].spec);

  for (size_t i = 0; i < set->service_count; i++)
    if (!spec_inherits(set->services[i]))
      plan_spec(&p, set->services[i], &plan->items[i]);
  for (size_t i = 0; i < set->service_count; i++)
    if (spec_inherits(set->services[i]))
      plan_spec(&p, set->services[i], &plan->items[i]);

  for (size_t i = 0; i < unsent->count; i++)
    if (!plan_unsent_child(&p, &unsent->list[i]))
      plan_network(cache, set, &unsent->list[i], o->now_ms, plan);

  api_smap_clear(&p.awaited, NULL);
  api_smap_clear(&p.sent, NULL);
}

int api_plan_make(const struct api_cache *cache, const struct spec_set *set, const struct api_plan_options *o, struct api_plan *plan,
                  struct spec_faults *faults, struct err *err) {
  *plan = (struct api_plan){0};
  struct scope scope = {.cache = cache, .who = o->who, .set = set, .node = o->node, .by_commit = o->by_commit, .dry_run = o->dry_run};
  plan_check_scope(&scope, o, faults);
  if (faults->count) /* the other checks would tell of what the caller may not see */
    return err_set(err, ERR_UNPROCESSABLE, "%zu errors", faults->count);
  struct unsent_list unsent = find_unsent(cache, set, o);
  check(&scope, &unsent, o, faults);
  api_files_check(cache, set, faults);
  if (faults->count) {
    free(unsent.list);
    return err_set(err, ERR_UNPROCESSABLE, "%zu errors", faults->count);
  }
  plan_changes(cache, set, &unsent, o, plan);
  for (size_t i = 0; i < unsent.count; i++)
    if (unsent.list[i].pruned)
      plan_removal(set, &unsent.list[i], plan);
  free(unsent.list);
  if (set->cluster) {
    const Model__ClusterSpec *old = api_cache_cluster(cache, &plan->cluster_mod);
    Model__ClusterSpec wanted = api_cluster_without_tokens(set->cluster), is = old ? api_cluster_without_tokens(old) : wanted;
    plan->cluster_changes = !old || !pb_equal(&wanted.base, &is.base) || !api_tokens_are_declared(cache, set->cluster);
  }
  return 0;
}
