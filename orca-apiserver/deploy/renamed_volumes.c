#include "orca-apiserver/deploy/renamed_volumes.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "common/alloc.h"
#include "common/cleanup.h"

struct search {
  const struct api_cache *cache;
  const struct spec_set *set;
  const struct renamed_volumes *ops;
};

static bool exists(const struct api_cache *cache, const char *project, const char *name) {
  struct api_records slots = volume_slots(cache, project, name);
  for (const Model__VolumeRecord *slot; (slot = api_next(&slots));)
    if (volume_current(slot))
      return true;
  return volume_current(volume_get(cache, project, name, "", NULL));
}

static const Model__ServiceSpec *in_set(const struct spec_set *set, const char *project, const char *name) {
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(set->services[i]->project, project) == 0 && strcmp(set->services[i]->name, name) == 0)
      return set->services[i];
  return NULL;
}

/* Whether a service or job has the volume after the deploy. */
static bool stays_in_use(const struct search *s, const char *project, const char *volume) {
  struct spec_walk walk = specs_of_project(s->cache, project);
  for (size_t i = 0; i < s->set->service_count; i++)
    if (strcmp(s->set->services[i]->project, project) == 0 && spec_uses_volume(s->set->services[i], volume))
      return true;
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    if (spec_uses_volume(spec, volume) && !in_set(s->set, project, walk.name) && !s->ops->removes(s->ops->arg, project, walk.name))
      return true;
  return false;
}

static void report(const struct search *s, const Model__Service *user, const char *old, const Model__ServiceSpec *spec, const char *fresh) {
  char text[RENAMED_VOLUME_TEXT];
  if (!exists(s->cache, user->project, old) || stays_in_use(s, user->project, old))
    return;

  AUTO_FREE char *rename = xasprintf("run `orcactl stop %s/%s`, then `orcactl volume rename %s/%s %s/%s`", user->project, user->name, user->project,
                                     old, spec->project, fresh);
  snprintf(text, sizeof text, "volume %s/%s starts empty, and the data stays in %s/%s. To keep using the data, %s", spec->project, fresh,
           user->project, old, s->ops->remedy ? s->ops->remedy : rename);
  s->ops->found(s->ops->arg, text, strcmp(user->project, spec->project) != 0);
}

static bool is_same_program(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  return (a->build && b->build) || strcmp(PB_STR(a->image), PB_STR(b->image)) == 0;
}

/* Returns whether `spec` mounts `fresh` in place of the volume that `service` mounts now. */
static bool replaces(const struct search *s, const Model__ServiceSpec *spec, const Model__Volume *fresh, const Model__Service *service,
                     const Model__Volume *volume) {
  bool same_project = strcmp(service->project, spec->project) == 0, same_target = strcmp(PB_STR(volume->target), PB_STR(fresh->target)) == 0;
  if (same_project && strcmp(service->name, spec->name) == 0)
    return same_target;

  bool both_renamed = same_project && same_target && is_same_program(spec, api_service_spec(s->cache, service));
  return (both_renamed || strcmp(PB_STR(volume->source), PB_STR(fresh->source)) == 0) &&
         s->ops->removes(s->ops->arg, service->project, service->name);
}

static void look_for_predecessor(const struct search *s, const Model__ServiceSpec *spec, const Model__Volume *fresh) {
  struct api_records all = api_records(s->cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *old = api_service_spec(s->cache, service);
    for (size_t i = 0; old && i < old->n_volumes; i++)
      if (replaces(s, spec, fresh, service, old->volumes[i]))
        report(s, service, PB_STR(old->volumes[i]->source), spec, PB_STR(fresh->source));
  }
}

void renamed_volumes_find(const struct api_cache *cache, const struct spec_set *set, const struct renamed_volumes *ops) {
  const struct search s = {cache, set, ops};
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    for (size_t k = 0; k < spec->n_volumes; k++) {
      const Model__Volume *v = spec->volumes[k];
      if (spec_volume_storage(v) == MODEL__VOLUME_STORAGE__STORAGE_DOCKER && !*PB_STR(v->copy_from) &&
          !exists(cache, spec->project, PB_STR(v->source)))
        look_for_predecessor(&s, spec, v);
    }
  }
}
