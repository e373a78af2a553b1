/* The members of a service in `status`. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_MEMBER_VIEW_H
#define ORCA_APISERVER_VIEWS_MEMBER_VIEW_H

#include "orca-apiserver/views/health_summary.h"

/* Adds "members", if the service has any. */
void members_json(const struct api_cache *cache, const Model__Service *service, struct api_json *json);
/* Adds what a drain or rollout waits for, and the way back for members whose node or volume is lost. */
void member_health(const struct api_cache *cache, const Model__Service *service, struct health_summary *h, struct api_json *problems);

#endif
