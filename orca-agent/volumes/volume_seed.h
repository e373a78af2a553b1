/* Brings the files of a spec's seed into its volume before a container is created (seed_apply.h), and keeps the note of a conflict.
 *
 * The note is the file STATE_DIR/agent/seed-conflicts/VOLUME, and is reported with the node's copies. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_SEED_H
#define ORCA_AGENT_VOLUMES_VOLUME_SEED_H

#include "orca-agent/volumes/volume_copy.h"

/* The first of the spec's volumes from `from` on that has files of a seed and was not named before; n_volumes: none. */
size_t volume_seed_next(const Model__ServiceSpec *spec, size_t from);
/* The volume must exist, and the files must be on the node. `assigned` and `volume` are borrowed until the callback, which may be called before this
 * returns. A conflict is no error. */
void volume_seed_start(struct agent *a, const char *instance, const Node__Assignment *assigned, const Model__Volume *volume, volume_copy_fn *done,
                       void *arg);
char *volume_seed_conflict(const struct agent *a, const char *name); /* of Docker's volume; the caller frees. NULL: it has none */

#endif
