/* Kills the node's sandboxes before they fill a disk that production uses. It needs no master. Threads: the loop's. */
#ifndef ORCA_AGENT_SNAPSHOTS_SANDBOX_GUARD_H
#define ORCA_AGENT_SNAPSHOTS_SANDBOX_GUARD_H

#include "orca-agent/context.h"

struct sandbox_guard *sandbox_guard_open(struct agent_context *agent);
void sandbox_guard_close(struct sandbox_guard *guard); /* after Docker's calls have ended; accepts NULL */

/* Call it when the instances may have changed. Accepts NULL. */
void sandbox_guard_follow(struct sandbox_guard *guard);

#endif
