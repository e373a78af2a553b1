/* A rollback can restore a masking command that does not cover the data of a later revision. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_PREVIEWS_REVERTED_MASKING_H
#define ORCA_APISERVER_DEPLOY_PREVIEWS_REVERTED_MASKING_H

#include "orca-apiserver/state/records.h"

/* If a rollback has replaced the service's newest masking rules, sets *ret to its current rules with those, borrowed, and returns true. */
bool reverted_masking_rules(const struct api_cache *cache, const Model__Service *service, Model__PreviewRules *ret);
/* Fails if a rollback of any kind may have weakened the service's masking. */
int reverted_masking_check(const struct api_cache *cache, const Model__Service *service, struct err *err);

#endif
