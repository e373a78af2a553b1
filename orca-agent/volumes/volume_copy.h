/* Fills a new volume with the data of another one of this Docker, [[service.volumes]] copy_from: what a container of another system has left.
 *
 * An interrupted copy begins again: a file in the agent's folder says that the volume is not whole. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_COPY_H
#define ORCA_AGENT_VOLUMES_VOLUME_COPY_H

#include "orca-agent/volumes/volume_context.h"

typedef void volume_copy_fn(void *arg, enum err_code code, const char *why);
/* body: volume_docker_json() of the new volume; taken. Does nothing when the volume is there and whole. from "": only removes one that is not.
 * The callback may be called before this returns. */
void volume_copy_start(struct volume_context *ctx, const char *from, json_t *body, volume_copy_fn *done, void *arg);
/* Likewise creates an empty volume for the caller to fill, with a container called NAME-copy. ERR_CONFLICT when it is there and whole. */
void volume_copy_create_partial(struct volume_context *ctx, json_t *body, volume_copy_fn *done, void *arg);
int volume_copy_set_whole(struct volume_context *ctx, const char *name);         /* once its content is on the disk; -1 with errno */
bool volume_copy_is_partial(const struct volume_context *ctx, const char *name); /* of Docker's volume */

#endif
