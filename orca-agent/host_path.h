/* Where a path of the host leads, as far as the agent's user can see. Below a folder that it may not search the path is hidden from it; only Docker
 * can look there (tools/link_check.h). Threads: any. Blocking calls on the file system. */
#ifndef ORCA_AGENT_HOST_PATH_H
#define ORCA_AGENT_HOST_PATH_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"
#include "proto/model.pb-c.h"

/* Resolves an absolute path. Fails unless [policy] allow_host_paths contains it, also after following symbolic links. A hidden part is taken as it
 * is written: check that it has no link before Docker mounts it. */
int host_path_resolve(const char *path, const Model__ClusterSpec *cluster, char out[PATH_MAX], struct err *err);

/* Whether [policy] allows the path, and it is missing or hidden. out: where it would be; its first *ret_seen bytes name a folder that exists, or are
 * none for the root. */
bool host_path_may_be_missing(const char *path, const Model__ClusterSpec *cluster, char out[PATH_MAX], size_t *ret_seen);

/* Returns 1 if emptying the directory, a resolved path, would delete `path` or a symbolic link that it names, and 0 if not. `path` need not exist.
 * Fails if a part of it is hidden. */
int host_path_contains(const char *directory, const char *path, struct err *err);

/* Looks for symbolic links in an absolute path. 0: it has none, or is missing, which Docker reports. -1: it has one, or can't be examined.
 * Above 0: so many bytes of it name a folder that hides the rest, and err is the refusal for a caller that can't look there. */
int host_path_find_link(const char *path, struct err *err);

#endif
