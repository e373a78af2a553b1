/* Keeps the secret references of deployed Compose services, following common/spec/import/secret_hints.h. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOYED_SECRETS_H
#define ORCA_APISERVER_DEPLOYED_SECRETS_H

#include "common/spec/spec.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"

/* Rewrites the set before it is planned: an unset variable keeps its deployed secret, and an unchanged secret keeps its deployed name. A service only
 * gets secrets of its own project that it already uses at the same place. Malformed hints are ignored. */
void deployed_secrets_keep(const struct api_cache *cache, const struct keyring *ring, struct spec_set *set);

#endif
