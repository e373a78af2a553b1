/* Pauses the containers that can write to the volumes of a snapshot or a pass (PauseVolumes in node.proto), by pause_tool.h. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_PAUSE_H
#define ORCA_AGENT_VOLUMES_VOLUME_PAUSE_H

#include "orca-agent/volumes/volume_context.h"

#define VOLUME_PAUSE_POLL (50 * NS_PER_MS) /* for what waits until a container is no longer paused */

/* err is NULL on success, and has ERR_TIMEOUT if the pause has ended at its limit. May be called before the request returns, and is not called once
 * the agent closes. */
typedef void volume_pause_fn(void *arg, const struct err *err);

/* Pauses the writers of these copies, an array of VolumeCopy.name. No pause of the operation may exist. */
void volume_pause_begin(struct volume_context *ctx, const char *operation, json_t *copies, uint64_t limit_ms, volume_pause_fn *done, void *arg);
/* Ends a pause that has begun successfully. Fails unless the pause has lasted until now. */
void volume_pause_resume(struct volume_context *ctx, const char *operation, volume_pause_fn *done, void *arg);
bool volume_pause_exists(const struct volume_context *ctx, const char *operation);
bool volume_pause_has_writers(const struct volume_context *ctx, const json_t *copies);

void volume_pause_answer(struct volume_context *ctx, struct bus_call *call, const Node__PauseVolumes *request);
void volume_pause_end(struct volume_context *ctx, const char *operation); /* nobody needs it any more */
/* For how long the container may still be paused, in ns; 0: it is not, and is not about to be. */
int64_t volume_pause_left(const struct volume_context *ctx, const char *container);
/* Returns whether the agent has paused the container for a volume copy, or is about to. Returns false from 60 s after the deadline of the pause. */
bool volume_pause_includes(const struct volume_context *ctx, const char *container);
void volume_pauses_remove_leftovers(struct volume_context *ctx,
                                    const json_t *containers); /* of GET /containers/json: the tools of an earlier process */
void volume_pauses_close(struct volume_context *ctx);          /* after Docker's calls have ended; the tools end by themselves */

#endif
