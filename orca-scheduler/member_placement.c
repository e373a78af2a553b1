#include "orca-scheduler/member_placement.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-scheduler/volume_placement.h"

bool member_node_answers(const struct place_node *node) {
  const Model__NodeStatus *status = node ? node->status : NULL;
  return status && status->state == MODEL__NODE_STATE__NODE_READY && !status->suspected && status->docker_ok;
}

bool member_is_given_up(const struct sched_instance *instance) {
  const Model__Service *service = instance->service->record;
  for (size_t i = 0; service && i < service->n_replaced_instances; i++)
    if (service->replaced_instances[i] == instance->number)
      return true;
  return false;
}

bool member_volumes_are_replaced(const struct sched_state *state, const struct sched_instance *instance) {
  struct volume_use use;
  size_t at = 0;
  for (const struct sched_volume *volume;
       instance->counted_as && (volume = volumes_next(state, instance->service, instance->counted_as->spec, &at, &use));)
    if (volume_replacement(sched_volume_of_member(volume, instance->record->member)))
      return true;
  return false;
}

/* ---- nodes of the other members ---- */

static void mark_node(uint8_t *members, const struct sched_state *state, const char *name, uint32_t member) {
  const struct place_node *node = place_node_find(&state->nodes, name);
  if (node)
    members[node->index] = (uint8_t)member;
}

/* By their records: an instance whose revision is gone is counted on no node. */
static void mark_instances(uint8_t *members, const struct sched_state *state, const struct sched_service *service, uint32_t member) {
  for (size_t k = 0; k < service->instance_count; k++) {
    const Model__Instance *other = service->instances[k]->record;
    if (other && other->member && other->member != member)
      mark_node(members, state, PB_STR(other->node), other->member);
  }
}

/* Also of members that do not run now: they come back to their volumes. */
static void mark_volumes(uint8_t *members, const struct sched_state *state, const struct sched_volume *volume, uint32_t member) {
  if (member != 1 && *volume_home(sched_volume_of_member(volume, 1)))
    mark_node(members, state, volume_home(sched_volume_of_member(volume, 1)), 1);
  for (size_t k = 0; k < volume->slot_count; k++) {
    const Model__VolumeRecord *slot = volume->slots[k];
    if (!volume_exists(slot) || !slot->member || slot->member == member)
      continue;
    mark_node(members, state, volume_home(slot), slot->member);
    if (volume_replacement(slot))
      mark_node(members, state, PB_STR(slot->operation->node), slot->member);
  }
}

/* ---- its own node ---- */

/* Another service whose member still ends on the volume, such as a removed one that has filled it. NULL: none. */
static const struct sched_service *former_user(const struct sched_volume *volume, const struct sched_service *service, const char *name,
                                               const Model__VolumeRecord *record) {
  for (size_t i = 0; record->member && i < volume->user_count; i++)
    for (size_t k = 0; volume->users[i] != service && k < volume->users[i]->instance_count; k++) {
      const struct sched_instance *other = volume->users[i]->instances[k];
      if (other->counted && other->record->member == record->member && strcmp(other->counted->name, volume_home(record)) == 0 &&
          (other->record->desired != MODEL__DESIRED__DESIRED_RUN || !other->service->record) && spec_uses_volume(other->counted_as->spec, name))
        return other->service;
    }
  return NULL;
}

/* *ret: the node of the member's volumes; "": they are new. false: it has to wait for them. */
static bool find_home(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision, uint32_t member,
                      const char **ret, char why[VOLUME_TEXT]) {
  struct volume_use use;
  size_t at = 0;
  const char *loader_node = volumes_loader_node(service, member);
  *ret = loader_node ? loader_node : "";
  for (const struct sched_volume *volume; (volume = volumes_next(state, service, revision->spec, &at, &use));) {
    const Model__VolumeRecord *record = sched_volume_of_member(volume, member);
    if (!record)
      continue;
    bool loads = loader_node && volume_awaits_loader(record, service->name);
    const char *node = loads ? PB_STR(record->operation->node) : volume_home(record);
    if (!loads && record->state != MODEL__VOLUME_STATE__VOLUME_READY && record->state != MODEL__VOLUME_STATE__VOLUME_FILLING) {
      volume_why_instance_waits(record, revision->spec, member, service->record ? service->record->replicas : 0, why);
      return false;
    }
    const struct sched_service *former = former_user(volume, service, use.name, record);
    if (former) {
      text_format_elided(why, VOLUME_TEXT, "%.63s is still stopping and using its volume %.64s", former->name, use.name);
      return false;
    }
    if (**ret && *node && strcmp(*ret, node) != 0) {
      text_format_elided(why, VOLUME_TEXT, "its volumes are split between %.63s and %.63s: move them to one node with `orcactl volume move`", *ret,
                         node);
      return false;
    }
    *ret = *node ? node : *ret;
  }
  return true;
}

bool member_constrain(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                      const struct sched_revision *revision, uint32_t member, char why[VOLUME_TEXT]) {
  struct volume_use use;
  const char *home;
  size_t at = 0;
  if (!find_home(state, service, revision, member, &home, why))
    return false;
  constraints->request.members = constraints->members = xcalloc(state->nodes.count, sizeof *constraints->members);
  mark_instances(constraints->members, state, service, member);
  if (!*home) {
    for (const struct sched_volume *volume; (volume = volumes_next(state, service, revision->spec, &at, &use));)
      mark_volumes(constraints->members, state, volume, member);
    return true;
  }
  const struct place_node *node = place_node_find(&state->nodes, home);
  if (!member_node_answers(node) || !node->record) {
    text_format_elided(why, VOLUME_TEXT, "its volume is on %.63s, which is not ready", home);
    return false;
  }
  if (node->record->drain) { /* the API server matches the advice in drill_amend_reason() */
    text_format_elided(why, VOLUME_TEXT, "its volume is on %.63s, which is drained: run `orcactl node undrain %.63s`", home, home);
    return false;
  }
  constraints->request.has_volumes = constraints->has_volumes = xcalloc(state->nodes.count, sizeof *constraints->has_volumes);
  constraints->has_volumes[node->index] = true;
  snprintf(constraints->volume, sizeof constraints->volume, "member %u has its volumes on %.63s", member, home);
  constraints->request.volume = constraints->volume;
  return true;
}
