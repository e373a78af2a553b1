/* Records where a deploy found the host paths of its services, for orca-scheduler/path_placement.h, and reports the consequences.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_RUNTIME_HOST_PATHS_H
#define ORCA_APISERVER_DEPLOY_RUNTIME_HOST_PATHS_H

#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/records.h"
#include "proto/node.pb-c.h"

/* Appends a path without nodes, and creates the list if it is NULL. */
Model__HostPath *host_paths_add(Model__HostPaths **list, const char *path);
void host_path_add_node(Model__HostPath *path, const char *node, Node__PathState state);

/* A service or job of a deploy. */
struct path_user {
  const char *project, *name;
  const Model__HostPaths *host_paths; /* from host_paths_of_spec() */
};

/* Returns the spec's part of the survey, which the caller frees. Both may be NULL. */
Model__HostPaths *host_paths_of_spec(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__HostPaths *survey);
/* Replaces a record's paths by the user's, and keeps those that a rollback needs. Returns whether they have changed. */
bool host_paths_update(const struct api_cache *cache, const struct path_user *user, Model__HostPaths **field);
/* The same for the stored record, which must exist. */
bool host_paths_refresh(const struct api_cache *cache, const struct path_user *user, struct storec_txn *txn);

/* The next two take a user with its stored paths, and concern only paths that some node has.
 * Adds the paths that a ready node was never asked for, or lacked while an instance is now pending. */
void host_paths_list_outdated(const struct api_cache *cache, const struct path_user *user, Model__HostPaths **list);
/* Returns a copy with the survey's new nodes, and with the nodes that have gained a path. The caller frees it. */
Model__HostPaths *host_paths_extended(const struct api_cache *cache, const struct path_user *user, const Model__HostPaths *survey);

void host_paths_warn(const struct api_cache *cache, const struct path_user *user, struct api_json *json);
/* At the end of a deploy: adds notes about the paths that were created and the ports that only one node can reach. */
void host_paths_note_result(const struct api_cache *cache, Model__DeployedService *entry);

#endif
