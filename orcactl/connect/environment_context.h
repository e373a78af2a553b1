/* The context of ORCA_URL, ORCA_TOKEN and ORCA_CA_HASH, for CI: it needs no login, and no file is read or written. Threads: none. */
#ifndef ORCA_ORCACTL_ENVIRONMENT_CONTEXT_H
#define ORCA_ORCACTL_ENVIRONMENT_CONTEXT_H

#include "orcactl/connect/context.h"

/* Whether ORCA_URL is set. An empty one counts: a secret that a CI system lacks must not lead to a saved context. */
bool environment_context_is_set(void);
/* Connects to the server, to check its certificate before the token is used. */
int environment_context_load(struct context *ret, struct err *err);

/* Whether ORCA_TOKEN is set without ORCA_URL and ORCA_CONTEXT, so that it replaces the token of the current context. */
bool environment_token_is_alone(void);
int environment_token_load(struct context *context, struct err *err);

#endif
