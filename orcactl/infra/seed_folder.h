/* A directory on this machine, on its way into a new volume. Threads: none. */
#ifndef ORCA_ORCACTL_SEED_FOLDER_H
#define ORCA_ORCACTL_SEED_FOLDER_H

#include <stdint.h>

#include "orcactl/core/ctl.h"

/* Fails when a file can't be read, or a running container of the local Docker can write to the folder. folder: absolute. */
int seed_folder_check(const char *folder, struct err *err);
/* Sends it as a tar archive. The last part is held back if a file has changed meanwhile, so the volume never gets a mix of two states. row: of
 * GET /volumes. ERR_BUSY: the node does not take it yet. */
int seed_folder_send(struct ctl *ctl, const char *folder, const json_t *row, uint64_t *ret_bytes, struct err *err);

#endif
