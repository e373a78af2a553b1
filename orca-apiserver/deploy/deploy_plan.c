#include "orca-apiserver/deploy/deploy_plan.h"
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/rollout/routing_change.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/image_update.h"
#include "common/image_ref.h"
#include "common/spec/spec_networks.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/plan_checks.h"
#include "orca-apiserver/deploy/process_change.h"
#include "orca-apiserver/deploy/runtime/compose_deploy.h"
#include "orca-apiserver/deploy/runtime/init_jobs.h"
#include "orca-apiserver/deploy/scope.h"
#include "orca-apiserver/access/tokens.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "orca-apiserver/deploy/built_image.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/removed_settings.h"
#include "orca-apiserver/deploy/rollout_verdicts.h"
#include "orca-apiserver/deploy/stored_files.h"
#include "orca-apiserver/state/dependencies/exited_servers.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/processes/revision_commit.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/pushed_images.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"
#include "orca-apiserver/state/volumes/seed_versions.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define DIFF_MAX ((size_t)1 << 20)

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

/* Logs and metrics belong to a name and a creation time. Deploy records and secrets refer to revisions of that pair, so no number is reused. */
static void continue_deleted_service(const struct api_cache *cache, Model__Service *service, int64_t now_ms) {
  char id[SERVICE_ID_MAX];
  const Model__Removed *removed = api_record(cache, API_REMOVED, service_id(id, service->project, service->name), NULL);
  if (!removed || !removed->service || removed->removed_ms + API_REMOVED_KEPT_MS < now_ms)
    return;

  PB_SET(service, created_ms, removed->service->created_ms);
  if (service->last_revision < removed->service->last_revision)
    PB_SET(service, last_revision, removed->service->last_revision);
}

static Model__Service *new_service(const struct api_cache *cache, const char *project, const char *name, int64_t now_ms) {
  Model__Service *s = pb_new(&model__service__descriptor);
  s->project = xstrdup(project);
  s->name = xstrdup(name);
  PB_SET(s, created_ms, now_ms);
  PB_SET(s, generation, 1);
  PB_SET(s, last_revision, api_plan_last_revision(cache, project, name));
  return s;
}

static bool had_failed(const struct api_cache *cache, const Model__Service *service) {
  if (checkpoint_service_error(service))
    return true;

  const Model__Rollout *r = api_cache_rollout(cache, service->project, service->name);
  return r && r->revision == service->revision && r->generation == service->generation &&
         (r->state == MODEL__ROLLOUT_STATE__ROLLOUT_FAILED || r->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK);
}

static void fill_diff(struct api_plan_item *item, const Model__ServiceSpec *from, const Model__ServiceSpec *to) {
  struct buf text = BUF_INIT(DIFF_MAX);
  if (spec_diff(from, to, &text) == 0 && text.len)
    item->diff = xstrdup(buf_str(&text));
  buf_free(&text);
}

/* Containers join a network when they are created, so declaring it in cluster.toml, or removing it, needs new containers. */
static bool changes_network(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__ClusterSpec *wanted) {
  const Model__ClusterSpec *present = api_cache_cluster(cache, NULL);
  char before[SPEC_NETWORK_MAX], after[SPEC_NETWORK_MAX];
  if (!wanted)
    return false;
  spec_network_name(spec, present, before);
  spec_network_name(spec, wanted, after);
  return strcmp(before, after) != 0 || spec_egress(spec, present) != spec_egress(spec, wanted);
}

static void note_rebuilt_image(struct api_plan_item *item, const Model__ServiceSpec *spec, const struct api_rebuilt_service *rebuilt) {
  if (rebuilt && !item->diff)
    item->diff = xasprintf("image rebuilt: %s is now %s\n", spec->image, rebuilt->now);
}

/* Whether [service.update] has found a newer version than the file names. */
static bool has_newer_image(const Model__ServiceSpec *current, const Model__ServiceSpec *spec) {
  struct image_ref now, sent;
  return current && spec->update && image_ref_same_repository(PB_STR(current->image), PB_STR(spec->image)) &&
         image_ref_parse(PB_STR(current->image), &now) == 0 && image_ref_parse(PB_STR(spec->image), &sent) == 0 &&
         image_update_is_newer(now.tag, sent.tag, PB_STR(spec->update->match));
}

/* The current revision with other rules for the proxy and for builds, which need no new instances. */
static Model__Revision *with_rules(const Model__Revision *current, const Model__ServiceSpec *spec) {
  Model__ServiceSpec changed = *current->spec; /* shares its parts */
  Model__Revision shallow = *current;
  changed.proxy = spec->proxy;
  changed.build = spec->build;
  changed.preview = spec->preview;
  changed.compose = spec->compose;
  shallow.spec = &changed;
  shallow.has_login_inherited = false;
  return (Model__Revision *)(void *)pb_clone(&shallow.base);
}

