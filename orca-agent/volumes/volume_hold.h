/* The containers in which a master runs the programs of a move, a standby pass or a snapshot (HoldVolumes in node.proto). Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_HOLD_H
#define ORCA_AGENT_VOLUMES_VOLUME_HOLD_H

#include "orca-agent/volumes/volume_context.h"

/* Fails with ERR_BUSY while the node has no tasks of that operation. */
void volume_hold_start(struct volume_context *ctx, struct bus_call *call, const Node__HoldVolumes *request);
const char *volume_hold_container(const struct volume_context *ctx, const char *operation); /* its id, borrowed; NULL: there is none */
void volume_holds_follow(struct volume_context *ctx);                                     /* call it when the tasks or the copy notes have changed */
void volume_holds_remove_leftovers(struct volume_context *ctx, const json_t *containers); /* of GET /containers/json: those of an earlier process */
/* Whether the container of a move that is over may still come, or is still there. Docker creates the volumes that it mounts, and keeps them. */
bool volume_holds_ending(const struct volume_context *ctx);

#endif
