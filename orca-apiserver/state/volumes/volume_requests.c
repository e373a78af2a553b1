#include "orca-apiserver/state/volumes/volume_requests.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/mutant.h"
#include "orca-apiserver/state/members.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_checks.h"
#include "orca-apiserver/state/volumes/volume_join.h"
#include "orca-apiserver/state/volumes/volume_late_copy.h"
#include "orca-apiserver/state/volumes/volume_links.h"
#include "orca-apiserver/state/volumes/volume_standby.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define STORAGE(name) MODEL__VOLUME_STORAGE__STORAGE_##name
#define FILL(name) MODEL__VOLUME_FILL__FILL_##name

/* ---- move ---- */

static int find_links(const struct api_cache *cache, const Model__VolumeRecord *record, struct volume_links *links, struct err *err) {
  const char *name = record->name;
  if (volume_check_cluster(cache, err) < 0 || volume_check_free(cache, record, err) < 0)
    return -1;
  return volume_links_find(cache, record->project, PB_STR(record->slot), &name, 1, links, err);
}

static int check_movable(const struct api_cache *cache, const Model__VolumeRecord *record, const char *to, struct err *err) {
  char why[VOLUME_TEXT];
  const char *from = volume_home(record);
  if (volume_check_free(cache, record, err) < 0 || volume_check_unused(cache, record, true, err) < 0)
    return -1;
  if (record->storage == STORAGE(HOST_PATH))
    return err_set(err, ERR_UNPROCESSABLE, "%s is a bind mount and cannot be moved: copy it to %s manually, and set `shared = true` on the mount",
                   record->name, to);
  if (record->storage != STORAGE(DOCKER))
    return err_set(err, ERR_UNPROCESSABLE, "%s: a volume with a custom driver or options cannot be moved", record->name);
  if (record->state != MODEL__VOLUME_STATE__VOLUME_READY) {
    volume_why_not_ready(record, why);
    return err_set(err, ERR_CONFLICT, "%s", why);
  }
  if (!node_can_work(cache, from))
    return err_set(err, ERR_UNPROCESSABLE, "volume %s/%s is on %s, which is not ready", record->project, record->name, from);
  return volume_check_copying(cache, from, err) < 0 ? -1 : volume_check_copying(cache, to, err);
}

/* A move stops the member. */
static int check_other_members(const struct api_cache *cache, const Model__VolumeRecord *record, struct err *err) {
  struct spec_walk walk = specs_of_project(cache, record->project);
  for (const Model__ServiceSpec *spec; record->member && (spec = next_spec(&walk)) && walk.service;) {
    bool runs = spec_uses_volume(spec, record->name) && member_is_ready(cache, walk.service, record->member);
    uint32_t down = runs ? member_find_other(cache, walk.service, record->member, false) : 0;
    if (down)
      return err_set(err, ERR_CONFLICT, "member %u of %s is not ready, and the move would also stop member %u: retry when both are ready", down,
                     walk.name, record->member);
  }
  return 0;
}

int volume_begin_move(struct volume_edit *edit, const Model__VolumeRecord *record, const char *id, const char *node, struct err *err) {
  struct volume_links links;
  char origin[100];
  if (find_links(edit->cache, record, &links, err) < 0)
    return -1;
  if (*links.per_node || (record->slot && !record->member))
    return err_set(err, ERR_UNPROCESSABLE, "%s: each node has its own volume with this name%s%s: there is nothing to move", record->name,
                   *links.per_node ? ", for " : "", links.per_node);
  if (strcmp(volume_home(record), node) == 0 && !MUTANT(MOVE_EMPTIES))
    return err_set(err, ERR_UNPROCESSABLE, "volume %s/%s is already on %s", record->project, record->name, node);
  if (record->storage == STORAGE(SHARED))
    return err_set(err, ERR_UNPROCESSABLE, "%s is shared by all nodes: there is nothing to move", record->name);
  if (volume_links_check_node(edit->cache, &links, node, err) < 0 || check_other_members(edit->cache, record, err) < 0)
    return -1;
  const Model__VolumeOperation shared = volume_operation_of(id, MODEL__VOLUME_WORK__VOLUME_WORK_MOVE, node);
  for (size_t i = 0; i < links.count; i++) {
    const Model__VolumeRecord *linked = links.volumes[i].record;
    if (!volume_exists(linked) || linked->storage == STORAGE(SHARED) || (strcmp(volume_home(linked), node) == 0 && !MUTANT(MOVE_EMPTIES)))
      continue;
    if (check_movable(edit->cache, linked, node, err) < 0)
      return -1;
    if (strcmp(volume_home(linked), volume_home(record)) != 0)
      return err_set(err, ERR_UNPROCESSABLE, "%s is on %s, but %s is on %s: move them to the same node first", record->name, volume_home(record),
                     linked->name, volume_home(linked));
    snprintf(origin, sizeof origin, "moved from %s", volume_home(linked));
    Model__VolumeRecord *moved = volume_edit_record(edit, linked);
    volume_join_filled(edit, moved, &shared, FILL(TRANSFER), origin);
    if (MUTANT(MOVE_EMPTIES) && strcmp(volume_home(linked), node) == 0)
      api_set_text(&moved->copies[moved->n_copies - 1]->name, volume_current(linked)->name);
  }
  return 0;
}

