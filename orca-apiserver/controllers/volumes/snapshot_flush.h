/* Makes Redis and Valkey save the writes that they keep only in memory, for a snapshot. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_VOLUMES_SNAPSHOT_FLUSH_H
#define ORCA_APISERVER_CONTROLLERS_VOLUMES_SNAPSHOT_FLUSH_H

#include "orca-apiserver/exec/engine_call.h"

struct snapshot_flush {
  struct engine_call call;
  const char *project, *operation; /* borrowed */

  struct api_smap started;        /* IDs of instances */
  char instance[INSTANCE_ID_MAX]; /* of the last command; "": there was none */
  int64_t deadline;               /* of that command, by the loop's clock */
};

/* Flushes one database at a time. Returns 1 when all are done, 0 until the next call of `call.ended`, or -1. ERR_BUSY: a retry may succeed. */
int snapshot_flush_advance(struct snapshot_flush *flush, struct err *err);
/* Ends the command. The next call of snapshot_flush_advance() starts again with the first database. */
void snapshot_flush_reset(struct snapshot_flush *flush);

#endif
