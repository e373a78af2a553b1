/* The context of an image's build: a folder as an archive, without what its `.dockerignore` leaves out. The program tar packs it. Where the folder
 * has no Dockerfile, context_plan.h makes one, or else the node that builds does. Threads: one call at a time. */
#ifndef ORCA_COMMON_CONTEXT_CONTEXT_H
#define ORCA_COMMON_CONTEXT_CONTEXT_H

#include <limits.h>
#include <sys/types.h>

#include "common/context/context_filter.h"
#include "common/err.h"

struct build_files {
  pid_t pid;           /* of tar */
  char plan[PATH_MAX]; /* the folder with a Dockerfile that was made, or "" */
};

/* Starts tar, which writes the archive to `out`. The Dockerfile is always part of it, under context_dockerfile_name(). -1: err says what is missing.
 */
int context_pack(const struct context_source *source, int out, struct build_files *ret, struct err *err);
/* Waits for tar. -1: it could not read everything. */
int context_packed(struct build_files *files, struct err *err);

/* Returns whether the context has no Dockerfile, and its `builder` generates one on the node. */
bool context_is_generated(const struct context_source *source);

/* Hex SHA-256 of the names, modes and content of what the archive would have: not of their times. */
int context_digest(const struct context_source *source, char out[65], struct err *err);

#endif
