/* The services of a preview whose project is deployed from an application repository. Threads: pure functions of the cache and the keyring.
 *
 * A branch of the repository supplies its own files. A fork supplies only code and gets production's configuration, because its files could name
 * private images and repositories. The project's other services, such as its databases, are copied once. */
#ifndef ORCA_APISERVER_CONTROLLERS_REPOSITORIES_PREVIEW_PLAN_H
#define ORCA_APISERVER_CONTROLLERS_REPOSITORIES_PREVIEW_PLAN_H

#include "common/spec/spec.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"

/* files: the branch's set, for the source project; empty for a fork. specs: its specs with their edits, one for each. own: the set of their names,
 * to which a fork's are added. */
int preview_plan_make(const struct api_cache *cache, const struct keyring *keyring, const Model__Preview *preview, const struct spec_set *files,
                      Model__ServiceSpec *const *specs, json_t *own, struct spec_set *ret, struct err *err);

#endif
