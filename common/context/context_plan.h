/* A Dockerfile for a folder that has none: from the program nixpacks if that is installed, or else for static files.
 * The node that builds generates those of common/application/. Threads: one call at a time. */
#ifndef ORCA_COMMON_CONTEXT_CONTEXT_PLAN_H
#define ORCA_COMMON_CONTEXT_CONTEXT_PLAN_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"

bool context_plan_is_static(const char *folder); /* its files are served as they are */

/* Writes Dockerfile, Dockerfile.dockerignore and what else they need into the empty folder `plan`, whose files are added to the context.
 * rules: the text of the folder's own ignore file. Returns 1 when the node that builds has to create the Dockerfile. */
int context_plan_write(const char *folder, const char *rules, bool may_use_nixpacks, const char *plan, struct err *err);

/* nixpacks declares its variables as `ARG A B`, and has their values only in `command`, the text of its build.sh. Appends the Dockerfile with these
 * values as the defaults. Pure. */
int context_plan_add_values(const char *dockerfile, const char *command, struct buf *to, struct err *err);

#endif
