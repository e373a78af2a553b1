/* What a deploy or `scale` may not ask of services with members: more members than nodes, names that others have, volumes whose data would be left
 * behind. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_MEMBER_CHECKS_H
#define ORCA_APISERVER_DEPLOY_MEMBER_CHECKS_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

/* others: the deployed services and jobs that stay as they are. */
void api_members_check_deploy(const struct api_cache *cache, const struct spec_set *set, Model__ServiceSpec *const *others, size_t other_count,
                              struct spec_faults *faults);
int api_members_check_scale(const struct api_cache *cache, const Model__Service *service, uint32_t replicas, struct err *err);

#endif
