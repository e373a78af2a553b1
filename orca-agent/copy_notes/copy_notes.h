/* One line of text about a volume copy, kept in the agent's directory because Docker cannot change a volume's labels. Threads: the loop's. */
#ifndef ORCA_AGENT_COPY_NOTES_COPY_NOTES_H
#define ORCA_AGENT_COPY_NOTES_COPY_NOTES_H

#include "orca-agent/context.h"

/* `kind` names the note's directory, and `name` the copy. The caller frees the result, which is NULL without a note. */
char *copy_note_read(const struct agent_context *agent, const char *kind, const char *name);

/* A NULL text deletes the note. */
int copy_note_set(const struct agent_context *agent, const char *kind, const char *name, const char *text, struct err *err);

#endif
