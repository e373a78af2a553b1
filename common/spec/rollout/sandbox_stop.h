/* How an agent reports that it has killed a sandbox's instance to protect a disk. Threads: any. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_SANDBOX_STOP_H
#define ORCA_COMMON_SPEC_ROLLOUT_SANDBOX_STOP_H

#define SANDBOX_STOPPED "the sandbox was stopped: " /* starts InstanceStatus.reason, in PHASE_WAITING */

#endif
