/* Limits the number and the lifetime of tasks. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_ONE_OFFS_TASK_LIMITS_H
#define ORCA_APISERVER_DEPLOY_ONE_OFFS_TASK_LIMITS_H

#include "orca-apiserver/state/records.h"

#define ONE_OFF_START_MS INT64_C(600000) /* for placing it, pulling its image and attaching to it */
#define ONE_OFF_ATTACHED_KEPT_MS INT64_C(3000)
#define ONE_OFF_DETACHED_KEPT_MS INT64_C(86400000)

/* Deletes the oldest finished tasks to make room for one. Fails if too many are active. */
int tasks_make_room(const struct api_cache *cache, struct storec_txn *txn, struct err *err);

/* Returns when the task of a one-off container is to be deleted. INT64_MAX: the job is no such task, or its command may still run. */
int64_t one_off_expires_ms(const struct api_cache *cache, const Model__Job *job);

#endif