/* ---- reset and revert ---- */

static bool has_usable_data(const struct api_cache *cache, const Model__VolumeRecord *record) {
  return volume_is_reachable(cache, record) && !volume_is_placeholder(record);
}

int volume_begin_reset(struct volume_edit *edit, const Model__VolumeRecord *record, const char *id, const char *node, struct err *err) {
  struct volume_links links;
  char chosen[64];
  if (find_links(edit->cache, record, &links, err) < 0 || volume_check_unused(edit->cache, record, true, err) < 0)
    return -1;
  bool elsewhere = record->storage != STORAGE(SHARED) && *node && strcmp(node, volume_home(record)) != 0;
  if (record->storage != STORAGE(DOCKER) && has_usable_data(edit->cache, record) && !elsewhere)
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s is outside Docker's data directory, so orca cannot empty it", record->project, record->name);
  links.volumes[0].replaced = true;
  if (volume_links_choose_node(edit->cache, &links, node, chosen, err) < 0)
    return -1;
  const Model__VolumeOperation shared = volume_operation_of(id, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, chosen);
  volume_join_empty(edit, volume_edit_record(edit, record), &shared, VOLUME_ORIGIN_EMPTY);
  return 0;
}

/* Returns whether it has joined the operation. A path of the host stays as it is on the same node. */
static int join_member_reset(struct volume_edit *edit, const Model__VolumeRecord *record, const Model__VolumeOperation *shared, struct err *err) {
  bool stays = has_usable_data(edit->cache, record) && strcmp(shared->node, volume_home(record)) == 0;
  if (stays && record->storage == STORAGE(HOST_PATH))
    return 0;
  if (stays && record->storage != STORAGE(DOCKER))
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s is outside Docker's data directory, so orca cannot empty it: specify another node", record->project,
                   record->name);
  if (volume_check_free(edit->cache, record, err) < 0 || volume_check_unused(edit->cache, record, true, err) < 0)
    return -1;
  volume_join_empty(edit, volume_edit_record(edit, record), shared, VOLUME_ORIGIN_EMPTY);
  return 1;
}

int volume_begin_member_reset(struct volume_edit *edit, const Model__ServiceSpec *spec, uint32_t member, const char *id, const char *node,
                              struct member_reset *ret, struct err *err) {
  const Model__VolumeRecord *first = NULL;
  struct volume_links links;
  struct volume_use use;
  *ret = (struct member_reset){0};
  if (volume_check_cluster(edit->cache, err) < 0)
    return -1;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
    const Model__VolumeRecord *record = volume_of_member(edit->cache, spec->project, use.name, member);
    if (record && record->state == MODEL__VOLUME_STATE__VOLUME_FILLING)
      volume_abandon(edit, volume_edit_record(edit, record)); /* no container has had it */
    else if (record && record->storage != STORAGE(SHARED) && !first)
      first = record;
  }
  if (!first)
    return *node ? err_set(err, ERR_UNPROCESSABLE, "node: member %u has no volume to pin it to a node: omit the node", member) : 0;
  if (find_links(edit->cache, first, &links, err) < 0)
    return -1;
  links.leaves_drained = true;
  for (size_t i = 0; i < links.count; i++)
    links.volumes[i].replaced = spec_uses_volume(spec, links.volumes[i].name);
  if (volume_links_choose_node(edit->cache, &links, node, ret->node, err) < 0)
    return *node || err->code != ERR_UNPROCESSABLE ? -1 : err_context(err, "add a server for member %u, or undrain one", member);
  const Model__VolumeOperation shared = volume_operation_of(id, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, ret->node);
  for (size_t i = 0; i < links.count; i++) {
    const Model__VolumeRecord *record = links.volumes[i].record;
    if (!links.volumes[i].replaced || !volume_exists(record) || record->storage == STORAGE(SHARED) ||
        record->state == MODEL__VOLUME_STATE__VOLUME_FILLING)
      continue;
    int joined = join_member_reset(edit, record, &shared, err);
    if (joined < 0)
      return -1;
    if (joined)
      ret->records[ret->count++] = record;
  }
  return 0;
}

