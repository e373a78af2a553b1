#include "orca-apiserver/deploy/preview_policy.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"

static bool sets_copy_secrets(const Model__ServiceSpec *spec, bool value) {
  return spec->preview && spec->preview->has_copy_secrets && (bool)spec->preview->copy_secrets == value;
}

static bool is_superseded(const struct api_plan *plan, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < plan->count; i++) {
    const struct api_plan_item *item = &plan->items[i];
    if (strcmp(item->project, spec->project) == 0 && strcmp(item->name, spec->name) == 0)
      return item->revision || item->change == API_CHANGE_REMOVE;
  }
  return false;
}

bool preview_policy_is_cleared(const struct api_cache *cache, const struct api_plan *plan, const struct api_plan_item *item) {
  if (!item->revision || !sets_copy_secrets(item->revision->spec, true))
    return false;

  const Model__Project *record = project_get(cache, item->project, NULL);
  if (!record || !record->no_production_secrets)
    return false;

  for (size_t i = 0; i < plan->count; i++) {
    const struct api_plan_item *other = &plan->items[i];
    if (other->revision && strcmp(other->project, item->project) == 0 && sets_copy_secrets(other->revision->spec, false))
      return false;
  }

  AUTO_FREE const Model__ServiceSpec **current = preview_source_specs(cache, item->project);
  for (size_t i = 0; current[i]; i++) {
    if (sets_copy_secrets(current[i], true) && strcmp(current[i]->name, item->name) == 0)
      return false;
    if (sets_copy_secrets(current[i], false) && !is_superseded(plan, current[i]))
      return false;
  }
  return true;
}
