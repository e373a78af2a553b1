/* Whether the cluster can give the services of a deploy their roles and checks. Threads: pure functions. */
#ifndef ORCA_APISERVER_DEPLOY_ROLE_CHECKS_H
#define ORCA_APISERVER_DEPLOY_ROLE_CHECKS_H

#include "common/spec/spec_set.h"
#include "orca-apiserver/state/cache.h"

/* local_dns: of node.toml. */
void api_roles_check_deploy(const struct api_cache *cache, const struct spec_set *set, bool local_dns, struct spec_faults *faults);

#endif
