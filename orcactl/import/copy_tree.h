/* Copies a file or a folder of a Compose project into the infra directory. Threads: none. */
#ifndef ORCA_ORCACTL_COPY_TREE_H
#define ORCA_ORCACTL_COPY_TREE_H

#include <jansson.h>

#include "common/err.h"

/* Copies `from` to dir/below, whose parent exists, with modes, links below it and, for root, owners. dir itself and .git are left out. Adds the paths
 * of files, from `below` on, to `written`, up to a hundred. */
int copy_tree(const char *from, const char *dir, const char *below, json_t *written, struct err *err);

#endif
