#include "orca-apiserver/deploy/plan_items.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/image_ref.h"
#include "common/spec/image_update.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/rollout/routing_change.h"
#include "common/spec/spec_networks.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/built_image.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/process_change.h"
#include "orca-apiserver/deploy/removed_settings.h"
#include "orca-apiserver/deploy/rollout_verdicts.h"
#include "orca-apiserver/deploy/runtime/compose_deploy.h"
#include "orca-apiserver/deploy/runtime/init_jobs.h"
#include "orca-apiserver/state/dependencies/exited_servers.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/processes/revision_commit.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"
#include "orca-apiserver/state/volumes/seed_versions.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define DIFF_MAX ((size_t)1 << 20)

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
bool plan_changes_network(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__ClusterSpec *wanted) {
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
  changed.job = spec->job; /* it can differ only in `reschedule`, whose default depends on `compose` */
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

void plan_service_item(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Revision *parent, const struct spec_set *set,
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
  bool restarts = plan_changes_network(cache, spec, set->cluster) || needs_new_secrets(item, spec, o) || init_job_precedes(cache, set, spec) ||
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

  assert(item->revision || current);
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

void plan_job_item(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *spec, const Model__Revision *parent,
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
