/* How an agent reports that it has stopped a sandbox's instance, to protect a disk or because a container was lost. Threads: any. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_SANDBOX_STOP_H
#define ORCA_COMMON_SPEC_ROLLOUT_SANDBOX_STOP_H

#define SANDBOX_STOPPED "the sandbox was stopped: " /* starts InstanceStatus.reason, in PHASE_WAITING */

#endif
