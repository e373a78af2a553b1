/* Refuses changes that add a second database server to a data directory. Lock files such as postmaster.pid do not work across PID namespaces.
 *
 * A stopped service keeps its directory, because many requests and controllers can start it. An existing conflict blocks only the start of another
 * server, so that it can be repaired. Threads: pure functions. */
#ifndef ORCA_APISERVER_DEPLOY_DATABASE_CONFLICTS_H
#define ORCA_APISERVER_DEPLOY_DATABASE_CONFLICTS_H

#include "common/err.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

struct database_change {
  const char *project, *name;
  const Model__Service *service;  /* after the change; NULL: it is removed */
  const Model__ServiceSpec *spec; /* likewise */
};

/* Checks changes that are stored together, also against unfinished member restores. Errors name no service of another project. */
void database_conflicts_check(const struct api_cache *cache, const struct database_change *changes, size_t count, struct spec_faults *faults);
int database_conflicts_check_service(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *spec, struct err *err);

#endif
