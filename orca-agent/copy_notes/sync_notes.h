/* The last standby sync into each copy on this node. A restored cluster state is older than these notes, so a recovery dates copies by them.
 * A note is deleted when anything else may change its copy. Threads: the loop's. */
#ifndef ORCA_AGENT_COPY_NOTES_SYNC_NOTES_H
#define ORCA_AGENT_COPY_NOTES_SYNC_NOTES_H

#include "orca-agent/context.h"

/* Returns NULL without a note. The caller frees the result. */
Model__CopySync *sync_note_read(const struct agent_context *agent, const char *copy);

/* Call this before the tasks run. orders may be NULL. */
void sync_notes_follow(struct agent_context *agent, const Node__VolumeTasks *orders);

void sync_note_delete(struct agent_context *agent, const char *copy);

#endif
