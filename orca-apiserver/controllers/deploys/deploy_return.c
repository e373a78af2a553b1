#include "orca-apiserver/controllers/deploys/deploy_return.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/access/domains.h"
#include "orca-apiserver/checkpoints/access_rules.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/deploy/removal.h"
#include "orca-apiserver/deploy/rollout_verdicts.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/team/team_policy.h"
#include "orca-apiserver/views/deploy_result.h"

#define HOW_TO_RESTORE "to restore it, deploy the previous files with `orcactl deploy --prune`"

struct way_back {
  struct record_writer *writer;
  const struct api_cache *cache;
  Model__Deploy *deploy;
  struct storec_txn *txn;
};

static const Model__Service *service_of(const struct way_back *w, const Model__DeployedService *entry, uint64_t *mod) {
  const Model__Service *service = api_cache_service(w->cache, PB_STR(entry->project), PB_STR(entry->name), mod);
  return service && !entry->job && service->created_ms == entry->created_ms ? service : NULL;
}

/* NULL: the service is new, or an earlier deploy had removed it. */
static const Model__Revision *former_revision(const struct way_back *w, const Model__DeployedService *entry) {
  if (!entry->before || entry->before->leaving)
    return NULL;

  const Model__Removed *removed = removal_find(w->cache, entry);
  if (removed)
    return removed->revision;
  if (entry->rules_before && entry->rules_before->number == entry->before->revision)
    return entry->rules_before;
  return api_cache_revision(w->cache, entry->project, entry->name, entry->before->revision);
}

static const Model__ServiceSpec *former_spec(const struct way_back *w, const Model__DeployedService *entry) {
  const Model__Revision *revision = former_revision(w, entry);
  return revision ? revision->spec : NULL;
}

/* ---- which services return ---- */

static bool may_recreate(const struct way_back *w, Model__DeployedService *entry, const Model__ServiceSpec *spec) {
  struct err err;
  if (api_cache_job(w->cache, entry->project, entry->name, NULL))
    deploy_add_note(entry, "it was deleted, and a job now has its name: " HOW_TO_RESTORE);
  else if (spec_check_all(spec, api_cache_cluster(w->cache, NULL), &err) < 0)
    deploy_add_note(entry, "it was deleted, and cannot be restored: %s", err.msg);
  else
    return true;
  return false;
}

static bool may_return(const struct way_back *w, Model__DeployedService *entry) {
  const Model__Service *service = service_of(w, entry, NULL);
  struct err err;
  if (deploy_leaves_unchanged(entry))
    return false;
  if (!service && deploy_removes(entry) && entry->before && entry->before->leaving) /* an earlier deploy has removed it */
    return false;

  const Model__Removed *removed = removal_find(w->cache, entry);
  if (removed)
    return entry->before && may_recreate(w, entry, removed->revision->spec);

  if (entry->job && deploy_removes(entry))
    deploy_add_note(entry, "jobs are not rolled back: this job was deleted, which stops any run in progress; " HOW_TO_RESTORE);
  else if (entry->job && spec_inherits(api_deployed_spec(w->cache, entry->project, entry->name)))
    deploy_add_note(entry, "jobs are not rolled back, but this job follows the image and environment of its parent");
  else if (entry->job)
    deploy_add_note(entry, "jobs are not rolled back");
  else if (!service || service->revision != entry->revision || service->generation != entry->generation || !service->leaving == deploy_removes(entry))
    deploy_add_note(entry, "not rolled back: it was changed after this deploy");
  else if (deploy_find_revert_in_place(w->cache, w->deploy, entry)) /* `before` holds the settings that the other deploy has reverted */
    deploy_add_note(entry, "it keeps the settings that an earlier atomic deploy has restored");
  else if (entry->before && !deploy_removes(entry) && api_revision_allowed(w->cache, service, entry->before->revision, &err) < 0)
    deploy_add_note(entry, "not rolled back: %s", err.msg);
  else
    return true;
  return false;
}

static bool is_of_deploy(void *arg, const char *project) {
  const Model__Deploy *deploy = arg;
  for (size_t i = 0; i < deploy->n_services; i++)
    if (strcmp(PB_STR(deploy->services[i]->project), project) == 0)
      return true;
  return false;
}

/* What is wanted of any service after the return; NULL: that it goes. */
static const Model__ServiceSpec *spec_afterwards(const struct way_back *w, const Model__Service *service) {
  const Model__DeployedService *entry = deploy_find_service(w->deploy, service->project, service->name);
  return entry && entry->returned ? former_spec(w, entry) : service->leaving ? NULL : api_service_spec(w->cache, service);
}

/* Iterates over the specs that are wanted after the revert. */
struct wanted_specs {
  struct api_records services;
  size_t entry;
};

