/* How a deploy stands, from its record and the rollouts of its services.
 *
 *   running ─ each service has succeeded, failed and settled, is superseded, or is blocked ─→ ended
 *           └ atomic, and a service has failed or is blocked ─→ returning ─ all have settled ─→ ended
 *
 * A failure and the loss of a service to a later deploy are final. Success is so only at the end: until then a service may still fail. A deploy in
 * which nothing has happened for twice its services' timeout ends as failed; no scheduler may be running. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_RESULT_H
#define ORCA_APISERVER_DEPLOY_RESULT_H

#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/stats.h"

enum deploy_step {
  DEPLOY_WAITS,   /* nothing has to be stored */
  DEPLOY_CHANGED, /* some results are final */
  DEPLOY_RETURNS, /* its services are to be returned */
  DEPLOY_ENDS,
};

/* Since when a deploy has made no progress, by a clock that is never set. Begins zeroed. */
struct deploy_watch {
  uint64_t progress;
  int64_t since_ms;
};

/* Writes the results into `deploy`, a copy of an open record; they are to be kept unless it waits. clock_ms: of the watch. */
enum deploy_step deploy_advance(const struct api_cache *cache, const struct api_stats *stats, Model__Deploy *deploy, struct deploy_watch *watch,
                                int64_t clock_ms);
/* The longest time without progress. */
int64_t deploy_patience_ms(const struct api_cache *cache, const Model__Deploy *deploy);
/* Whether a deploy that leaves the service unchanged has nothing to wait for, and no open atomic deploy can revert the service. */
bool deploy_service_is_settled(const struct api_cache *cache, const struct api_stats *stats, const Model__Service *service);

/* Whether a service of an open atomic deploy has exactly the instances that it had before the deploy. */
bool deploy_kept_instances(const struct api_cache *cache, const Model__Deploy *deploy, const Model__DeployedService *entry);

/* Whether a rollback with data has stopped the entry's service or job during the deploy. */
bool deploy_met_data_rollback(const struct api_cache *cache, const Model__Deploy *deploy, const Model__DeployedService *entry);

#endif
