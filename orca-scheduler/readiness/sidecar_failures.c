#include "orca-scheduler/readiness/sidecar_failures.h"

#include <string.h>
#include <sys/param.h>

#include "common/bus/pb.h"

/* A sidecar that only initializes something exits with 0. Other endings are restarts by the agent. */
static bool last_run_failed(const Model__ContainerStatus *sidecar) {
  static const char prefix[] = "exit code ";
  const char *ending = PB_STR(sidecar->ended_by);
  return strncmp(ending, prefix, strlen(prefix)) == 0 && ending[strlen(prefix)] != '0';
}

bool sidecar_failures_changed(const Model__InstanceStatus *old, const Model__InstanceStatus *status) {
  for (size_t i = 0; old && i < status->n_containers; i++) {
    const Model__ContainerStatus *sidecar = status->containers[i];
    const Model__ContainerStatus *before = i < old->n_containers ? old->containers[i] : NULL;
    if (last_run_failed(sidecar) && (!before || before->phase != sidecar->phase || before->restarts != sidecar->restarts))
      return true;
  }
  return false;
}

void sidecar_failures_describe(const Model__InstanceStatus *status, int64_t changed_ms, int64_t now, struct rollout_instance *ret) {
  for (size_t i = 0; ret->ready && i < status->n_containers; i++) {
    const Model__ContainerStatus *sidecar = status->containers[i];
    if (!last_run_failed(sidecar))
      continue;

    bool is_down = sidecar->phase != MODEL__PHASE__PHASE_RUNNING;
    ret->ready_since_ms = MAX(ret->ready_since_ms, is_down ? now : changed_ms);
    if (is_down || !ret->sidecar) {
      ret->sidecar = PB_STR(sidecar->name);
      ret->detail = sidecar->ended_by;
    }
  }
}