static const Model__ServiceSpec *next_wanted(const struct way_back *w, struct wanted_specs *all) {
  while (all->entry < w->deploy->n_services) {
    const Model__DeployedService *entry = w->deploy->services[all->entry++];
    if (entry->returned && removal_find(w->cache, entry))
      return former_spec(w, entry);
  }

  for (const Model__Service *service; (service = api_next(&all->services));) {
    const Model__ServiceSpec *spec = spec_afterwards(w, service);
    if (spec)
      return spec;
  }
  return NULL;
}

/* A domain of the spec that another service would have too; NULL: none. */
static const char *taken_domain(const struct way_back *w, const Model__ServiceSpec *spec) {
  const char *domain = api_domain_of_others(w->cache, spec, is_of_deploy, w->deploy), *shared, *path;
  struct wanted_specs all = {.services = api_records(w->cache, API_SERVICES)};
  for (const Model__ServiceSpec *theirs; !domain && spec->n_domains && (theirs = next_wanted(w, &all));)
    if (theirs != spec && spec_shares_route(spec, theirs, &shared, &path))
      domain = shared;
  return domain;
}

static bool is_wanted_afterwards(const struct way_back *w, const char *route) {
  struct wanted_specs all = {.services = api_records(w->cache, API_SERVICES)};
  for (const Model__ServiceSpec *spec; (spec = next_wanted(w, &all));)
    if (spec_has_route(spec, route))
      return true;
  return false;
}

/* A route that has existed before the deploy, and that would go with the return of this service; NULL: none. */
static const char *orphaned_route(const struct way_back *w, const Model__DeployedService *entry) {
  for (size_t i = 0; i < entry->n_taken; i++)
    if (!is_wanted_afterwards(w, entry->taken[i]))
      return entry->taken[i];
  return NULL;
}

static bool is_newer_revision(const struct way_back *w, const Model__Service *service, uint64_t number) {
  char key[KEY_MAX];
  uint64_t mod;
  key_numbered(key, KEY_REVISIONS, service->project, service->name, number);
  return api_record_at(w->cache, API_REVISIONS, key, &mod) && mod > w->deploy->planned_at;
}

/* An instance can still run a revision that the service no longer wants, for example during a manual rollback. */
static bool has_conflicting_instance(const struct way_back *w, const Model__Service *service, const Model__ServiceSpec *deleted) {
  struct api_records all = api_records_of(w->cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__ServiceSpec *spec = api_spec(w->cache, service->project, service->name, instance->revision);
    if (spec && removal_excludes(deleted, spec) && is_newer_revision(w, service, instance->revision))
      return true;
  }
  return false;
}

/* Whether the service has taken a volume or port from a deleted one, and could still use it when that one starts again. */
static bool is_in_the_way(const struct way_back *w, const Model__Service *service, const Model__ServiceSpec *deleted) {
  const Model__ServiceSpec *spec = api_service_spec(w->cache, service);
  if (!spec || !removal_excludes(deleted, spec))
    return has_conflicting_instance(w, service, deleted);
  if (!is_newer_revision(w, service, service->revision))
    return false;

  const Model__DeployedService *entry = deploy_find_service(w->deploy, service->project, service->name);
  if (!entry || !entry->returned)
    return true;
  if (!entry->before) /* it is deleted, and the agent waits for its containers to stop */
    return false;

  const Model__ServiceSpec *former = former_spec(w, entry);
  bool shared_before = former && removal_excludes(deleted, former);
  return !shared_before && !deploy_kept_instances(w->cache, w->deploy, entry);
}

static const Model__Service *service_in_the_way(const struct way_back *w, const Model__ServiceSpec *deleted) {
  struct api_records all = api_records(w->cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));)
    if (is_in_the_way(w, service, deleted))
      return service;
  return NULL;
}

/* Returns whether another service prevents the entry's return, and notes why. */
static bool has_conflict(const struct way_back *w, Model__DeployedService *entry) {
  const Model__ServiceSpec *spec = former_spec(w, entry);
  const char *domain = spec ? taken_domain(w, spec) : NULL;
  const char *route = orphaned_route(w, entry);
  bool is_deleted = removal_find(w->cache, entry) != NULL;

  if (is_deleted && (domain || service_in_the_way(w, spec)))
    deploy_add_note(entry, "it was deleted, and another service has taken over its %s: " HOW_TO_RESTORE, domain ? "domain" : "volume or port");
  else if (domain)
    deploy_add_note(entry, "not rolled back: %s now belongs to another service", domain);
  else if (route)
    deploy_add_note(entry, "not rolled back: no service would serve %s", route);
  else
    return false;
  return true;
}

