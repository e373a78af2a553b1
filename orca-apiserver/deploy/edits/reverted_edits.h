/* Finds the volumes and attached databases that a rollback of code has removed. The next deploy of files brings the newer code back, which would
 * otherwise write its data into the container or the wrong database. Threads: a pure function of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_EDITS_REVERTED_EDITS_H
#define ORCA_APISERVER_DEPLOY_EDITS_REVERTED_EDITS_H

#include "orca-apiserver/deploy/origins/declared_spec.h"

/* Returns `running`, a result of declared_json(), with those edits. The caller decrefs it. */
json_t *reverted_edits_restore(const struct api_cache *cache, const struct declared *current, json_t *running);

#endif
