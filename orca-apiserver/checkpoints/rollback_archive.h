/* Managed PostgreSQL cannot start after a data rollback until its WAL archive works. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_CHECKPOINTS_ROLLBACK_ARCHIVE_H
#define ORCA_APISERVER_CHECKPOINTS_ROLLBACK_ARCHIVE_H

#include "orca-apiserver/checkpoints/workloads.h"

/* Returns the reason of a failing archive check that the restored spec would not repair, or NULL. */
const char *rollback_archive_problem(const struct api_cache *cache, const Model__ServiceSpec *restored);
/* Returns NULL if the database is down. */
const Model__Instance *rollback_serving_primary(const struct api_cache *cache, const Model__Service *service);
/* Returns the instance that can test the archive of the restored spec, or NULL. */
const Model__Instance *rollback_archive_tester(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *restored);
/* Sets the error for a serving database, and returns -1. */
int rollback_archive_refuse(const Model__Service *service, const char *problem, struct err *err);

#endif