static void choose_services(const struct way_back *w) {
  for (size_t i = 0; i < w->deploy->n_services; i++)
    PB_SET(w->deploy->services[i], returned, may_return(w, w->deploy->services[i]));
  for (bool again = true; again;) { /* one that stays may keep the domain of another */
    again = false;
    for (size_t i = 0; i < w->deploy->n_services; i++) {
      Model__DeployedService *entry = w->deploy->services[i];
      if (!entry->returned || !has_conflict(w, entry))
        continue;
      PB_SET(entry, returned, false);
      again = true;
    }
  }
}

/* ---- one service ---- */

static void note_what_stays(const struct way_back *w, Model__DeployedService *entry, const Model__Service *service) {
  const Model__ServiceSpec *spec = api_service_spec(w->cache, service);
  const Model__JobRun *release = api_release_run(w->cache, service);
  struct volume_use use;
  const char *login = team_rollback_note(w->cache, service, former_revision(w, entry));
  if (login)
    deploy_add_note(entry, "%s", login);

  AUTO_FREE char *warning = access_rules_warning(w->cache, service, former_spec(w, entry));
  if (warning)
    deploy_add_note(entry, "%s", warning);
  if (!entry->rolls)
    return;

  if (release && release->revision == entry->revision)
    deploy_add_note(entry, "changes made by the release command of revision %" PRIu64 " are not reverted", entry->revision);
  else if (deploy_kept_instances(w->cache, w->deploy, entry))
    return;

  for (size_t at = 0; spec && spec_next_volume(spec, &at, &use);)
    deploy_add_note(entry, "volume %s keeps any data that containers of revision %" PRIu64 " wrote", use.name, entry->revision);
}

static void put_rules_before(const struct way_back *w, const Model__DeployedService *entry) {
  char key[KEY_MAX];
  key_numbered(key, KEY_REVISIONS, entry->project, entry->name, entry->rules_before->number);

  AUTO_PB Model__Revision *before = (void *)pb_clone(&entry->rules_before->base);
  team_inherit_login(before, api_spec(w->cache, entry->project, entry->name, before->number));
  storec_put_message(w->txn, key, &before->base, 0);
}

/* Returns whether this deploy's proxy and build settings still need a revert: an earlier atomic deploy reverted the service, but left them. */
static bool has_rules_left(const struct way_back *w, const Model__DeployedService *entry, const Model__Service *service) {
  if (!entry->rules_before || !service || service->revision != entry->revision)
    return false;

  const Model__Deploy *reverter = deploy_find_revert_in_place(w->cache, w->deploy, entry);
  char key[KEY_MAX];
  uint64_t mod;
  key_numbered(key, KEY_REVISIONS, entry->project, entry->name, entry->revision);
  return reverter && api_record_at(w->cache, API_REVISIONS, key, &mod) && mod <= reverter->returned_at;
}

static void restore(const struct way_back *w, const Model__DeployedService *entry, const Model__Service *service, uint64_t mod) {
  const Model__Service *before = entry->before;
  Model__Service s = *service; /* shares its parts */
  PB_SET(&s, revision, before->revision);
  PB_SET(&s, generation, before->generation);
  PB_SET(&s, updated_ms, writer_now_ms(w->writer));
  PB_SET(&s, stopped, before->stopped || (service->stopped && !entry->stopped));
  s.has_leaving = s.leaving = before->leaving;
  if (entry->rolls) {
    PB_SET(&s, promoted_revision, before->revision);
    rollout_verdicts_clear(&s);
  }
  if (s.spec_replicas != before->spec_replicas || s.replicas_mode != before->replicas_mode ||
      !pb_equal((const void *)s.scale, (const void *)before->scale)) {
    PB_SET(&s, replicas, before->replicas);
    PB_SET(&s, spec_replicas, before->spec_replicas);
    s.has_replicas_mode = before->has_replicas_mode;
    s.replicas_mode = before->replicas_mode;
    s.scale = before->scale;
  }
  api_put_service(w->txn, mod, &s);
  if (entry->rules_before)
    put_rules_before(w, entry);
  writer_service_event(w->writer, w->txn, PB_STR(w->deploy->by), "service.rollback", entry->project, entry->name,
                       "to revision %" PRIu64 ", because atomic deploy %s failed", before->revision, w->deploy->id);
}

static void recreate(const struct way_back *w, Model__DeployedService *entry, const Model__Removed *removed) {
  uint64_t revision = removal_restore(w->writer, removed, PB_STR(w->deploy->by), w->txn);
  PB_SET(entry->before, revision, revision); /* the deploy waits for this rollout */
  writer_service_event(w->writer, w->txn, PB_STR(w->deploy->by), "service.rollback", entry->project, entry->name,
                       "restored as revision %" PRIu64 ", because atomic deploy %s failed", revision, w->deploy->id);
}

