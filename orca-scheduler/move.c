#include "orca-scheduler/move.h"

#include <string.h>

#include "common/bus/pb.h"

const char *move_replaces(const struct sched_instance *instance) {
  const Model__Service *service = instance->service->record;
  const Model__InstanceMove *move = service ? service->move : NULL;
  bool found = move && PB_GET(move, instance, 0) == instance->number && instance->record && !PB_GET(instance->record, job, false) &&
               strcmp(PB_STR(instance->record->node), PB_STR(move->from)) == 0;
  return found ? "moving to a less loaded node" : NULL;
}

const char *move_target(const struct sched_service *service) {
  const Model__InstanceMove *move = service->record ? service->record->move : NULL;
  const struct sched_instance *old = move ? sched_service_instance(service, PB_GET(move, instance, 0)) : NULL;
  return old && move_replaces(old) ? move->to : NULL;
}