/* Ignores placeholders, on which no service starts. replaced_by NULL: whatever replaced it. */
static const Model__VolumeCopy *newest_old_copy(const Model__VolumeRecord *record, const char *replaced_by) {
  const Model__VolumeCopy *newest = NULL;
  for (size_t i = 0; record && i < record->n_copies; i++) {
    const Model__VolumeCopy *copy = record->copies[i];
    if (copy->role != MODEL__COPY_ROLE__COPY_OLD || copy_is_placeholder(copy))
      continue;

    bool matches = !replaced_by || strcmp(PB_STR(copy->replaced_by), replaced_by) == 0;
    if (matches && (!newest || volume_old_copy_rank(copy) >= volume_old_copy_rank(newest)))
      newest = copy;
  }
  return newest;
}

/* Returns the copy of a linked volume that goes with a late copy on the node, or NULL. */
static const Model__VolumeCopy *late_companion(const struct api_cache *cache, const Model__VolumeRecord *record, const char *node) {
  const Model__VolumeCopy *best = volume_late_copy(cache, record);
  if (best || !record || strcmp(volume_home(record), node) == 0)
    return best;

  best = volume_last_noted_copy(cache, record, node);
  return best ? best : volume_best_option(cache, record, node);
}

/* `status` recommends a late copy for its newer data, so the revert must not give a linked volume older data. copy may be NULL. */
static int check_companion(const struct api_cache *cache, const Model__VolumeRecord *requested, const Model__VolumeRecord *linked,
                           const Model__VolumeCopy *copy, struct err *err) {
  if (!copy || copy == volume_late_copy(cache, linked) || !volume_is_reachable(cache, linked) ||
      !volume_copy_predates_chosen_data(cache, linked, copy))
    return 0;

  char requested_id[VOLUME_ID_MAX], linked_id[VOLUME_ID_MAX];
  volume_record_id(requested_id, requested);
  volume_record_id(linked_id, linked);
  return err_set(err, ERR_CONFLICT,
                 "the revert would also replace the linked volume %s with its older copy %u: run `orcactl volume move %s %s`, then `orcactl volume "
                 "revert %s %u`",
                 linked_id, copy->number, linked_id, copy->node, requested_id, volume_late_copy(cache, requested)->number);
}

static int join_revert(struct volume_edit *edit, const Model__VolumeRecord *cached, const Model__VolumeCopy *copy,
                       const Model__VolumeOperation *shared, struct err *err) {
  if (volume_check_free(edit->cache, cached, err) < 0 || volume_check_unused(edit->cache, cached, true, err) < 0)
    return -1;
  if (volume_check_host_path(edit->cache, cached, err) < 0)
    return -1;
  if (!node_found_copy(edit->cache, copy->node, copy->name))
    return err_set(err, ERR_CONFLICT, "node %s does not have copy %u of %s/%s", copy->node, copy->number, cached->project, cached->name);
  Model__VolumeRecord *record = volume_edit_record(edit, cached);
  Model__VolumeOperation *op = volume_operation_join(edit, record, shared);
  PB_SET(op, fill, FILL(NONE));
  PB_SET(op, copy, copy->number);
  if (copy->content_only)
    volume_add_write_back(edit, record);
  return 0;
}

