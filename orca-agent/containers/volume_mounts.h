/* The items of HostConfig.Mounts for a spec's named volumes.
 *
 * A subpath is an anonymous volume of the container, which binds the folder by way of a link in the agent's folder; subpath_hold.h makes that safe.
 * Threads: pure. */
#ifndef ORCA_AGENT_CONTAINERS_VOLUME_MOUNTS_H
#define ORCA_AGENT_CONTAINERS_VOLUME_MOUNTS_H

#include <jansson.h>

#include "orca-agent/core/core.h"

/* Labels of such a volume. */
#define SUBPATH_LABEL_VOLUME "orca.subpath.volume" /* the name of Docker's volume that has the folder */
#define SUBPATH_LABEL_FOLDER "orca.subpath.folder"
#define SUBPATH_LINK "subpath-%zu" /* among the container's files; numbered in the order of its subpaths */

/* Appends them. files_dir: STATE_DIR/agent. false: a text is not UTF-8. */
bool volume_mounts_add(json_t *mounts, const struct agent_core *core, const struct agent_instance *i, const Model__ServiceSpec *spec,
                       const char *files_dir);

#endif