static bool is_successor(const Model__ServiceSpec *deleted, const Model__ServiceSpec *spec) {
  const char *domain, *path;
  return spec && (removal_excludes(deleted, spec) || spec_shares_route(deleted, spec, &domain, &path));
}

/* A service that had to stop before its successor started must not run beside it during a revert either. */
static bool succeeds_recreated(const struct way_back *w, const Model__Service *service) {
  for (size_t i = 0; i < w->deploy->n_services; i++) {
    const Model__Removed *removed = w->deploy->services[i]->returned ? removal_find(w->cache, w->deploy->services[i]) : NULL;
    if (removed && is_successor(removed->revision->spec, api_service_spec(w->cache, service)))
      return true;
  }
  return false;
}

static void set_result(Model__DeployedService *entry) {
  if (entry->has_result && (entry->result != MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED || !entry->returned))
    return;
  if (!entry->returned && deploy_removes(entry)) {
    PB_SET(entry, result, MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED);
    return;
  }
  PB_SET(entry, result, entry->returned ? MODEL__DEPLOY_RESULT__DEPLOY_RETURNED : MODEL__DEPLOY_RESULT__DEPLOY_SUPERSEDED);
  api_set_text(&entry->status, entry->returned ? "returned" : "not_returned");
  api_set_text(&entry->reason, "another service in the atomic deploy failed");
}

void deploy_return(struct record_writer *writer, Model__Deploy *deploy, struct storec_txn *txn) {
  const struct way_back w = {.writer = writer, .cache = writer->cache, .deploy = deploy, .txn = txn};
  struct service_change *changes = xcalloc(deploy->n_services + 1, sizeof *changes);
  size_t count = 0;
  int64_t now_ms = writer_now_ms(writer);
  choose_services(&w);
  for (size_t i = 0; i < deploy->n_services; i++)
    if (deploy->services[i]->returned)
      changes[count++] = (struct service_change){deploy->services[i]->project, deploy->services[i]->name, former_spec(&w, deploy->services[i])};
  Model__Handovers *handovers = handovers_after(w.cache, changes, count);
  handovers_put(w.cache, handovers, txn);
  for (size_t i = 0; i < deploy->n_services; i++) {
    Model__DeployedService *entry = deploy->services[i];
    uint64_t mod;
    const Model__Service *service = service_of(&w, entry, &mod);
    if (!deploy_leaves_unchanged(entry))
      set_result(entry);
    if (!entry->returned && has_rules_left(&w, entry, service))
      put_rules_before(&w, entry);
    if (!entry->returned)
      continue;

    const Model__Removed *removed = removal_find(w.cache, entry);
    if (removed) {
      recreate(&w, entry, removed);
      continue;
    }

    note_what_stays(&w, entry, service);
    if (entry->result == MODEL__DEPLOY_RESULT__DEPLOY_FAILED && entry->before)
      api_set_text(&entry->status, "rolled_back");
    if (entry->before) {
      restore(&w, entry, service, mod);
      continue;
    }

    bool waits = removal_waits(w.cache, service, handovers, changes, count, false) && !succeeds_recreated(&w, service);
    removal_put(writer, service, mod, waits ? REMOVAL_LATER : REMOVAL_NOW, now_ms, PB_STR(deploy->by), "the atomic deploy that created it failed",
                txn);
  }
  PB_SET(deploy, returning, true);
  PB_SET(deploy, returned_at, w.cache->revision);
  writer_serialize_spec_change(writer, txn);
  pb_free(handovers);
  free(changes);
}

/* ---- the end of a deploy ---- */

static bool has_failed_successor(const struct api_cache *cache, const Model__Deploy *deploy, const Model__ServiceSpec *deleted) {
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *other = deploy->services[i];
    bool has_failed = !other->job && other->rolls && other->result == MODEL__DEPLOY_RESULT__DEPLOY_FAILED;
    if (has_failed && is_successor(deleted, api_spec(cache, other->project, other->name, other->revision)))
      return true;
  }
  return false;
}

void deploy_return_end(const struct api_cache *cache, const Model__Deploy *deploy, Model__DeployedService *entry, struct storec_txn *txn) {
  if (deploy->atomic && deploy_removes(entry)) {
    removal_forget(cache, entry, txn);
    return;
  }

  const Model__Removed *removed = removal_find(cache, entry);
  if (removed && has_failed_successor(cache, deploy, removed->revision->spec))
    deploy_add_note(entry, "it was deleted so that its replacement could start: " HOW_TO_RESTORE);
}
