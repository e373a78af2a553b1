/* The last standby sync or activation of each volume copy on this node. A restored cluster state is older than these notes, so a recovery dates
 * copies by them. A note is deleted when anything else may change its copy. All functions accept NULL for `notes`. Threads: the loop's. */
#ifndef ORCA_AGENT_COPY_NOTES_COPY_NOTES_H
#define ORCA_AGENT_COPY_NOTES_COPY_NOTES_H

#include "orca-agent/context.h"

struct copy_notes;

/* `on_saved` is called when the result of copy_notes_permit_write() may have changed. */
struct copy_notes *copy_notes_open(struct agent_context *agent, void (*on_saved)(void *arg), void *arg);
void copy_notes_close(struct copy_notes *notes);

/* Returns NULL without a note. The caller frees the result. */
Model__CopyNote *copy_notes_get(const struct copy_notes *notes, const char *copy);
void copy_notes_delete(struct copy_notes *notes, const char *copy);

/* Call this before the tasks run. orders may be NULL. */
void copy_notes_follow(struct copy_notes *notes, const Node__VolumeTasks *orders);

/* Fails while the notes on disk may still mark the copy as complete: with ERR_BUSY until `on_saved`, or with the cause if they cannot be changed. */
int copy_notes_permit_write(const struct copy_notes *notes, const char *copy, struct err *err);

#endif
