#include "orca-apiserver/state/volumes/volume_adoption.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/snapshot_parts.h"
#include "orca-apiserver/state/volumes/volume_late_copy.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define OLD_COPIES_MAX 64u /* of one volume: reports can't make its record grow without a limit */
#define UNDECIDED "several nodes have a copy, and none is in use: run `orcactl volume revert`"
#define FOUND "found on its node"

static Model__VolumeStorage storage_by_specs(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Volume *definition = volume_definition(cache, project, name);
  return *name == ':' ? MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH
         : definition ? spec_volume_storage(definition)
                      : MODEL__VOLUME_STORAGE__STORAGE_DOCKER;
}

static bool may_have_project(const struct api_cache *cache, const char *name, const char *project) {
  const Model__Node *node = api_cache_node(cache, PB_STR(name), NULL);
  return node && node_takes_project(node, project);
}

/* The instance on the node that uses the volume; one with a container if there is any. NULL: there is none. */
static const Model__Instance *user_on(const struct api_cache *cache, const char *node, const char *project, const char *name,
                                      bool *ret_has_container) {
  const struct api_smap *instances = api_cache_with(cache, API_INSTANCES, node);
  const Model__Instance *user = NULL;
  *ret_has_container = false;
  for (size_t i = 0; i < instances->count && !*ret_has_container; i++) {
    const Model__Instance *instance = API_MSG(&instances->list[i], Model__Instance);
    if (strcmp(PB_STR(instance->project), project) != 0 || !spec_uses_volume(instance_spec(cache, instance), name))
      continue;
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    *ret_has_container = status && *PB_STR(status->container_id);
    user = instance;
  }
  return user;
}

static Model__VolumeCopy *add_found_copy(const struct volume_edit *edit, Model__VolumeRecord *record, const char *node, const char *name,
                                         bool is_current) {
  if (is_current)
    return volume_add_copy(edit, record, node, name, MODEL__COPY_ROLE__COPY_CURRENT, FOUND);

  Model__VolumeCopy *copy = volume_add_copy(edit, record, node, name, MODEL__COPY_ROLE__COPY_OLD, FOUND);
  PB_SET(copy, doubt, MODEL__COPY_DOUBT__DOUBT_UNDATED);
  return copy;
}

/* ---- the upgrade ---- */

enum claim { CLAIM_NONE, CLAIM_OLD, CLAIM_REPORTED, CLAIM_IN_USE };

static enum claim claim_of(const struct api_cache *cache, const Model__Node *node, const char *id, const char *project, const char *name) {
  const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node->name));
  bool has_container;
  const Model__Instance *user = user_on(cache, PB_STR(node->name), project, name, &has_container);
  bool reported = status && names_contain(status->volumes, status->n_volumes, id);
  if (has_container || (user && reported))
    return CLAIM_IN_USE;
  if (!reported || !node_takes_project(node, project))
    return CLAIM_NONE;
  return names_contain(node->old_volumes, node->n_old_volumes, id) ? CLAIM_OLD : CLAIM_REPORTED;
}

static bool has_per_node_user(const struct api_cache *cache, const char *project, const char *name) {
  struct spec_walk walk = specs_of_project(cache, project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    if (service_replicas_mode(walk.service) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE && spec_uses_volume(spec, name))
      return true;
  return false;
}

static void record_copy(struct volume_edit *edit, Model__VolumeRecord *record, Model__VolumeStorage storage, const char *node, bool counts) {
  char plain[VOLUME_COPY_MAX];
  volume_plain_copy(plain, record->project, record->name);
  if (!volume_exists(record)) {
    volume_create(edit, record, storage, MODEL__VOLUME_STATE__VOLUME_LOST);
    api_set_text(&record->reason, UNDECIDED);
  }
  add_found_copy(edit, record, node, plain, counts);
  if (counts)
    volume_set_state(record, MODEL__VOLUME_STATE__VOLUME_READY, NULL);
}

static void migrate_volume(struct volume_edit *edit, const char *id, const char *project, const char *name) {
  const struct api_cache *cache = edit->cache;
  size_t counts[CLAIM_IN_USE + 1] = {0};
  Model__VolumeStorage storage = storage_by_specs(cache, project, name);
  struct api_records nodes = api_records(cache, API_NODES), again = nodes;
  for (const Model__Node *node; (node = api_next(&nodes));)
    counts[claim_of(cache, node, id, project, name)]++;
  if (counts[CLAIM_NONE] == nodes.count)
    return;
  if (storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED) {
    record_copy(edit, volume_edit_open(edit, project, name, ""), storage, "", true);
    return;
  }
  bool per_node = has_per_node_user(cache, project, name);
  enum claim best = counts[CLAIM_IN_USE] ? CLAIM_IN_USE : CLAIM_REPORTED;
  for (const Model__Node *node; (node = api_next(&again));) {
    enum claim claim = claim_of(cache, node, id, project, name);
    bool own = per_node || counts[CLAIM_IN_USE] > 1; /* each running container keeps the copy that it has */
    if (claim != CLAIM_NONE)
      record_copy(edit, volume_edit_open(edit, project, name, own ? node->name : ""), storage, node->name,
                  own || (claim == best && counts[best] == 1));
  }
}

/* The names of all volumes that nodes report or instances have, as PROJECT/NAME. */
static void collect_names(const struct api_cache *cache, struct api_smap *names) {
  char id[VOLUME_ID_MAX];
  struct volume_use use;
  struct api_records statuses = api_records(cache, API_NODE_STATUS), instances = api_records(cache, API_INSTANCES);
  for (const Model__NodeStatus *status; (status = api_next(&statuses));)
    for (size_t i = 0; i < status->n_volumes; i++)
      api_smap_slot(names, status->volumes[i]);
  for (const Model__Instance *instance; (instance = api_next(&instances));) {
    const Model__ServiceSpec *spec = instance_spec(cache, instance);
    for (size_t at = 0; spec && spec_next_volume(spec, &at, &use);) {
      volume_id(id, PB_STR(instance->project), use.name, "");
      api_smap_slot(names, id);
    }
  }
}

/* A move of an earlier release stopped services by pausing them, and only its own leader resumed them. */
static void resume_moved_services(struct volume_edit *edit) {
  struct api_records all = api_records_with_sandboxes(edit->cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));) {
    if (strncmp(PB_STR(service->paused_with), "volume ", 7) != 0)
      continue;
    Model__Service resumed = *service; /* shares its texts */
    resumed.has_paused = resumed.has_stopped = 0;
    resumed.paused_with = NULL;
    api_put_at(edit->txn, all.key, all.mod, &resumed.base);
  }
}

