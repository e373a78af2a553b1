/* Secrets in the commands of probes. A container carries their values in variables of its own, so that its probes use those of its creation, also
 * after a restart of the agent without masters. The keeper knows only the references. Threads: pure functions. */
#ifndef ORCA_AGENT_SECRETS_PROBE_SECRETS_H
#define ORCA_AGENT_SECRETS_PROBE_SECRETS_H

#include <jansson.h>
#include <stddef.h>

#include "common/err.h"
#include "proto/node.pb-c.h"

/* Appends a "NAME=value" to `env` for each secret that the spec's probes name. */
int probe_secrets_add(const Model__ServiceSpec *spec, const Node__Secrets *secrets, json_t *env, struct err *err);
/* The command with its references filled in from the container's `env`, which may be NULL. The caller calls probe_secrets_free(). NULL: err. */
char **probe_secrets_fill(char *const *argv, size_t argc, const json_t *env, struct err *err);
void probe_secrets_free(char **argv, size_t argc);
/* Overwrites these values with * in a command's printable output (exec_command.h). */
void probe_secrets_hide(const json_t *env, char *output);

#endif
