/* Runs an application's masking command in a one-off container of the sandbox. The application is stopped by then: beside the command, it could
 * write the original values back from its memory. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_MASKING_MASK_CONTAINER_H
#define ORCA_APISERVER_MASKING_MASK_CONTAINER_H

#include "orca-apiserver/state/records.h"

struct mask_container {
  const struct api_cache *cache;
  const Model__Operation *operation;
  size_t index; /* of its service in MaskingWork.services */
};

/* Adds the container's job to the transaction. */
int mask_container_start(const struct mask_container *container, int64_t now_ms, struct storec_txn *txn, struct err *err);
/* Returns the run of the container's job, or NULL if the scheduler has not created it yet. */
const Model__JobRun *mask_container_run(const struct mask_container *container);

#endif
