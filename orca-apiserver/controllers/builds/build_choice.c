#include "orca-apiserver/controllers/builds/build_choice.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/wanted_replicas.h"

bool build_is_due(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *spec) {
  uint8_t settings[32];
  struct api_records list = api_records_of(cache, API_BUILDS, service->project, service->name);
  if (!*PB_STR(spec->build->repo))
    return false;
  build_settings(spec->build, settings);
  for (const Model__Build *build; (build = api_next(&list));)
    if (build->settings.len == sizeof settings && memcmp(build->settings.data, settings, sizeof settings) == 0)
      return false;
  return true;
}

/* ---- nodes ---- */

static bool fits(const struct api_cache *cache, const Model__Node *node, const Model__ServiceSpec *spec) {
  return node_takes_project(node, PB_STR(spec->project)) && node_has_labels(node, spec->build->node, spec->build->n_node) &&
         !PB_GET(node, drain, false) && api_node_is_ready(cache, node->name);
}

const char *build_choose_node(const struct api_cache *cache, const Model__ServiceSpec *spec, build_may_use_fn *may_use, void *arg, bool *ret_any) {
  struct api_records all = api_records(cache, API_NODES);
  const Model__Build *last = api_build_get(cache, PB_STR(spec->project), PB_STR(spec->name), 0, NULL);
  const char *found = NULL;
  uint32_t least = 0;
  *ret_any = false;
  for (const Model__Node *node; (node = api_next(&all));) {
    if (!fits(cache, node, spec))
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
