/* Refuses a deploy that would drop a secret only because its Compose variable is not set. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_CHECKS_DROPPED_SECRETS_H
#define ORCA_APISERVER_DEPLOY_CHECKS_DROPPED_SECRETS_H

#include "common/spec/spec.h"
#include "orca-apiserver/access/auth.h"

/* Call it after deployed_secrets_keep(), which handles the cases where the secret can stay. */
int dropped_secrets_check(const struct api_cache *cache, const struct api_principal *who, const struct spec_set *set, struct err *err);

#endif
