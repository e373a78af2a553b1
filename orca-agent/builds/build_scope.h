/* Decides which of the cluster's images a Dockerfile may name. `built` is the name of the image that is being built. Threads: pure functions. */
#ifndef ORCA_AGENT_BUILDS_BUILD_SCOPE_H
#define ORCA_AGENT_BUILDS_BUILD_SCOPE_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"
#include "orca-agent/builds/context_index.h"

#define BUILD_SCOPE_REFUSAL "%.200s does not belong to this project: use an image in a registry, or `images` in [service.build]"

/* Returns whether the image was built or pushed for another project. */
bool build_scope_excludes(const char *built, const char *image);

/* Writes the Dockerfile with each image of `names` ({NAME: TAG}) replaced by its tag. Fails if it names an excluded image. */
int build_scope_apply(const char *built, const struct context_file *dockerfile, const json_t *args, json_t *names, struct buf *out, struct err *err);

#endif
