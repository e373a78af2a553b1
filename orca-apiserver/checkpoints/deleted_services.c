#include "orca-apiserver/checkpoints/deleted_services.h"

#include <string.h>

#include "common/spec/spec.h"
#include "common/spec/volume_record.h"

static const Model__Revision *next_deleted(struct api_records *all) {
  for (const Model__Removed *removed; (removed = api_next(all));)
    if (removed->revision && removed->revision->spec)
      return removed->revision;
  return NULL;
}

static bool has_name(const Model__ServiceSpec *spec, const char *name) {
  return strcmp(spec->name, name) == 0 || names_contain(spec->aliases, spec->n_aliases, name);
}

bool specs_share_volume(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  struct volume_use use;
  for (size_t at = 0; spec_next_volume(a, &at, &use);)
    if (spec_uses_volume(b, use.name))
      return true;
  return false;
}

const Model__ServiceSpec *deleted_volume_user(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct api_records all = api_records_of_project(cache, API_REMOVED, spec->project);
  for (const Model__Revision *deleted; (deleted = next_deleted(&all));)
    if (specs_share_volume(spec, deleted->spec))
      return deleted->spec;
  return NULL;
}

bool deleted_name_is_reused(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct api_records all = api_records_of_project(cache, API_REMOVED, spec->project);
  for (const Model__Revision *deleted; (deleted = next_deleted(&all));)
    if (has_name(spec, deleted->name))
      return true;
  return false;
}

static bool name_resolves(const struct dependency_scope *scope, const char *name) {
  for (size_t i = 0; i < scope->revisions.count; i++) {
    const Model__Revision *revision = scope->revisions.list[i].value;
    if (has_name(revision->spec, name))
      return true;
  }
  return false;
}

void deleted_add_to_scope(struct dependency_scope *scope) {
  struct api_records all = api_records_of_project(scope->cache, API_REMOVED, scope->project);
  for (const Model__Revision *deleted; (deleted = next_deleted(&all));)
    if (!name_resolves(scope, deleted->name))
      dependency_scope_set(scope, deleted->name, deleted);
}
