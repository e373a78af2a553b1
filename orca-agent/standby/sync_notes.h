/* The last standby sync into each copy on this node. A restored cluster state is older than these notes, so a recovery dates copies by them.
 * A note is deleted when anything else may change its copy. All functions accept NULL for `notes`. Threads: the loop's. */
#ifndef ORCA_AGENT_STANDBY_SYNC_NOTES_H
#define ORCA_AGENT_STANDBY_SYNC_NOTES_H

#include "orca-agent/context.h"

struct sync_notes;

/* `on_saved` is called when the result of sync_notes_permit_write() may have changed. */
struct sync_notes *sync_notes_open(struct agent_context *agent, void (*on_saved)(void *arg), void *arg);
void sync_notes_close(struct sync_notes *notes);

/* Returns NULL without a note. The caller frees the result. */
Model__CopySync *sync_notes_get(const struct sync_notes *notes, const char *copy);
void sync_notes_delete(struct sync_notes *notes, const char *copy);

/* Call this before the tasks run. orders may be NULL. */
void sync_notes_follow(struct sync_notes *notes, const Node__VolumeTasks *orders);

/* Fails while the notes on disk may still mark the copy as complete: with ERR_BUSY until `on_saved`, or with the cause if they cannot be changed. */
int sync_notes_permit_write(const struct sync_notes *notes, const char *copy, struct err *err);

#endif
