/* Asks all nodes which host paths they have. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_RUNTIME_PATH_SURVEY_H
#define ORCA_APISERVER_DEPLOY_RUNTIME_PATH_SURVEY_H

#include "common/bus/bus.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

struct path_survey_nodes {
  const struct api_cache *cache;
  struct bus_conn *(*agent)(void *host, const char *node); /* NULL: the node is not connected */
  void *host;
};

/* Returns the paths that the set mounts, or NULL. */
Model__HostPaths *path_survey_list(const struct spec_set *set);

/* Takes the result, which is NULL if no path was looked up. A node that could not check a path is in none of its lists. */
typedef void path_survey_fn(void *arg, Model__HostPaths *result);
/* Takes the list. Calls done once, possibly before it returns. Nodes examine only the paths that the policy allows. */
void path_survey_start(const struct path_survey_nodes *cluster, Model__HostPaths *list, const Model__Policy *policy, path_survey_fn *done, void *arg);

#endif