int volume_begin_revert(struct volume_edit *edit, const Model__VolumeRecord *record, const char *id, uint32_t number, struct err *err) {
  struct volume_links links;
  const Model__VolumeCopy *copies[VOLUME_GROUP_MAX] = {number ? volume_copy(record, number) : newest_old_copy(record, NULL)};
  char node[64];
  if (find_links(edit->cache, record, &links, err) < 0)
    return -1;
  if (!copies[0] || copies[0]->role != MODEL__COPY_ROLE__COPY_OLD)
    return err_set(err, ERR_NOT_FOUND, "volume %s/%s has no %s: `orcactl volume inspect` lists its copies", record->project, record->name,
                   number ? "old copy with that number" : "old copy with data");

  bool is_late = copies[0] == volume_late_copy(edit->cache, record);
  for (size_t i = 0; i < links.count; i++) {
    if (i && is_late)
      copies[i] = late_companion(edit->cache, links.volumes[i].record, copies[0]->node);
    else if (i && copies[0]->replaced_by)
      copies[i] = newest_old_copy(links.volumes[i].record, copies[0]->replaced_by);
    else if (i && volume_awaits_choice(record))
      copies[i] = volume_late_copy(edit->cache, links.volumes[i].record);
    if (copies[i] && strcmp(PB_STR(copies[i]->node), PB_STR(copies[0]->node)) != 0)
      copies[i] = NULL;
    if (i && is_late && check_companion(edit->cache, record, links.volumes[i].record, copies[i], err) < 0)
      return -1;
    links.volumes[i].replaced = copies[i] != NULL;
  }
  if (volume_links_choose_node(edit->cache, &links, PB_STR(copies[0]->node), node, err) < 0)
    return -1;
  const Model__VolumeOperation shared = volume_operation_of(id, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, node);
  for (size_t i = 0; i < links.count; i++)
    if (copies[i] && join_revert(edit, links.volumes[i].record, copies[i], &shared, err) < 0)
      return -1;
  return 0;
}

/* ---- failover ---- */

static int check_failover(const struct api_cache *cache, const Model__VolumeRecord *record, struct err *err) {
  char id[VOLUME_ID_MAX];
  const Model__VolumeCopy *standby = volume_standby(record);
  const char *home = volume_home(record);
  volume_record_id(id, record);
  if (volume_is_reachable(cache, record) && node_can_work(cache, home))
    return err_set(err, ERR_CONFLICT, "volume %s is on %s, which is reachable: run `orcactl volume move %s %s` to move it without data loss", id,
                   home, id, standby ? standby->node : "NODE");
  if (!standby)
    return err_set(err, ERR_NOT_FOUND, "volume %s has no standby copy: run `orcactl status` for other recovery options", id);
  if (volume_is_reachable(cache, record))
    return err_set(err, ERR_CONFLICT,
                   "volume %s is on %s, which is not ready but still reachable, so containers may be writing to it: repair the node and use `orcactl "
                   "volume move`, or power it off first",
                   id, home);
  if (!node_can_work(cache, standby->node) || !node_found_copy(cache, standby->node, standby->name))
    return err_set(err, ERR_CONFLICT, "the standby copy of volume %s is on %s, which is not ready", id, standby->node);
  return 0;
}

bool volume_fails_over_with(const Model__VolumeRecord *linked, const Model__VolumeRecord *record) {
  const Model__VolumeCopy *own = volume_standby(linked), *first = volume_standby(record);
  return volume_exists(linked) && own && first && strcmp(PB_STR(own->node), PB_STR(first->node)) == 0;
}

bool volume_begins_empty_with(const struct api_cache *cache, const Model__VolumeRecord *linked, const Model__VolumeRecord *record) {
  return volume_exists(linked) && !volume_fails_over_with(linked, record) && !volume_is_reachable(cache, linked);
}

int volume_begin_failover(struct volume_edit *edit, const Model__VolumeRecord *record, const char *id, bool allow_empty, struct err *err) {
  struct volume_links links;
  char node[64];
  if (find_links(edit->cache, record, &links, err) < 0 || check_failover(edit->cache, record, err) < 0)
    return -1;
  for (size_t i = 0; i < links.count; i++)
    links.volumes[i].replaced = volume_fails_over_with(links.volumes[i].record, record);
  if (volume_links_choose_node(edit->cache, &links, volume_standby(record)->node, node, err) < 0)
    return -1;
  const Model__VolumeOperation shared = volume_operation_of(id, MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH, node);
  for (size_t i = 0; i < links.count; i++) {
    const Model__VolumeRecord *linked = links.volumes[i].record;
    bool empty = volume_begins_empty_with(edit->cache, linked, record);
    if (!empty && !links.volumes[i].replaced)
      continue;
    if (empty && !allow_empty)
      return err_set(err, ERR_CONFLICT, "its services also use %s/%s, which has no standby copy on %s: add --allow-empty to start that volume empty",
                     linked->project, linked->name, node);
    if (volume_check_free(edit->cache, linked, err) < 0 || volume_check_unused(edit->cache, linked, true, err) < 0)
      return -1;
    if (empty) {
      volume_join_empty(edit, volume_edit_record(edit, linked), &shared, VOLUME_ORIGIN_EMPTY);
      continue;
    }
    Model__VolumeOperation *op = volume_operation_join(edit, volume_edit_record(edit, linked), &shared);
    PB_SET(op, fill, FILL(NONE));
    PB_SET(op, copy, volume_standby(linked)->number);
  }
  return 0;
}

