/* The last output of a failed revision. Its instances are removed on rollback; the last lines of the newest one are stored in the revision's status.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_FAILED_OUTPUT_H
#define ORCA_APISERVER_FAILED_OUTPUT_H

#include "common/spec/rollout/awaited_jobs.h"
#include "orca-apiserver/state/cache.h"

/* Whether the revision's rollout has failed or is being rolled back. */
bool api_revision_failed(const struct api_cache *cache, const char *project, const char *service, uint64_t revision);
/* The last lines of the service's failed revision, borrowed from the cache; empty: there are none. */
ProtobufCBinaryData api_failed_output(const struct api_cache *cache, const char *project, const char *service);
/* Whether the last lines are not stored yet: an instance of the failed revision is still stopping, or the job that it needs has only just failed. */
bool api_failed_output_is_due(const struct api_cache *cache, const char *project, const char *service);

/* The run of the release command that made the rollout fail. NULL: none did. Borrowed from the cache. */
const Model__JobRun *api_failed_release(const struct api_cache *cache, const char *project, const char *service);
/* Returns the failed run of a job in the same project that the service waited for, directly or indirectly, or NULL. */
const Model__JobRun *api_failed_dependency(const struct api_cache *cache, const char *project, const char *service);

/* The deployed jobs that a new revision with this spec waits for. spec may be NULL. */
struct awaited_jobs api_awaited_jobs(const struct api_cache *cache, const Model__ServiceSpec *spec);

#endif
