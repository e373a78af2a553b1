/* Tracks the anonymous volumes that Docker creates for the VOLUMEs of images.
 *
 *   state       while its container exists                       afterwards
 *   unwritten   one tool container watches all such volumes      scanned once more, then deleted
 *   written     reported to the masters                          kept for 7 days
 *   adopted     a copy of a named volume: only a volume task deletes it
 *
 * Unless noted, functions accept NULL, for an agent that does not track them. Threads: the loop's. */
#ifndef ORCA_AGENT_IMAGE_VOLUMES_IMAGE_VOLUMES_H
#define ORCA_AGENT_IMAGE_VOLUMES_IMAGE_VOLUMES_H

#include <jansson.h>

#include "orca-agent/context.h"

struct volume_context;

/* See prune_guard_delete(). */
typedef void image_volume_delete_fn(struct volume_context *volumes, const char *volume, int64_t timeout_ns, bool (*confirm)(void *arg),
                                    docker_done_fn *done, void *arg);

/* refresh updates the node's report after a change. */
struct image_volumes *image_volumes_open(struct agent_context *agent, struct volume_context *volumes,
                                         uint64_t (*refresh)(struct volume_context *volumes), image_volume_delete_fn *delete_protected);
void image_volumes_close(struct image_volumes *all); /* after Docker's calls have ended */

/* These take Docker's responses about the containers of this node. instance may be NULL. */
void image_volumes_note_created(struct image_volumes *all, const char *container);
void image_volumes_note_inspected(struct image_volumes *all, const json_t *container, const struct agent_instance *instance);
void image_volumes_note_listed(struct image_volumes *all, const json_t *containers);
void image_volumes_note_removed(struct image_volumes *all, const char *container);

/* Reports the last writes of a container that is about to be removed. Always calls back, possibly before it returns. */
void image_volumes_check(struct image_volumes *all, const char *container, void (*done)(void *arg), void *arg);

void image_volumes_follow(struct image_volumes *all, const Node__VolumeTasks *orders);
void image_volumes_forget(struct image_volumes *all, const char *name); /* the volume has been deleted */

bool image_volumes_exist(const struct image_volumes *all);
const Model__ImageVolume *image_volumes_find(const struct image_volumes *all, const char *name); /* borrowed; NULL: it is not tracked */

#endif
