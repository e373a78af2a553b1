/* The jobs of a deploy plan: their part of the transaction. The same rules as in deploy_plan.h apply. Threads: pure
 * functions; the plan owns its messages. */
#ifndef ORCA_APISERVER_DEPLOY_JOBS_H
#define ORCA_APISERVER_DEPLOY_JOBS_H

#include "common/spec/spec.h"
#include "common/storec/storec.h"
#include "orca-apiserver/state/cache.h"

struct api_plan_item;

/* Adds the writes and comparisons of an item, which also ensure that no service with its name was created meanwhile. */
void api_plan_put_job(const struct api_cache *cache, const struct api_plan_item *item, struct storec_txn *txn);
/* Writes the job as stopped, otherwise unchanged. */
void api_job_suspend(const Model__Job *job, uint64_t mod, int64_t now_ms, struct storec_txn *txn);
/* Deletes a job and its revisions. The scheduler deletes its runs and state. */
void api_job_purge(const struct api_cache *cache, const char *project, const char *name, uint64_t mod, struct storec_txn *txn);

#endif
