/* Secrets of containers: fetched before a container is created, kept in memory until then, and written to its secret files before it starts.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_AGENT_SECRETS_H
#define ORCA_AGENT_CONTAINERS_AGENT_SECRETS_H

#include "orca-agent/containers/container_context.h"

/* Fetches the secrets of the instance's spec, writes its secret files, and keeps the values until the container is created. */
typedef void agent_secrets_fn(void *arg, enum err_code code, const char *why);
void agent_secrets_fetch(struct container_context *ctx, const char *instance, agent_secrets_fn *done, void *arg);
const Node__Secrets *agent_secrets_held(const struct container_context *ctx, const char *instance); /* NULL: none */
void agent_secrets_drop(struct container_context *ctx, const char *instance);                       /* wipes the values */
void agent_secrets_fini(struct container_context *ctx);

/* Ensures that a container's secret files exist (a reboot deletes them) and belong to its user. Returns true when it takes over the action: it then
 * starts the container itself, or reports the failure. */
bool agent_secrets_before_start(struct container_context *ctx, const struct agent_action *act);
/* Deletes the files of unknown containers. */
void agent_secrets_sweep(struct container_context *ctx);

#endif
