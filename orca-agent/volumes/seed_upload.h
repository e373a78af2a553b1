/* Unpacks the archive that orcactl sends into a new volume (PutSeed in node.proto).
 *
 * Only for a copy that an assignment says is awaited, and never into one that is whole. Until the last piece is on the disk the copy is partial
 * (volume_copy.h): it is not reported, so its record stays `filling`. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_SEED_UPLOAD_H
#define ORCA_AGENT_VOLUMES_SEED_UPLOAD_H

#include "orca-agent/volumes/volume_context.h"

/* Answers the call, now or later. ERR_BUSY: send the first piece again soon. */
void seed_upload_put(struct volume_context *ctx, struct bus_call *call, const Node__PutSeed *piece);
void seed_uploads_close(struct volume_context *ctx); /* after Docker's calls have ended */

#endif
