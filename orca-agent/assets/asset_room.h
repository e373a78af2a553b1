/* How much of a node's disk assets may take. Threads: any. */
#ifndef ORCA_AGENT_ASSETS_ASSET_ROOM_H
#define ORCA_AGENT_ASSETS_ASSET_ROOM_H

#include <stdint.h>

#include "common/err.h"

#define ASSET_BYTES_MAX (INT64_C(10) << 30)
#define ASSETS_BYTES_MAX (INT64_C(50) << 30)

/* Adds up the files in the folders of `dir`. Unfinished downloads lie beside those folders, and don't count. */
int64_t assets_stored_bytes(const char *dir, struct err *err);
/* Pure. The most that the next download may have. promised: to those that run. 0: it must wait for them, or there is no room at all. */
int64_t asset_room(int64_t stored, int64_t promised);

#endif