static void mark_recorded(const struct volume_edit *edit) {
  uint64_t mod;
  const Model__StorageState *stored = api_record_at(edit->cache, API_STORAGE, KEY_STORAGE, &mod);
  Model__StorageState state = stored ? *stored : (Model__StorageState)MODEL__STORAGE_STATE__INIT;
  PB_SET(&state, recorded_ms, edit->now_ms);
  api_put_at(edit->txn, KEY_STORAGE, mod, &state.base);
}

bool volumes_migrate(struct volume_edit *edit) {
  const Model__StorageState *state = api_record_at(edit->cache, API_STORAGE, KEY_STORAGE, NULL);
  struct api_smap names = {0};
  char project[64], name[VOLUME_NAME_MAX], slot[64];
  if (state && state->recorded_ms)
    return false;
  collect_names(edit->cache, &names);
  for (size_t i = 0; i < names.count && !volume_edit_is_full(edit); i++)
    if (volume_id_parse(names.list[i].key, project, name, slot) && !*slot && !volume_get(edit->cache, project, name, "", NULL) &&
        !volume_slots(edit->cache, project, name).count)
      migrate_volume(edit, names.list[i].key, project, name);
  api_smap_clear(&names, NULL);
  if (volume_edit_is_full(edit))
    return true;
  resume_moved_services(edit);
  mark_recorded(edit);
  return true;
}

/* ---- copies that no record has ---- */

static const Model__VolumeCopy *copy_on(const Model__VolumeRecord *record, const char *node, const char *name) {
  for (size_t i = 0; record && i < record->n_copies; i++) {
    const Model__VolumeCopy *copy = record->copies[i];
    if (strcmp(PB_STR(copy->name), name) == 0 && (!*PB_STR(copy->node) || strcmp(copy->node, node) == 0))
      return copy;
  }
  return NULL;
}

/* The labels of a copy name the volume that it was made for; it may have been renamed since. NULL: no record has it. */
static const Model__VolumeRecord *record_with(const struct api_cache *cache, const char *node, const Model__FoundCopy *found) {
  const Model__VolumeRecord *record = api_record(cache, API_VOLUMES, PB_STR(found->volume), NULL);
  struct api_records all = api_records_with_sandboxes(cache, API_VOLUMES);
  while (!copy_on(record, node, PB_STR(found->name)))
    if (!(record = api_next(&all)))
      return NULL;
  return record;
}

/* Whether the copy is the node's own: not another node's on the same Docker. */
static bool is_own(const struct api_cache *cache, const char *node, const Model__FoundCopy *found) {
  return !found->made_by || (!api_cache_node(cache, found->made_by, NULL) && api_cache_node(cache, node, NULL)->index);
}

/* A copy in use has the newest data, so old copies must not exclude it. record may be NULL. */
static bool has_room(const Model__VolumeRecord *record, const Model__FoundCopy *found) {
  return !record || record->n_copies < (found->in_use ? 2 * OLD_COPIES_MAX : OLD_COPIES_MAX);
}

struct owner {
  char project[64], name[VOLUME_NAME_MAX], slot[64];
};

/* Finds the volume that adopts a reported copy. Returns false if the copy is recorded, is an image volume, is not allowed on the node or is about to
 * get a record for its instance, or if the volume's record is full. */
