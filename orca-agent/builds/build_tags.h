/* Prepares Docker's tags for a build. BuildKit finds every tagged image of the node and has no access control, so each tag below IMAGE_REF_BUILT
 * has a random suffix. This replaces the predictable tags of earlier releases, and fetches and tags the build's base images. Threads: the loop's. */
#ifndef ORCA_AGENT_BUILDS_BUILD_TAGS_H
#define ORCA_AGENT_BUILDS_BUILD_TAGS_H

#include "orca-agent/builds/build_context.h"

struct build_tags;
/* names: {NAME: TAG} for the images of the project, borrowed. error: NULL on success. */
typedef void build_tags_fn(void *arg, json_t *names, const char *error);

/* Calls `done` once, never before it returns, and is freed afterwards. Borrows the order and the connection until then. */
struct build_tags *build_tags_prepare(struct build_context *ctx, struct bus_conn *master, const Node__BuildImage *order, build_tags_fn *done,
                                      void *arg);
void build_tags_cancel(struct build_tags *tags); /* accepts NULL */

/* Appends a random suffix to REPOSITORY:TAG. The caller frees the result. */
char *build_tag_randomize(const char *name, struct err *err);

#endif
