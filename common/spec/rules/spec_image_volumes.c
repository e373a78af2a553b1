#include "common/spec/rules/spec_image_volumes.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/engine.h"
#include "common/spec/engines/redis_persistence.h"
#include "common/spec/spec.h"
#include "common/spec/spec_table.h"

#define ANONYMOUS_NAME_LEN 64u

bool image_volume_is_anonymous(const char *name) {
  return strspn(name, "0123456789abcdef") == ANONYMOUS_NAME_LEN && !name[ANONYMOUS_NAME_LEN];
}

bool image_volume_same_path(const char *a, const char *b) {
  return spec_path_below(a, b) && spec_path_below(b, a);
}

bool image_volume_same_mount(const Model__ImageVolume *a, const Model__ImageVolume *b) {
  return strcmp(PB_STR(a->project), PB_STR(b->project)) == 0 && strcmp(PB_STR(a->service), PB_STR(b->service)) == 0 &&
         strcmp(PB_STR(a->sidecar), PB_STR(b->sidecar)) == 0 && strcmp(PB_STR(a->path), PB_STR(b->path)) == 0;
}

const Model__Volume *spec_volume_at(const Model__ServiceSpec *spec, const char *path) {
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (image_volume_same_path(PB_STR(spec->volumes[i]->target), path))
      return spec->volumes[i];
  return NULL;
}

bool spec_mounts_path(const Model__ServiceSpec *spec, const char *path) {
  for (size_t i = 0; i < spec->n_mounts; i++)
    if (image_volume_same_path(PB_STR(spec->mounts[i]->target), path))
      return true;

  for (size_t i = 0; spec->options && i < spec->options->n_tmpfs; i++) {
    AUTO_FREE char *target = xstrndup(spec->options->tmpfs[i], strcspn(spec->options->tmpfs[i], ":"));
    if (image_volume_same_path(target, path))
      return true;
  }
  return spec_volume_at(spec, path) != NULL;
}

bool spec_discards_image_volumes(const Model__ServiceSpec *spec) {
  return spec && spec->has_keep_image_volumes && !spec->keep_image_volumes;
}

/* Stored specs do not record their origin. A Compose service has names_before_ready unless it is on the host's network, and wait_for_ports unless
 * it has a probe. */
static bool may_be_from_compose(const Model__ServiceSpec *spec) {
  if (spec->has_names_before_ready || spec->has_wait_for_ports_ms)
    return true;

  return strcmp(PB_STR(spec->network), "host") == 0 && (spec->readiness || spec->startup);
}

bool spec_keeps_image_volume(const Model__ServiceSpec *spec, const char *path) {
  if (spec->has_keep_image_volumes)
    return spec->keep_image_volumes;
  if (may_be_from_compose(spec))
    return true;

  for (size_t i = 0; i < spec->n_volumes; i++)
    if (!spec->volumes[i]->read_only && spec_path_below(path, PB_STR(spec->volumes[i]->target)))
      return true;
  return false;
}

/* `--save ""` makes Redis a cache, which stays stateless. */
bool spec_adopts_unwritten_volume(const Model__ServiceSpec *spec, const char *path) {
  const struct engine *engine = engine_of_service(spec);
  if (!engine || !spec_keeps_image_volume(spec, path) || redis_disables_saving(spec))
    return false;

  AUTO_PB Model__ServiceSpec *amended = (void *)pb_clone(&spec->base);
  return spec_add_image_volume(amended, "data", path) && engine_data_volume(engine, amended) == spec_volume_at(amended, path);
}

bool spec_add_image_volume(Model__ServiceSpec *spec, const char *name, const char *path) {
  if (spec_discards_image_volumes(spec) || spec_mounts_path(spec, path))
    return false;

  Model__Volume *volume = pb_new(&model__volume__descriptor);
  volume->source = xstrdup(name);
  volume->target = xstrdup(path);
  spec->volumes = xreallocarray(spec->volumes, spec->n_volumes + 1, sizeof(Model__Volume *));
  spec->volumes[spec->n_volumes++] = volume;
  return true;
}
