/* Adds a target of backups to the infra repository's cluster.toml, for the web page. Threads: none. */
#ifndef ORCA_GIT_TARGET_CHANGE_H
#define ORCA_GIT_TARGET_CHANGE_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"

/* Appends `file` and the target to `to`; every line of the file stays. section: the cluster's [backup] with that target as its last one. A file
 * without that section gets all of it, since a section replaces what the cluster has. */
int target_change_text(const char *file, const json_t *section, struct buf *to, struct err *err);
/* task: see main.c. The answer is {"commit"}, or {"error"}. */
json_t *target_change_push(const json_t *task);

#endif
