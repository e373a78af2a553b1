#include "orca-apiserver/views/image_volume_view.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"

#define WEIGHT 40 /* a warning: the cluster stays healthy */

static bool needs_warning(const Model__ServiceSpec *spec, const Model__ImageVolume *volume) {
  return spec && !spec_discards_image_volumes(spec) && (volume->sidecar || !spec_mounts_path(spec, volume->path));
}

static void add_warning(const struct image_volume_choice *c, struct api_json *json) {
  const Model__ImageVolume *v = c->volume;
  AUTO_FREE char *text =
      xasprintf("%s/%s%s%s has written to its image's VOLUME %s, which is not backed up and starts empty in each new container. Mount a named "
                "volume there, or set `keep_image_volumes = false` if the data is disposable. The data stays on %s for 7 days after its container "
                "is removed, as Docker volume %s",
                v->project, v->service, v->sidecar ? ", container " : "", PB_STR(v->sidecar), v->path, c->node, v->name);
  api_json_str(json, NULL, text);
}

void image_volumes_health(const struct api_cache *cache, bool (*sees)(void *arg, const char *project), void *arg, struct health_summary *h,
                          struct api_json *json) {
  struct api_smap choices = {0};
  image_volumes_choose(cache, &choices);

  for (size_t i = 0; i < choices.count; i++) {
    const struct image_volume_choice *c = choices.list[i].value;
    const Model__ImageVolume *v = c->volume;
    if ((h->project && strcmp(h->project, v->project) != 0) || !sees(arg, v->project) || !needs_warning(image_volume_owner_spec(cache, v), v))
      continue;

    health_summary_add(h, WEIGHT, "%s/%s has data in VOLUME %s without a named volume", v->project, v->service, v->path);
    add_warning(c, json);
  }
  api_smap_clear(&choices, free);
}

void image_volumes_deploy_warnings(const struct api_cache *cache, const struct spec_set *set, struct api_json *json) {
  struct api_smap choices = {0};
  image_volumes_choose(cache, &choices);

  for (size_t i = 0; i < choices.count; i++) {
    const struct image_volume_choice *c = choices.list[i].value;
    for (size_t k = 0; k < set->service_count; k++) {
      const Model__ServiceSpec *spec = set->services[k];
      if (strcmp(spec->project, c->volume->project) == 0 && strcmp(spec->name, c->volume->service) == 0 && needs_warning(spec, c->volume))
        add_warning(c, json);
    }
  }
  api_smap_clear(&choices, free);
}
