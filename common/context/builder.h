/* The names of builders, in [service.build] builder, in build records and in the requests of a build. Threads: constant data. */
#ifndef ORCA_COMMON_CONTEXT_BUILDER_H
#define ORCA_COMMON_CONTEXT_BUILDER_H

#include <stdbool.h>
#include <string.h>

#define BUILDER_AUTO "auto" /* only in requests: a generated Dockerfile if the language is supported, else nixpacks */
#define BUILDER_GENERATED "generated"
#define BUILDER_NIXPACKS "nixpacks"
#define BUILDER_DOCKERFILE "dockerfile" /* only in results: the context had one */

/* A request without a builder (NULL or "") involves an earlier release, which generates nothing. */
static inline bool builder_is(const char *builder, const char *name) {
  return builder && strcmp(builder, name) == 0;
}

static inline bool builder_may_generate(const char *builder) {
  return builder_is(builder, BUILDER_AUTO) || builder_is(builder, BUILDER_GENERATED);
}

#endif
