#include "orca-apiserver/deploy/runtime/compose_deploy.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/import/import.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

/* Earlier releases restarted every failed service, and an unchanged file must not turn that off. */
static bool keeps_restarts(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__ServiceSpec *deployed = api_service_spec(cache, api_cache_service(cache, spec->project, spec->name, NULL));
  return deployed && (!deployed->compose || (deployed->compose->has_run_once && !deployed->compose->run_once));
}

void compose_deploy_prepare(const struct api_cache *cache, struct spec_set *set) {
  bool is_supported = masters_have_feature_level(cache, FEATURE_LEVEL_SAFE_DEPLOYS);

  for (size_t i = 0; i < set->service_count; i++) {
    Model__ServiceSpec *spec = set->services[i];
    if (!is_supported)
      pb_free(TAKE(spec->compose));
    else if (spec->compose && spec->compose->run_once && keeps_restarts(cache, spec))
      PB_SET(spec->compose, run_once, false);
  }
}

bool compose_deploy_is_inactive(const struct spec_set *set, const char *project, const char *name) {
  json_each(inactive, json_object_get(set->inactive, project)) {
    if (strcmp(json_as_text(inactive), name) == 0)
      return true;
  }
  return false;
}

bool compose_deploy_same_revision(const struct api_cache *cache, const Model__ServiceSpec *wanted, const Model__ServiceSpec *deployed) {
  if (spec_same_revision(wanted, deployed))
    return true;
  if (!wanted->compose || !wanted->n_volumes || wanted->n_volumes != deployed->n_volumes)
    return false;

  AUTO_PB Model__ServiceSpec *completed = (void *)pb_clone(&wanted->base);
  for (size_t i = 0; i < completed->n_volumes; i++) {
    Model__Volume *volume = completed->volumes[i];
    const Model__VolumeRecord *record = volume_get(cache, wanted->project, volume->source, "", NULL);
    if (!volume->copy_from && record && record->state == MODEL__VOLUME_STATE__VOLUME_READY)
      api_set_text(&volume->copy_from, deployed->volumes[i]->copy_from);
  }
  return spec_same_revision(completed, deployed);
}

bool compose_deploy_only_adds_settings(const struct spec_set *set, const Model__ServiceSpec *wanted, const Model__ServiceSpec *deployed) {
  if (deployed->compose || !wanted->compose || !json_object_get(set->inactive, wanted->project))
    return false;

  Model__ServiceSpec without = *wanted; /* shares its parts */
  without.compose = NULL;
  return spec_same_rules(&without, deployed);
}

/* name: NULL for any service of the project. */
static bool is_sent(const struct spec_set *set, const char *project, const char *name) {
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(set->services[i]->project, project) == 0 && (!name || strcmp(set->services[i]->name, name) == 0))
      return true;
  return false;
}

/* The origin without a field is that of the service itself. */
static bool was_created_in_web_ui(const Model__FieldOrigins *origins) {
  for (size_t i = 0; origins && i < origins->n_list; i++)
    if (!*PB_STR(origins->list[i]->field))
      return origins->list[i]->edit;
  return false;
}

static void warn_of_orphans(const struct api_cache *cache, const struct spec_set *set, const char *project, struct api_json *json) {
  for (struct spec_walk walk = specs_of_project(cache, project); next_spec(&walk);) {
    const Model__Job *job = api_cache_job(cache, project, walk.name, NULL);
    bool temporary = walk.service ? walk.service->leaving : job->task;
    if (temporary || is_sent(set, project, walk.name) || compose_deploy_is_inactive(set, project, walk.name))
      continue;

    const char *advice = "remove it with `orcactl deploy --prune`";
    if (was_created_in_web_ui(walk.service ? walk.service->origins : job->origins))
      advice = "it was created in the web UI";

    AUTO_FREE char *text = xasprintf("%s/%s is not in the Compose file and stays deployed: %s", project, walk.name, advice);
    api_json_str(json, NULL, text);
  }
}

void compose_deploy_warn(const struct api_cache *cache, const struct spec_set *set, bool prunes, struct api_json *json) {
  const char *project;
  json_t *inactive;
  json_object_foreach(set->inactive, project, inactive) {
    if (!prunes && is_sent(set, project, NULL)) /* the caller's access was checked only for these */
      warn_of_orphans(cache, set, project, json);
  }

  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    if (!spec->compose || !spec->compose->has_run_once || spec->compose->run_once)
      continue;

    AUTO_FREE char *text =
        xasprintf("%s/%s is still restarted after a failure, as in earlier releases: set `restart` explicitly", spec->project, spec->name);
    api_json_str(json, NULL, text);
  }

  const char *node = set->inactive ? feature_level_blocker(cache, FEATURE_LEVEL_SAFE_DEPLOYS) : NULL;
  if (node) {
    AUTO_FREE char *text = xasprintf("node %s runs an earlier release: " IMPORT_EARLIER_RELEASE, node);
    api_json_str(json, NULL, text);
  }
}
