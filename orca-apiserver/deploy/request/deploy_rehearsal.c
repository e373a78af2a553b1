#include "orca-apiserver/deploy/request/deploy_rehearsal.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/operation_access.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "orca-apiserver/rehearsals/lost_connections.h"
#include "orca-apiserver/rehearsals/rehearsal.h"
#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define VALID_MS (INT64_C(3600) * 1000)

/* ---- what a plan changes ---- */

struct project_change {
  struct rehearsed_change change;
  json_t *secrets;
};

static void project_change_fini(struct project_change *c) {
  rehearsed_change_fini(&c->change);
  json_decref(c->secrets);
}

static bool is_push(const struct deploy_request *d) {
  return d->request->by_git || *d->request->by_repository;
}

/* Returns the revision that the plan item deploys, or NULL if the item is unchanged or removed. */
static const Model__Revision *target_of(const struct api_cache *cache, const struct api_plan_item *item) {
  if (item->revision || (!item->service && !item->job))
    return item->revision;
  return api_cache_revision(cache, item->project, item->name, item->service ? item->service->revision : item->job->revision);
}

/* The cluster builds such an image only after the deploy. */
static bool is_built_later(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__Job *job = api_cache_job(cache, spec->project, spec->name, NULL);
  const Model__ServiceSpec *deployed = job ? api_spec(cache, job->project, job->name, job->revision)
                                           : api_service_spec(cache, api_cache_service(cache, spec->project, spec->name, NULL));
  if (!spec->build || !*PB_STR(spec->build->repo) || (spec->job && *PB_STR(spec->job->schedule)))
    return false;
  if (!deployed || !deployed->build)
    return spec_awaits_build(spec);
  return strcmp(PB_STR(spec->image), PB_STR(deployed->image)) == 0 && !pb_equal(&spec->build->base, &deployed->build->base);
}

static bool starts_containers(const struct deploy_request *d, const struct api_plan_item *item) {
  const struct api_cache *cache = &d->request->api->cache;
  const Model__Revision *target = target_of(cache, item);
  if (!target || !target->spec || (is_push(d) && spec_awaits_build(target->spec)))
    return false;
  if (!is_push(d) && is_built_later(cache, target->spec))
    return true;
  if (item->is_job)
    return item->runs;
  if (item->service->stopped && !item->service->paused && !target->spec->release) /* `orcactl start` would migrate without a rehearsal */
    return false;

  const Model__Rollout *rollout = api_cache_rollout(cache, item->project, item->name);
  bool has_rolled_out = rollout && rollout->stable_revision == target->number;
  return item->change == API_CHANGE_CREATE || item->replaces || (item->change == API_CHANGE_START && !has_rolled_out);
}

static struct project_change change_of(const struct deploy_request *d, const struct api_plan *plan, const char *project) {
  const struct api *api = d->request->api;
  struct project_change c = {.change.scope = dependency_scope_of(&api->cache, &api->keyring, project), .secrets = allocated(json_object())};
  json_object_update(c.secrets, json_object_get(d->decrypted, project));
  json_object_update(c.secrets, json_object_get(d->new_secrets, project));
  c.change.scope.secrets = c.secrets;

  /* Removals come first, because a job can take the name of a removed service. */
  for (const struct api_plan_item *item = plan->items; item < plan->items + plan->count; item++)
    if (item->change == API_CHANGE_REMOVE && strcmp(item->project, project) == 0)
      dependency_scope_set(&c.change.scope, item->name, NULL);

  for (const struct api_plan_item *item = plan->items; item < plan->items + plan->count; item++) {
    if (item->change == API_CHANGE_REMOVE || strcmp(item->project, project) != 0)
      continue;

    bool keeps_containers = item->keeps_images_of && !starts_containers(d, item);
    if (item->change != API_CHANGE_NONE && !keeps_containers)
      dependency_scope_set(&c.change.scope, item->name, target_of(&api->cache, item));

    const Model__Revision *revision = dependency_scope_get(&c.change.scope, item->name);
    if (starts_containers(d, item) || (revision && !item->is_job && deploy_secrets_concern(d->decrypted, revision->spec)))
      rehearsed_change_add(&c.change, item->name);
  }

  lost_connections_add(&c.change);
  return c;
}

static bool needs_rehearsal(const struct deploy_request *d, const struct rehearsed_change *change) {
  return change->count && (!is_push(d) || rehearsed_change_is_required(change));
}

static void clear_names(struct api_smap *names) {
  api_smap_clear(names, NULL);
}