/* ---- removal and renaming ---- */

int volume_remove(struct volume_edit *edit, const Model__VolumeRecord *record, uint32_t number, struct err *err) {
  const Model__VolumeCopy *copy = volume_copy(record, number);
  const char *user = volume_first_user(edit->cache, record);
  if (volume_check_cluster(edit->cache, err) < 0 ||
      (record->state != MODEL__VOLUME_STATE__VOLUME_FILLING && volume_check_free(edit->cache, record, err) < 0))
    return -1;
  if (number && (!copy || (copy->role != MODEL__COPY_ROLE__COPY_OLD && copy->role != MODEL__COPY_ROLE__COPY_SNAPSHOT)))
    return err_set(err, ERR_NOT_FOUND, "volume %s/%s has no old copy %u: `orcactl volume inspect` lists its copies", record->project, record->name,
                   number);
  /* A node's own volume outlives its node for nobody. */
  if (!number && *user && !volume_has_outlived_node(edit->cache, record))
    return err_set(err, ERR_CONFLICT,
                   "%s/%s uses the volume %s: remove the service first with `orcactl rm --purge`, or empty the volume with `orcactl volume reset`",
                   record->project, user, record->name);
  if (!number && volume_check_unused(edit->cache, record, false, err) < 0)
    return -1;
  Model__VolumeRecord *changed = volume_edit_record(edit, record);
  for (size_t i = 0; i < record->n_copies; i++) {
    if (!number && record->storage == STORAGE(HOST_PATH) && record->copies[i] == volume_current(record))
      volume_drop_copy(changed, record->copies[i]->number);
    else if ((!number || record->copies[i] == copy) && record->copies[i]->role != MODEL__COPY_ROLE__COPY_DISCARDED)
      volume_set_role(edit, changed, record->copies[i]->number, MODEL__COPY_ROLE__COPY_DISCARDED, false);
  }
  if (number) {
    if (copy == volume_late_copy(edit->cache, record))
      volume_dismiss_late_copies(edit->cache, changed, edit->now_ms);
    volume_edit_event(edit, record, "info", "volume.copy_removed", "had its old copy %u on %s deleted", number, PB_STR(copy->node));
    return 0;
  }
  volume_edit_event(edit, record, "warn", "volume.removed", "was removed with all its copies");
  volume_set_state(changed, MODEL__VOLUME_STATE__VOLUME_REMOVED, NULL);
  standby_discard(edit, changed);
  pb_free(changed->operation);
  changed->operation = NULL;
  return 0;
}

static int check_rename(const struct api_cache *cache, const Model__VolumeRecord *from, const Model__VolumeRecord *to, const char *project,
                        bool replace, struct err *err) {
  const Model__Node *node = api_cache_node(cache, volume_home(from), NULL);
  if (from == to)
    return err_set(err, ERR_UNPROCESSABLE, "the volume already has this name");
  if (from->storage == STORAGE(HOST_PATH) || !volume_current(from))
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s has no copy to rename", from->project, from->name);
  if (volume_check_free(cache, from, err) < 0 || volume_check_unused(cache, from, false, err) < 0 ||
      volume_check_release(cache, volume_home(from), err) < 0)
    return -1;
  if (node && !node_takes_project(node, project))
    return err_set(err, ERR_UNPROCESSABLE, "the volume is on %s, which is not available to project %s", node->name, project);
  if (!volume_exists(to))
    return 0;
  if (volume_current(to) && !replace)
    return err_set(err, ERR_CONFLICT, "volume %s/%s already exists: add --replace to replace it and keep its data as an old copy", to->project,
                   to->name);
  return volume_check_free(cache, to, err) < 0 ? -1 : volume_check_unused(cache, to, false, err);
}

