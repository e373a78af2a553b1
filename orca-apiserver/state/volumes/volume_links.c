#include "orca-apiserver/state/volumes/volume_links.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/architecture.h"
#include "orca-apiserver/state/wanted_replicas.h"

/* ---- which volumes ---- */

static const struct linked_volume *find(const struct volume_links *links, const char *name) {
  for (size_t i = 0; i < links->count; i++)
    if (strcmp(links->volumes[i].name, name) == 0)
      return &links->volumes[i];
  return NULL;
}

static int add(const struct api_cache *cache, struct volume_links *links, const char *name, Model__VolumeStorage storage, struct err *err) {
  if (find(links, name))
    return 0;
  if (links->count == VOLUME_GROUP_MAX)
    return err_set(err, ERR_UNPROCESSABLE, "more than %d volumes are linked to %s/%s through shared services", VOLUME_GROUP_MAX, links->project,
                   links->volumes[0].name);
  struct linked_volume *v = &links->volumes[links->count++];
  const Model__VolumeRecord *itself = volume_get(cache, links->project, name, "", NULL);
  *v = (struct linked_volume){.record = itself};
  if (links->member)
    v->record = volume_of_member(cache, links->project, name, links->member);
  else if (*links->slot)
    v->record = volume_for_node(itself, volume_get(cache, links->project, name, links->slot, NULL), links->slot, true);
  v->storage = volume_exists(v->record) ? v->record->storage : storage;
  snprintf(v->name, sizeof v->name, "%s", name);
  snprintf(v->slot, sizeof v->slot, "%s", v->record ? PB_STR(v->record->slot) : storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED ? "" : links->slot);
  if (links->member && !v->record)
    member_slot(links->member, storage, v->slot);
  return 0;
}

static bool is_pinned(const Model__ServiceSpec *spec) {
  return spec->placement && *PB_STR(spec->placement->node);
}

/* Services that only have a shared volume in common run where they like. */
static bool is_user(const struct volume_links *links, const Model__ServiceSpec *spec) {
  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
    const struct linked_volume *v = find(links, use.name);
    if (v && (v->storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED || v == links->volumes))
      return true;
  }
  return false;
}

static int add_volumes_of(const struct api_cache *cache, struct volume_links *links, const Model__ServiceSpec *spec, struct err *err) {
  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);)
    if ((use.volume || !is_pinned(spec)) && add(cache, links, use.name, use.storage, err) < 0)
      return -1;
  return 0;
}

static uint32_t member_of(const struct api_cache *cache, const char *project, const char *name, const char *slot) {
  struct spec_walk walk = specs_of_project(cache, project);
  for (const Model__ServiceSpec *spec; !*slot && *name == ':' && (spec = next_spec(&walk));)
    if (spec->identity && spec_uses_volume(spec, name))
      return 1; /* see member_slot() */
  return volume_slot_member(cache, project, name, slot);
}

int volume_links_find(const struct api_cache *cache, const char *project, const char *slot, const char *const *names, size_t count,
                      struct volume_links *ret, struct err *err) {
  ret->project = project;
  ret->slot = slot;
  ret->member = count ? member_of(cache, project, names[0], slot) : 0;
  ret->leaves_drained = false;
  ret->per_node = "";
  ret->count = 0;
  for (size_t i = 0; i < count; i++) {
    const Model__Volume *definition = volume_definition(cache, project, names[i]);
    Model__VolumeStorage otherwise = *names[i] == ':' ? MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH : MODEL__VOLUME_STORAGE__STORAGE_DOCKER;
    if (add(cache, ret, names[i], definition ? spec_volume_storage(definition) : otherwise, err) < 0)
      return -1;
  }
  for (size_t before = 0; before != ret->count;) {
    struct spec_walk walk = specs_of_project(cache, project);
    before = ret->count;
    for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));) {
      if (!is_user(ret, spec))
        continue;
      if (service_replicas_mode(walk.service) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
        ret->per_node = walk.name;
      if (add_volumes_of(cache, ret, spec, err) < 0)
        return -1;
    }
  }
  return 0;
}

/* ---- which node ---- */

int volume_check_release(const struct api_cache *cache, const char *node, struct err *err) {
  if (node_has_earlier_release(cache, node))
    return err_set(err, ERR_CONFLICT, "node %s or a master runs an earlier release of orca: finish `orcactl update` first", node);
  return 0;
}

int volume_check_copying(const struct api_cache *cache, const char *node, struct err *err) {
  const Model__NodeStatus *status = api_cache_node_status(cache, node);
  if (!status || !status->storage || !status->storage->has_rsync)
    return err_set(err, ERR_CONFLICT, "node %s runs an earlier release, which does not support rsync transfers: finish `orcactl update` first", node);
  return volume_check_release(cache, node, err);
}

static int check_users(const struct api_cache *cache, const struct volume_links *links, const Model__Node *node, struct err *err) {
  struct spec_walk walk = specs_of_project(cache, links->project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));) {
    const Model__Placement *placement = spec->placement;
    if (!is_user(links, spec))
      continue;
    if (!architecture_fits(service_architectures(cache, links->project, walk.name), api_cache_node_status(cache, node->name)))
      return err_set(err, ERR_UNPROCESSABLE, "%s: its image does not support the architecture of %s", walk.name, node->name);
    if (!placement)
      continue;
    if (is_pinned(spec) && strcmp(placement->node, node->name) != 0)
      return err_set(err, ERR_UNPROCESSABLE, "%s: its [service.placement] requires node %s", walk.name, placement->node);
    for (size_t i = 0; i < placement->n_labels; i++) /* labels orca.service/NAME are about what runs there, and are left to the scheduler */
      if (strncmp(PB_STR(placement->labels[i]->key), "orca.service/", 13) != 0 && !node_has_labels(node, &placement->labels[i], 1))
        return err_set(err, ERR_UNPROCESSABLE, "%s: its [service.placement] requires the label %s, which %s lacks", walk.name,
                       PB_STR(placement->labels[i]->key), node->name);
  }
  return 0;
}

