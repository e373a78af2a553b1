/* Asks all nodes which of a deploy's host paths they have. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_RUNTIME_PATH_SURVEY_H
#define ORCA_APISERVER_DEPLOY_RUNTIME_PATH_SURVEY_H

#include "common/spec/spec.h"
#include "orca-apiserver/rest/api.h"

/* Takes the result, which is NULL if no path was looked up. A node that could not check a path is in none of its lists. */
typedef void path_survey_fn(void *arg, Model__HostPaths *result);
/* Calls done once, possibly before it returns. Nodes examine only the paths that the policy allows. */
void path_survey_start(struct api *api, const struct spec_set *set, const Model__Policy *policy, path_survey_fn *done, void *arg);

#endif
