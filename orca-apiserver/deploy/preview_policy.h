/* Decides when a deploy clears a project's stored copy_secrets = false. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_PREVIEW_POLICY_H
#define ORCA_APISERVER_DEPLOY_PREVIEW_POLICY_H

#include "orca-apiserver/deploy/deploy_plan.h"

/* Returns whether the item changes copy_secrets to an explicit true, and the plan leaves no false in the project. An unchanged true does not count,
 * because automatic deploys resend stored specs. */
bool preview_policy_is_cleared(const struct api_cache *cache, const struct api_plan *plan, const struct api_plan_item *item);

#endif
