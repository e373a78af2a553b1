#include "orca-scheduler/move.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-scheduler/node_loss.h"

const char *move_replaces(const struct sched_state *state, const struct sched_instance *instance) {
  const Model__Service *service = instance->service->record;
  const Model__InstanceMove *move = service ? service->move : NULL;
  bool found = move && PB_GET(move, instance, 0) == instance->number && instance->record && !PB_GET(instance->record, job, false) &&
               strcmp(PB_STR(instance->record->node), PB_STR(move->from)) == 0;
  if (!found)
    return NULL;

  const struct place_node *target = place_node_find(&state->nodes, PB_STR(move->to));
  return target && !node_is_lost(target) ? "moving to a less loaded node" : NULL;
}

static bool keeps_running(const struct sched_instance *instance) {
  return instance->counted && !instance->record->job && instance->record->desired == MODEL__DESIRED__DESIRED_RUN && !node_is_lost(instance->counted);
}

static bool lacks_instances(const struct sched_service *service) {
  uint32_t running = 0;
  for (size_t i = 0; i < service->instance_count; i++)
    running += keeps_running(service->instances[i]);
  return running < service->record->replicas;
}

const char *move_target(const struct sched_state *state, const struct sched_service *service) {
  const Model__InstanceMove *move = service->record ? service->record->move : NULL;
  const struct sched_instance *old = move ? sched_service_instance(service, PB_GET(move, instance, 0)) : NULL;
  if (!old || !move_replaces(state, old) || !keeps_running(old))
    return NULL;

  bool in_rollout = old->record->revision != service->record->revision || old->record->generation != service->record->generation;
  return in_rollout || lacks_instances(service) ? NULL : move->to;
}
