/* Finds the secrets that a spec needs and nobody has set. Threads: pure function of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_CHECKS_MISSING_SECRETS_H
#define ORCA_APISERVER_DEPLOY_CHECKS_MISSING_SECRETS_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

/* Appends the names that the array lacks. The secrets that `set` brings are not missing. */
void missing_secrets_add(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *spec, json_t *names);

#endif
