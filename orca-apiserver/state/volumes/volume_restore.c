#include "orca-apiserver/state/volumes/volume_restore.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_checks.h"
#include "orca-apiserver/state/volumes/volume_join.h"
#include "orca-apiserver/state/volumes/volume_links.h"

#define STORAGE(name) MODEL__VOLUME_STORAGE__STORAGE_##name
#define FILL(name) MODEL__VOLUME_FILL__FILL_##name

static bool is_named(const struct volume_restore *request, const char *name) {
  for (size_t i = 0; i < request->count; i++)
    if (strcmp(request->names[i], name) == 0)
      return true;
  return false;
}

static bool is_emptied(const struct volume_restore *request, const char *name) {
  return request->emptied && strcmp(request->emptied, name) == 0;
}

/* What the loader has besides the restored volumes is changed by its hook, so it gets copies of these too. */
static bool is_loaders(const struct api_cache *cache, const struct volume_restore *request, const char *name) {
  return *request->loader && api_spec_volume(api_service_spec(cache, api_cache_service(cache, request->project, request->loader, NULL)), name);
}

static bool is_unloaded(const struct volume_restore *request, const char *name) {
  for (size_t i = 0; i < request->unloaded_count; i++)
    if (strcmp(request->unloaded[i], name) == 0)
      return !is_named(request, name);
  return false;
}

/* Returns the copy that `status` lists first for a volume that awaits a choice, or NULL. */
static const Model__VolumeCopy *best_option(const struct api_cache *cache, const Model__VolumeRecord *record) {
  return volume_awaits_choice(record) ? volume_best_option(cache, record, NULL) : NULL;
}

/* A restore_hook may fill any volume of its service. The user has chosen that for one with a copy only if no other volume awaits a choice. */
static bool is_filled_by_hook(const struct api_cache *cache, const struct volume_restore *request, const struct volume_links *links, size_t at) {
  if (request->emptied || request->skipped || !is_loaders(cache, request, links->volumes[at].name))
    return false;

  size_t choices = 0;
  for (size_t i = 0; i < links->count; i++)
    choices += volume_awaits_choice(links->volumes[i].record);
  return choices == 1 || !best_option(cache, links->volumes[at].record);
}

static bool gets_dump(const struct volume_restore *request, const char *name) {
  return is_emptied(request, name) || strcmp(PB_STR(request->skipped), name) == 0;
}

/* Returns whether the linked volume needs a separate restore after this request. */
static bool stays_unrestored(const struct api_cache *cache, const struct volume_restore *request, const struct volume_links *links, size_t at) {
  const struct linked_volume *v = &links->volumes[at];
  if (!volume_exists(v->record) || is_named(request, v->name) || gets_dump(request, v->name))
    return false;
  if (volume_awaits_choice(v->record))
    return !is_filled_by_hook(cache, request, links, at);
  if (volume_is_placeholder(v->record) || is_unloaded(request, v->name))
    return true;

  return !volume_is_reachable(cache, v->record) && request->awaits_restore && request->awaits_restore(cache, v->record);
}

static Model__VolumeRecord *open_or_create(struct volume_edit *edit, const struct volume_links *links, size_t at) {
  Model__VolumeRecord *record = volume_edit_open(edit, links->project, links->volumes[at].name, links->volumes[at].slot);
  if (!volume_exists(record))
    volume_create(edit, record, links->volumes[at].storage, MODEL__VOLUME_STATE__VOLUME_REMOVED);
  return record;
}