static bool find_owner(const struct api_cache *cache, const char *node, const Model__FoundCopy *found, struct owner *ret) {
  char *project = ret->project, *name = ret->name, *slot = ret->slot;
  if (found->image || record_with(cache, node, found))
    return false;
  if (!volume_id_parse(PB_STR(found->volume), project, name, slot) || *name == ':' || !may_have_project(cache, node, project) ||
      !is_own(cache, node, found))
    return false;

  char plain[VOLUME_COPY_MAX];
  bool has_container;
  volume_plain_copy(plain, project, name);
  const Model__Instance *user = user_on(cache, node, project, name, &has_container);
  if (user && strcmp(found->name, plain) == 0 && !cluster_is_held(cache) && !volume_of_instance(cache, user, name))
    return false;

  if (!volume_slot_member(cache, project, name, slot)) {
    bool has_slot = *slot || volume_exists(volume_get(cache, project, name, node, NULL));
    if (has_slot && volume_slot_member(cache, project, name, node))
      return false; /* the node's name is a member's number */

    if (has_slot || has_per_node_user(cache, project, name))
      snprintf(ret->slot, sizeof ret->slot, "%s", node);
  }
  return has_room(volume_get(cache, project, name, slot, NULL), found);
}

bool volume_copy_has_snapshot_name(const char *copy) {
  return strncmp(copy, SNAPSHOT_COPY_PREFIX, strlen(SNAPSHOT_COPY_PREFIX)) == 0;
}

static void date_by_note(const Model__VolumeRecord *record, Model__VolumeCopy *copy, const Model__FoundCopy *found) {
  const Model__CopyNote *note = found->note;
  if (note && !note->activated && !found->in_use)
    volume_date_by_sync(copy, note);

  if (!note || !note->activated)
    return;

  /* The copy was replaced before the active copy was activated, and before a recovery last saw the volume on another node. */
  const Model__VolumeCopy *current = volume_current(record);
  if (current && note->ms < current->since_ms)
    copy->since_ms = MIN(copy->since_ms, current->since_ms - 1);

  const Model__VolumeRecovery *recovery = record->recovery;
  if (recovery && note->ms < recovery->used_ms && !copy_was_on_node(copy, found, PB_STR(recovery->node)))
    copy->since_ms = MIN(copy->since_ms, recovery->used_ms - 1);
}

/* A copy that a master has is as trustworthy as the state: it is how a new cluster takes over the volumes of an earlier one. */
static void adopt(struct volume_edit *edit, Model__VolumeRecord *record, const char *node, const Model__FoundCopy *found) {
  bool first = !volume_exists(record), trusted = first && api_record(edit->cache, API_MASTERS, node, NULL);
  if (!has_room(record, found))
    return;

  /* It may be incomplete, or modified by a sandbox, although its labels name this volume. */
  if (volume_copy_has_snapshot_name(found->name)) {
    volume_set_orphaned_snapshot(edit, volume_add_copy(edit, record, node, found->name, MODEL__COPY_ROLE__COPY_SNAPSHOT, FOUND));
    return;
  }

  if (first) {
    volume_create(edit, record, storage_by_specs(edit->cache, record->project, record->name), MODEL__VOLUME_STATE__VOLUME_LOST);
    api_set_text(&record->reason, VOLUME_REASON_UNCONFIRMED);
  }
  bool shared = first && record->storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED;
  Model__VolumeCopy *copy = add_found_copy(edit, record, shared ? "" : node, found->name, trusted || shared);
  if (!trusted && !shared && !cluster_is_held(edit->cache)) /* the end of a hold dates all copies */
    date_by_note(record, copy, found);
  volume_record_missed_recovery(edit->cache, record, copy, found->note);
  if (record->recovery && (!found->note || found->note->ms < record->recovery->ms))
    PB_SET(copy, unseen, true);
  if (trusted || shared)
    volume_set_state(record, MODEL__VOLUME_STATE__VOLUME_READY, NULL);
  volume_edit_event(edit, record, trusted ? "info" : "warn", "volume.copy_found", "has an untracked copy on %s: %s %u", node,
                    trusted || shared ? "adopted as active copy" : "kept as old copy", copy->number);
}

void volumes_adopt_found(struct volume_edit *edit, const Model__NodeStatus *status) {
  const char *node = PB_STR(status->name);
  for (size_t i = 0; status->storage && i < status->storage->n_copies && !volume_edit_is_full(edit); i++) {
    const Model__FoundCopy *found = status->storage->copies[i];
    struct owner owner;
    if (!find_owner(edit->cache, node, found, &owner))
      continue;

    Model__VolumeRecord *record = volume_edit_open(edit, owner.project, owner.name, owner.slot);
    if (!copy_on(record, node, found->name))
      adopt(edit, record, node, found);
  }
}

bool volumes_await_adoption(const struct api_cache *cache) {
  struct api_records statuses = api_records(cache, API_NODE_STATUS);
  struct owner owner;

  for (const Model__NodeStatus *status; (status = api_next(&statuses));)
    for (size_t i = 0; status->storage && i < status->storage->n_copies; i++)
      if (find_owner(cache, PB_STR(status->name), status->storage->copies[i], &owner))
        return true;
  return false;
}
