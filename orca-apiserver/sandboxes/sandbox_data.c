#include "orca-apiserver/sandboxes/sandbox_data.h"

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/backup_rules.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/spec.h"
#include "orca-apiserver/sandboxes/sandbox_spec.h"
#include "orca-apiserver/state/dependencies/service_dependencies.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"

/* sandbox_spec() replaces only the mounts of the main container with volumes. */
static bool is_replaced_host_path(const Model__ServiceSpec *spec, const char *name) {
  Model__ServiceSpec main_container = *spec;
  main_container.n_containers = 0;
  return spec_backs_up_host_path(spec, name) && spec_uses_volume(&main_container, name);
}

int sandbox_check_backup(const Model__Backup *backup, const Model__ServiceSpec *spec, struct err *err) {
  for (size_t i = 0; i < backup->n_volumes; i++)
    if (!api_spec_volume(spec, backup->volumes[i]) && !is_replaced_host_path(spec, backup->volumes[i]))
      return err_set(err, ERR_UNPROCESSABLE, "the service does not mount %s as a named volume", backup->volumes[i]);

  const struct backup_rules rules = backup_rules_of(spec);
  const struct restore_rules restore = restore_rules_of(spec, backup);
  for (size_t i = 0; i < spec->n_volumes; i++) {
    const char *name = PB_STR(spec->volumes[i]->source);
    bool is_optional = spec->volumes[i] == rules.dump || backup_rules_exclude(&rules, name) || restore_rules_rebuild(&restore, name);
    if (!is_optional && !names_contain(backup->volumes, backup->n_volumes, name))
      return err_set(err, ERR_UNPROCESSABLE, "the backup does not contain the service's volume %s", name);
  }

  if (restore.load != RESTORE_FILES)
    return 0;
  if (rules.engine && (!rules.data || !names_contain(backup->volumes, backup->n_volumes, rules.data->source)))
    return err_set(err, ERR_UNPROCESSABLE, "the backup does not contain the database's data directory, and no restore_hook loads a dump");
  if (!rules.engine && rules.written->n_pre_hook && rules.written->n_exclude)
    return err_set(err, ERR_UNPROCESSABLE, "volume %s is excluded, and no restore_hook loads the dump", rules.written->exclude[0]);
  return 0;
}

static bool has_record(const struct api_cache *cache, const char *project, const char *volume) {
  return volume_exists(volume_get(cache, project, volume, "", NULL)) || volume_slots(cache, project, volume).count;
}

static bool has_data_at(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *target) {
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (strcmp(PB_STR(spec->volumes[i]->target), target) == 0 && has_record(cache, spec->project, spec->volumes[i]->source))
      return true;
  return false;
}

/* Almost anything starts on an empty directory, so a mistyped volume name would pass. */
static int check_dropped_volumes(const struct api_cache *cache, const Model__ServiceSpec *spec, struct err *err) {
  const Model__Service *service = api_cache_service(cache, spec->project, spec->name, NULL);
  const Model__Revision *running = service ? service_running_revision(cache, service) : NULL;
  AUTO_PB Model__ServiceSpec *before = running ? sandbox_detached_spec(running->spec) : NULL;

  for (size_t i = 0; before && i < before->n_volumes; i++) {
    const Model__Volume *volume = before->volumes[i];
    bool is_dropped = !spec_uses_volume(spec, volume->source) && !has_data_at(cache, spec, PB_STR(volume->target));
    if (is_dropped && has_record(cache, spec->project, volume->source))
      return err_set(err, ERR_UNPROCESSABLE, "%s would start without its data in volume %s: mount it at %s again, or deploy without a rehearsal",
                     spec->name, volume->source, PB_STR(volume->target));
  }
  return 0;
}

static int check_volume(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Volume *volume, struct err *err) {
  bool exists = has_record(cache, spec->project, volume->source);
  bool has_own_source = volume->copy_from || spec_volume_storage(volume) != MODEL__VOLUME_STORAGE__STORAGE_DOCKER || spec_seed_is_streamed(volume);
  if (!exists && has_own_source)
    return err_set(err, ERR_UNPROCESSABLE, "the new volume %s gets its data only during a deploy: deploy the volume first", volume->source);

  const Model__Volume *deployed = volume_with_seed(cache, spec->project, volume->source);
  if (spec_seed_is_streamed(volume) && (!deployed || strcmp(PB_STR(deployed->seed_version), PB_STR(volume->seed_version)) != 0))
    return err_set(err, ERR_UNPROCESSABLE, "changes to the node-only directory of volume %s cannot be applied in a sandbox: deploy them first",
                   volume->source);
  return 0;
}

static int check_unmounted_data(const struct api_cache *cache, const Model__ServiceSpec *spec, struct err *err) {
  struct image_volume_walk walk = image_volumes_reported(cache);
  for (const Model__ImageVolume *volume; !spec_discards_image_volumes(spec) && (volume = image_volume_next(&walk));) {
    bool is_own = strcmp(volume->project, spec->project) == 0 && strcmp(volume->service, spec->name) == 0;
    if (is_own && !volume->retired_ms && !volume->job)
      return err_set(err, ERR_UNPROCESSABLE, "%s has data in the image volume %s: mount a named volume there, or set keep_image_volumes = false",
                     spec->name, volume->path);
  }

  /* Engines without dumps also serve as caches. */
  const struct engine *engine = engine_of_service(spec);
  bool is_deployed = api_cache_service(cache, spec->project, spec->name, NULL) != NULL;
  if (engine && engine_can_dump(engine) && is_deployed && !spec_next_volume(spec, &(size_t){0}, &(struct volume_use){0}))
    return err_set(err, ERR_UNPROCESSABLE, "the database %s has no volume to copy: keep its data in a named volume", spec->name);
  return 0;
}

static int refuse_bind_mount(const Model__ServiceSpec *spec, const char *path, struct err *err) {
  Model__ServiceSpec main_container = *spec; /* shares its parts */
  main_container.n_containers = 0;

  const char *remedy =
      spec_can_back_up_host_path(&main_container, path) ? "list it in `host_paths` of [service.backup]" : "move its data to a named volume";
  return err_set(err, ERR_UNPROCESSABLE, "%s writes to the bind mount %s: %s and deploy that first, or mount it read-only", spec->name, path, remedy);
}

int sandbox_check_snapshot(const struct api_cache *cache, const Model__ServiceSpec *spec, struct err *err) {
  const Model__Mount *mount;
  for (size_t i = 0; (mount = spec_mount(spec, i)); i++) {
    char name[VOLUME_NAME_MAX];
    if (mount->read_only || (!mount->shared && !spec_mounts_node_data(mount)))
      continue;

    volume_name_of_host_path(mount->source, name);
    if (!is_replaced_host_path(spec, name) || !volume_exists(volume_get(cache, spec->project, name, "", NULL)))
      return refuse_bind_mount(spec, mount->source, err);
  }

  if (spec->n_volumes && spec->replicas_mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
    return err_set(err, ERR_UNPROCESSABLE, "%s has different data on each node, but a sandbox runs only one instance", spec->name);
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (check_volume(cache, spec, spec->volumes[i], err) < 0)
      return -1;
  if (check_dropped_volumes(cache, spec, err) < 0)
    return -1;
  return check_unmounted_data(cache, spec, err);
}

const char *sandbox_data_node(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct volume_use use;

  for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
    const Model__VolumeRecord *record =
        spec->identity ? volume_of_member(cache, spec->project, use.name, 1) : volume_get(cache, spec->project, use.name, "", NULL);
    if (volume_exists(record))
      return volume_home(record);
  }
  return NULL;
}
