/* The Docker volumes that hold snapshots, each with a container of the same name while it is claimed.
 *
 * A released snapshot may stay as a cache: the next one then copies only changes, and restic recognizes unchanged files by their inode and ctime.
 * It is evicted when the disk fills up, when its service has left the node, and after 30 days. Threads: the loop's. */
#ifndef ORCA_AGENT_SNAPSHOTS_SNAPSHOT_STORE_H
#define ORCA_AGENT_SNAPSHOTS_SNAPSHOT_STORE_H

#include <sys/statvfs.h>

#include "orca-agent/core/core.h"
#include "orca-agent/docker/docker.h"

typedef void snapshot_fn(void *arg, const char *error); /* error is "" on success */

/* Borrows its arguments. */
struct snapshot_store *snapshot_store_open(struct loop *loop, struct docker *docker, const struct agent_core *core);
void snapshot_store_close(struct snapshot_store *store); /* after Docker's calls have ended; accepts NULL */

/* Snapshots with the same key reuse one volume. */
void snapshot_store_name(const struct agent_core *core, const char *key, char out[AGENT_NAME_MAX]);

/* Protects the volume from eviction, and returns an item of HostConfig.Mounts that creates it. Call it only while nothing is being removed. */
json_t *snapshot_store_claim(struct snapshot_store *store, const char *name, const char *owner, const char *target);

/* Removes the container, and the volume unless it is cached. Also accepts the snapshot of an earlier process. Never calls back before it returns. */
void snapshot_store_release(struct snapshot_store *store, const char *name, bool cache, snapshot_fn *done, void *arg);

void snapshot_store_evict_all(struct snapshot_store *store);
bool snapshot_store_is_removing(const struct snapshot_store *store);

/* Returns false if the agent cannot see Docker's disk. */
bool snapshot_store_measure(const struct snapshot_store *store, struct statvfs *ret);

#endif
