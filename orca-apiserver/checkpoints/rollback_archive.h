/* Managed PostgreSQL cannot start after a data rollback until its WAL archive works. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_CHECKPOINTS_ROLLBACK_ARCHIVE_H
#define ORCA_APISERVER_CHECKPOINTS_ROLLBACK_ARCHIVE_H

#include "orca-apiserver/checkpoints/workloads.h"

/* Returns the reason of a failing archive check that the restored spec would not repair, or NULL. */
const char *rollback_archive_problem(const struct api_cache *cache, const Model__ServiceSpec *restored);
bool rollback_database_is_serving(const struct api_cache *cache, const Model__Service *service);

#endif