/* Whether a route still waits for the service that the spec does not have: the service was rolled back by hand. */
static bool waits_for_other_route(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__Handovers *all = stored_handovers(cache, NULL);
  char id[SERVICE_ID_MAX];
  for (size_t i = 0; i < all->n_list; i++)
    if (strcmp(PB_STR(all->list[i]->to), service_id(id, spec->project, spec->name)) == 0 && !spec_has_route(spec, PB_STR(all->list[i]->route)))
      return true;
  return false;
}

static bool needs_new_secrets(const struct api_plan_item *item, const Model__ServiceSpec *spec, const struct api_plan_options *o) {
  return (item->older_secrets && (o->apply_secrets || deploy_secrets_concern(o->own_secrets, spec))) || deploy_secrets_concern(o->new_secrets, spec);
}

static bool has_older_secrets(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct api_records all = api_records_of(cache, API_INSTANCES, spec->project, spec->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (status && !instance->job && instance->desired == MODEL__DESIRED__DESIRED_RUN && secrets_are_newer(cache, spec->project, status))
      return true;
  }
  return false;
}

/* A revision that was complete no longer waits for jobs, so such a service gets a new one for changed secrets. */
static bool depends_on_job(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_depends_on; i++)
    if (api_job_referenced(cache, spec->project, spec->depends_on[i]))
      return true;
  return false;
}

static bool can_reroute(const struct api_cache *cache, const Model__Service *service, const Model__Revision *current,
                        const Model__ServiceSpec *spec) {
  const Model__Rollout *rollout = api_cache_rollout(cache, spec->project, spec->name);
  if (!rollout || !current || !current->spec || rollout->stable_generation != service->generation || had_failed(cache, service))
    return false;

  const Model__Revision *stable = api_cache_revision(cache, spec->project, spec->name, rollout->stable_revision);
  return stable && revision_of_containers(stable) == revision_of_containers(current) && spec_same_containers(spec, current->spec) &&
         !feature_level_blocker(cache, FEATURE_LEVEL_SAFE_DEPLOYS);
}

/* Returns the revision whose containers a new revision with this spec adopts, or NULL. */
static const Model__Revision *revision_to_adopt(const struct api_cache *cache, const Model__Service *service, const Model__Revision *current,
                                                const Model__ServiceSpec *spec, const struct api_rebuilt *rebuilt) {
  if (!service || api_rebuilt_of(rebuilt, spec, service->revision))
    return NULL;
  if (can_reroute(cache, service, current, spec))
    return current;
  if (current && current->spec && spec_same_containers(spec, current->spec)) /* a routing change must not cancel a redeploy */
    return NULL;

  const Model__Revision *kept = api_revision_kept_for_pull(cache, service);
  if (!kept || !spec_same_containers(spec, kept->spec) || api_rebuilt_of(rebuilt, spec, kept->number))
    return NULL;
  return feature_level_blocker(cache, FEATURE_LEVEL_SAFE_DEPLOYS) ? NULL : kept;
}

static char *removed_settings(const Model__Revision *current, const Model__ServiceSpec *spec) {
  if (!current || !current->spec)
    return NULL;

  const Model__ServiceSpec before = spec_declared(current->spec), after = spec_declared(spec);
  return removed_settings_text(spec_inherits(spec) ? &before : current->spec, &after);
}

