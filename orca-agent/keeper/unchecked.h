/* Reports a fault when Docker keeps failing to run a container's exec probes. Such a container keeps its last verdict, which must not pass for a
 * current one. Threads: the loop's. */
#ifndef ORCA_AGENT_KEEPER_UNCHECKED_H
#define ORCA_AGENT_KEEPER_UNCHECKED_H

#include <jansson.h>

#include "orca-agent/context.h"

#define UNCHECKED_FAULT_AFTER (30 * NS_PER_SEC)

struct unchecked { /* all zeroes is empty */
  json_t *since;   /* by container ID: the loop time of the first probe that did not run */
};

/* why: NULL if the probe has run. */
void unchecked_note(struct unchecked *unchecked, struct agent_context *agent, const char *container, const char *why);
/* Forgets the containers that no longer run. */
void unchecked_follow(struct unchecked *unchecked, struct agent_context *agent);
void unchecked_fini(struct unchecked *unchecked);

#endif