int volume_rename(struct volume_edit *edit, const Model__VolumeRecord *record, const char *project, const char *name, const char *new_slot,
                  bool replace, struct err *err) {
  char id[VOLUME_ID_MAX], was[VOLUME_ID_MAX];
  const char *slot = new_slot ? new_slot : PB_STR(record->slot);
  uint32_t member = new_slot ? member_parse(new_slot) : record->member;
  const Model__VolumeRecord *there = volume_get(edit->cache, project, name, slot, NULL);
  if (volume_check_cluster(edit->cache, err) < 0 || check_rename(edit->cache, record, there, project, replace, err) < 0)
    return -1;
  if (member && record->storage == STORAGE(SHARED))
    return err_set(err, ERR_UNPROCESSABLE, "%s is shared, so it cannot be assigned to a single member", record->name);
  if (volume_exists(there) && there->member != member)
    return err_set(err, ERR_CONFLICT, "%s/%s@%s belongs to %s %s: choose another name", project, name, slot, member ? "node" : "member", slot);
  Model__VolumeRecord *from = volume_edit_record(edit, record), *to = volume_edit_open(edit, project, name, slot);
  bool had_copies = to->n_copies > 0;
  standby_discard(edit, to);
  pb_free(from->standby);
  from->standby = NULL;
  if (volume_current(to))
    volume_set_role(edit, to, volume_current(to)->number, MODEL__COPY_ROLE__COPY_OLD, true);
  volume_create(edit, to, record->storage, record->state);
  to->member = member;
  to->has_member = member != 0;
  api_set_text(&to->id, record->id);
  api_set_text(&to->reason, record->reason);
  to->created_ms = record->created_ms;
  to->has_undecided = to->undecided = record->undecided;
  to->recovery = TAKE(from->recovery);
  PB_SET(to, reset_ms, record->reset_ms);
  PB_SET(to, replaced_ms, record->replaced_ms);
  PB_SET(to, replaced_before_instance, 0);
  PB_SET(to, reverted_before_instance, 0);
  PB_SET(to, restore_round, record->restore_round);
  for (size_t i = 0; i < to->n_copies; i++) {
    PB_SET(to->copies[i], before_round, 0);
    to->copies[i]->has_unseen = to->copies[i]->unseen = false;
  }
  for (size_t i = 0; i < record->n_copies; i++) {
    const Model__VolumeCopy *copy = record->copies[i];
    Model__VolumeCopy *moved = volume_add_copy(edit, to, PB_STR(copy->node), copy->name, copy->role, copy->origin);
    bool is_activated = copy->role == MODEL__COPY_ROLE__COPY_CURRENT && had_copies;
    moved->since_ms = is_activated ? edit->now_ms : copy->since_ms;
    moved->has_doubt = copy->has_doubt;
    moved->doubt = copy->doubt;
    moved->has_unseen = moved->unseen = copy->unseen;
    moved->has_moment_ms = copy->has_moment_ms;
    moved->moment_ms = copy->moment_ms;
    moved->has_expires_ms = copy->has_expires_ms;
    moved->expires_ms = copy->expires_ms;
    PB_SET(moved, before_round, copy->before_round);
    PB_SET(moved, content_only, copy->content_only);
    if (copy->snapshot && strcmp(project, record->project) == 0)
      moved->snapshot = api_copy_or_new(copy->snapshot, &model__snapshot_part__descriptor);
    else if (copy->snapshot)
      volume_set_orphaned_snapshot(edit, moved);
    volume_drop_copy(from, copy->number);
  }
  volume_record_id(id, to);
  volume_record_id(was, record);
  /* Under the same name, the other kind of record keeps its former users from starting empty. */
  if (!member != !record->member && strcmp(project, record->project) == 0 && strcmp(name, record->name) == 0) {
    volume_set_state(from, MODEL__VOLUME_STATE__VOLUME_REMOVED, NULL);
  } else {
    volume_set_state(from, MODEL__VOLUME_STATE__VOLUME_LOST, "it was renamed");
    api_set_text(&from->renamed_to, id);
  }
  pb_free(from->operation);
  from->operation = NULL;
  volume_edit_event(edit, to, "info", "volume.renamed", "was renamed from %s", was);
  return 0;
}
