/* The archive of a build's context, which waits in a file without a name while BuildKit reads from it. Threads: one owner. */
#ifndef ORCA_AGENT_BUILDS_CONTEXT_SPOOL_H
#define ORCA_AGENT_BUILDS_CONTEXT_SPOOL_H

#include "common/err.h"
#include "orca-agent/builds/context_index.h"

struct context_spool;
struct context_spool *context_spool_new(const char *folder, struct err *err);
int context_spool_add(struct context_spool *spool, const void *data, size_t len, struct err *err);
/* Call it once, when the archive is complete. The spool owns the result. */
const struct context_index *context_spool_index(struct context_spool *spool, const char *dockerfile, struct err *err);
void context_spool_free(struct context_spool *spool); /* takes NULL */

#endif
