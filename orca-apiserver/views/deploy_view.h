/* The record of a deploy as a token sees it: only the services of its projects, and the result of these. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_VIEW_H
#define ORCA_APISERVER_DEPLOY_VIEW_H

#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/json_out.h"

/* project, service: only with a service of that project, and of that name; NULL: any. */
bool deploy_is_visible(const struct api_cache *cache, const struct api_principal *who, const Model__Deploy *deploy, const char *project,
                       const char *service);
Model__DeployResult deploy_result(const struct api_cache *cache, const struct api_principal *who, const Model__Deploy *deploy);
const char *deploy_result_text(Model__DeployResult result);
void deploy_json(const struct api_cache *cache, const struct api_principal *who, const Model__Deploy *deploy, struct api_json *json); /* its keys */

#endif