/* parent: the revision that the spec inherits from, or NULL. */
static void plan_service(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Revision *parent, const struct spec_set *set,
                         const struct api_plan_options *o, struct api_plan_item *item) {
  uint64_t mod;
  const Model__Service *old = api_cache_service(cache, spec->project, spec->name, &mod);
  const Model__Revision *current = old ? api_cache_revision(cache, spec->project, spec->name, old->revision) : NULL;
  AUTO_PB Model__ServiceSpec *resolved = parent ? spec_resolve_inherit(spec, parent) : NULL;
  AUTO_PB Model__ServiceSpec *with_volumes = image_volumes_add_to_spec(cache, resolved ? resolved : spec);
  AUTO_PB Model__ServiceSpec *with_seeds = seed_versions_inherit(cache, with_volumes, current);
  spec = with_seeds;
  Model__ServiceSpec updated = *spec;
  if (current && has_newer_image(current->spec, spec) && !had_failed(cache, old)) {
    updated.image = current->spec->image;
    spec = &updated;
  }
  item->stale_image = built_image_is_stale(cache, spec, current);
  if ((spec->build && spec_awaits_build(spec)) || item->stale_image) {
    updated.image = built_image_current(cache, spec, current);
    spec = &updated;
  }
  item->service_mod = mod;
  Model__Service *s = old ? (Model__Service *)(void *)pb_clone(&old->base) : new_service(cache, spec->project, spec->name, o->now_ms);
  if (!old && o->undelete)
    continue_deleted_service(cache, s, o->now_ms);
  item->service = s;

  bool may_start = !item->follows_parent && !o->keeps_stopped;
  bool rescaled = replicas_change(cache, spec, old), started = old && old->stopped && !old->paused && may_start;
  item->removes = removed_settings(current, spec);
  bool same = current && current->spec && compose_deploy_same_revision(cache, spec, current->spec);
  const struct api_rebuilt_service *rebuilt = same ? api_rebuilt_of(o->rebuilt, spec, old->revision) : NULL;
  item->older_secrets = has_older_secrets(cache, spec);
  bool restarts = changes_network(cache, spec, set->cluster) || needs_new_secrets(item, spec, o) || init_job_precedes(cache, set, spec) ||
                  service_has_exited_server(cache, old);
  const Model__Revision *adopted = same || restarts ? NULL : revision_to_adopt(cache, old, current, spec, o->rebuilt);
  if (adopted) {
    item->change = API_CHANGE_UPDATE;
    item->revision = api_plan_revision(s, spec, o->who->name, o->now_ms);
    item->keeps_images_of = adopted->number;
    revision_share_containers(item->revision, adopted);
    revision_set_commit(item->revision, revision_commit(cache, adopted));
  } else if (!same || rebuilt || (deploy_secrets_concern(o->new_secrets, spec) && depends_on_job(cache, spec))) {
    item->change = old ? API_CHANGE_UPDATE : API_CHANGE_CREATE;
    item->revision = api_plan_revision(s, spec, o->who->name, o->now_ms);
    process_record_image(cache, item->revision, parent);
    if (rebuilt)
      PB_SET(item->revision, image_rebuilt, 1);
  } else if (had_failed(cache, old) || restarts) {
    item->change = API_CHANGE_RETRY;
    PB_SET(s, generation, old->generation + 1);
    rollout_verdicts_clear(s);
  } else if (started) {
    item->change = API_CHANGE_START;
  } else if (rescaled) {
    item->change = API_CHANGE_SCALE;
  }
  item->defers_compose = item->change == API_CHANGE_NONE && compose_deploy_only_adds_settings(set, spec, current->spec);
  if (!item->revision && !item->defers_compose && (!spec_same_rules(spec, current->spec) || (current->login_inherited && !item->follows_parent))) {
    item->revision = with_rules(current, spec);
    item->keeps_images_of = old->revision;
    if (item->change == API_CHANGE_NONE)
      item->change = API_CHANGE_UPDATE;
  }
  if (item->change == API_CHANGE_NONE && old && (old->leaving || waits_for_other_route(cache, spec)))
    item->change = API_CHANGE_UPDATE;
  if (item->change == API_CHANGE_NONE) {
    model__service__free_unpacked(s, NULL);
    item->service = NULL;
    return;
  }
  bool replaces = old && !adopted && (s->revision != old->revision || s->generation != old->generation);
  item->replaces = replaces;
  item->stop_first = replaces && old->replicas && !old->stopped && spec_binds_node_resource(spec);
  if (rescaled)
    set_replicas(cache, spec, old, s);
  if (replaces)
    wake_for_rollout(s);
  s->has_leaving = s->leaving = false;
  if (may_start || !old)
    PB_SET(s, stopped, PB_GET(s, paused, false)); /* `orcactl resume` starts it */
  PB_SET(s, updated_ms, o->now_ms);
  if (o->diffs && current) {
    Model__ServiceSpec deployed = spec_as_scaled(current->spec, old);
    if (!rescaled) { /* the same number, whether or not the file has the key */
      deployed.has_replicas = spec->has_replicas;
      deployed.replicas = spec->replicas;
      deployed.has_replicas_mode = spec->has_replicas_mode;
    } else if (!current->spec->has_replicas && (deployed.replicas == 1 || deployed.replicas_mode != MODEL__REPLICAS_MODE__REPLICAS_FIXED)) {
      deployed.has_replicas = false;
    }
    fill_diff(item, &deployed, spec);
  } else if (o->diffs) {
    fill_diff(item, NULL, spec);
  }
  if (o->diffs)
    note_rebuilt_image(item, spec, rebuilt);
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

/* Only where one job's result matters to another spec: others keep their result until they are changed, or run by hand. */
static bool has_to_run_again(const struct api_cache *cache, const Model__Job *job, const Model__ServiceSpec *spec, bool awaited) {
  for (size_t i = 0; i < spec->n_depends_on && !*PB_STR(spec->job->schedule); i++)
    awaited |= api_job_referenced(cache, spec->project, spec->depends_on[i]) != NULL;
  return awaited && api_job_outcome(cache, job, NULL) == JOB_OUTCOME_FAILED;
}

/* Returns whether a failed checkpoint has kept the job's revision from running, or a rollback with data has removed its work. */
static bool was_reverted(const Model__Job *job) {
  return checkpoint_job_error(job) || data_restore_discarded(job->restored, job->revision);
}

/* awaited: PROJECT/NAME of all that a `depends_on` names. */
static void plan_job(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *spec, const Model__Revision *parent,
                     const struct api_smap *awaited, const struct api_plan_options *o, struct api_plan_item *item) {
  char id[SERVICE_ID_MAX];
  const Model__Job *old = api_cache_job(cache, spec->project, spec->name, &item->service_mod);
  const Model__Revision *current = old ? api_cache_revision(cache, spec->project, spec->name, old->revision) : NULL;
  AUTO_PB Model__ServiceSpec *resolved = parent ? spec_resolve_inherit(spec, parent) : NULL;
  AUTO_PB Model__ServiceSpec *with_seeds = seed_versions_inherit(cache, resolved ? resolved : spec, current);
  spec = with_seeds;
  Model__ServiceSpec updated = *spec; /* shares its parts */
  item->stale_image = built_image_is_stale(cache, spec, current);
  if ((spec->build && spec_awaits_build(spec)) || item->stale_image) {
    updated.image = built_image_current(cache, spec, current);
    spec = &updated;
  }
  item->removes = removed_settings(current, spec);
  bool same = current && current->spec && compose_deploy_same_revision(cache, spec, current->spec);
  const struct api_rebuilt_service *rebuilt = same ? api_rebuilt_of(o->rebuilt, spec, old->revision) : NULL;
  bool is_due = init_job_is_due(cache, set, spec) || (spec->compose && deploy_secrets_concern(o->new_secrets, spec));
  bool may_start = !item->follows_parent && !(o->keeps_stopped && *PB_STR(spec->job->schedule));
  item->is_job = true;
  item->awaited = !*PB_STR(spec->job->schedule) && api_smap_has(awaited, service_id(id, spec->project, spec->name));
  if (!same || rebuilt || was_reverted(old) || (item->awaited && is_due)) { /* a job succeeds once for each revision */
    item->change = old ? API_CHANGE_UPDATE : API_CHANGE_CREATE;
    item->job = api_job_new_revision(cache, old, spec, o->who->name, o->now_ms, &item->revision);
    if (parent)
      process_record_image(cache, item->revision, parent);
    if (rebuilt)
      PB_SET(item->revision, image_rebuilt, 1);
  } else if (has_to_run_again(cache, old, spec, item->awaited)) {
    item->change = API_CHANGE_RETRY;
    item->job = (Model__Job *)(void *)pb_clone(&old->base);
    PB_SET(item->job, requested, old->requested + 1);
  } else if (old->suspended && may_start) {
    item->change = API_CHANGE_START;
    item->job = (Model__Job *)(void *)pb_clone(&old->base);
  } else if (!spec_same_rules(spec, current->spec) && !compose_deploy_only_adds_settings(set, spec, current->spec)) {
    item->change = API_CHANGE_UPDATE;
    item->job = (Model__Job *)(void *)pb_clone(&old->base);
  } else {
    return;
  }

  assert(item->revision || current);
  if (current && !item->revision && !spec_same_rules(spec, current->spec))
    item->revision = with_rules(current, spec);
  item->runs = item->job->requested != (old ? old->requested : 0);
  if (may_start || !old)
    PB_SET(item->job, suspended, 0);
  PB_SET(item->job, updated_ms, o->now_ms);
  if (o->diffs && item->revision) {
    fill_diff(item, current ? current->spec : NULL, spec);
    note_rebuilt_image(item, spec, rebuilt);
  }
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
  if (u->pruned || !u->service || u->service->stopped || !u->spec || !changes_network(cache, u->spec, set->cluster))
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
    plan_job(p->cache, p->set, spec, parent, &p->awaited, p->options, item);
  else
    plan_service(p->cache, spec, parent, p->set, p->options, item);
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