/* Another member that runs on the node, or would come back to it. 0: none. */
static uint32_t other_member_on(const struct api_cache *cache, const struct volume_links *links, const char *node) {
  struct api_records instances = api_records_of_project(cache, API_INSTANCES, links->project);
  for (size_t i = 0; i < links->count; i++) {
    struct api_records slots = volume_slots(cache, links->project, links->volumes[i].name);
    for (const Model__VolumeRecord *slot; (slot = api_next(&slots));)
      if (volume_exists(slot) && slot->member && slot->member != links->member &&
          (strcmp(volume_home(slot), node) == 0 || (volume_replacement(slot) && strcmp(PB_STR(slot->operation->node), node) == 0)))
        return slot->member;
  }
  for (const Model__Instance *instance; (instance = api_next(&instances));)
    if (instance->member && instance->member != links->member && instance->desired == MODEL__DESIRED__DESIRED_RUN &&
        strcmp(PB_STR(instance->node), node) == 0 && instance_spec(cache, instance) && is_user(links, instance_spec(cache, instance)))
      return instance->member;
  return 0;
}

static int check_works(const struct api_cache *cache, const char *node, struct err *err) {
  if (!api_cache_node(cache, node, NULL))
    return err_set(err, ERR_UNPROCESSABLE, "node: %s does not exist", node);
  return node_can_work(cache, node) ? volume_check_release(cache, node, err) : err_set(err, ERR_UNPROCESSABLE, "node: %s is not ready", node);
}

int volume_links_check_node(const struct api_cache *cache, const struct volume_links *links, const char *name, struct err *err) {
  const Model__Node *node = api_cache_node(cache, name, NULL);
  if (check_works(cache, name, err) < 0)
    return -1;
  if (PB_GET(node, drain, false))
    return err_set(err, ERR_UNPROCESSABLE, "node: %s is being drained", name);
  if (!node_takes_project(node, links->project))
    return err_set(err, ERR_UNPROCESSABLE, "node: %s is not available to project %s", name, links->project);
  uint32_t other = links->member ? other_member_on(cache, links, name) : 0;
  if (other)
    return err_set(err, ERR_UNPROCESSABLE, "node: %s has member %u or its volumes, and each member needs its own node", name, other);
  for (size_t i = 0; i < links->count; i++)
    if (!*links->volumes[i].slot && volume_exists(volume_get(cache, links->project, links->volumes[i].name, name, NULL)))
      return err_set(err, ERR_UNPROCESSABLE, "node: %s already has its own volume %s/%s", name, links->project, links->volumes[i].name);
  return check_users(cache, links, node, err);
}

/* The volume that keeps the others on its node. NULL: none does. */
static const Model__VolumeRecord *anchor_of(const struct api_cache *cache, const struct volume_links *links) {
  for (size_t i = 0; i < links->count; i++) {
    const struct linked_volume *v = &links->volumes[i];
    if (!v->replaced && volume_is_reachable(cache, v->record) && *volume_home(v->record))
      return v->record;
  }
  return NULL;
}

static const char *present_node(const struct api_cache *cache, const struct volume_links *links) {
  for (size_t i = 0; i < links->count; i++) {
    const char *home = volume_home(links->volumes[i].record);
    if (*home && !node_is_gone(cache, home))
      return home;
  }
  return "";
}

static int choose_emptiest(const struct api_cache *cache, const struct volume_links *links, char out[64], struct err *err) {
  struct api_records nodes = api_records(cache, API_NODES);
  struct err why = {.msg = "no nodes are available"};
  uint32_t least = UINT32_MAX;
  for (const Model__Node *node; (node = api_next(&nodes));) {
    if (!node_can_work(cache, node->name) || volume_links_check_node(cache, links, node->name, &why) < 0)
      continue;
    uint32_t used = api_cache_node_status(cache, node->name)->disk_percent;
    if (used < least)
      snprintf(out, 64, "%s", node->name);
    least = used < least ? used : least;
  }
  return least != UINT32_MAX ? 0 : err_set(err, ERR_UNPROCESSABLE, "no node can host the volume: %s", why.msg);
}

int volume_links_choose_node(const struct api_cache *cache, const struct volume_links *links, const char *wanted, char out[64], struct err *err) {
  const Model__VolumeRecord *anchor = anchor_of(cache, links);
  bool of_node = *links->slot && !links->member;
  const char *fixed = of_node ? links->slot : volume_home(anchor), *present = present_node(cache, links);
  if (links->member && *present && !*wanted && !*fixed && links->leaves_drained && api_cache_node(cache, present, NULL)->drain)
    present = "";
  if (of_node && *wanted && strcmp(wanted, fixed) != 0)
    return err_set(err, ERR_UNPROCESSABLE, "node: this per-node volume belongs to %s", fixed);
  if (*fixed && *wanted && strcmp(wanted, fixed) != 0)
    return err_set(err, ERR_UNPROCESSABLE, "node: its services also use volume %s, which is on %s: move them together with `orcactl volume move`",
                   anchor->name, fixed);
  const char *node = *fixed ? fixed : *wanted ? wanted : present;
  if (!*node)
    return choose_emptiest(cache, links, out, err);
  snprintf(out, 64, "%s", node);
  if (*fixed || strcmp(node, present) == 0)
    return check_works(cache, node, err);
  return *present && volume_check_release(cache, present, err) < 0 ? -1 : volume_links_check_node(cache, links, node, err);
}