static struct api_smap projects_of(const struct api_plan *plan) {
  struct api_smap projects = {0};
  for (size_t i = 0; i < plan->count; i++)
    api_smap_slot(&projects, plan->items[i].project);
  return projects;
}

/* ---- POST /rehearsals ---- */

static int add_project(const struct deploy_request *d, Model__Operation *operation, const struct rehearsed_change *change, struct storec_txn *txn,
                       struct err *err) {
  operation_add_project(operation, change->scope.project);
  if (*change->obstacle)
    return err_set(err, ERR_UNPROCESSABLE, "%s, or run `orcactl deploy` without --rehearse", change->obstacle);

  for (size_t i = 0; !is_push(d) && i < change->count; i++)
    if (is_built_later(change->scope.cache, dependency_scope_get(&change->scope, change->names[i])->spec))
      return err_set(err, ERR_UNPROCESSABLE,
                     "the image of %s is built only after the deploy: add `--build DIR`, or set `rehearse = true` to rehearse its builds",
                     change->names[i]);
  return rehearsal_add_change(&d->request->api->writer, operation, change, txn, err);
}

static void note_idle_changes(const struct api_cache *cache, const struct api_plan *plan, Model__Operation *operation) {
  for (const struct api_plan_item *item = plan->items; item < plan->items + plan->count; item++) {
    bool is_rehearsed = rehearsal_find_service(operation->rehearsal, item->project, item->name) != NULL;
    if (item->revision && !item->keeps_images_of && !is_rehearsed && names_contain(operation->projects, operation->n_projects, item->project))
      rehearsal_add_note(operation, "%s/%s is not rehearsed, because the deploy does not start it", item->project, item->name);

    const Model__ServiceSpec *deployed = api_deployed_spec(cache, item->project, item->name);
    const Model__Revision *target = target_of(cache, item);
    if (deployed && target && target->spec && names_contain(operation->projects, operation->n_projects, item->project)) {
      rehearsal_note_omitted_settings(operation, deployed, target->spec);
      rehearsal_note_moved_volumes(operation, deployed, target->spec);
    }
  }
}

static int check_cluster(const struct api_cache *cache, const Model__Operation *operation, struct err *err) {
  const char *outdated = feature_level_blocker(cache, FEATURE_LEVEL_CHECKPOINTS);
  if (outdated)
    return err_set(err, ERR_CONFLICT, "could not rehearse: node %s runs an earlier release: finish `orcactl update`", outdated);
  if (cluster_is_held(cache))
    return err_set(err, ERR_CONFLICT, "could not rehearse: the cluster is on hold after a restore: see `orcactl status`");
  return operation_check_capacity(cache, operation, err);
}

int deploy_rehearsal_put(struct deploy_request *d, const struct api_plan *plan, struct storec_txn *txn, struct err *err) {
  struct api_request *r = d->request;
  AUTO_PB Model__Operation *operation = rehearsal_new(&r->api->cache, r->who.name, is_push(d), api_now_ms(r->api));
  AUTO(clear_names) struct api_smap projects = projects_of(plan);
  api_set_text(&d->operation, NULL);

  for (size_t i = 0; i < projects.count && !operation->rehearsal->has_result; i++) {
    AUTO(project_change_fini) struct project_change c = change_of(d, plan, projects.list[i].key);
    struct err why;
    if (needs_rehearsal(d, &c.change) && add_project(d, operation, &c.change, txn, &why) < 0) {
      rehearsal_reject(operation, REHEARSAL(INCONCLUSIVE), why.msg);
      operation_set_phase(operation, OPERATION_PHASE_CLEANUP, operation->created_ms);
    }
  }
  if (!operation->n_projects)
    return 1;
  if (check_cluster(&r->api->cache, operation, err) < 0)
    return -1;

  if (!operation->rehearsal->has_result)
    note_idle_changes(&r->api->cache, plan, operation);
  operation->subject = operation->n_projects == 1 ? xstrdup(operation->projects[0]) : xasprintf("%zu projects", operation->n_projects);
  operation_set_caller(operation, &r->who);
  api_set_text(&d->operation, operation->id);

  api_serialize_spec_change(r->api, txn);
  api_put(txn, API_OPERATIONS, operation->id, 0, &operation->base);
  api_service_event(r->api, txn, r, "operation.started", operation_project(operation), "", "operation %s started", operation->id);
  return 0;
}

/* ---- POST /deploy?rehearsal=ID ---- */

