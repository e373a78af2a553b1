/* Keeps a PostgreSQL from being started on the data of another major version, or on what an upgrade has left behind. Threads: pure functions. */
#ifndef ORCA_APISERVER_DEPLOY_MAJOR_VERSIONS_H
#define ORCA_APISERVER_DEPLOY_MAJOR_VERSIONS_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

/* Whether the service may change to `spec`. -1 with ERR_UNPROCESSABLE: what to do instead. */
int major_version_check(const struct api_cache *cache, const Model__ServiceSpec *spec, struct err *err);
void major_versions_check_set(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults);

#endif
