/* The check that new services replace nothing. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_ONLY_NEW_H
#define ORCA_APISERVER_ONLY_NEW_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

/* ERR_CONFLICT: a service or job of the set exists, or one that exists names one of `secrets`, the result of deploy_secrets_changes(). */
int only_new_check(const struct api_cache *cache, const struct spec_set *set, json_t *secrets, struct err *err);

#endif