static const Model__Operation *requested_rehearsal(const struct api_request *r) {
  const char *id = api_request_query(r, "rehearsal");
  const Model__Operation *operation = id && spec_name_valid(id) ? api_record(&r->api->cache, API_OPERATIONS, id, NULL) : NULL;
  return operation && operation->rehearsal && operation_is_visible(&r->api->cache, operation, &r->who) ? operation : NULL;
}

static int check_covered(const Model__Operation *operation, const struct rehearsed_change *change, struct err *err) {
  if (*change->obstacle)
    return err_set(err, ERR_CONFLICT, "project %s: %s, or run `orcactl deploy` without --rehearse", change->scope.project, change->obstacle);

  for (size_t i = 0; i < change->count; i++) {
    const Model__RehearsedService *service = operation ? rehearsal_find_service(operation->rehearsal, change->scope.project, change->names[i]) : NULL;
    if (!service || !service->changed)
      return err_set(err, ERR_CONFLICT, "the change to %s/%s was not rehearsed: rehearse the deploy again", change->scope.project, change->names[i]);
  }
  return 0;
}

static bool could_undo_rollback(const struct deploy_request *d, const char *project, int64_t since_ms) {
  const struct api_cache *cache = &d->request->api->cache;

  for (size_t i = 0; i < d->set.service_count; i++)
    if (strcmp(d->set.services[i]->project, project) == 0 && manual_rollback_since(cache, project, d->set.services[i]->name, since_ms))
      return true;
  return manual_rollback_since(cache, project, "", since_ms);
}

static int check_current(const struct deploy_request *d, const struct api_plan *plan, const Model__Operation *operation, struct err *err) {
  if (api_now_ms(d->request->api) - operation->ended_ms > VALID_MS)
    return err_set(err, ERR_CONFLICT, "%s finished more than an hour ago: rehearse the deploy again", operation->id);

  char fingerprint[REHEARSAL_FINGERPRINT_MAX] = "";
  for (size_t i = 0; i < operation->n_projects; i++) {
    if (could_undo_rollback(d, operation->projects[i], operation->created_ms))
      return err_set(err, ERR_CONFLICT, "this deploy could undo a rollback in project %s that followed the start of %s: rehearse the deploy again",
                     operation->projects[i], operation->id);

    AUTO(project_change_fini) struct project_change c = change_of(d, plan, operation->projects[i]);
    rehearsal_fingerprint(operation->rehearsal, &c.change.scope, fingerprint);
  }
  if (strcmp(fingerprint, PB_STR(operation->rehearsal->fingerprint)) != 0)
    return err_set(err, ERR_CONFLICT, "the request, a secret or a service in production has changed since %s began: rehearse the deploy again",
                   operation->id);
  return 0;
}

int deploy_rehearsal_check(const struct deploy_request *d, const struct api_plan *plan, struct err *err) {
  const char *id = api_request_query(d->request, "rehearsal");
  const Model__Operation *operation = requested_rehearsal(d->request);
  if (!id)
    return 0;
  if (!operation && strcmp(id, REHEARSAL_NONE) != 0)
    return err_set(err, ERR_NOT_FOUND, "rehearsal: there is no such rehearsal: start one with POST /api/v1/rehearsals");
  if (operation && operation->state != OPERATION(SUCCEEDED))
    return err_set(err, ERR_UNPROCESSABLE, "%s has not passed: see `orcactl operations follow %s`", operation->id, operation->id);

  AUTO(clear_names) struct api_smap projects = projects_of(plan);
  bool starts_any = false;
  for (size_t i = 0; i < projects.count; i++) {
    AUTO(project_change_fini) struct project_change c = change_of(d, plan, projects.list[i].key);
    if (!needs_rehearsal(d, &c.change))
      continue;
    if (check_covered(operation, &c.change, err) < 0)
      return -1;
    starts_any = true;
  }

  /* A client that has lost its connection repeats a deploy that is already stored. */
  return operation && starts_any ? check_current(d, plan, operation, err) : 0;
}

void deploy_rehearsal_pin(const struct deploy_request *d, const struct api_plan_item *item, struct storec_txn *txn) {
  const Model__Operation *operation = requested_rehearsal(d->request);
  const Model__RehearsedService *service = operation ? rehearsal_find_service(operation->rehearsal, item->project, item->name) : NULL;

  if (service && starts_containers(d, item))
    rehearsal_pin_images(service, target_of(&d->request->api->cache, item)->number, txn);
}
