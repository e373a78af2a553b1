/* Makes new volumes writable for a generated image. Docker leaves a volume to root if the image lacks its path, and nobody can add that path to a
 * generated Dockerfile in advance. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_VOLUME_OWNER_H
#define ORCA_AGENT_CONTAINERS_VOLUME_OWNER_H

#include "orca-agent/context.h"

typedef void volume_owner_fn(void *arg, enum err_code code, const char *why);

/* Gives the image's user each writable volume that is empty and belongs to root. Does nothing if the spec sets `user`. container: the name of the
 * container that will mount them. The callback may be called before this returns. */
void volume_owner_set(struct agent_context *agent, const char *container, const Node__Assignment *assigned, volume_owner_fn *done, void *arg);

#endif
