/* Removes from this node's Docker what is unused: images, containers, build cache and volumes, by [gc] of cluster.toml or on request.
 *
 * What to remove is gc_choice.c's decision. Without a master's word on what is needed, nothing is removed. Docker itself refuses to remove an image
 * that a container has: nothing is forced. Threads: the loop's. */
#ifndef ORCA_AGENT_GC_CLEANER_H
#define ORCA_AGENT_GC_CLEANER_H

#include "orca-agent/context.h"

struct volume_context;

/* needed: NULL when no master has answered, and err says why. Borrowed. */
typedef void cleaner_needed_fn(void *arg, const Node__Needed *needed, const struct err *err);
/* Asks a master; calls `done` later, in any case. */
typedef void cleaner_ask_fn(void *arg, Node__FindNeeded *what, cleaner_needed_fn *done, void *done_arg);

struct cleaner *cleaner_open(struct agent_context *agent, struct volume_context *volumes, cleaner_ask_fn *ask, void *arg);
void cleaner_close(struct cleaner *c); /* once Docker's and the masters' calls have ended */

/* Takes Docker's list of this node's containers (GET /containers/json): records which images are in use, and starts what [gc] schedule says. */
void cleaner_note(struct cleaner *c, const json_t *containers);
/* Records that the image of a container (GET /containers/ID/json) is in use. A short-lived container may never appear in a list. */
void cleaner_note_inspected(struct cleaner *c, const json_t *container);
/* Records an image that no container may ever use, so that it is removed once the cluster no longer needs it. */
void cleaner_adopt_image(struct cleaner *c, const char *id);
/* Answers the call when everything is done. */
void cleaner_run(struct cleaner *c, const Node__CleanUp *what, struct bus_call *call);

#endif
