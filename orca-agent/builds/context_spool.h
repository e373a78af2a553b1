/* The archive of a build's context, which waits in a file while BuildKit reads from it. Threads: one owner. */
#ifndef ORCA_AGENT_BUILDS_CONTEXT_SPOOL_H
#define ORCA_AGENT_BUILDS_CONTEXT_SPOOL_H

#include <stdbool.h>

#include "common/err.h"
#include "orca-agent/builds/context_index.h"

struct context_spool;
/* Replaces what an earlier build has left in the folder. */
struct context_spool *context_spool_new(const char *folder, struct err *err);
/* Copies the next piece of a tar archive, plain or compressed. Before the next piece, call context_spool_step() until it returns 0. */
void context_spool_add(struct context_spool *spool, const void *data, size_t len, bool last);
/* Unpacks and stores at most 64 KiB. Returns 1 if the piece needs another step, 0 if it is stored, and -1 on an error. */
int context_spool_step(struct context_spool *spool, struct err *err);
const char *context_spool_path(const struct context_spool *spool); /* borrowed */
/* Reads the file as it is now; nothing may change it while the result is in use. The spool owns the result. */
const struct context_index *context_spool_index(struct context_spool *spool, const char *dockerfile, struct err *err);
void context_spool_free(struct context_spool *spool); /* removes the file; takes NULL */

#endif
