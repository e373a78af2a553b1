#include "orca-scheduler/replica_numbers.h"

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"

struct numbering {
  struct run *run;
  struct sched_service *service;
  uint32_t highest;
  bool *taken; /* by number */
};

static bool keeps_running(const struct sched_instance *instance) {
  const Model__Instance *record = instance->record;
  return record && !instance->being_deleted && !record->job && record->desired == MODEL__DESIRED__DESIRED_RUN;
}

/* The idle side of a blue-green deploy receives no traffic. */
static bool is_idle(const struct sched_instance *instance) {
  const Model__Rollout *rollout = instance->service->rollout;
  return rollout && rollout->idle_revision == instance->record->revision;
}

static bool set_number(struct run *run, struct sched_instance *instance, uint32_t number) {
  if (run_is_full(run))
    return false;

  PB_SET(instance->record, replica, number);
  run_rewrite_instance(run, instance);
  return true;
}

static bool keep_valid_numbers(struct numbering *n) {
  for (size_t i = 0; i < n->service->instance_count; i++) {
    struct sched_instance *instance = n->service->instances[i];
    if (!keeps_running(instance) || !instance->record->replica)
      continue;

    uint32_t number = instance->record->replica;
    if (number <= n->highest && !n->taken[number] && !is_idle(instance))
      n->taken[number] = true;
    else if (!set_number(n->run, instance, 0))
      return false;
  }
  return true;
}

static bool assign_free_numbers(struct numbering *n, bool only_ready) {
  uint32_t number = 1;

  for (size_t i = 0; i < n->service->instance_count; i++) {
    struct sched_instance *instance = n->service->instances[i];
    if (!keeps_running(instance) || instance->record->replica || is_idle(instance))
      continue;

    const Model__InstanceStatus *status = sched_instance_status(instance);
    if (only_ready && !(status && status->ready))
      continue;

    while (number <= n->highest && n->taken[number])
      number++;
    if (number > n->highest)
      break;

    if (!set_number(n->run, instance, number))
      return false;
    n->taken[number] = true;
  }
  return true;
}

bool replica_numbers_assign(struct run *run, struct sched_service *service) {
  const struct sched_revision *revision = service->record ? sched_service_revision(service, service->record->revision) : NULL;
  if (!revision || !revision->spec || !revision->spec->compose)
    return true;

  uint32_t highest = PB_GET(service->record, replicas, 1);
  AUTO_FREE bool *taken = xcalloc((size_t)highest + 1, sizeof *taken);
  struct numbering n = {run, service, highest, taken};

  if (!keep_valid_numbers(&n))
    return false;
  if (!assign_free_numbers(&n, true))
    return false;
  return assign_free_numbers(&n, false);
}
