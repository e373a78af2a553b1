/* Finds a user's rollbacks, which take precedence over deploys that were requested earlier.
 * Threads: a pure function of the cache. */
#ifndef ORCA_APISERVER_STATE_CHECKPOINTS_MANUAL_ROLLBACKS_H
#define ORCA_APISERVER_STATE_CHECKPOINTS_MANUAL_ROLLBACKS_H

#include "orca-apiserver/state/cache.h"

#define AUTOMATIC_ROLLBACK_ACTOR "[orca]" /* Deploy.by of a rollback that no user requested; no token or user can have this name */
#define REMEDIATION_ACTOR "[assistant]"   /* the same for [ai.auto_remediate], also in events and the audit log */

/* Returns whether the project's data, or the code of the service or job, was rolled back after since_ms.
 * name: NULL for any service, "" for none. */
bool manual_rollback_since(const struct api_cache *cache, const char *project, const char *name, int64_t since_ms);

#endif
