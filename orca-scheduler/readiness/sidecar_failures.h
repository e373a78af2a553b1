/* Applies min_ready to sidecars. An instance stays ready while a sidecar crashes, but that must not complete a rollout. Threads: pure functions. */
#ifndef ORCA_SCHEDULER_READINESS_SIDECAR_FAILURES_H
#define ORCA_SCHEDULER_READINESS_SIDECAR_FAILURES_H

#include "orca-scheduler/rollout.h"
#include "proto/model.pb-c.h"

/* Returns whether a sidecar has failed, or has restarted after a failure, since the old status. Without one, it returns false. */
bool sidecar_failures_changed(const Model__InstanceStatus *old, const Model__InstanceStatus *status);
/* If a sidecar has failed, advances ret->ready_since_ms to `changed_ms`, or to `now` while it is down, and stores its name and error. */
void sidecar_failures_describe(const Model__InstanceStatus *status, int64_t changed_ms, int64_t now, struct rollout_instance *ret);

#endif
