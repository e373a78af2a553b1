/* Checks the host path that a volume task backs up or restores. Threads: any; it blocks on the file system. */
#ifndef ORCA_AGENT_VOLUMES_HOST_DIRECTORY_H
#define ORCA_AGENT_VOLUMES_HOST_DIRECTORY_H

#include <limits.h>
#include <stdbool.h>

#include "common/err.h"
#include "proto/node.pb-c.h"

bool host_directory_is_copy_of(const Node__VolumeTask *task);

/* Resolves the path. Fails unless [policy] allows it and a restore could replace its contents. Only a mirror task accepts a missing directory. */
int host_directory_resolve(const Node__VolumeTask *task, const Model__ClusterSpec *cluster, char out[PATH_MAX], struct err *err);

/* A restore empties the directory, so this fails if it contains a local backup target, or Docker's or orca's data directory. */
int host_directory_check_contents(const Node__VolumeTask *task, const Model__ClusterSpec *cluster, const char *docker_root, const char *state_dir,
                                  struct err *err);

#endif
