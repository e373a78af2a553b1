/* Detects rollbacks of what the infra repository has deployed. GitState.deployed has the revision that each service and job got from the last push
 * that included it, under the key "revision PROJECT/NAME". Threads: pure functions. */
#ifndef ORCA_APISERVER_GIT_PUSH_REVISIONS_H
#define ORCA_APISERVER_GIT_PUSH_REVISIONS_H

#include <jansson.h>

#include "orca-apiserver/state/cache.h"

/* Adds each deployed service's revision number to `parts`, which push_remember() stores. `state` is the deploy's Git state, or NULL. */
void push_add_revisions(const struct api_cache *cache, const Model__GitState *state, json_t *parts);
bool push_is_revision(const Model__Pair *part);
/* Returns a new array of "PROJECT/NAME": the services and jobs that have returned to an earlier revision. */
json_t *push_rolled_back(const struct api_cache *cache, const Model__GitState *state);

#endif
