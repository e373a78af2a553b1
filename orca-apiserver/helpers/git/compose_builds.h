/* `build` of a Compose file in the infra repository, and `in_infra`: the sources are in that repository. Threads: none. */
#ifndef ORCA_GIT_COMPOSE_BUILDS_H
#define ORCA_GIT_COMPOSE_BUILDS_H

#include "common/spec/spec.h"

/* Gives such builds the repository and branch of `request`. */
int compose_builds_name_repo(struct spec_set *set, const json_t *request, struct err *err);

#endif