static int join_restore(struct volume_edit *edit, const struct volume_restore *request, const struct volume_links *links, size_t at,
                        const Model__VolumeOperation *shared, struct err *err) {
  char origin[200];
  const struct linked_volume *v = &links->volumes[at];
  bool named = is_named(request, v->name), loaders = is_loaders(edit->cache, request, v->name), exists = volume_exists(v->record);
  bool unloaded = is_unloaded(request, v->name);
  if (!named && !loaders && !unloaded && (!exists || volume_is_reachable(edit->cache, v->record)))
    return 0;
  if (volume_check_free(edit->cache, v->record, err) < 0 || (exists && volume_check_unused(edit->cache, v->record, request->stop, err) < 0))
    return -1;
  if (named && v->storage == STORAGE(HOST_PATH) && !volume_host_path(edit->cache, links->project, v->name))
    return err_set(err, ERR_UNPROCESSABLE, "no service mounts the host path %s: deploy the service first, or use `--volume %s --to VOLUME`", v->name,
                   v->name);
  if (named && v->storage == STORAGE(HOST_PATH) && volume_check_no_backup_target(edit->cache, links->project, v->name, err) < 0)
    return -1;

  if (unloaded)
    PB_SET(open_or_create(edit, links, at), undecided, true);

  bool unrestored = stays_unrestored(edit->cache, request, links, at);
  snprintf(origin, sizeof origin, "backup %s", request->backup);
  if (unrestored)
    snprintf(origin, sizeof origin, "%s", VOLUME_ORIGIN_PLACEHOLDER);

  if (named)
    volume_join_filled(edit, open_or_create(edit, links, at), shared, FILL(BACKUP), origin);
  else if (exists && volume_is_reachable(edit->cache, v->record))
    volume_join_filled(edit, open_or_create(edit, links, at), shared, is_emptied(request, v->name) ? FILL(EMPTY) : FILL(CLONE), origin);
  else if (v->storage != STORAGE(DOCKER) && loaders)
    return err_set(err, ERR_CONFLICT,
                   "volume %s/%s uses a driver and does not exist yet: run `orcactl volume reset %s/%s` or deploy the service first", links->project,
                   v->name, links->project, v->name);
  else
    volume_join_empty(edit, open_or_create(edit, links, at), shared, unrestored || gets_dump(request, v->name) ? origin : VOLUME_ORIGIN_EMPTY);
  return 0;
}

/* Returns the node of the copy that the user will probably choose for a linked volume, or "". A revert needs all volumes on that node. */
static const char *node_of_choice(const struct api_cache *cache, const struct volume_links *links) {
  const Model__VolumeCopy *best = NULL;

  for (size_t i = 0; i < links->count; i++) {
    const Model__VolumeCopy *copy = links->volumes[i].replaced ? NULL : best_option(cache, links->volumes[i].record);
    if (copy && (!best || volume_old_copy_rank(copy) > volume_old_copy_rank(best)))
      best = copy;
  }
  return best ? best->node : "";
}

int volume_begin_restore(struct volume_edit *edit, const struct volume_restore *request, struct err *err) {
  struct volume_links links;
  char node[64];
  if (volume_check_cluster(edit->cache, err) < 0 ||
      volume_links_find(edit->cache, request->project, PB_STR(request->slot), request->names, request->count, &links, err) < 0)
    return -1;
  for (size_t i = 0; i < links.count; i++)
    links.volumes[i].replaced = is_named(request, links.volumes[i].name) || is_emptied(request, links.volumes[i].name);

  const char *preferred = *request->node ? "" : node_of_choice(edit->cache, &links);
  bool is_placed = *preferred && volume_links_choose_node(edit->cache, &links, preferred, node, err) == 0;
  if (!is_placed && volume_links_choose_node(edit->cache, &links, request->node, node, err) < 0)
    return -1;

  Model__VolumeOperation shared = volume_operation_of(request->id, MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE, node);
  shared.backup = PB_BORROW(request->backup);
  PB_SET(&shared, backup_ms, request->backup_ms);
  shared.has_by_recovery = shared.by_recovery = request->by_recovery;
  shared.loader = *request->loader ? PB_BORROW(request->loader) : NULL;
  for (size_t i = 0; i < links.count; i++)
    if (join_restore(edit, request, &links, i, &shared, err) < 0)
      return -1;
  return 0;
}
