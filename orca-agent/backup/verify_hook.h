/* Runs verify_hook: a container of the service's image with the restored volumes, where the service has them, and without a network.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_BACKUP_VERIFY_HOOK_H
#define ORCA_AGENT_BACKUP_VERIFY_HOOK_H

#include "orca-agent/context.h"

void verify_hook_container_name(const struct agent_core *core, char out[AGENT_NAME_MAX]);

/* error: "" when it ended with 0. Never called before verify_hook_run() returns; task is borrowed, and the result is valid, until then. */
typedef void verify_hook_fn(void *arg, const char *error);
struct verify_hook *verify_hook_run(struct agent_context *agent, const Node__BackupTask *task, verify_hook_fn *done, void *arg);
void verify_hook_abort(struct verify_hook *hook); /* `done` follows later; not while the agent closes */

#endif
