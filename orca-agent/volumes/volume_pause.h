/* Pauses the containers that can write to the volumes of a pass (PauseVolumes in node.proto), by pause_tool.h. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_PAUSE_H
#define ORCA_AGENT_VOLUMES_VOLUME_PAUSE_H

#include "orca-agent/agent.h"

#define VOLUME_PAUSE_POLL (50 * NS_PER_MS) /* for what waits until a container is no longer paused */

void volume_pause_answer(struct agent *a, struct bus_call *call, const Node__PauseVolumes *request);
void volume_pause_end(struct agent *a, const char *operation); /* nobody needs it any more */
/* For how long the container may still be paused, in ns; 0: it is not, and is not about to be. */
int64_t volume_pause_left(const struct agent *a, const char *container);
void volume_pauses_remove_leftovers(struct agent *a, const json_t *containers); /* of GET /containers/json: the tools of an earlier process */
void volume_pauses_close(struct agent *a);                                      /* after Docker's calls have ended; the tools end by themselves */

#endif
