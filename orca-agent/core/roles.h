/* The roles and checks of the instances on this node, as the keeper's verdicts say.
 *
 * They belong to one run of a container, and last while it stops. The masters trust a role only if it was probed after the node's last
 * absence. The keeper repeats its verdicts: one that it has not repeated in time makes a role unsure, and fails a check. Threads: pure. */
#ifndef ORCA_AGENT_CORE_ROLES_H
#define ORCA_AGENT_CORE_ROLES_H

#include "orca-agent/core/core.h"

#define AGENT_ROLE_MARK '#'
#define AGENT_CHECK_MARK '?'
#define AGENT_TARGET_KEY_MAX (INSTANCE_ID_MAX + 65) /* an instance, then agent_named.key */

/* Whether its container runs, also while it stops or Docker is away. */
bool agent_instance_runs(const struct agent_instance *i);
/* The n-th of the roles and checks that are to be probed now, borrowed from the spec, and its key. NULL: there are no more. */
const Model__Probe *agent_named_probe(const struct agent_instance *i, size_t n, char key[65]);

bool agent_has_role(const struct agent_instance *i, const char *role);
/* Whether it is known not to have it. Just after the agent's start, neither of the two holds. */
bool agent_lacks_role(const struct agent_instance *i, const char *role);
/* Adds the roles and the failed checks to a status. */
void agent_named_report(const struct agent_instance *i, Model__InstanceStatus *status);
void agent_report_failed_check(Model__InstanceStatus *status, const char *name, const char *reason);

#endif
