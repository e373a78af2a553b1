#include "orca-scheduler/reroute.h"

#include "common/bus/pb.h"
#include "common/spec/rollout/routing_change.h"

static bool is_reusable(const struct sched_service *service, uint64_t revision, uint64_t generation) {
  const struct sched_revision *from = sched_service_revision(service, revision);
  const struct sched_revision *to = sched_service_revision(service, service->record->revision);
  if (!from || !to || to->gone || generation != service->record->generation)
    return false;

  bool linked = from->record->containers_of || to->record->containers_of;
  return linked && revision_of_containers(from->record) == revision_of_containers(to->record);
}

bool reroute_applies(const struct sched_service *service) {
  const Model__Rollout *rollout = service->rollout_is_old ? NULL : service->rollout;
  if (!service->record || !rollout)
    return false;

  bool returns = rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK || rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK;
  if (returns && rollout->revision == service->record->revision)
    return false;

  return is_reusable(service, rollout->stable_revision, rollout->stable_generation);
}

bool reroute_instances(struct run *run, struct sched_service *service) {
  for (size_t i = 0; i < service->instance_count && !run_is_full(run); i++) {
    const struct sched_instance *instance = service->instances[i];
    const Model__Instance *record = instance->record;
    if (!record || instance->orphan || record->job || record->desired != MODEL__DESIRED__DESIRED_RUN)
      continue;
    if (record->revision == service->record->revision || !is_reusable(service, record->revision, record->generation))
      continue;

    Model__Instance *moved = (Model__Instance *)(void *)pb_clone(&record->base);
    PB_SET(moved, revision, service->record->revision);
    sched_state_add(run->state, service, instance->number, moved);
    run_write_numbered(run, KEY_INSTANCES, service, instance->number, moved);
  }
  return !run_is_full(run);
}
