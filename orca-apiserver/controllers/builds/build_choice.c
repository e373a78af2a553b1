#include "orca-apiserver/controllers/builds/build_choice.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/architecture.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/git/builder_choice.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/build_bases.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/image_copies.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define REBUILD_INTERVAL_MS (INT64_C(15) * 60 * 1000)

static bool needs_newer_bases(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__Build *last = api_build_get(cache, spec->project, spec->name, 0, NULL);
  if (!last || !api_build_is_over(last) || last->sources)
    return false;

  /* After a rollback, the branch's code must not return without a push. */
  const Model__Build *good = api_build_last_good(cache, spec->project, spec->name);
  if (good && strcmp(PB_STR(good->image), PB_STR(spec->image)) != 0)
    return false;

  return build_bases_changed(cache, spec, last);
}

bool build_is_due(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  uint8_t settings[32];
  struct api_records list = api_records_of(cache, API_BUILDS, spec->project, spec->name);
  if (!*PB_STR(spec->build->repo))
    return false;

  if (needs_newer_bases(cache, spec))
    return true;

  build_settings(spec->build, settings);
  for (const Model__Build *build; (build = api_next(&list));) {
    bool is_unused_upload = spec_awaits_build(spec) && *PB_STR(build->sources) && *PB_STR(build->image) && !build_first_revision(cache, build);
    if (!is_unused_upload && build->settings.len == sizeof settings && memcmp(build->settings.data, settings, sizeof settings) == 0)
      return false;
  }
  return true;
}

static bool image_is_lost(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const char *id = built_image_id(PB_STR(spec->image));
  const Model__ImageCopies *copies = id ? image_copies_get(cache, id) : NULL;
  return copies && !image_source(cache, copies, "") && !cluster_is_held(cache);
}

bool build_awaits_recovery(const struct api_cache *cache, const Model__Build *build, const Model__ServiceSpec *spec) {
  if (strcmp(PB_STR(build->by), "webhook") != 0 || !recovery_delays_deploys(cache))
    return false;

  return !spec || !image_is_lost(cache, spec);
}

bool build_must_replace_image(const struct api_cache *cache, const Model__ServiceSpec *spec, int64_t now_ms) {
  if (!image_is_lost(cache, spec))
    return false;

  /* After a rollback the branch has the code that was rolled back, which must not return automatically. */
  const Model__Build *good = api_build_last_good(cache, spec->project, spec->name);
  if (!good || strcmp(PB_STR(good->image), spec->image) != 0 || !*PB_STR(good->commit))
    return false;

  /* After an automatic rollback, the spec is still that of the failed revision. */
  const Model__Rollout *rollout = api_cache_rollout(cache, spec->project, spec->name);
  if (rollout && rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK)
    return false;

  const Model__Build *last = api_build_get(cache, spec->project, spec->name, 0, NULL);
  if (!api_build_is_over(last) || (strcmp(PB_STR(last->by), BUILD_BY_RECOVERY) == 0 && now_ms - last->ended_ms < REBUILD_INTERVAL_MS))
    return false;

  bool failing;
  return build_image_is_used(cache, spec->project, spec->image, &failing) && failing;
}

/* ---- nodes ---- */

static bool has_instance(const struct api_cache *cache, const char *project, const char *reference, const char *node) {
  char other[64];
  const char *slash = strchr(reference, '/');
  snprintf(other, sizeof other, "%.*s", slash ? (int)(slash - reference) : 63, slash ? reference : project);
  struct api_records all = api_records_of(cache, API_INSTANCES, other, slash ? slash + 1 : reference);
  for (const Model__Instance *instance; (instance = api_next(&all));)
    if (strcmp(PB_STR(instance->node), node) == 0)
      return true;
  return false;
}

static bool may_run(const Model__Node *node, const Model__ServiceSpec *spec) {
  const Model__Placement *placement = spec->placement;
  if (placement && *PB_STR(placement->node))
    return strcmp(placement->node, node->name) == 0;
  for (size_t i = 0; placement && i < placement->n_labels; i++)
    if (strncmp(PB_STR(placement->labels[i]->key), "orca.service/", 13) != 0 && !node_has_labels(node, &placement->labels[i], 1))
      return false;
  return node_takes_project(node, PB_STR(spec->project)) && !PB_GET(node, drain, false);
}

/* Whether a volume or its anchor keeps the service on the node. */
static bool is_bound(const struct api_cache *cache, const Model__Node *node, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_volumes; i++) {
    const Model__VolumeRecord *volume = volume_get(cache, PB_STR(spec->project), PB_STR(spec->volumes[i]->source), "", NULL);
    if (!spec->volumes[i]->shared && volume_exists(volume) && strcmp(volume_home(volume), node->name) == 0)
      return true;
  }
  return *PB_STR(spec->anchor) && has_instance(cache, PB_STR(spec->project), spec->anchor, node->name);
}

static bool may_build(const struct api_cache *cache, const Model__Node *node, const Model__ServiceSpec *spec) {
  return node_takes_project(node, PB_STR(spec->project)) && node_has_labels(node, spec->build->node, spec->build->n_node) &&
         !PB_GET(node, drain, false) && api_node_is_ready(cache, node->name) && builder_is_on_node(cache, spec, node->name);
}

/* The architectures to build for. Of those that would do, the service keeps the one that it runs on. */
static uint32_t wanted_architectures(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct api_records all = api_records(cache, API_NODES);
  uint32_t allowed = 0, bound = 0, running = 0, builders = 0;
  for (const Model__Node *node; (node = api_next(&all));) {
    const Model__NodeStatus *status = api_cache_node_status(cache, node->name);
    uint32_t own = architecture_parse(status ? status->arch : NULL);
    allowed |= may_run(node, spec) ? own : 0;
    bound |= is_bound(cache, node, spec) ? own : 0;
    running |= has_instance(cache, PB_STR(spec->project), PB_STR(spec->name), node->name) ? own : 0;
    builders |= may_build(cache, node, spec) ? own : 0;
  }
  uint32_t wanted = bound ? bound : allowed ? allowed : ARCHITECTURE_ALL;
  return wanted & running & builders ? wanted & running : wanted;
}

bool build_fits(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Build *build) {
  const Model__NodeStatus *builder = api_cache_node_status(cache, PB_STR(build->node));
  return !builder || architecture_fits(wanted_architectures(cache, spec), builder);
}

const char *build_choose_node(const struct api_cache *cache, const Model__ServiceSpec *spec, build_may_use_fn *may_use, void *arg, bool *ret_any) {
  struct api_records all = api_records(cache, API_NODES);
  const Model__Build *last = api_build_get(cache, PB_STR(spec->project), PB_STR(spec->name), 0, NULL);
  const char *found = NULL;
  uint32_t least = 0, wanted = wanted_architectures(cache, spec);
  *ret_any = false;
  for (const Model__Node *node; (node = api_next(&all));) {
    if (!may_build(cache, node, spec) || !architecture_fits(wanted, api_cache_node_status(cache, node->name)))
      continue;
    *ret_any = true;
    if (!may_use(arg, PB_STR(node->name)))
      continue;
    if (last && strcmp(PB_STR(last->node), node->name) == 0)
      return node->name;
    uint32_t used = PB_GET(api_cache_node_status(cache, node->name), memory_percent, 0);
    if (!found || used < least) {
      found = node->name;
      least = used;
    }
  }
  return found;
}
