/* Brings the files of a spec's seed into its volume before a container is created (seed_apply.h), and keeps the note of a conflict.
 *
 * The note is the file STATE_DIR/agent/seed-conflicts/VOLUME, and is reported with the node's copies. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_SEED_H
#define ORCA_AGENT_VOLUMES_VOLUME_SEED_H

#include "orca-agent/volumes/volume_copy.h"

/* The first of the spec's volumes from `from` on that has a seed and was not named before; n_volumes: none. */
size_t volume_seed_next(const Model__ServiceSpec *spec, size_t from);
/* The volume must exist, and the files must be on the node. `assigned` and `volume` are borrowed until the callback, which may be called before this
 * returns. A conflict is an error only if the volume's binding requires the seed. */
void volume_seed_start(struct volume_context *ctx, const char *instance, const Node__Assignment *assigned, const Model__Volume *volume,
                       volume_copy_fn *done, void *arg);

/* `name` is the Docker volume's in both. */
void volume_seed_read_notes(const struct volume_context *ctx, const char *name, Model__FoundCopy *copy);
/* Updates the notes after a sync request was applied without a rollout. */
int volume_seed_note_synced(struct volume_context *ctx, const char *name, bool keeps_files, struct err *err);

#endif
