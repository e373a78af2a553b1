#include "orca-apiserver/deploy/checks/image_volume_checks.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/engine.h"
#include "orca-apiserver/state/wanted_replicas.h"

/* Returns the record of the spec's volume if orca has added it, or NULL. */
static const Model__VolumeRecord *added_volume(const struct api_cache *cache, const Model__ServiceSpec *spec, size_t index) {
  const Model__VolumeRecord *record = volume_get(cache, spec->project, PB_STR(spec->volumes[index]->source), "", NULL);
  return image_volume_belongs_to(record, spec->name) ? record : NULL;
}

static int check_single_user(const Model__Service *service, const Model__ServiceSpec *spec, const Model__VolumeRecord *record, struct err *err) {
  const Model__DeployPolicy *deploy = spec->deploy;
  if (deploy && (deploy->strategy == MODEL__DEPLOY_STRATEGY__CANARY || deploy->strategy == MODEL__DEPLOY_STRATEGY__BLUE_GREEN))
    return err_set(err, ERR_UNPROCESSABLE,
                   "volume %s/%s holds the data of the image's VOLUME, so two revisions cannot run side by side: remove `strategy`, or set "
                   "`keep_image_volumes = false` to run without the data",
                   record->project, record->name);

  if (!image_volume_has_single_user(service, spec))
    return err_set(err, ERR_UNPROCESSABLE,
                   "volume %s/%s keeps the data of the image's VOLUME for a single replica: rename it with `orcactl volume rename` and mount it at "
                   "%.100s, or set "
                   "`keep_image_volumes = false` to run without the data",
                   record->project, record->name, PB_STR(record->image_path));
  return 0;
}

int image_volumes_check_service(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *spec, struct err *err) {
  if (!spec || spec_discards_image_volumes(spec))
    return 0;

  AUTO_PB Model__ServiceSpec *amended = image_volumes_add_to_spec(cache, spec);
  for (size_t i = 0; i < amended->n_volumes; i++) {
    const Model__VolumeRecord *record = added_volume(cache, amended, i);
    if (record)
      return check_single_user(service, amended, record, err);
  }
  return 0;
}

/* Applies the remaining rules for volumes, as the agent will. */
static int check_amended(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, struct err *err) {
  AUTO_PB Model__ServiceSpec *amended = image_volumes_add_to_spec(cache, spec);
  struct err cause;
  if (amended->n_volumes == spec->n_volumes || spec_check_all(spec, cluster, &cause) < 0) /* other checks report the spec's own faults */
    return 0;

  if (spec_check_all(amended, cluster, &cause) < 0)
    return err_set(err, ERR_UNPROCESSABLE,
                   "the spec conflicts with the volume created for the image's VOLUME (%s): change that setting, or set `keep_image_volumes = false`",
                   cause.msg);
  return 0;
}

static int refuse_hiding(const Model__VolumeRecord *record, struct err *err) {
  return err_set(err, ERR_UNPROCESSABLE,
                 "this change would hide the data in %.100s, which is in volume %s/%s: copy the data to its new location if you need it "
                 "(`orcactl cp`), then set `keep_image_volumes = false`",
                 PB_STR(record->image_path), record->project, record->name);
}

/* The spec mounts something else at the path of an added volume. */
static int check_other_mount(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__VolumeRecord *record, struct err *err) {
  const Model__Volume *named = spec_volume_at(spec, PB_STR(record->image_path));
  if (!named || volume_exists(volume_get(cache, spec->project, named->source, "", NULL)))
    return refuse_hiding(record, err);
  if (named->copy_from)
    return 0;

  bool deployed = api_cache_service(cache, spec->project, spec->name, NULL) != NULL;
  AUTO_FREE char *stop = deployed ? xasprintf("`orcactl stop %s/%s` and ", spec->project, spec->name) : NULL;
  return err_set(err, ERR_UNPROCESSABLE,
                 "volume %s would start empty: to keep the data, first run %s`orcactl volume rename %s/%s %s/%s%s`; "
                 "otherwise set `keep_image_volumes = false`",
                 named->source, PB_STR(stop), spec->project, record->name, spec->project, named->source, spec->identity ? "@1" : "");
}

/* A database's data directory may be below the VOLUME, where a mount hides it too. */
static bool moves_data_directory(const Model__ServiceSpec *deployed, const Model__ServiceSpec *amended, const char *volume) {
  const struct engine *engine = engine_of_service(deployed);
  if (!engine || engine != engine_of_service(amended))
    return false;

  const Model__Volume *before = engine_data_volume(engine, deployed), *after = engine_data_volume(engine, amended);
  return before && strcmp(before->source, volume) == 0 && (!after || strcmp(after->source, volume) != 0);
}

/* deployed is NULL for a service that was removed: its volumes still exist. */
static int check_replacement(const struct api_cache *cache, const Model__ServiceSpec *deployed, const Model__ServiceSpec *spec, struct err *err) {
  if (spec_discards_image_volumes(spec))
    return 0;

  AUTO_PB Model__ServiceSpec *amended = image_volumes_add_to_spec(cache, spec);
  struct api_records all = volumes_of_project(cache, spec->project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    if (!image_volume_belongs_to(record, spec->name) || spec_uses_volume(spec, record->name))
      continue;
    if (deployed && !spec_uses_volume(deployed, record->name))
      continue;

    bool replaced = spec_mounts_path(spec, PB_STR(record->image_path));
    if (replaced && check_other_mount(cache, spec, record, err) < 0)
      return -1;
    if (!replaced && moves_data_directory(deployed, amended, record->name))
      return refuse_hiding(record, err);
  }
  return 0;
}

static int check_spec(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, struct err *err) {
  const Model__Service *old = api_cache_service(cache, spec->project, spec->name, NULL);
  AUTO_PB Model__Service *planned = old ? (void *)pb_clone(&old->base) : pb_new(&model__service__descriptor);
  if (replicas_change(cache, spec, old))
    set_replicas(cache, spec, old, planned);

  if (image_volumes_check_service(cache, planned, spec, err) < 0)
    return -1;
  if (check_replacement(cache, api_service_spec(cache, old), spec, err) < 0)
    return -1;
  return check_amended(cache, spec, cluster, err);
}

void image_volumes_check_deploy(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults) {
  const Model__ClusterSpec *cluster = set->cluster ? set->cluster : api_cache_cluster(cache, NULL);
  size_t index = 0;

  for (size_t i = 0; i < set->service_count; i++) {
    if (set->services[i]->job)
      continue;

    struct err err;
    AUTO_FREE char *path = xasprintf("services[%zu]", index++);
    if (check_spec(cache, set->services[i], cluster, &err) < 0)
      spec_fault_add(faults, "", 0, 0, path, "%s", err.msg);
  }
}
